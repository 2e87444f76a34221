//! A client that follows a redirect is served there. Client libraries follow only a few.

use simurgh_tests::kit::{ask, wait_until};
use simurgh_tests::nodes::LocalCluster;
use simurgh_tests::terminal::{our_cli, run_in_pipe};
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::SeqCst;
use std::thread;

const NODES: u16 = 3;
/// Each node is the source several times, because it learns of a new owner first only if it leads the voters.
const MOVES: u16 = 12;
/// The slot of the key `b`.
const SLOT: u16 = 3300;

/// Hands the slot from node to node with `hand_over`, while one client asks for a key of it.
fn assert_no_redirect_leads_to_another(hand_over: impl Fn(&LocalCluster, u16, u16) + Sync) {
    let cluster = LocalCluster::start_with(NODES, NODES, "cluster-allow-replica-migration no");
    let first = (1..=NODES).find(|node| ask(&mut cluster.client(*node), "EXISTS b") == "0").unwrap();
    let served_by = AtomicU32::new(first.into());
    let mut bounces = Vec::new();
    thread::scope(|scope| {
        let mover = scope.spawn(|| {
            let mut source = first;
            for _ in 0..MOVES {
                let target = source % NODES + 1;
                hand_over(&cluster, source, target);
                wait_until("the client at the new owner", || served_by.load(SeqCst) == u32::from(target));
                let has_learned = |node| cluster.ask(node, "CLUSTER SLOTS") == cluster.ask(target, "CLUSTER SLOTS");
                wait_until("one map", || (1..=NODES).all(has_learned));
                source = target;
            }
        });
        let mut clients: Vec<_> = (1..=NODES).map(|node| cluster.client(node)).collect();
        let (mut node, mut is_redirected) = (first, false);
        while !mover.is_finished() {
            let reply = ask(&mut clients[usize::from(node - 1)], "EXISTS b");
            let named = (1..=NODES).find(|other| reply == format!("MOVED {SLOT} {}", cluster.address(*other)));
            match named {
                Some(_) if is_redirected => bounces.push(reply),
                None if reply == "0" => served_by.store(node.into(), SeqCst),
                None => assert!(reply.starts_with("ASK"), "{reply}"),
                Some(_) => {}
            }
            (node, is_redirected) = (named.unwrap_or(node), named.is_some());
        }
    });
    assert_eq!(bounces.first(), None, "{} redirects followed another", bounces.len());
}

#[test]
fn the_target_of_a_migration_sends_nobody_back() {
    assert_no_redirect_leads_to_another(|cluster, source, target| {
        let id = cluster.ask(target, "CLUSTER MYID");
        assert_eq!(cluster.ask(source, &format!("CLUSTER MIGRATESLOTS SLOTSRANGE {SLOT} {SLOT} NODE {id}")), "OK");
    });
}

#[test]
fn the_importer_of_an_open_slot_sends_nobody_back() {
    assert_no_redirect_leads_to_another(|cluster, source, target| {
        let [from, to] = [source, target].map(|node| cluster.ask(node, "CLUSTER MYID"));
        for (node, action, id) in [(target, "IMPORTING", &from), (source, "MIGRATING", &to), (target, "NODE", &to)] {
            assert_eq!(cluster.ask(node, &format!("CLUSTER SETSLOT {SLOT} {action} {id}")), "OK");
        }
    });
}

#[test]
fn simurgh_cli_follows_moved_and_ask() {
    let cluster = LocalCluster::start_with(NODES, NODES, "");
    let output = |node: u16, words: &str, input: &str| {
        run_in_pipe(&format!("{} -u {} {words}", our_cli(), cluster.address(node)), input.as_bytes()).output
    };
    let source = (1..=NODES).find(|node| cluster.ask(*node, "EXISTS b") == "0").unwrap();
    let target = source % NODES + 1;
    assert_eq!(output(target, "", "set a 1\nset b 2\nset c 3\nmulti\nincr b\nexec\n"), "OK\nOK\nOK\nOK\nQUEUED\n3\n");
    assert_eq!(output(target, "--no-follow get b", ""), format!("MOVED {SLOT} {}\n\n", cluster.address(source)));
    let notice = format!("-> Redirected to slot [{SLOT}] located at {}", cluster.address(source));
    assert_eq!(output(target, "-c", "get b\n"), format!("{notice}\n3\n"));
    assert_eq!(output(target, "-c --scan | sort", ""), "a\nb\nc\n");
    assert_eq!(output(source, "--scan", ""), "b\n");
    assert!(output(target, "-c --bigkeys", "").contains("3 strings with 3 bytes"));
    let as_redis_cli = format!("{} -u {}", our_cli().replace("' cli", "' redis-cli"), cluster.address(target));
    let replies = run_in_pipe(&format!("{as_redis_cli} get b; {as_redis_cli} -c get b"), b"").output;
    assert_eq!(replies, format!("MOVED {SLOT} {}\n\n3\n", cluster.address(source)));
    let made_up = format!("MOVED {SLOT} {}", cluster.address(target));
    let script = format!("eval \"redis.call('incr', KEYS[1]) return {{err = '{made_up}'}}\" 1 {{b}}runs");
    assert_eq!(output(target, &script, ""), format!("{made_up}\n\n"));
    assert_eq!(cluster.ask(source, "GETDEL {b}runs"), "1");

    let [from, to] = [source, target].map(|node| cluster.ask(node, "CLUSTER MYID"));
    assert_eq!(cluster.ask(target, &format!("CLUSTER SETSLOT {SLOT} IMPORTING {from}")), "OK");
    assert_eq!(cluster.ask(source, &format!("CLUSTER SETSLOT {SLOT} MIGRATING {to}")), "OK");
    assert_eq!(output(target, "", "incr {b}new\nincr {b}new\nget b\n"), "1\n2\n3\n");
    assert_eq!(cluster.ask(target, &format!("CLUSTER COUNTKEYSINSLOT {SLOT}")), "1");
}
