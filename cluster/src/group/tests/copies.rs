//! A second installation with the same secret: a copy of all folders, or a stranger at a reused address.

use super::*;
use crate::group::consensus::{LogEntry, Payload};
use crate::group::map::{Arrival, MapEntry};

/// Adds a node for each folder. The copies list only each other.
fn copy_all(group: &mut TestGroup) {
    let count = group.nodes.len();
    for original in 0..count {
        let (file, data) = (group.nodes[original].file.clone(), group.nodes[original].data);
        let peers = Some(count..2 * count);
        group.nodes.push(TestNode { file, data, peers, original: Some(original), ..TestNode::default() });
    }
}

#[test]
fn a_copy_never_talks_to_the_original_even_if_it_restarts_without_one_node() {
    for mut group in [TestGroup::formed(3), TestGroup::cluster(2)] {
        let count = group.nodes.len();
        copy_all(&mut group);
        for end in [count + 1, 2 * count - 1, 2 * count - 1, 2 * count] {
            (count..end).for_each(|copy| group.start(copy));
            group.run(8000);
            let shown = group.map(count);
            assert!(shown.nodes.values().all(|entry| (0..count).all(|original| entry.address != address_of(original))));
        }
        assert_eq!(group.talks.iter().find(|(from, to)| (*from < count) != (*to < count)), None);
        assert!(group.living().all(|node| group.state(node) == GroupState::Ok));
    }
}

/// Starts two of three copies. Their logs end with an entry that is not applied yet, and that has a new address of the original.
/// `prepare` gets the saved map and the node whose copy stays down. It returns who comes at that address, and how.
fn assert_inherited_address_is_shunned(prepare: impl Fn(&mut ClusterMap, NodeId) -> (NodeId, Arrival)) {
    let mut group = TestGroup::formed(3);
    let absent = (0..3).min_by_key(|node| group.view(*node).own_id).unwrap();
    let absent_id = group.view(absent).own_id;
    copy_all(&mut group);
    group.nodes.push(TestNode::default());
    for copy in (3..6).filter(|copy| *copy != 3 + absent) {
        let mut state = SavedState::decode(group.nodes[copy].file.as_ref().unwrap()).unwrap();
        let log = state.log.as_mut().unwrap();
        let entry = Box::new(NodeEntry { address: address_of(6), ..log.applied.map.nodes[&absent_id].clone() });
        let (node, arrival) = prepare(&mut log.applied.map, absent_id);
        let payload = Payload::Map(MapEntry::Join { node, entry, arrival });
        log.entries.push(LogEntry { index: log.last_index() + 1, term: log.term, payload });
        group.nodes[copy].file = Some(state.encode());
        group.start(copy);
    }
    group.run(8000);
    assert!((3..6).any(|copy| group.leads(copy)));
    assert_eq!(group.talks.iter().find(|(_, to)| *to == 6), None);
}

#[test]
fn a_copy_does_not_follow_a_move_that_the_original_has_left_in_its_log() {
    assert_inherited_address_is_shunned(|_, node| (node, Arrival::Known));
}

/// A stale name can give two nodes one address.
#[test]
fn a_copy_does_not_follow_the_move_of_a_node_that_shared_its_address() {
    assert_inherited_address_is_shunned(|map, node| {
        let shared = map.nodes.values().next_back().unwrap().address.clone();
        map.nodes.get_mut(&node).unwrap().address = shared;
        (node, Arrival::Known)
    });
}

#[test]
fn a_copy_does_not_follow_the_move_of_a_node_that_had_no_address() {
    assert_inherited_address_is_shunned(|map, node| {
        map.nodes.insert(node, map.nodes[&node].without_address());
        (node, Arrival::Known)
    });
}

#[test]
fn a_copy_does_not_talk_to_a_node_that_was_joining_the_original() {
    assert_inherited_address_is_shunned(|_, node| (NodeId::from_random(7), Arrival::Replaces(node)));
}

#[test]
fn a_new_node_that_the_list_lacks_can_join_a_copy() {
    let mut group = TestGroup::formed(3);
    copy_all(&mut group);
    (3..6).for_each(|copy| group.start(copy));
    group.run(8000);
    group.nodes.push(TestNode { peers: Some(3..7), ..TestNode::default() });
    group.start(6);
    group.run(8000);
    for node in 3..7 {
        assert_eq!((group.state(node), group.view(node).members), (GroupState::Ok, 4));
        assert!(group.view(node).nodes.iter().any(|it| it.entry.address == address_of(6)));
    }
}

#[test]
fn nodes_that_have_not_moved_find_each_other_with_an_outdated_list() {
    let mut group = TestGroup::formed(3);
    group.nodes.push(TestNode::default());
    for node in 0..3 {
        group.nodes[node].peers = Some(3..4);
        group.start(node);
    }
    group.run(1000);
    group.until_whole();
}

#[test]
fn a_new_group_ignores_the_group_that_had_one_of_its_addresses() {
    let mut group = TestGroup::formed(3);
    group.nodes.truncate(2);
    group.nodes.resize_with(5, || TestNode { peers: Some(2..5), ..TestNode::default() });
    for node in 2..5 {
        group.start(node);
        group.run(4000);
    }
    assert_eq!((group.state(0), group.state(2)), (GroupState::Degraded, GroupState::Ok));
    assert_ne!(group.view(0).id, group.view(2).id);
}

#[test]
fn a_copy_at_the_address_of_another_dead_node_stays_apart() {
    let mut group = TestGroup::formed(3);
    let copy_of = |original: usize| {
        let (file, data) = (group.nodes[original].file.clone(), group.nodes[original].data);
        TestNode { file, data, peers: Some(2..5), original: Some(original), ..TestNode::default() }
    };
    let copies = [0, 1, 2].map(copy_of);
    group.nodes.truncate(2);
    group.nodes.extend(copies);
    for copy in 2..5 {
        group.start(copy);
        group.run(4000);
    }
    assert_eq!((group.state(0), group.state(2)), (GroupState::Degraded, GroupState::Ok));
    assert!(group.map(0).nodes.values().all(|entry| ![3, 4].map(address_of).contains(&entry.address)));
    assert!(group.map(2).nodes.values().all(|entry| ![0, 1].map(address_of).contains(&entry.address)));
}
