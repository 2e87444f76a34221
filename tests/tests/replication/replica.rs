//! What a replica serves, refuses and keeps.

use super::group::Peer;
use simurgh_tests::kit::{
    ask, assert_has, connect, connect_resp3, read, send, wait_for_info, wait_for_reply, wait_until,
};
use std::io::{Read, Write};
use std::net::TcpListener;

#[test]
fn a_chain_shares_ids_offsets_data_and_messages() {
    let mut primary = Peer::ours("");
    let mut middle = primary.replica("--replica-announce-port 77");
    primary.ask("SELECT 4");
    primary.ask("INCR n");
    middle.catch_up(&mut primary);
    let mut last = middle.replica("--notify-keyspace-events EA");
    let mut listener = connect(&last.server);
    ask(&mut listener, "PSUBSCRIBE *");
    primary.ask("INCR n");
    primary.ask("PUBLISH news hello");
    assert_eq!(
        [read(&mut listener), read(&mut listener)],
        ["pmessage * __keyevent@4__:incrby n", "pmessage * news hello"]
    );
    last.assert_copy_of(&mut primary);
    assert_has(&primary.info("slave0"), "ip=127.0.0.1,port=77,state=online");
    assert_has(&primary.ask("ROLE"), " 127.0.0.1 77 ");
    assert_has(&middle.ask("ROLE"), &format!("slave 127.0.0.1 {} connected ", primary.port()));
    assert_has(&middle.ask("CLIENT LIST TYPE master"), " flags=M ");
    assert_has(&middle.ask("CLIENT LIST TYPE replica"), " flags=S ");
    assert_eq!([middle.ask("CLIENT KILL TYPE normal"), middle.ask("CLIENT KILL TYPE master")], ["0", "1"]);
    primary.wait_for("sync_partial_ok", "1");
}

#[test]
fn writes_are_refused_or_stay_local() {
    let mut primary = Peer::ours("");
    let mut replica = primary.replica("");
    let mut last = replica.replica("");
    for write in ["SET k v", "FLUSHALL", "FUNCTION FLUSH", "EVAL \"return redis.call('SET','k','v')\" 0"] {
        assert_has(&replica.ask(write), "READONLY You can't write against a read only replica.");
    }
    replica.ask("CONFIG SET replica-read-only no");
    assert_eq!(replica.ask("SET k v"), "OK");
    primary.ask("SET other v");
    last.assert_copy_of(&mut primary);
}

#[test]
fn stale_reads_can_be_refused_and_the_password_is_sent() {
    let mut primary = Peer::ours("");
    primary.ask("SET k v");
    primary.ask("CONFIG SET requirepass secret");
    let mut replica = Peer::ours("--replica-serve-stale-data no");
    replica.follow(primary.port());
    wait_until("the primary refuses", || replica.server.has_logged("NOAUTH"));
    assert_has(&replica.ask("GET k"), "MASTERDOWN");
    assert_has(&replica.ask("PSYNC ? -1"), "MASTERDOWN");
    replica.ask("CONFIG SET masterauth secret");
    wait_for_reply(&mut replica.client, "GET k", "v");
}

#[test]
fn only_the_primary_expires_and_evicts() {
    let mut primary = Peer::ours("");
    let mut replica = primary.replica("--maxmemory 1 --maxmemory-policy allkeys-lru --hz 500");
    primary.ask("DEBUG SET-ACTIVE-EXPIRE 0");
    primary.ask("SET k v PX 10");
    primary.ask("SET stays v");
    replica.catch_up(&mut primary);
    wait_for_reply(&mut replica.client, "GET k", "Nil");
    std::thread::sleep(std::time::Duration::from_millis(50));
    assert_eq!([replica.ask("KEYS *"), replica.ask("DBSIZE")], ["stays", "2"]);
    primary.ask("GET k");
    wait_for_reply(&mut replica.client, "DBSIZE", "1");
}

#[test]
fn a_full_sync_reaches_caches_and_watchers_and_the_stream_wakes_readers() {
    let (mut primary, mut replica) = (Peer::ours(""), Peer::ours(""));
    primary.ask("SET k new");
    let (mut cache, mut watcher) = (connect_resp3(&replica.server), connect(&replica.server));
    ask(&mut cache, "CLIENT TRACKING on");
    ask(&mut cache, "GET k");
    ask(&mut watcher, "WATCH k");
    replica.follow(primary.port());
    assert_has(&read(&mut cache), "invalidate");
    ask(&mut watcher, "MULTI");
    assert_has(&ask(&mut watcher, "EXEC"), "Nil");
    send(&mut watcher, "XREAD BLOCK 0 STREAMS s $");
    wait_for_info(&mut replica.client, "blocked_clients", "1");
    primary.ask("XADD s 1-1 a b");
    assert_eq!(read(&mut watcher), "s 1-1 a b");
}

