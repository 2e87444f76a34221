//! Clusters of several groups, formed as redis-cli forms them.

use super::*;
use simurgh_protocol::{HashSlot, SlotSet};
use std::sync::Arc;

/// The nodes that meet the cluster at once.
const BATCH: usize = 50;

impl TestGroup {
    /// Node `2 * n` is the primary of the group with the `n`-th share of the slots, and the next node is its replica.
    pub(super) fn cluster(groups: usize) -> Self {
        Self::cluster_of(groups, VersionRange::OFFERED)
    }

    pub(super) fn cluster_of(groups: usize, versions: VersionRange) -> Self {
        let mut cluster = Self::new(2 * groups);
        cluster.nodes.iter_mut().for_each(|node| node.versions = versions);
        cluster.into_cluster()
    }

    /// Forms a cluster of these nodes, which have not started.
    pub(super) fn into_cluster(self) -> Self {
        let groups = self.nodes.len() / 2;
        let mut cluster = Self { is_cluster: true, ..self };
        (0..2 * groups).for_each(|node| cluster.start(node));
        cluster.run(300);
        let share = |group| Order::Change(vec![MapChange::AddSlots(SlotSet::share(group, groups))]);
        cluster.order_all((0..groups).map(|group| (2 * group, share(group))));
        cluster.order_all([(1, Order::Meet(address_of(0)))]);
        for batch in (2..2 * groups).collect::<Vec<_>>().chunks(BATCH) {
            cluster.order_all(batch.iter().map(|node| (*node, Order::Meet(address_of(0)))));
        }
        cluster.until("all know all", |it| it.living().all(|node| it.map(node).nodes.len() == 2 * groups));
        let follow = |group| Order::Change(vec![MapChange::Replicate(cluster.view(2 * group).own_id)]);
        cluster.order_all((0..groups).map(|group| (2 * group + 1, follow(group))).collect::<Vec<_>>());
        cluster.until_whole();
        cluster
    }

    pub(super) fn order_all(&mut self, orders: impl IntoIterator<Item = (usize, Order)>) {
        self.queue.extend(orders.into_iter().map(|(node, order)| (node, GroupEvent::Ordered { ticket: 0, order })));
        let count = self.queue.len();
        self.until("all orders are answered", |it| it.answers.len() == count);
        self.answers.drain(..).for_each(|answer| assert_eq!(answer, Ok(())));
    }

    /// Returns how many milliseconds it took.
    pub(super) fn until(&mut self, what: &str, holds: impl Fn(&Self) -> bool) -> u64 {
        let began_ms = self.now_ms;
        while !holds(self) {
            assert!(self.now_ms - began_ms < 60_000, "after a minute, not yet: {what}");
            self.run(TICK_MS);
        }
        self.now_ms - began_ms
    }

    pub(super) fn until_whole(&mut self) {
        self.until("all groups are whole", |it| it.living().all(|node| it.state(node) == GroupState::Ok));
        self.until("all have one map", |it| it.living().all(|node| it.view(node).map_index == it.view(0).map_index));
    }

    pub(super) fn living(&self) -> impl Iterator<Item = usize> {
        (0..self.nodes.len()).filter(|node| self.nodes[*node].controller.is_some())
    }

    pub(super) fn map(&self, node: usize) -> Arc<ClusterMap> {
        self.view(node).map.expect("a node in cluster mode always has a map")
    }

    /// The index of the node that `asked` takes for the primary of a slot.
    pub(super) fn primary_of(&self, slot: HashSlot, asked: usize) -> Option<usize> {
        let map = self.map(asked);
        let primary = map.groups[&map.owner_of(slot)?].current_reign()?.primary;
        Some(map.nodes[&primary].address.port.into())
    }

