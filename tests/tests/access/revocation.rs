//! Permissions hold on every way to a command, and a change reaches connections that are already signed in.

use super::{ok, sign_in};
use crate::service::site::Site;
use simurgh_tests::kit::{ask, assert_has, info_number, read, wait_until};

const APP: &str = "--user app on nopass ~* &* +@all";

fn a_change_holds_from_the_next_request_of_the_same_pipeline(program: &str) {
    let mut site = Site::new(program);
    let mut client = site.start("--user reader on nopass ~* +get");
    client.send(b"AUTH reader x\r\nSET a 1\r\nRESET\r\nSET a 1\r\nACL SETUSER default -set\r\nSET a 2\r\n").unwrap();
    ["OK", "NOPERM", "RESET", "OK", "OK", "NOPERM"].iter().for_each(|part| assert_has(&read(&mut client), part));
}
test_ours_and!(["redis-8.2"], a_change_holds_from_the_next_request_of_the_same_pipeline);

#[test]
#[ignore = "needs the oracles"]
fn transactions_scripts_and_sort_answer_as_in_redis() {
    let requests = [
        "RPUSH a 1",
        "SORT a BY b*",
        "SORT a BY nosort",
        "SORT_RO a GET b*",
        "SORT a GET #",
        "EVAL \"return redis.pcall('get','b')\" 0",
        "EVAL \"return redis.pcall('sort','a','get','b*')\" 0",
        "EVAL \"return {redis.acl_check_cmd('get','a'),redis.acl_check_cmd('get','b')}\" 0",
        "EVAL \"return {redis.acl_check_cmd('get'),redis.acl_check_cmd('config')}\" 0",
        "MULTI",
        "GET b",
        "EXEC",
        "MULTI",
        "SORT a BY b*",
        "ACL SETUSER app resetkeys",
        "LLEN a",
        "EXEC",
    ];
    let answers = |mut site: Site| {
        site.start("--user app on nopass ~a +@all");
        let mut client = sign_in(&site, "app");
        requests.map(|request| ask(&mut client, request))
    };
    assert_eq!(answers(Site::new("ours")), answers(Site::new("redis-8.2")));
}

#[test]
fn a_waiting_command_takes_nothing_after_it_has_lost_its_permission() {
    for (change, answer) in [("ACL SETUSER app resetkeys", "NOPERM"), ("ACL DELUSER app", "closed")] {
        let mut site = Site::new("ours");
        let mut admin = site.start(APP);
        let mut app = sign_in(&site, "app");
        app.send(b"BLPOP queue 0\r\n").unwrap();
        wait_until("the wait", || info_number(&mut admin, "blocked_clients") == 1);
        admin.send(format!("{change}\r\nRPUSH queue job\r\nLLEN queue\r\n").as_bytes()).unwrap();
        assert_eq!([(); 3].map(|()| read(&mut admin))[2], "1");
        assert_has(&read(&mut app), answer);
    }
}

#[test]
fn a_listener_is_closed_when_it_loses_what_it_listens_to() {
    for (listen, harmless, revoke) in [
        ("SUBSCRIBE a", "resetchannels &a*", "resetchannels"),
        ("PSUBSCRIBE a*", "resetchannels &a*", "resetchannels &a?"),
        ("SSUBSCRIBE a", "resetchannels &a", "resetchannels"),
        ("CLIENT TRACKING ON BCAST PREFIX a", "resetkeys ~a*", "resetkeys ~a"),
        ("CLIENT TRACKING ON BCAST", "resetkeys %R~*", "resetkeys ~a*"),
        ("MONITOR", "-get", "-monitor"),
    ] {
        let mut site = Site::new("ours");
        let mut admin = site.start(APP);
        let mut app = sign_in(&site, "app");
        ask(&mut app, listen);
        ok(&mut admin, &format!("ACL SETUSER app {harmless}"));
        assert_has(&ask(&mut app, "PING").to_lowercase(), "pong");
        ok(&mut admin, &format!("ACL SETUSER app {revoke}"));
        wait_until(listen, || read(&mut app) == "closed");
    }
}

#[test]
fn data_loads_whatever_the_default_user_may_do() {
    let mut site = Site::new("ours");
    let options = format!("{APP} --user default off");
    site.start(&options);
    ok(&mut sign_in(&site, "app"), "SET a 1");
    site.stop();
    site.start(&options);
    assert_eq!(ask(&mut sign_in(&site, "app"), "GET a"), "1");
}
