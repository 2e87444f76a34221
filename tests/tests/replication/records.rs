//! The commands in a primary's stream.

use super::group::Peer;
use super::primary::{bytes, line, request};
use simurgh_tests::kit::wait_for_reply;

/// What `commands` add to the stream of a new primary. Both are separated by semicolons.
fn stream_of(program: &str, options: &str, commands: &str) -> String {
    let mut primary = Peer::of(program, &format!("--repl-ping-replica-period 1000 {options}"));
    primary.ask("DEBUG SET-ACTIVE-EXPIRE 0");
    let (mut link, length) = request(&primary, "SYNC");
    bytes(&mut link, length[1..].parse().unwrap());
    commands.split(';').chain(["INCR end"]).for_each(|command| drop(primary.ask(command)));
    let records = std::iter::repeat_with(|| {
        let count: usize = line(&mut link)[1..].parse().unwrap();
        let lines: Vec<_> = (0..2 * count).map(|_| line(&mut link)).collect();
        lines.into_iter().skip(1).step_by(2).collect::<Vec<_>>().join(" ")
    });
    records.take_while(|record| record != "INCR end").filter(|record| record != "ping").collect::<Vec<_>>().join(";")
}

#[test]
#[ignore = "needs the oracles"]
fn the_stream_has_the_same_commands_as_that_of_redis() {
    let commands = "MULTI;SET a 1;SELECT 2;SET b 1;EXEC;SET c 1 pxat 9000000000000;\
        EXPIREAT b 1;GETEX c PXAT 1;SET d 1 PXAT 1;GET d;SADD s m;SPOP s 1;\
        HSET h f 1 g 1;HPEXPIREAT h 9000000000000 NX FIELDS 1 f;HINCRBYFLOAT h g 1;HGETDEL h FIELDS 3 f g absent;\
        SET e 1 PXAT 1;MULTI;SCAN 0;EXEC;EVAL \"redis.call('SCAN',0)\" 0;SET later 1;SCAN 0";
    for options in
        ["--lazyfree-lazy-expire yes", "--lazyfree-lazy-server-del yes --lazyexpire-nested-arbitrary-keys no"]
    {
        assert_eq!(stream_of("ours", options, commands), stream_of("redis-8.2", options, commands), "{options}");
    }
}

#[test]
fn an_eviction_can_be_sent_as_unlink() {
    let commands = "SET k v;CONFIG SET lazyfree-lazy-eviction yes maxmemory 1;SET refused v;CONFIG SET maxmemory 0";
    assert_eq!(stream_of("ours", "--maxmemory-policy allkeys-lru --threads 1", commands), "SELECT 0;SET k v;UNLINK k");
}

#[test]
fn randomkey_in_a_transaction_ends_although_it_may_delete_nothing() {
    let stream = stream_of("ours", "--lazyexpire-nested-arbitrary-keys no", "SET k v PXAT 1;MULTI;RANDOMKEY;EXEC");
    assert_eq!(stream, "SELECT 0;SET k v PXAT 1");
}

#[test]
fn keys_that_randomkey_expires_form_no_transaction() {
    let stream = stream_of("ours", "", "SET a v PXAT 1;SET b v PXAT 1;RANDOMKEY");
    assert_eq!((stream.matches("DEL").count(), stream.contains("MULTI")), (2, false));
}

#[test]
fn a_transaction_that_selects_is_sent_alike_after_a_restart() {
    let mut primary = Peer::ours("--appendonly yes --appendfsync always --repl-ping-replica-period 1000");
    let _link = request(&primary, "PSYNC ? -1");
    primary.ask("INCR n");
    let (id, offset) = (primary.info("master_replid"), primary.info("master_repl_offset").parse::<u64>().unwrap());
    "SELECT 3;MULTI;INCR n;INCR n;EXEC".split(';').for_each(|command| drop(primary.ask(command)));
    primary.server.kill();
    primary.launch();
    let expected = "*1 $5 MULTI *2 $6 SELECT $1 3 *2 $4 INCR $1 n *2 $4 INCR $1 n *1 $4 EXEC ".replace(' ', "\r\n");
    let (mut link, _) = request(&primary, &format!("PSYNC {id} {}", offset + 1));
    assert_eq!(bytes(&mut link, expected.len() as u64), expected.as_bytes());
    assert_eq!(["GET n", "SELECT 3", "GET n"].map(|command| primary.ask(command)), ["1", "OK", "2"]);
}

#[test]
fn a_starting_primary_deletes_expired_keys_through_the_stream() {
    let mut primary = Peer::ours("--repl-ping-replica-period 1000");
    let mut replica = primary.replica("");
    "DEBUG SET-ACTIVE-EXPIRE 0;SET k v PXAT 1;SET stays v;SAVE"
        .split(';')
        .for_each(|command| drop(primary.ask(command)));
    replica.catch_up(&mut primary);
    primary.server.kill();
    primary.launch();
    assert_eq!([primary.info("rdb_last_load_keys_expired"), primary.info("rdb_last_load_keys_loaded")], ["1", "1"]);
    wait_for_reply(&mut replica.client, "DBSIZE", "1");
    assert_eq!(primary.info("sync_full"), "0");
}
