//! The move from Redis with Sentinel that `docs/operators/sentinel.md` describes.

use super::group::{Peer, rounds};
use super::sentinel::start_sentinel;
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{
    ask, assert_has, connect, failing_tool, info, text, tool, wait_for_info, wait_for_reply, wait_until,
};
use simurgh_tests::resp::RespValue;
use simurgh_tests::server::free_address;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::thread::{sleep, spawn};
use std::time::Duration;

/// A busy machine must not look like a dead primary.
const PATIENT: &str = "SENTINEL SET main down-after-milliseconds 60000 failover-timeout 60000";

fn address_of(sentinel: &mut TestClient) -> String {
    format!("127.0.0.1:{}", info(sentinel, "tcp_port"))
}

/// Adds numbers to a set until `target` has taken one, and returns those that were acknowledged. Like Lettuce, it asks for
/// the primary only when its connection ends.
fn write_until_moved(sentinel: &str, target: SocketAddr) -> BTreeSet<String> {
    let mut asked = TestClient::connect(sentinel.parse().unwrap()).unwrap();
    let mut numbers = (0_u64..).map(|number| number.to_string());
    let mut acknowledged = BTreeSet::new();
    loop {
        let primary = ask(&mut asked, "SENTINEL GET-MASTER-ADDR-BY-NAME main").replace(' ', ":").parse().unwrap();
        let mut client = TestClient::connect(primary).unwrap();
        for number in numbers.by_ref() {
            let Ok(reply) = client.ask(&["SADD", sentinel, &number]) else { break };
            if matches!(reply, RespValue::Integer(_)) {
                acknowledged.insert(number);
                if primary == target {
                    return acknowledged;
                }
            }
            sleep(Duration::from_millis(1));
        }
    }
}

fn move_in(program: &str, target_options: &str) {
    let (mut old, mut other) = (Peer::of(program, ""), Peer::of(program, ""));
    other.follow(old.port());
    other.catch_up(&mut old);
    let group_port = free_address().unwrap().port();
    let new = Peer::ours(&format!("--appendonly yes --group-name main --group-port {group_port} {target_options}"));
    let mut sentinels = ["redis-8.8", "redis-7.0", "valkey-9.1"].map(|program| start_sentinel(program, &old));
    let addresses = sentinels.each_mut().map(|(_, client)| {
        assert_eq!(ask(client, PATIENT), "OK");
        wait_until("Sentinel knows its peers", || ask(client, "INFO sentinel").contains("slaves=1,sentinels=3"));
        address_of(client)
    });
    let target = new.server.address;
    let writers = addresses.clone().map(|sentinel| spawn(move || write_until_moved(&sentinel, target)));

    let text = tool(&["follow", &old.server.address.to_string(), &target.to_string(), "--switch-by", &addresses[0]]);
    assert_has(&text, "Switched in");
    wait_until("all writers use the target", || writers.iter().all(|writer| writer.is_finished()));
    let mut client = connect(&new.server);
    for (key, writer) in addresses.iter().zip(writers) {
        let acknowledged = writer.join().unwrap();
        let stored = ask(&mut client, &format!("SMEMBERS {key}")).split(' ').map(str::to_owned).collect();
        assert!(acknowledged.len() > 1, "the source has taken writes too");
        assert_eq!(acknowledged.difference(&stored).count(), 0, "lost writes among {}", acknowledged.len());
        println!("{program}: {} writes, none lost", acknowledged.len());
    }
    println!("{text}");
    assert_eq!(ask(&mut client, "CONFIG GET replica-priority"), "replica-priority 100");
    assert_eq!(info(&mut connect(&old.server), "master_port"), new.port().to_string());

    drop((old, other));
    assert_eq!(ask(&mut client, "GROUP CREATE"), "OK");
    wait_for_info(&mut client, "group_state", "ok");
    for asked in [&mut client, &mut sentinels[0].1] {
        assert_eq!(ask(asked, "SENTINEL GET-MASTER-ADDR-BY-NAME main"), format!("127.0.0.1 {}", new.port()));
    }
}

#[test]
#[ignore = "needs the oracles"]
fn a_switch_by_sentinels_loses_no_write_and_moves_their_clients() {
    let sources = ["redis-8.2", "redis-7.0", "valkey-9.1"].into_iter().cycle();
    // Without the target's own switchover, only the tool keeps the writes.
    let targets = ["--replica-switchover-timeout-ms 0", ""].into_iter().cycle();
    for (program, options) in sources.zip(targets).take(rounds(1) as usize) {
        move_in(program, options);
    }
}

#[test]
#[ignore = "needs the oracles"]
fn sentinels_are_noticed_and_a_refused_switch_leaves_all_as_it_was() {
    let (mut old, mut new) = (Peer::of("redis-8.2", ""), Peer::ours(""));
    let (_process, mut sentinel) = start_sentinel("redis-8.8", &old);
    assert_eq!(ask(&mut sentinel, PATIENT), "OK");
    wait_for_reply(&mut old.client, "PUBSUB NUMSUB __sentinel__:hello", "__sentinel__:hello 1");
    let (source, target) = (old.server.address.to_string(), new.server.address.to_string());
    let text = tool(&["follow", &source, &target]);
    assert!(text.contains("again with --switch-by") && !text.contains("redis-cli"), "{text}");

    let switch = ["follow", &source, &target, "--switch-by", &address_of(&mut sentinel)];
    assert_eq!(old.ask("ACL SETUSER default -replicaof"), "OK");
    assert_has(&failing_tool(&switch), "refused REPLICAOF");
    assert_eq!(old.ask("ACL SETUSER default +@all"), "OK");
    assert_eq!(ask(&mut sentinel, "ACL SETUSER default -sentinel|failover"), "OK");
    assert_has(&failing_tool(&switch), "the source takes writes again: NOPERM");
    assert_eq!(old.ask("SET key value"), "OK");
    assert_eq!(new.ask("CONFIG GET replica-priority"), "replica-priority 100");
}

#[test]
#[ignore = "needs the oracles"]
fn a_second_run_finishes_a_switch_that_has_stopped_during_the_failover() {
    let mut old = Peer::of("redis-8.2", "");
    let mut new = old.replica("--replica-switchover-timeout-ms 0");
    assert_eq!(old.ask("SET key value"), "OK");
    new.catch_up(&mut old);
    let (_process, mut sentinel) = start_sentinel("redis-8.8", &old);
    assert_eq!(ask(&mut sentinel, PATIENT), "OK");
    wait_until("Sentinel knows the target", || ask(&mut sentinel, "SENTINEL REPLICAS main").contains("link-status ok"));
    assert_eq!(old.ask("CLIENT PAUSE 86400000 WRITE"), "OK");
    wait_for_reply(&mut sentinel, "SENTINEL FAILOVER main", "OK");
    wait_until("the promotion", || connect(&new.server).ask(&["SET", "later", "1"]).is_ok_and(|it| text(&it) == "OK"));

    let (source, target) = (old.server.address.to_string(), new.server.address.to_string());
    let said = tool(&["follow", &source, &target, "--switch-by", &address_of(&mut sentinel)]);
    assert_has(&said, "Switched in");
    assert_has(&said, "may have set replica-switchover-timeout-ms 0 on the target");
    let mut client = connect(&old.server);
    wait_for_reply(&mut client, "GET later", "1");
    assert_has(&ask(&mut client, "SET key other"), "READONLY");
}
