//! A client that follows a redirect is served there. Client libraries follow only a few.

use crate::local::LocalCluster;
use simurgh_tests::kit::{ask, wait_until};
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
