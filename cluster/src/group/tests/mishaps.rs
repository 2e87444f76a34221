//! Failures and operators' commands that a Redis Cluster survives. Node 0 is the primary of the first slots, and node 1 its replica.

use super::cluster::first_slot;
use super::*;
use simurgh_protocol::SlotSet;

fn first_primary(cluster: &TestGroup) -> Option<usize> {
    cluster.primary_of(first_slot(0, 3), 2)
}

pub(super) fn recover(cluster: &mut TestGroup, node: usize) {
    assert_eq!(
        cluster.order(node, Order::Found { host: "host".into(), users: Default::default(), expects_slots: false }),
        Ok(())
    );
}

#[test]
fn a_replica_that_has_paused_for_less_than_the_node_timeout_takes_over() {
    let mut cluster = TestGroup { node_timeout_ms: 5000, ..TestGroup::new(6) }.into_cluster();
    let paused = cluster.nodes[1].controller.take();
    cluster.run(3000);
    cluster.kill(0);
    cluster.nodes[1].controller = paused;
    cluster.until("the replica leads", |it| first_primary(it) == Some(1));
}

#[test]
fn a_replica_without_failover_is_not_promoted_by_a_restart() {
    let mut cluster = TestGroup { refuses_failover: true, ..TestGroup::new(6) }.into_cluster();
    cluster.deliver(0, GroupEvent::Stopping);
    cluster.kill(0);
    cluster.run(3000);
    cluster.start(0);
    cluster.run(1000);
    cluster.until_whole();
    assert_eq!(first_primary(&cluster), Some(0));
}

#[test]
fn a_forgotten_primary_counts_as_the_last_copy_and_returns_with_its_slots() {
    let mut cluster = TestGroup::cluster(3);
    for (node, is_last_copy) in [(1, false), (0, true)] {
        let id = cluster.view(node).own_id;
        cluster.kill(node);
        assert_eq!(cluster.order(2, Order::Change(vec![MapChange::Remove { node: id, is_forced: true }])), Ok(()));
        cluster.start(node);
        cluster.until("it learns of its removal", |it| it.state(node) == GroupState::Removed);
        let view = cluster.view(node);
        assert_eq!(view.may_have_last_copy, is_last_copy);
        assert_eq!(view.describe().contains("CLUSTER RESET"), !is_last_copy);
    }
    recover(&mut cluster, 0);
    assert_eq!(cluster.order(0, Order::Meet(address_of(2))), Ok(()));
    assert_eq!(first_primary(&cluster), Some(0));
}

#[test]
fn primaries_serve_on_when_all_replicas_die_after_switchovers() {
    for groups in [1, 2, 3, 5] {
        let mut cluster = TestGroup::cluster(groups);
        for group in 0..groups {
            assert_eq!(cluster.order(2 * group + 1, Order::TakeOver(None)), Ok(()));
        }
        (0..groups).for_each(|group| cluster.kill(2 * group));
        cluster.run(10_000);
        assert!(cluster.living().all(|node| cluster.leads(node) && cluster.view(node).is_cluster_up()), "{groups}");
    }
}

#[test]
fn a_primary_that_the_voters_could_replace_stops_serving() {
    let mut cluster = TestGroup::cluster(3);
    (1..6).for_each(|node| cluster.kill(node));
    cluster.run(3500);
    assert!(!cluster.leads(0));
}

#[test]
fn a_cluster_that_is_stopped_node_by_node_starts_without_a_former_replica_only_if_it_was_idle() {
    for is_idle in [true, false] {
        let mut cluster = TestGroup::cluster(3);
        cluster.nodes.iter_mut().for_each(|node| node.data.is_idle = is_idle);
        for node in 0..6 {
            cluster.deliver(node, GroupEvent::Stopping);
            cluster.kill(node);
            cluster.run(2000);
        }
        [0, 2, 3, 4, 5].into_iter().for_each(|node| cluster.start(node));
        cluster.run(10_000);
        assert_eq!(cluster.leads(0), is_idle);
    }
}