    /// The messages and bytes that each node sends in a second of rest.
    fn traffic_at_rest(&mut self) -> (usize, usize) {
        self.run(2000);
        (self.frames_sent, self.bytes_sent) = (0, 0);
        self.run(4000);
        (self.frames_sent / 4 / self.nodes.len(), self.bytes_sent / 4 / self.nodes.len())
    }
}

pub(super) fn first_slot(group: usize, groups: usize) -> HashSlot {
    SlotSet::share(group, groups).first().unwrap()
}

/// Forms a cluster, kills Raft's leader and every fifth primary, and moves half the slots of every other group.
fn form_fail_over_and_rebalance(groups: usize) {
    let mut cluster = TestGroup::cluster(groups);
    let (formed_ms, (frames, bytes)) = (cluster.now_ms, cluster.traffic_at_rest());
    let (small_frames, small_bytes) = TestGroup::cluster(10).traffic_at_rest();
    println!(
        "{} nodes form in {formed_ms} ms. At rest each sends {frames} messages and {bytes} bytes a second",
        2 * groups
    );
    println!("Of 20 nodes, each sends {small_frames} messages and {small_bytes} bytes a second");
    assert!(frames <= small_frames * 5 / 4 && bytes <= small_bytes * 5 / 4);

    let leader: usize = cluster.map(0).nodes[&cluster.view(0).leader.unwrap()].address.port.into();
    let struck: Vec<usize> = (0..groups).step_by(5).filter(|group| *group != leader / 2).take(1 + groups / 5).collect();
    let is_replaced = |it: &TestGroup, group: usize| {
        it.living().all(|asked| it.primary_of(first_slot(group, groups), asked) == Some(2 * group + 1))
    };
    cluster.kill(leader);
    cluster.run(10_000);
    struck.iter().for_each(|group| cluster.kill(2 * group));
    let failover_ms = cluster.until("all fail over", |it| struck.iter().all(|group| is_replaced(it, *group)));
    println!("All nodes know the successors of {} primaries after {failover_ms} ms", struck.len());
    assert!(failover_ms <= 3000);
    struck.iter().map(|group| 2 * group).chain([leader]).for_each(|node| cluster.start(node));
    cluster.until_whole();

    let primary = |it: &TestGroup, group: usize| it.primary_of(first_slot(group, groups), 0).unwrap();
    let upper_half =
        |group: usize| SlotSet::share(2 * group + 1, 2 * groups).intersection(&SlotSet::share(group, groups));
    let givers = || (0..groups - 1).step_by(2);
    let begin = |group: usize| {
        let to = cluster.view(primary(&cluster, group + 1)).own_id;
        (primary(&cluster, group), Order::Change(vec![MapChange::BeginMigration { slots: upper_half(group), to }]))
    };
    cluster.order_all(givers().map(begin).collect::<Vec<_>>());
    cluster.until_whole();
    let map = cluster.map(0);
    let finish = |(number, migration): (u64, &Migration)| {
        let source = map.nodes[&migration.primaries.0].address.port.into();
        (source, Order::Change(vec![MapChange::FinishMigration { number, offset: 1 }]))
    };
    cluster.order_all(map.running_migrations().map(finish));
    cluster.until_whole();
    for group in givers() {
        let taker = primary(&cluster, group + 1);
        let (first, last) = upper_half(group).ranges().next().unwrap();
        assert_eq!([first, last].map(|slot| cluster.primary_of(slot, 2 * groups - 1)), [Some(taker); 2]);
    }
}

#[test]
fn forty_nodes_form_fail_over_and_rebalance() {
    form_fail_over_and_rebalance(20);
}

#[test]
#[ignore = "needs minutes, even with --release"]
fn five_hundred_nodes_form_fail_over_and_rebalance() {
    form_fail_over_and_rebalance(250);
}

