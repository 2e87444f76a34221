//! The rules of an asynchronous cluster. Node 0 is the primary of the first slots, and node 1 its replica.

use super::*;

/// Node 7 is a second replica of node 0.
pub(super) fn with_two_replicas(durability: GroupDurability) -> TestGroup {
    let mut cluster = TestGroup { durability, ..TestGroup::new(8) }.into_cluster();
    let follow = MapChange::Replicate(cluster.view(0).own_id);
    cluster.order_all([(7, Order::Change(vec![follow]))]);
    cluster.run(1000);
    cluster.until_whole();
    cluster
}

#[test]
fn the_last_replica_takes_over_only_if_no_commit_could_do_without_it() {
    for durability in [GroupDurability::Async, GroupDurability::Replicated, GroupDurability::Quorum] {
        let mut cluster = with_two_replicas(durability);
        [0, 1].into_iter().for_each(|node| cluster.kill(node));
        cluster.run(6000);
        assert_eq!(cluster.leads(7), durability == GroupDurability::Async);
    }
}

#[test]
fn the_last_replica_takes_over_from_an_epoch_that_it_has_not_entered() {
    let mut cluster = with_two_replicas(GroupDurability::Async);
    cluster.deliver(1, GroupEvent::Stopping);
    cluster.kill(1);
    cluster.kill(0);
    cluster.until("the stopped replica is dropped", |it| it.view(7).members == 2);
    cluster.until("the other replica leads", |it| it.leads(7));
}

#[test]
fn the_last_replica_waits_once_a_commit_may_have_done_without_it() {
    let mut cluster = with_two_replicas(GroupDurability::Async);
    cluster.nodes[0].data.safety.replicas_min = 1;
    cluster.until("a majority commits", |it| it.view(7).acks() == 2);
    [0, 1].into_iter().for_each(|node| cluster.kill(node));
    cluster.run(6000);
    assert!(!cluster.leads(7));
}

#[test]
fn a_replica_that_returns_from_a_cut_waits_a_moment_for_its_primary() {
    for (lead_ms, winner) in [(500, 0), (3000, 1)] {
        let mut cluster = TestGroup::cluster(3);
        cluster.cuts = (1..6).flat_map(|other| [[0, other], [1, other]]).collect();
        cluster.run(8000);
        cluster.nodes[0].data.synced.as_mut().unwrap().end.offset += 1;
        cluster.cuts.retain(|cut| cut[0] == 0);
        cluster.run(lead_ms);
        cluster.cuts.clear();
        cluster.run(2000);
        assert!(cluster.leads(winner), "{lead_ms}");
    }
}

#[test]
fn a_primary_that_is_cut_off_with_one_of_two_replicas_steps_down() {
    let mut cluster = with_two_replicas(GroupDurability::Async);
    cluster.cuts = (2..8).flat_map(|other| [[0, other], [1, other]]).collect();
    cluster.run(8000);
    assert_eq!([0, 7].map(|node| cluster.leads(node)), [false, true]);
}

#[test]
fn a_replica_with_priority_zero_passes_its_longer_log_and_the_role_on() {
    let mut cluster = with_two_replicas(GroupDurability::Async);
    cluster.nodes[1].data.priority = 0;
    cluster.kill(0);
    cluster.nodes[1].data.synced.as_mut().unwrap().end.offset += 1;
    cluster.until("the longer log wins", |it| it.leads(1));
    cluster.until("the other replica leads", |it| it.leads(7));

    assert_eq!(cluster.order(1, Order::TakeOver(None)), Ok(()));
    assert!(cluster.leads(1));
}

#[test]
fn a_replica_that_has_restarted_waits_for_its_primary() {
    let mut cluster = TestGroup::cluster(3);
    cluster.kill(1);
    cluster.run(500);
    cluster.kill(0);
    cluster.run(4000);
    cluster.start(1);
    cluster.run(5000);
    assert!(!cluster.leads(1));
    cluster.start(0);
    cluster.until("the primary leads again", |it| it.leads(0));
}

#[test]
fn a_silent_replica_stays_a_member_until_it_is_too_old_or_a_commit_is_awaited() {
    for (is_commit_awaited, expected_ms) in [(false, 20_000..25_000), (true, 2000..5000)] {
        let mut cluster = TestGroup::cluster(2);
        cluster.nodes[0].data.is_commit_awaited = is_commit_awaited;
        cluster.kill(1);
        let waited_ms = cluster.until("the replica is dropped", |it| it.view(0).members == 1);
        assert!(expected_ms.contains(&waited_ms), "{waited_ms}");
    }
}

#[test]
fn a_replica_that_has_not_heard_the_stream_does_not_depose_its_primary() {
    let mut cluster = TestGroup::cluster(2);
    let epoch = cluster.view(0).epoch;
    cluster.nodes[1].data.link = Some(LinkReport { epoch, silent_ms: 9000, stalled_ms: 9000, is_up: false });
    for _ in 0..10 {
        cluster.now_ms += TICK_MS;
        cluster.tick();
    }
    assert_eq!(cluster.view(0).epoch, epoch);
}

