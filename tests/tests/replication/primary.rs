//! What a primary sends, counts and refuses.

use super::group::Peer;
use simurgh_tests::kit::{
    ask, assert_has, connect, connect_raw, info, is_silent, read, send, tool, wait_for_info, wait_for_reply, wait_until,
};
use simurgh_tests::server::Program;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;

/// A bare connection that has sent `request`, and the first line of the answer.
pub fn request(primary: &Peer, request: &str) -> (BufReader<TcpStream>, String) {
    let mut link = BufReader::new(connect_raw(primary.server.address));
    link.get_mut().write_all(format!("{request}\r\n").as_bytes()).unwrap();
    let first = line(&mut link);
    (link, first)
}

pub fn line(link: &mut BufReader<TcpStream>) -> String {
    link.lines().map(Result::unwrap).find(|line| !line.is_empty()).expect("a line")
}

pub fn bytes(link: &mut BufReader<TcpStream>, count: u64) -> Vec<u8> {
    link.take(count).bytes().map(Result::unwrap).collect()
}

#[test]
fn the_offset_counts_exactly_the_bytes_of_the_stream() {
    for append_only in ["yes", "no"] {
        let mut primary = Peer::ours(&format!(
            "--appendonly {append_only} --aof-timestamp-enabled yes --repl-ping-replica-period 1000"
        ));
        let (mut link, first) = request(&primary, "PSYNC ? -1");
        let ["+FULLRESYNC", id, "0"] = first.split(' ').collect::<Vec<_>>()[..] else { panic!("{first}") };
        let length = line(&mut link)[1..].parse().unwrap();
        assert!(bytes(&mut link, length).starts_with(b"REDIS0010"));
        for command in ["SELECT 3", "INCR n", "GET n", "PUBLISH __sentinel__:hello x", "PUBLISH c m"] {
            primary.ask(command);
        }
        let expected = "*2 $6 SELECT $1 3 *2 $4 INCR $1 n *3 $7 PUBLISH $1 c $1 m ".replace(' ', "\r\n");
        let end = expected.len() as u64;
        assert_eq!(primary.info("master_repl_offset"), end.to_string());
        assert_eq!(bytes(&mut link, end), expected.as_bytes());
        for offset in 0..=end {
            let (mut link, first) = request(&primary, &format!("PSYNC {id} {}", offset + 1));
            assert_eq!(first, "+CONTINUE");
            assert_eq!(bytes(&mut link, end - offset), expected.as_bytes()[offset as usize..]);
        }
        assert_has(&request(&primary, &format!("PSYNC {id} {}", end + 2)).1, "+FULLRESYNC");
    }
}

#[test]
fn timestamps_in_the_file_do_not_count_in_the_offset() {
    let mut server = Peer::ours("--appendonly yes --aof-timestamp-enabled yes");
    server.ask("INCR n");
    assert_eq!(server.info("master_repl_offset"), "44");
    server.server.kill();
    server.launch();
    assert_eq!(server.info("master_repl_offset"), "44");
}

#[test]
fn wait_counts_only_replicas_that_have_the_write() {
    let mut primary = Peer::ours("");
    let (_durable, mut paused) = (primary.replica("--appendonly yes"), primary.replica(""));
    paused.ask("CLIENT PAUSE 100000 WRITE");
    primary.ask("SET k v");
    assert_eq!([primary.ask("WAIT 1 0"), primary.ask("WAIT 2 20")], ["1", "1"]);
    send(&mut primary.client, "WAIT 2 0");
    assert!(is_silent(&mut primary.client));
    paused.ask("CLIENT UNPAUSE");
    assert_eq!([read(&mut primary.client), paused.ask("GET k")], ["2", "v"]);
    assert_eq!([primary.ask("WAITAOF 0 1 0"), primary.ask("WAITAOF 0 2 20")], ["0 1", "0 1"]);
    assert_has(&paused.ask("WAIT 0 0"), "ERR WAIT cannot be used with replica instances");
}

fn info_counts_a_link_as_traffic_but_a_replica_not_as_a_client(program: &str) {
    let (mut primary, mut replica) = Peer::pair_of(program);
    // The requests and replies of this test are far smaller than the value.
    primary.client.ask(&["SET", "k", &"x".repeat(10_000_000)]).unwrap();
    assert_eq!(primary.ask("WAIT 1 0"), "1");
    wait_for_info(&mut primary.client, "connected_clients", "1");
    wait_for_info(&mut replica.client, "connected_clients", "2");
    for (peer, field) in [(&mut primary, "total_net_output_bytes"), (&mut replica, "total_net_input_bytes")] {
        assert!(peer.info(field).parse::<u64>().unwrap() > 10_000_000, "{program}: {field}");
    }
}
test_ours_and!(["redis-8.2"], info_counts_a_link_as_traffic_but_a_replica_not_as_a_client);

fn the_link_to_the_primary_belongs_to_no_user(program: &str) {
    let (_primary, mut replica) = Peer::pair_of(program);
    assert_has(&replica.ask("CLIENT LIST TYPE master"), " user=(superuser) ");
    assert_eq!(replica.ask("CLIENT KILL USER default"), "0", "{program}");
}
test_ours_and!(["redis-8.2"], the_link_to_the_primary_belongs_to_no_user);