#[test]
fn a_stopping_primary_that_leads_raft_stays_until_its_election_is_open() {
    let mut cluster = TestGroup::cluster(3);
    cluster.nodes.iter_mut().for_each(|node| node.data.is_idle = true);
    cluster.run(1000);
    let has_taken_leave = |it: &TestGroup, node: usize| it.nodes[node].controller.as_ref().unwrap().has_taken_leave();
    for replica in [1, 3, 5] {
        cluster.deliver(replica, GroupEvent::Stopping);
        assert!(has_taken_leave(&cluster, replica));
        cluster.kill(replica);
        cluster.run(2000);
    }
    let leader = cluster.living().find(|node| cluster.view(0).leader == Some(cluster.view(*node).own_id)).unwrap();
    cluster.deliver(leader, GroupEvent::Stopping);
    // Without its vote the two others could choose no leader, and nobody would note that it has stopped in order.
    assert!(!has_taken_leave(&cluster, leader));
    assert!(cluster.until("its leave", |it| has_taken_leave(it, leader)) <= 1000);
    (0..6).for_each(|node| cluster.kill(node));
    (0..6).filter(|node| *node != leader).for_each(|node| cluster.start(node));
    cluster.until("its replica leads", |it| it.leads(leader + 1));
}

#[test]
fn a_primary_that_returns_without_its_data_waits_for_its_replica() {
    for is_cache in [false, true] {
        let mut cluster = TestGroup { node_timeout_ms: 15_000, ..TestGroup::new(6) }.into_cluster();
        let (id, paused) = (cluster.view(0).own_id, cluster.nodes[1].controller.take());
        cluster.kill(0);
        cluster.nodes[0].data = DataStatus { is_cache, ..DataStatus::default() };
        cluster.start(0);
        cluster.run(10_000);
        assert!(!cluster.leads(0));
        cluster.nodes[1].controller = paused;
        cluster.until_whole();
        assert_eq!((first_primary(&cluster), cluster.view(0).own_id), (Some(1), id));
    }
}

#[test]
fn only_a_cache_goes_on_without_its_data_and_its_replica() {
    for is_cache in [false, true] {
        let mut cluster = TestGroup::cluster(3);
        [0, 1].into_iter().for_each(|node| cluster.kill(node));
        cluster.nodes[0].data = DataStatus { is_cache, ..DataStatus::default() };
        cluster.start(0);
        cluster.run(10_000);
        assert_eq!(cluster.leads(0), is_cache);
    }
}

#[test]
fn a_group_that_returns_empty_names_the_command_that_mends_it() {
    let mut cluster = TestGroup::cluster(3);
    cluster.nodes[0] = TestNode::default();
    cluster.nodes[1].data = DataStatus::default();
    cluster.start(1);
    cluster.run(5000);
    assert!(cluster.view(1).describe().contains("CLUSTER FAILOVER TAKEOVER"));
    assert!(cluster.view(1).describe_recovery().unwrap_err().contains("would split it"));
    assert_eq!(cluster.order(1, Order::Change(vec![MapChange::Elect { accepts_loss: true }])), Ok(()));
    assert_eq!(first_primary(&cluster), Some(1));
}

#[test]
fn a_replica_keeps_its_keys_while_its_group_has_no_primary() {
    let mut cluster = TestGroup { refuses_failover: true, ..TestGroup::new(6) }.into_cluster();
    assert!(cluster.view(1).slots_in_sole_custody().is_empty());
    cluster.kill(0);
    cluster.run(2000);
    assert_eq!(cluster.view(1).slots_in_sole_custody(), SlotSet::all());
    assert_eq!(cluster.view(2).deletable(&SlotSet::all()), SlotSet::all().without(&SlotSet::share(0, 3)));
}

#[test]
fn a_restarted_replica_of_a_cache_waits_for_its_primary() {
    let mut cluster = TestGroup::cluster(3);
    [0, 1].into_iter().for_each(|node| cluster.kill(node));
    cluster.nodes[1].data = DataStatus { is_cache: true, ..DataStatus::default() };
    cluster.start(1);
    cluster.run(10_000);
    assert!(!cluster.leads(1));
}

