//! The rules of `group-durability replicated`. Node 0 is the primary of the first slots, and node 1 its replica.

use super::asynchronous::with_two_replicas;
use super::*;

fn three_pairs() -> TestGroup {
    TestGroup { durability: GroupDurability::Replicated, ..TestGroup::new(6) }.into_cluster()
}

impl TestGroup {
    fn restart(&mut self, node: usize, has_rebooted: bool) {
        self.nodes[node].has_rebooted = has_rebooted;
        self.start(node);
    }

    fn stop(&mut self, node: usize) {
        self.nodes[node].data.hindrance = Some(Hindrance::Stopping);
        self.until("the node may stop", |it| it.nodes[node].controller.as_ref().unwrap().may_stop());
        self.deliver(node, GroupEvent::Stopping);
        self.run(TICK_MS);
        self.kill(node);
        self.nodes[node].data.hindrance = None;
    }
}

#[test]
fn a_copy_serves_alone_after_a_kill_but_not_after_a_reboot() {
    for (survivor, has_rebooted) in [(0, false), (0, true), (1, false), (1, true)] {
        let mut cluster = three_pairs();
        [0, 1].into_iter().for_each(|node| cluster.kill(node));
        cluster.restart(survivor, has_rebooted);
        cluster.run(6000);
        assert_eq!(cluster.leads(survivor), !has_rebooted, "{survivor}");
        assert!(cluster.view(survivor).describe().contains(&format!("Start n{} again", 1 - survivor)));
    }
}

#[test]
fn after_a_reboot_of_all_machines_the_longest_log_wins() {
    for longest in [0, 1] {
        let mut cluster = three_pairs();
        (0..6).for_each(|node| cluster.kill(node));
        cluster.nodes[longest].data.synced.as_mut().unwrap().end.offset += 1;
        (0..6).for_each(|node| cluster.restart(node, true));
        cluster.until_whole();
        assert!(cluster.leads(longest));
    }
}

#[test]
fn a_restart_of_all_nodes_changes_no_role() {
    let mut cluster = three_pairs();
    (0..6).for_each(|node| cluster.kill(node));
    (0..6).rev().for_each(|node| cluster.restart(node, true));
    cluster.until_whole();
    assert!([0, 2, 4].iter().all(|node| cluster.leads(*node)));
}

#[test]
fn a_rebooted_member_vouches_again_after_a_new_epoch() {
    let mut cluster = three_pairs();
    let epoch = cluster.view(0).epoch;
    cluster.restart(1, true);
    assert!(cluster.view(1).is_unsure);
    cluster.until_whole();
    assert!(cluster.leads(0) && cluster.view(0).epoch > epoch);
    cluster.kill(0);
    assert!(cluster.until("the member leads", |it| it.leads(1)) <= 1500);
}

#[test]
fn a_successor_waits_for_its_grant_unless_the_primary_has_promised() {
    let mut cluster = three_pairs();
    cluster.nodes[1].data.has_open_grant = true;
    cluster.kill(0);
    cluster.run(4000);
    assert!(!cluster.leads(1));
    cluster.nodes[1].data.has_open_grant = false;
    cluster.until("the member leads", |it| it.leads(1));

    let mut cluster = three_pairs();
    cluster.nodes[1].data.has_open_grant = true;
    assert_eq!(cluster.order(1, Order::Switchover(None)), Ok(()));
    assert!(cluster.leads(1));
}

#[test]
fn three_copies_go_on_down_to_the_last_one() {
    let mut cluster = with_two_replicas(GroupDurability::Replicated);
    for (dead, left) in [(0, 2), (1, 1)] {
        cluster.kill(dead);
        cluster.run(4000);
        assert_eq!((cluster.view(7).members, cluster.view(7).takes_writes), (left, true));
    }
}

#[test]
fn an_idle_pair_that_is_stopped_in_any_order_starts_from_either_node() {
    for (order, survivor) in [([0, 1], 0), ([0, 1], 1), ([1, 0], 0), ([1, 0], 1)] {
        let mut cluster = three_pairs();
        cluster.nodes.iter_mut().for_each(|node| node.data.is_idle = true);
        for node in order {
            cluster.stop(node);
            cluster.run(2000);
        }
        cluster.nodes[survivor].data.is_idle = false;
        cluster.start(survivor);
        cluster.run(5000);
        assert!(cluster.leads(survivor), "{order:?} {survivor}");
    }
}

#[test]
fn a_silent_member_stays_until_a_request_needs_it() {
    let mut cluster = three_pairs();
    cluster.nodes[0].data.is_idle = true;
    cluster.kill(1);
    cluster.run(10_000);
    assert_eq!((cluster.view(0).members, cluster.state(0)), (2, GroupState::Degraded));
    cluster.nodes[0].data.is_idle = false;
    assert!(cluster.until("the primary goes on alone", |it| it.view(0).members == 1) <= 2 * TICK_MS);
}

