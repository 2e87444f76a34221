//! Users in the ACL file and in the configuration file.

use super::ok;
use crate::service::site::{Site, program};
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, assert_has};

fn users(client: &mut TestClient) -> String {
    ask(client, "ACL LIST").replace(" sanitize-payload", "")
}

#[test]
#[ignore = "needs the oracles"]
fn files_go_to_redis_and_valkey_and_back() {
    for (other, own_rules) in [("redis-8.2", "-vadd"), ("valkey-9.1", "db=0,3 -clusterscan (resetdbs)")] {
        for (config, save) in [("aclfile users.acl\n", "ACL SAVE"), ("", "CONFIG REWRITE")] {
            let mut site = Site::new(other);
            site.write("a.conf", config);
            site.write("users.acl", "");
            let mut client = site.start("a.conf");
            ok(
                &mut client,
                &format!("ACL SETUSER app on >pw %R~a:* &news +@all -migrate -config|set (~b +select|1) {own_rules}"),
            );
            let expected = users(&mut client);
            for next in ["ours", other] {
                ok(&mut client, save);
                site.program = program(next);
                client = site.start("a.conf");
                assert_eq!(users(&mut client), expected);
                ok(&mut client, "AUTH app pw");
            }
        }
    }
}

#[test]
fn quotes_parentheses_and_limits_survive_a_restart() {
    for (config, save) in [("aclfile users.acl\n", "ACL SAVE"), ("", "CONFIG REWRITE")] {
        let mut site = Site::new("ours");
        site.write("a.conf", config);
        site.write("users.acl", "# none yet\n");
        let mut client = site.start("a.conf");
        client.ask(&["ACL", "SETUSER", "o'neil", "~a\"b", "%RW~*", "~c", "(~f(x) '~\"' +get)", "maxops=5k"]).unwrap();
        let expected = users(&mut client);
        assert_has(&expected, "maxops=5000");
        ok(&mut client, save);
        assert_eq!(users(&mut site.start("a.conf")), expected);
    }
}

#[test]
fn a_rewrite_wins_over_users_in_an_included_file() {
    let mut site = Site::new("ours");
    site.write("a.conf", "include users.conf\n");
    site.write("users.conf", "user kept on >old\nuser gone on >old\n");
    let mut client = site.start("a.conf");
    ok(&mut client, "ACL SETUSER kept <old >new");
    assert_eq!(ask(&mut client, "ACL DELUSER gone"), "1");
    ok(&mut client, "CONFIG REWRITE");
    let mut client = site.start("a.conf");
    assert_has(&ask(&mut client, "AUTH gone old"), "WRONGPASS");
    assert_has(&ask(&mut client, "AUTH kept old"), "WRONGPASS");
    ok(&mut client, "AUTH kept new");
}

#[test]
fn an_acl_file_neither_drops_requirepass_nor_loads_in_part() {
    let mut site = Site::new("ours");
    site.write("users.acl", "user app on nopass\n");
    let mut client = site.start("--aclfile users.acl --requirepass pw");
    assert_has(&ask(&mut client, "PING"), "NOAUTH");
    ok(&mut client, "AUTH pw");
    site.write("users.acl", "user new on\nuser bad +nope\n");
    assert_has(&ask(&mut client, "ACL LOAD"), "users.acl:2: Error in applying operation '+nope'");
    assert_eq!(ask(&mut client, "ACL USERS"), "app default");
    assert_has(&site.refusal("--aclfile users.acl"), "users.acl:2");
    assert_has(&site.refusal("--aclfile users.acl --user app on"), "move this line to the ACL file");
}

fn the_default_for_channels_holds_for_earlier_lines(program: &str) {
    let mut site = Site::new(program);
    ok(&mut site.start("--user app +@all --acl-pubsub-default allchannels"), "ACL DRYRUN app PUBLISH a b");
}
test_ours_and!(["redis-8.2"], the_default_for_channels_holds_for_earlier_lines);
