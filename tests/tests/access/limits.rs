//! Limits of a user hold for all its connections together, and for no other user.

use super::{ok, sign_in};
use crate::service::site::Site;
use simurgh_protocol::command::{Command, CommandFlags, Lookup, lookup};
use simurgh_tests::client::TestClient;
use simurgh_tests::grammar::{self, Dialect, GeneratedOperation};
use simurgh_tests::kit::{ask, assert_has, send, wait_for_info, wait_until};
use simurgh_tests::random::SEED;

fn start(limit: &str) -> (Site, TestClient, TestClient) {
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
fn the_link_to_a_replica_counts_as_a_connection() {
    let (_site, mut admin, mut app) = start("maxconnections=1");
    send(&mut app, "PSYNC ? -1");
    wait_for_info(&mut admin, "connected_slaves", "1");
    assert_eq!(ask(&mut admin, "AUTH app any"), "USERLIMIT maxconnections=1 is exceeded");
    assert_eq!(ask(&mut admin, "CLIENT KILL TYPE replica"), "1");
    wait_until("a free place", || ask(&mut admin, "AUTH app any") == "OK");
}

#[test]
fn a_full_default_user_does_not_lock_others_out() {
    let (site, mut admin, _app) = start("");
    ok(&mut admin, "ACL SETUSER default maxconnections=1");
    let mut late = TestClient::connect(site.address).unwrap();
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
    for rule in ["maxkeys=1", "maxops", "maxops=", "maxops=-1", "maxreply=mb", "(maxops=1)"] {
        assert_has(&ask(&mut admin, &format!("ACL SETUSER app {rule}")), "Syntax error");
    }
}

fn memory_of_app(admin: &mut TestClient) -> u64 {
    ask(admin, "ACL GETUSER app").rsplit_once(" memory=").unwrap().1.parse().unwrap()
}

#[test]
fn a_user_is_refused_within_a_percent_of_its_memory_and_after_a_restart() {
    const FULL: &str = "USERLIMIT maxmemory=1000000 is exceeded";
    let options = "--user app on nopass ~app:* ~app:h* %R~other* +@all maxmemory=1m";
    let mut site = Site::new("ours");
    let (mut admin, mut app) = (site.start(options), sign_in(&site, "app"));
    ask(&mut admin, "SETRANGE other 5000000 x");
    ask(&mut admin, "EVAL \"for i=1,1000 do redis.call('set','app:'..i,'x') end\" 0");
    wait_until("the first count", || ask(&mut admin, "INFO users").contains("memory_counting:0"));
    let value = "v".repeat(1000);
    let mut writes =
        (0..1000).map(|n| if n % 2 == 0 { format!("SET app:{n} {value}") } else { format!("HSET app:h {n} {value}") });
    assert!(writes.position(|request| ask(&mut app, &request) == FULL).unwrap() > 800);
    assert!((1_000_000..1_010_000).contains(&memory_of_app(&mut admin)));
    assert_has(&ask(&mut app, "EVAL \"redis.call('set','app:x',1)\" 0"), FULL);
    assert_eq!(ask(&mut app, "HGET app:h 1"), value);
    assert_eq!(ask(&mut admin, "SETRANGE app:more 50000 x"), "50001");
    site.stop();
    let (mut admin, mut app) = (site.start(options), sign_in(&site, "app"));
    wait_until("the count", || memory_of_app(&mut admin) > 1_000_000);
    ok(&mut admin, "ACL SETUSER app reset on nopass ~app:* +@all maxmemory=1m");
    assert_eq!(ask(&mut app, "SET app:x 1"), FULL);
    assert_eq!(ask(&mut app, "PEXPIRE app:h 1"), "1");
    wait_until("the expiry", || ask(&mut app, "SET app:x 1") == "OK");
    ok(&mut admin, "FLUSHALL ASYNC");
    assert_eq!(memory_of_app(&mut admin), 0);
    assert_has(&ask(&mut admin, "ACL SETUSER app (~*:suffix +set)"), "form prefix*");
}

#[test]
#[ignore = "needs the release build"]
fn the_count_of_memory_returns_to_zero_after_any_commands() {
    let (_site, mut admin, mut app) = start("maxmemory=100gb");
    wait_until("the first count", || ask(&mut admin, "INFO users").contains("memory_counting:0"));
    for operation in grammar::stream(SEED, 10_000, Dialect::Redis82) {
        let GeneratedOperation::Command { arguments, .. } = operation else { continue };
        let Lookup::Found(command @ Command::Data(_)) = lookup(&arguments[0], arguments.get(1).map(Vec::as_slice))
        else {
            continue;
        };
        if command.spec().has_keys() && !command.spec().flags.contains(CommandFlags::BLOCKING) {
            app.ask(&arguments).unwrap();
        }
    }
    assert!(memory_of_app(&mut admin) > 0);
    let delete =
        "for d=0,15 do redis.call('select',d) for _,k in ipairs(redis.call('keys','*')) do redis.call('del',k) end end";
    ask(&mut admin, &["EVAL", delete, "0"]);
    wait_until("a count of zero", || memory_of_app(&mut admin) == 0);
}