#[test]
fn dead_voters_are_replaced_one_after_the_other() {
    let mut cluster = TestGroup::cluster(6);
    // With the five first voters, the third death would end the majority.
    for _ in 0..4 {
        let asked = cluster.living().next().unwrap();
        cluster.kill(cluster.map(asked).nodes[&cluster.view(asked).leader.unwrap()].address.port.into());
        cluster.run(40_000);
    }
    let asked = cluster.living().next().unwrap();
    cluster.order_all([(asked, Order::Change(vec![MapChange::MarkStable(first_slot(0, 6))]))]);
}

#[test]
fn without_a_majority_a_change_fails_and_primaries_lead_on() {
    let mut cluster = TestGroup::cluster(3);
    (2..6).for_each(|node| cluster.kill(node));
    let slots = first_slot(0, 3).into();
    cluster
        .queue
        .push_back((0, GroupEvent::Ordered { ticket: 0, order: Order::Change(vec![MapChange::DeleteSlots(slots)]) }));
    assert!(cluster.until("an answer", |it| !it.answers.is_empty()) <= 16_000);
    assert!(cluster.answers[0].as_ref().is_err_and(|error| error.contains("majority")), "{:?}", cluster.answers);
    assert_eq!(cluster.primary(), Some(0));
}

#[test]
fn a_removed_node_can_be_stopped_as_soon_as_its_removal_is_answered() {
    for asked in 0..2 {
        let mut cluster = TestGroup::cluster(1);
        let removal = MapChange::Remove { node: cluster.view(1).own_id, is_forced: false };
        let mut event = Some((asked, GroupEvent::Ordered { ticket: 0, order: Order::Change(vec![removal]) }));
        // Event by event, because a whole tick would let Raft finish.
        while cluster.answers.is_empty() {
            let (node, next) = event.take().or_else(|| cluster.queue.pop_front()).unwrap_or_else(|| {
                cluster.now_ms += TICK_MS;
                cluster.queue.push_back((1, GroupEvent::Ticked));
                (0, GroupEvent::Ticked)
            });
            cluster.deliver(node, next);
        }
        assert_eq!(cluster.answers.pop(), Some(Ok(())));
        cluster.kill(1);
        cluster.queue.retain(|(node, _)| *node == 0);
        cluster.run(3000);
        cluster.order_all([(0, Order::Change(vec![MapChange::MarkStable(first_slot(0, 1))]))]);
    }
}

#[test]
fn a_source_may_confirm_its_last_slot_after_its_group_has_ended() {
    let mut cluster = TestGroup::cluster(2);
    let (slot, to) = (first_slot(0, 2), cluster.view(2).own_id);
    let others = SlotSet::share(0, 2).without(&slot.into());
    cluster.order_all([(0, Order::Change(vec![MapChange::DeleteSlots(others)]))]);
    let (source, map) = (cluster.view(0).own_id, cluster.map(0));
    let epoch = map.group_of(source).unwrap().1.epoch();
    let assign = |empty_in_epoch| Order::Change(vec![MapChange::AssignSlot { slot, to, empty_in_epoch }]);

    assert!(cluster.order(0, assign(Some(epoch + 1000))).is_err());
    cluster.order_all([(2, assign(None))]);
    assert_eq!(cluster.map(2).groups.len(), 1);
    assert_eq!(cluster.order(0, assign(Some(epoch))), Ok(()));
}

#[test]
fn a_cut_between_any_two_nodes_changes_no_primary_and_closes_no_slot() {
    for cut in (0..6).flat_map(|one| (0..one).map(move |other| [one, other])) {
        let mut cluster = TestGroup::cluster(3);
        cluster.run(1000);
        cluster.cuts.push(cut);
        cluster.run(12_000);
        for (asked, group) in (0..6).flat_map(|asked| (0..3).map(move |group| (asked, group))) {
            assert_eq!(cluster.primary_of(first_slot(group, 3), asked), Some(2 * group), "{cut:?}, at node {asked}");
            assert!(cluster.view(asked).is_cluster_up(), "{cut:?}, at node {asked}");
        }
    }
}