#[test]
fn writes_need_min_replicas() {
    let mut primary = Peer::ours("--min-replicas-to-write 1");
    assert_eq!(primary.ask("SET k v"), "NOREPLICAS Not enough good replicas to write.");
    assert_has(&primary.ask("EVAL \"return redis.call('SET','k','v')\" 0"), "NOREPLICAS");
    let replica = primary.replica("");
    wait_for_reply(&mut primary.client, "SET k v", "OK");
    drop(replica);
    wait_for_reply(&mut primary.client, "SET k v", "NOREPLICAS");
    assert_eq!(primary.ask("GET k"), "v");
}

#[test]
fn a_replica_that_does_not_read_is_cut_at_its_limit() {
    let mut primary = Peer::ours("--client-output-buffer-limit replica 2mb 0 0");
    let _link = request(&primary, "PSYNC ? -1");
    wait_until("the replica is cut", || {
        primary.client.ask(&["SET", "k", &"v".repeat(500_000)]).unwrap();
        assert!(primary.info("repl_backlog_histlen").parse::<u64>().unwrap() < 3 << 20);
        primary.info("connected_slaves") == "0"
    });
    assert_eq!(primary.info("client_output_buffer_limit_disconnections"), "1");
}

#[test]
fn the_backlog_and_its_id_end_after_their_time_without_replicas() {
    let mut primary = Peer::ours("--repl-backlog-ttl 1");
    assert_eq!(primary.info("repl_backlog_active"), "0");
    let id = primary.replica("").info("master_replid");
    primary.wait_for("repl_backlog_active", "0");
    assert!(!primary.ask("INFO replication").contains(&id));
}

#[test]
fn writes_during_a_full_sync_arrive_once() {
    for diskless in ["yes", "no"] {
        let mut primary = Peer::ours(&format!("--repl-diskless-sync {diskless} --rdb-key-save-delay 1000000"));
        primary.ask("DEBUG POPULATE 5000");
        let mut replica = Peer::ours("");
        replica.follow(primary.port());
        primary.wait_for("rdb_bgsave_in_progress", "1");
        (0..200).for_each(|key| drop(primary.ask(&format!("APPEND key:{key} x"))));
        primary.ask("CONFIG SET rdb-key-save-delay 0");
        replica.assert_copy_of(&mut primary);
    }
}

#[test]
fn huge_pages_are_suspended_only_during_a_full_sync() {
    let mut primary = Peer::ours("--rdb-key-save-delay 1000000");
    primary.ask("DEBUG POPULATE 5000");
    let status = format!("/proc/{}/status", info(&mut primary.client, "process_id"));
    let has_huge_pages = || std::fs::read_to_string(&status).unwrap().contains("THP_enabled:\t1");
    let (had_huge_pages, mut replica) = (has_huge_pages(), Peer::ours(""));
    replica.follow(primary.port());
    primary.wait_for("rdb_bgsave_in_progress", "1");
    assert!(!has_huge_pages());
    primary.ask("CONFIG SET rdb-key-save-delay 0");
    replica.catch_up(&mut primary);
    wait_until("the setting is restored", || has_huge_pages() == had_huge_pages);
}

#[test]
#[ignore = "needs the oracles"]
fn redis_cli_downloads_snapshots() {
    let mut primary = Peer::ours("");
    primary.ask("SET some-key v");
    primary.ask("FUNCTION LOAD \"#!lua name=lib\\nredis.register_function('f', function() end)\"");
    let cli = Program::parse("redis-8.8").unwrap().path().unwrap().with_file_name("redis-cli");
    for (option, has_key) in [("--rdb", true), ("--functions-rdb", false)] {
        let file = primary.server.folder().join("copy.rdb").display().to_string();
        let output = std::process::Command::new(&cli).args(["-p", &primary.port().to_string(), option, &file]).output();
        assert!(output.unwrap().status.success());
        tool(&["check-rdb", &file]);
        let contents = std::fs::read(&file).unwrap().escape_ascii().to_string();
        assert_eq!((contents.contains("some-key"), contents.contains("name=lib")), (has_key, true));
    }
    assert_eq!(primary.info("repl_backlog_active"), "0");
}

#[test]
#[ignore = "needs the oracles"]
fn client_unblock_ends_wait_and_waitaof_as_in_redis() {
    let [ours, theirs] = ["ours", "redis-8.2"].map(|program| {
        let mut primary = Peer::of(program, "");
        let mut waiter = connect(&primary.server);
        let unblock = format!("CLIENT UNBLOCK {}", ask(&mut waiter, "CLIENT ID"));
        [
            ("WAIT 1 0", ""),
            ("WAIT 1 0", "ERROR"),
            ("WAITAOF 0 1 0", "TIMEOUT"),
            ("CLIENT REPLY OFF\r\nWAIT 1 0\r\nCLIENT REPLY ON", ""),
        ]
        .map(|(wait, how)| {
            send(&mut waiter, wait);
            wait_for_reply(&mut primary.client, &format!("{unblock} {how}"), "1");
            [read(&mut waiter), primary.ask(&unblock)]
        })
    });
    assert_eq!(ours, theirs);
}