#[test]
fn a_barred_replica_that_returns_first_does_not_take_over() {
    let barred = TestGroup { durability: GroupDurability::Replicated, refuses_failover: true, ..TestGroup::new(6) };
    let mut cluster = barred.into_cluster();
    [0, 1].into_iter().for_each(|node| cluster.kill(node));
    cluster.run(4000);
    cluster.start(1);
    cluster.run(6000);
    assert!(!cluster.leads(1));
}

#[test]
fn a_switchover_waits_for_the_late_promise_of_its_target() {
    let mut cluster = three_pairs();
    cluster.nodes[1].is_stalled = true;
    cluster.order_all([(1, Order::Switchover(None))]);
    cluster.run(2000);
    assert!(cluster.view(1).is_electing);
}

#[test]
fn members_that_stall_together_are_dropped_together() {
    let mut cluster = with_two_replicas(GroupDurability::Replicated);
    for member in [1, 7] {
        cluster.cuts.extend([[0, member]]);
        cluster.run(5 * TICK_MS);
    }
    cluster.until("the members change", |it| it.view(0).members < 3);
    assert_eq!((cluster.view(0).members, cluster.leads(0)), (1, true));
}

/// A pair whose replica returns while one node takes five seconds for each save.
fn pair_with_slow_disk(slow: usize) -> TestGroup {
    let mut cluster = three_pairs();
    cluster.kill(1);
    cluster.until("the primary goes on alone", |it| it.view(0).members == 1 && it.commits(0));
    (cluster.nodes[slow].duty_delay_ms, cluster.nodes[slow].data.save_ms) = (5000, 5000);
    cluster.start(1);
    cluster
}

#[test]
fn a_member_stays_although_its_primary_is_slow_to_begin_the_epoch() {
    let mut cluster = pair_with_slow_disk(0);
    cluster.run(20_000);
    let epoch = cluster.view(0).epoch;
    cluster.run(20_000);
    assert_eq!((cluster.view(0).epoch, cluster.view(0).members, cluster.commits(0)), (epoch, 2, true));
}

#[test]
fn a_replica_that_is_too_slow_to_begin_an_epoch_seldom_holds_up_writes() {
    let mut cluster = pair_with_slow_disk(1);
    let has_stalled = |_: &u64| {
        cluster.run(TICK_MS);
        !cluster.commits(0)
    };
    let stalled_ms = (0..60_000 / TICK_MS).filter(has_stalled).count() as u64 * TICK_MS;
    assert!((1..=4000).contains(&stalled_ms), "{stalled_ms} ms");
    (cluster.nodes[1].duty_delay_ms, cluster.nodes[1].data.save_ms) = (TICK_MS, 0);
    cluster.until_whole();
}

#[test]
fn the_last_disk_with_room_takes_over_from_a_full_or_dead_primary() {
    for is_primary_dead in [false, true] {
        let mut cluster = with_two_replicas(GroupDurability::Replicated);
        let (full, sound) = (1, 7);
        [0, full].into_iter().for_each(|node| cluster.nodes[node].data.hindrance = Some(Hindrance::LogFails));
        if is_primary_dead {
            cluster.kill(0);
        }
        cluster.until("the sound node commits", |it| it.commits(sound));
    }
}

#[test]
fn a_full_primary_that_has_restarted_admits_a_node_with_room_and_hands_over() {
    let mut cluster = with_two_replicas(GroupDurability::Replicated);
    cluster.kill(7);
    cluster.until("the dead node is dropped", |it| it.view(0).members == 2 && it.commits(0));
    cluster.run(1000);
    [0, 1].into_iter().for_each(|node| cluster.nodes[node].data.hindrance = Some(Hindrance::LogFails));
    cluster.start(0);
    cluster.run(3000);
    cluster.start(7);
    cluster.until("the sound node commits", |it| it.commits(7));
}

#[test]
fn no_election_is_forced_that_hanging_disks_would_keep_open() {
    for accepts_loss in [false, true] {
        let mut cluster = with_two_replicas(GroupDurability::Replicated);
        [0, 1].into_iter().for_each(|node| cluster.nodes[node].data.hindrance = Some(Hindrance::LogHangs));
        cluster.run(1000);
        let refusal = cluster.order(7, Order::TakeOver(Some(MapChange::Elect { accepts_loss }))).unwrap_err();
        assert!(refusal.contains("too few nodes can write") && cluster.leads(0), "{refusal}");
    }
}