/// Plays a primary for one connection: the handshake, then `bytes`. Returns when the replica has closed it.
pub fn serve_once(listener: &TcpListener, bytes: &[u8]) {
    let (mut link, _) = listener.accept().unwrap();
    let replies = format!("+PONG\r\n+OK\r\n+OK\r\n+OK\r\n\n+FULLRESYNC {} 100\r\n\n", "a".repeat(40));
    link.write_all(&[replies.as_bytes(), bytes].concat()).unwrap();
    link.shutdown(std::net::Shutdown::Write).unwrap();
    let _ = link.read_to_end(&mut Vec::new());
}

#[test]
fn only_whole_snapshots_and_whole_transactions_are_applied() {
    let mut replica = Peer::ours("");
    for command in ["SET k new", "SAVE", "SET k old"] {
        replica.ask(command);
    }
    let snapshot = std::fs::read(replica.server.folder().join("dump.rdb")).unwrap();
    let whole = [format!("${}\r\n", snapshot.len()).as_bytes(), &snapshot].concat();
    let mut flipped = whole.clone();
    flipped[whole.len() - 10] ^= 1;
    let unmarked = [format!("$EOF:{}\r\n", "b".repeat(40)).as_bytes(), &snapshot, &[b'c'; 40]].concat();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    replica.follow(listener.local_addr().unwrap().port());
    for damaged in [&whole[..whole.len() - 1], &flipped, &unmarked] {
        serve_once(&listener, damaged);
        assert_eq!(replica.ask("GET k"), "old");
    }
    let stream = "*1 $8 SHUTDOWN *1 $5 MULTI *2 $3 DEL $1 k ".replace(' ', "\r\n");
    serve_once(&listener, &[&whole, stream.as_bytes()].concat());
    assert_eq!([replica.ask("GET k"), replica.info("master_repl_offset")], ["new", "118"]);
    assert_eq!(replica.info("unexpected_error_replies"), "1");
}

#[test]
fn a_writable_replica_expires_its_own_keys_and_no_others() {
    let mut primary = Peer::ours("");
    let mut replica = primary.replica("--replica-read-only no");
    primary.ask("DEBUG SET-ACTIVE-EXPIRE 0");
    replica.ask("DEBUG SET-ACTIVE-EXPIRE 0");
    replica.ask("SET overwritten local PXAT 1");
    primary.ask("SET overwritten theirs PX 1");
    replica.catch_up(&mut primary);
    replica.ask("EVAL \"for i=1,1000 do redis.call('SET',i,'v','PX',1) end\" 0");
    for command in "MULTI;SET a v PX 1;RENAME a b;COPY b c DB 2;MOVE b 1;SET kept v PX 1;PERSIST kept;EXEC".split(';') {
        replica.ask(command);
    }
    assert_eq!(replica.info("slave_expires_tracked_keys"), "1003");
    replica.ask("DEBUG SET-ACTIVE-EXPIRE 1");
    replica.wait_for("slave_expires_tracked_keys", "0");
    assert_eq!([replica.ask("DBSIZE"), replica.info("expired_keys")], ["2", "1002"]);
    replica.catch_up(&mut primary);
}

#[test]
fn a_failed_command_from_the_primary_stops_only_a_read_only_replica() {
    let mut primary = Peer::ours("");
    let mut replica = primary.replica("--replica-read-only no --propagation-error-behavior panic");
    replica.ask("SET n text");
    primary.ask("INCR n");
    replica.catch_up(&mut primary);
    replica.ask("CONFIG SET replica-read-only yes");
    primary.ask("INCR n");
    wait_until("the replica stops", || !replica.server.is_alive());
}

#[test]
fn the_link_comes_from_bind_source_addr() {
    let mut primary = Peer::ours("--protected-mode no");
    let _replica = primary.replica("--bind-source-addr 127.0.0.2");
    assert_has(&primary.info("slave0"), "ip=127.0.0.2,");
}

#[test]
fn a_waiting_command_outlasts_a_failover_that_the_replica_refuses() {
    let mut primary = Peer::ours("");
    let (mut replica, mut waiter) = (primary.replica(""), connect(&primary.server));
    replica.ask("ACL SETUSER default -psync");
    send(&mut waiter, "BLPOP list 0");
    wait_for_info(&mut primary.client, "blocked_clients", "1");
    assert_eq!([primary.ask("FAILOVER"), primary.ask("RPUSH list a"), read(&mut waiter)], ["OK", "1", "list a"]);
}

#[test]
fn a_failed_write_of_our_primary_is_followed_by_one_full_sync() {
    let mut primary = Peer::ours("");
    let mut replica = primary.replica("");
    primary.ask("DEBUG REPLICATE nosuch");
    primary.wait_for("sync_full", "2");
    replica.catch_up(&mut primary);
    assert_eq!(replica.info("replica_dropped_writes"), "0");

    // The next one must wait.
    primary.ask("DEBUG REPLICATE nosuch");
    primary.ask("SET later 1");
    replica.assert_copy_of(&mut primary);
    assert_eq!([replica.info("replica_dropped_writes"), primary.info("sync_full")], ["1", "2"]);
    assert_eq!(primary.ask("WAIT 1 100"), "0");
}
