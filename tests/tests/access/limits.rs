//! Limits of a user hold for all its connections together, and for no other user.

use crate::site::Site;
use crate::{ok, sign_in};
use simurgh_tests::client::Client;
use simurgh_tests::kit::{ask, assert_has, wait_until};

fn start(limit: &str) -> (Site, Client, Client) {
    let mut site = Site::new("ours");
    let admin = site.start(&format!("--user app on nopass ~* &* +@all {limit}"));
    let app = sign_in(&site, "app");
    (site, admin, app)
}

#[test]
fn a_connection_over_the_limit_signs_in_once_another_has_left() {
    let (_site, mut admin, mut app) = start("maxconnections=1");
    ok(&mut app, "AUTH app again");
    assert_eq!(ask(&mut admin, "AUTH app any"), "USERLIMIT maxconnections=1 is exceeded");
    assert_eq!(ask(&mut admin, "ACL WHOAMI"), "default");
    assert_has(&ask(&mut admin, "ACL GETUSER app"), "limits maxconnections=1 usage connections=1");
    assert_has(&ask(&mut admin, "INFO users"), "name=app,maxconnections=1,connections=1");
    drop(app);
    wait_until("a free place", || ask(&mut admin, "AUTH app any") == "OK");
}

#[test]
fn a_full_default_user_does_not_lock_others_out() {
    let (site, mut admin, _app) = start("");
    ok(&mut admin, "ACL SETUSER default maxconnections=1");
    let mut late = Client::connect(site.address).unwrap();
    assert_has(&ask(&mut late, "PING"), "NOAUTH");
    ok(&mut late, "AUTH app any");
}

#[test]
fn a_script_runs_to_its_end_and_uses_up_the_rate_of_all_connections() {
    let (site, mut admin, mut app) = start("maxops=5");
    assert_eq!(ask(&mut app, "EVAL \"for i=1,2000 do redis.call('incr','a') end return 1\" 0"), "1");
    assert_eq!(ask(&mut sign_in(&site, "app"), "INCR a"), "USERLIMIT maxops=5 is exceeded");
    assert_eq!(ask(&mut admin, "GET a"), "2000");
    ok(&mut admin, "ACL SETUSER app maxops=0");
    assert_eq!(ask(&mut app, "INCR a"), "2001");
}

#[test]
fn a_transaction_runs_whole_and_its_replies_count_once() {
    let (_site, mut admin, mut app) = start("maxbandwidth=1kb");
    ask(&mut admin, "SETRANGE large 999999 x");
    for request in ["MULTI", "GET large", "INCR a"] {
        ask(&mut app, request);
    }
    assert!(ask(&mut app, "EXEC").ends_with("x 1"));
    assert_eq!(ask(&mut app, "GET a"), "USERLIMIT maxbandwidth=1024 is exceeded");
    assert_has(&ask(&mut admin, "ACL GETUSER app"), "bytes=1000");
}

#[test]
fn a_transaction_that_meets_the_limit_is_aborted_whole() {
    let (_site, mut admin, mut app) = start("maxops=5");
    ask(&mut app, "EVAL \"for i=1,2000 do redis.call('ping') end\" 0");
    ok(&mut app, "MULTI");
    assert_has(&ask(&mut app, "INCR a"), "USERLIMIT");
    ok(&mut admin, "ACL SETUSER app maxops=0");
    assert_eq!(ask(&mut app, "INCR b"), "QUEUED");
    assert_has(&ask(&mut app, "EXEC"), "EXECABORT");
}

#[test]
fn a_long_reply_is_refused_unless_it_carries_removed_data() {
    let (_site, mut admin, mut app) = start("maxreply=100");
    ask(&mut admin, "EVAL \"for i=1,9000 do redis.call('setrange',i,200,'x') end\" 0");
    for request in ["GET 1", "KEYS *", "SCAN 0 COUNT 9000", "EVAL \"return redis.call('get',1)\" 0"] {
        assert_has(&ask(&mut app, request), "USERLIMIT maxreply=100 is exceeded");
    }
    assert_eq!(ask(&mut app, "GETDEL 1").len(), 201);
}

#[test]
fn unknown_and_malformed_limits_are_refused() {
    let (_site, mut admin, _app) = start("");
    for rule in ["maxmemory=1gb", "maxops", "maxops=", "maxops=-1", "maxreply=mb", "(maxops=1)"] {
        assert_has(&ask(&mut admin, &format!("ACL SETUSER app {rule}")), "Syntax error");
    }
}
