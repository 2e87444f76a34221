//! INFO beside a shard that stays busy.

use super::fixture::{pipeline, server_with};
use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, info_field, read, send};
use std::net::TcpListener;

#[test]
fn info_is_answered_and_stalls_nobody_during_a_slow_migrate() {
    let (server, mut client) = server_with("--appendonly no");
    ask_ok(&mut client, "DEBUG POPULATE 200");
    assert_has(&ask(&mut client, "INFO keyspace"), "db0:keys=200,");
    // KEYS goes through the shards in order, so the first key lies far from the last.
    let keys = ask(&mut client, "KEYS *");
    let (first, last) = (keys.split(' ').next().expect("a key"), keys.rsplit(' ').next().expect("a key"));
    let target = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let mut mover = connect(&server);
    send(&mut mover, format!("MIGRATE 127.0.0.1 {} {last} 0 600000", target.local_addr().expect("an address").port()));
    let silent_target = target.accept().expect("MIGRATE connects");

    assert_has(&ask(&mut client, "INFO replication"), "role:master");
    let mut sentinel = connect(&server);
    send(&mut sentinel, "INFO");
    assert_eq!(ask(&mut client, &["EXISTS", first]), "1");
    let info = read(&mut sentinel);
    assert_has(&info, "db0:keys=200,");
    assert_eq!(info_field(&info, "stale_shards"), "1");

    drop((silent_target, target));
    assert_has(&read(&mut mover), "IOERR");
    assert!(!ask(&mut client, "INFO").contains("stale_shards"));
}

#[test]
fn info_counts_the_writes_before_it() {
    let (_server, mut client) = server_with("--appendonly no");
    let replies = pipeline(&mut client, &["SET a 1", "INFO keyspace", "MULTI", "SET b 1", "INFO keyspace", "EXEC"]);
    assert_has(&replies[1], "db0:keys=1,");
    assert_has(&replies[5], "db0:keys=2,");
    let script = "redis.call('SET', KEYS[1], 1) return redis.call('INFO', 'keyspace')";
    assert_has(&ask(&mut client, &["EVAL", script, "1", "c"]), "db0:keys=3,");
    assert_has(&ask(&mut client, "INFO commandstats"), "cmdstat_info:calls=3,");
}
