//! The binary under Redis's program names, and command lines and variables from compose files.

use super::site::{Site, program};
use simurgh_tests::kit::{ask, assert_has, info};
use simurgh_tests::terminal::run_in_pipe;
use std::path::PathBuf;

fn link(site: &Site, name: &str) -> PathBuf {
    let path = site.folder.join(name);
    std::os::unix::fs::symlink(program("ours"), &path).unwrap();
    path
}

/// A storage engine would keep the data in any case.
fn site_named(name: &str) -> Site {
    let mut site = Site::new("ours");
    site.program = link(&site, name);
    site.wrap(&["-uSIMURGH_STORAGE_ENGINE", "-uSIMURGH_ENGINE_DROP_KEYS"]);
    site
}

#[test]
fn a_link_or_a_first_word_chooses_the_program() {
    for family in ["redis", "valkey"] {
        let mut site = site_named("simurgh");
        site.write("my.conf", "requirepass secret");
        let _client = site.start(&format!("{family}-server my.conf"));
        let cli = link(&site, &format!("{family}-cli")).display().to_string();
        let password = format!("{}CLI_AUTH=secret", family.to_uppercase());
        for cli in [format!("{} {family}-cli", site.program.display()), cli] {
            let done = run_in_pipe(&format!("{password} {cli} -h 127.0.0.1 -p {} save", site.address.port()), b"");
            assert_eq!(done.output, "OK\n", "{done:?}");
        }
        let checker = link(&site, &format!("{family}-check-rdb"));
        assert_eq!(
            run_in_pipe(&format!("{} {}/dump.rdb", checker.display(), site.folder.display()), b"").code,
            Some(0)
        );
    }
}

#[test]
fn a_configuration_file_may_have_the_name_of_a_program() {
    let mut site = Site::new("ours");
    site.write("redis-server", "hz 17");
    assert_eq!(info(&mut site.start("redis-server"), "configured_hz"), "17");
}

#[test]
fn without_save_points_only_redis_server_is_a_cache() {
    for (name, arguments, kept) in [
        ("redis-server", "--save", "0"),
        ("valkey-server", "--save \"\"", "0"),
        ("simurgh", "redis-server --save ''", "0"),
        ("redis-server", "--save --appendonly yes", "1"),
        ("redis-server", "", "1"),
        ("simurgh", "--save", "1"),
    ] {
        let mut site = site_named(name);
        assert_eq!(ask(&mut site.start(arguments), "SET k v"), "OK");
        assert_eq!(ask(&mut site.start(arguments), "DBSIZE"), kept, "{name} {arguments}");
        site.stop();
        assert_eq!(site.read("output").contains("is a cache"), kept == "0");
    }
}

#[test]
fn an_append_only_file_goes_on_under_any_name() {
    let mut site = site_named("simurgh");
    assert_eq!(ask(&mut site.start("--save"), "INCR n"), "1");
    site.program = link(&site, "redis-server");
    assert_eq!(ask(&mut site.start("--save"), "INCR n"), "2");
    assert_eq!(ask(&mut site.start("--save"), "INCR n"), "3");
}

#[test]
#[ignore = "needs user namespaces"]
fn only_a_cache_starts_on_a_read_only_disk() {
    let mut site = site_named("simurgh");
    site.write("disk/other", "");
    let mount = ["unshare", "-rm", "sh", "-c", r#"mount --bind -o ro disk disk && exec "$0" "$@""#];
    site.wrapper.extend(mount.map(String::from));
    assert_eq!(ask(&mut site.start("--dir disk --save"), "SET k v"), "OK");
    site.wait_for_output("the disk is read-only");
    site.stop();
    assert_has(&site.refusal("--dir disk"), "set appendonly no");
    assert_has(&site.refusal("--dir disk --save --appendonly yes"), "cannot write in");
    site.write("disk/appendonly.aof", "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n");
    assert_has(&site.refusal("--dir disk --save"), "cannot write in");
}

#[test]
fn without_a_name_for_the_snapshot_only_saving_fails() {
    for (append_only, kept) in [("no", "0"), ("yes", "1")] {
        let mut site = site_named("simurgh");
        let arguments = format!("--dbfilename= --save --appendonly {append_only}");
        let mut client = site.start(&arguments);
        assert_eq!(ask(&mut client, "SET k v"), "OK");
        assert_has(&ask(&mut client, "SAVE"), "ERR");
        site.stop();
        assert_eq!(ask(&mut site.start(&arguments), "DBSIZE"), kept);
    }
}

#[test]
fn an_unknown_variable_stops_the_start_only_if_it_seems_meant_for_the_server() {
    let mut site = Site::new("ours");
    site.wrap(&["SIMURGH_VERSION=0.4", "SIMURGH_HOST=db", "SIMURGH_TAG=1", "SIMURGH_PASSWORD=hunter2"]);
    assert_has(&site.refusal(""), "Set SIMURGH_REQUIREPASS");
    site.start("--requirepass hunter2");
    site.wait_for_output("SIMURGH_VERSION has no effect");
    assert!(!site.read("output").contains("hunter2"));
    for name in ["PROT", "MAX_MEMORY", "APENDONLI", "appendonly", "RENAME_COMMAND"] {
        site.wrap(&[&format!("SIMURGH_{name}=1")]);
        assert_has(&site.refusal(""), "no directive has this name");
    }
}

#[test]
fn the_image_starts_no_open_server_against_a_variable_of_another_image() {
    const IMAGE: &str = "SIMURGH_DEFAULT_PROTECTED_MODE=no";
    let mut site = Site::new("ours");
    for (name, value) in [
        ("VALKEY_PASSWORD_FILE", "secret.txt"),
        ("REDIS_EXTRA_FLAGS", "--requirepass hunter2"),
        ("REDIS_TLS_ENABLED", "yes"),
        ("REDIS_ALLOW_REMOTE_CONNECTIONS", "no"),
        ("REDIS_PASSWORD", "hunter2"),
    ] {
        site.wrap(&[IMAGE, &format!("{name}={value}")]);
        assert_has(&site.refusal(""), &format!("{name} has no effect here"));
    }
    assert_has(&ask(&mut site.start("--requirepass hunter2"), "PING"), "NOAUTH");
    for variables in [&[IMAGE, "REDIS_PASSWORD=", "REDIS_TLS_ENABLED=no"][..], &["REDIS_PASSWORD=hunter2"]] {
        site.wrap(variables);
        assert_eq!(ask(&mut site.start(""), "PING"), "PONG");
    }
}

#[test]
fn a_rewritten_file_overrides_the_default_of_protected_mode() {
    let mut site = Site::new("ours");
    site.wrap(&["SIMURGH_DEFAULT_PROTECTED_MODE=no"]);
    site.write("my.conf", "");
    let mut client = site.start("my.conf");
    assert_has(&ask(&mut client, "CONFIG GET protected-mode"), "no");
    assert_eq!(ask(&mut client, "CONFIG SET protected-mode yes"), "OK");
    assert_eq!(ask(&mut client, "CONFIG REWRITE"), "OK");
    assert_has(&ask(&mut site.start("my.conf"), "CONFIG GET protected-mode"), "yes");
}