#[test]
fn a_long_script_deposes_no_asynchronous_primary_and_no_second_one_of_a_group() {
    for (mut group, expected) in [(TestGroup::cluster(1), [true, true]), (TestGroup::formed(3), [false, true])] {
        let stays = [(); 2].map(|()| {
            let primary = group.primary().unwrap();
            group.nodes[primary].data.hindrance = Some(Hindrance::Script);
            group.run(10_000);
            group.nodes[primary].data.hindrance = None;
            group.run(1000);
            group.leads(primary)
        });
        assert_eq!(stays, expected);
    }
}

#[test]
fn a_dead_group_closes_the_others_only_after_the_script_of_a_second_primary() {
    let mut cluster = TestGroup::cluster(3);
    cluster.nodes[2].data.hindrance = Some(Hindrance::Script);
    [0, 1].into_iter().for_each(|node| cluster.kill(node));
    cluster.run(8000);
    assert!(!cluster.view(4).is_cluster_down);
    cluster.nodes[2].data.hindrance = None;
    cluster.run(1000);
    assert!(cluster.view(4).is_cluster_down);
    cluster.nodes[2].data.hindrance = Some(Hindrance::Script);
    cluster.run(1000);
    assert!(cluster.view(4).is_cluster_down);
}

#[test]
fn a_primary_that_has_stood_still_holds_writes_until_its_map_is_up_to_date() {
    let mut cluster = TestGroup::cluster(3);
    let patience_ms = |it: &TestGroup| it.nodes[0].controller.as_ref().unwrap().confirmation_patience_ms();
    assert_eq!(patience_ms(&cluster), 1000);
    let frozen = cluster.nodes[0].controller.take();
    cluster.kill(0);
    cluster.until("the replica leads", |it| it.leads(1));
    cluster.run(3000);
    cluster.nodes[0].controller = frozen;
    cluster.deliver(0, GroupEvent::DataChanged);
    assert_eq!(patience_ms(&cluster), 3000);
    cluster.run(2000);
    assert_eq!((cluster.leads(0), patience_ms(&cluster)), (false, 1000));
}

#[test]
fn seven_groups_outlive_any_three_voters() {
    let mut cluster = TestGroup::cluster(7);
    cluster.run(1000);
    let is_voter = |view: GroupView| view.node(view.own_id).unwrap().is_voter;
    let voters: Vec<_> = (0..14).filter(|node| is_voter(cluster.view(*node))).collect();
    assert_eq!(voters.len(), 7);
    voters.iter().filter(|node| *node % 2 == 0).take(3).for_each(|node| cluster.kill(*node));
    cluster.until("seven primaries", |it| it.living().filter(|node| it.leads(*node)).count() == 7);
}

#[test]
fn groups_and_primaries_are_spread_over_hosts() {
    let entry = |(text, id): (&str, u64)| {
        let (name, address) = (text.to_owned(), NodeAddress::parse(text).unwrap());
        (NodeId(id), NodeEntry { name, address, sentinel_port: 0, is_arbiter: false, announced: Announced::default() })
    };
    for list in ["a:1 b:1 c:1 a:2 b:2 c:2", "a:1 a:2 b:1 b:2 c:1 c:2"] {
        let founders: Vec<_> = list.split(' ').zip(1..).map(entry).collect();
        let map = ClusterMap::of_founders(GroupId(1), &founders, None, 3).unwrap();
        let hosts =
            |nodes: &Members| nodes.iter().map(|node| &map.nodes[node].address.host).collect::<BTreeSet<_>>().len();
        assert!(map.groups.values().all(|group| hosts(&group.nodes) == 2), "{list}");
        assert_eq!(hosts(&map.groups.values().filter_map(GroupRecord::shown_primary).collect()), 3, "{list}");
    }
}

/// A connection chooses the kind of order from a view, which lags behind the controller.
#[test]
fn a_forced_order_for_a_primary_that_has_just_lost_its_reign_joins_the_election() {
    let mut cluster = with_two_replicas(GroupDurability::Quorum);
    let force = MapChange::Elect { accepts_loss: false };
    [0, 7].into_iter().for_each(|node| cluster.kill(node));
    assert_eq!(cluster.order(1, Order::Change(vec![force.clone()])), Ok(()));
    let before = cluster.view(1);
    assert!(before.is_electing);
    assert_eq!(cluster.order(1, Order::TakeOver(Some(force))), Ok(()));
    assert_eq!(cluster.view(1).epoch, before.epoch);
}

#[test]
fn a_takeover_waits_with_an_open_election_for_a_primary_that_answers() {
    let mut cluster = TestGroup::cluster(3);
    cluster.nodes[0].is_stalled = true;
    let elect = |accepts_loss| Order::Change(vec![MapChange::Elect { accepts_loss }]);
    assert_eq!(cluster.order(1, elect(false)), Ok(()));
    let before = cluster.view(1);
    assert_eq!(cluster.order(1, elect(true)), Ok(()));
    let after = cluster.view(1);
    assert!(after.is_electing);
    assert_eq!(after.epoch, before.epoch);
    cluster.run(10_000);
    cluster.until("the wait has ended", |it| it.leads(1));
}
