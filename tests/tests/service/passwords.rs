//! The `user default` line.

use super::site::{Site, program};
use simurgh_tests::kit::{ask, assert_has};

#[test]
#[ignore = "needs the oracles"]
fn a_file_rewritten_by_any_redis_starts_and_keeps_a_changed_password() {
    for name in ["redis-6.2", "redis-7.0", "redis-8.2", "redis-8.8", "valkey-9.1"] {
        for password in ["\"\"", "old"] {
            let mut site = Site::new(name);
            site.write("a.conf", format!("requirepass {password}\n"));
            let mut client = site.start("a.conf");
            assert_eq!(ask(&mut client, "AUTH default old"), "OK");
            assert_eq!(ask(&mut client, "CONFIG REWRITE"), "OK");
            assert_has(&site.read("a.conf"), "user default on");
            site.program = program("ours");
            let mut client = site.start("a.conf");
            assert_eq!(ask(&mut client, "PING").contains("NOAUTH"), password == "old");
            for request in ["AUTH default old", "CONFIG SET requirepass new", "CONFIG REWRITE"] {
                assert_eq!(ask(&mut client, request), "OK", "{name}: {request}");
            }
            for next in ["ours", name] {
                site.program = program(next);
                let mut client = site.start("a.conf");
                assert_has(&ask(&mut client, "AUTH old"), "WRONGPASS");
                assert_eq!(ask(&mut client, "AUTH new"), "OK");
            }
        }
    }
}

fn the_user_line_overrides_requirepass(program: &str) {
    let mut site = Site::new(program);
    site.write("a.conf", "user default on >One >two allkeys allchannels allcommands\nrequirepass three\n");
    let mut client = site.start("a.conf");
    for (password, answer) in [("three", "WRONGPASS"), ("one", "WRONGPASS"), ("One", "OK"), ("two", "OK")] {
        assert_has(&ask(&mut client, &format!("AUTH {password}")), answer);
    }
}
test_ours_and!(["redis-8.2"], the_user_line_overrides_requirepass);

#[test]
fn a_password_that_the_user_line_overrides_is_named() {
    let mut site = Site::new("ours");
    assert_eq!(ask(&mut site.start("--user default on nopass ~* +@all --requirepass pw"), "PING"), "PONG");
    site.wait_for_output("requirepass has no effect");
}

#[test]
fn a_password_that_the_acl_file_overrides_is_named() {
    let mut site = Site::new("ours");
    site.write("users.acl", "user default on >old ~* +@all\n");
    assert_eq!(ask(&mut site.start("--aclfile users.acl --requirepass new"), "AUTH old"), "OK");
    site.wait_for_output("requirepass has no effect: the line for default in aclfile");
}