#[test]
fn a_source_keeps_its_leftovers_if_their_new_owner_is_given_up() {
    let mut cluster = TestGroup::cluster(3);
    let (slots, targets) = (SlotSet::from(first_slot(0, 3)), [2, 3].map(|node| cluster.view(node).own_id));
    let migration = vec![
        MapChange::BeginMigration { slots: slots.clone(), to: targets[0] },
        MapChange::FinishMigration { number: 1, offset: 0 },
    ];
    cluster.order_all([(0, Order::Change(migration))]);
    let fate = |cluster: &TestGroup| (cluster.view(0).deletable(&slots).len(), cluster.view(0).orphaned(&slots).len());
    assert_eq!(fate(&cluster), (1, 0));
    [2, 3].into_iter().for_each(|node| cluster.kill(node));
    cluster.run(5000);
    assert_eq!(fate(&cluster), (0, 0));
    cluster.order_all(targets.map(|node| (0, Order::Change(vec![MapChange::Remove { node, is_forced: true }]))));
    assert_eq!(fate(&cluster), (0, 1));
}

#[test]
fn a_migration_makes_leftovers_at_its_target_only_once_that_has_accepted_it() {
    let mut cluster = TestGroup::cluster(3);
    let (slots, target) = (SlotSet::from(first_slot(0, 3)), cluster.view(2).own_id);
    let begin = MapChange::BeginMigration { slots: slots.clone(), to: target };
    let leftovers = |cluster: &TestGroup| cluster.view(2).map.unwrap().group_of(target).unwrap().1.leftovers.clone();

    cluster.order_all([(0, Order::Change(vec![begin.clone(), MapChange::CancelMigration(1)]))]);
    assert_eq!(leftovers(&cluster), SlotSet::default());
    cluster.order_all([(0, Order::Change(vec![begin, MapChange::AcceptMigration(2), MapChange::CancelMigration(2)]))]);
    assert_eq!(leftovers(&cluster), slots);
}

#[test]
fn a_primary_stays_unreachable_while_its_members_learn_of_the_election_first() {
    let mut group = TestGroup::formed(3);
    let primary = group.primary().unwrap();
    let silent = LinkReport { epoch: group.view(primary).epoch, silent_ms: 2300, stalled_ms: 2300, is_up: true };
    // A member that promises to an election reports no link.
    for link in [Some(silent), None] {
        (0..3).filter(|node| *node != primary).for_each(|node| group.nodes[node].data.link = link);
        for _ in 0..4 {
            group.now_ms += TICK_MS;
            group.tick();
        }
        let view = group.view(primary);
        assert_eq!(view.node(view.own_id).unwrap().hindrance, Some(Hindrance::Unreachable), "{link:?}");
    }
    group.run(500);
    assert_eq!((group.primary(), group.state(primary)), (Some(primary), GroupState::Ok));
}

#[test]
fn a_node_gives_up_for_a_slow_save_only_if_the_others_can_go_on() {
    let mut group = TestGroup::formed(3);
    let patience_ms = |group: &TestGroup| group.nodes[0].controller.as_ref().unwrap().save_patience_ms(false);
    assert_eq!(patience_ms(&group), 3000);
    group.kill(2);
    group.run(2000);
    assert_eq!(patience_ms(&group), 20_000);
}

#[test]
fn a_member_with_priority_zero_hands_over_unless_it_was_chosen_or_has_no_better_heir() {
    for other_priority in [100, 0] {
        let mut group = TestGroup::formed(3);
        let former = group.primary().unwrap();
        let [unwanted, other] = [1, 2].map(|step| (former + step) % 3);
        group.nodes[unwanted].data.priority = 0;
        group.nodes[other].data.priority = other_priority;
        group.kill(former);
        group.nodes[unwanted].data.synced.as_mut().unwrap().end.offset += 1;
        group.until("the longer log wins", |it| it.leads(unwanted));
        group.run(5000);
        assert!(group.leads(if other_priority == 0 { unwanted } else { other }));
        if other_priority != 0 {
            assert_eq!(group.order(unwanted, Order::TakeOver(None)), Ok(()));
            group.run(5000);
            assert!(group.leads(unwanted));
        }
    }
}
