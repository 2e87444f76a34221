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

#[test]
fn a_copy_does_not_follow_a_move_that_the_original_has_left_in_its_log() {
    let mut group = TestGroup::formed(3);
    let moved = group.view(2).own_id;
    copy_all(&mut group);
    group.nodes.push(TestNode::default());
    for copy in 3..5 {
        let mut state = SavedState::decode(group.nodes[copy].file.as_ref().unwrap()).unwrap();
        let log = state.log.as_mut().unwrap();
        let entry = Box::new(NodeEntry { address: address_of(6), ..log.applied.map.nodes[&moved].clone() });
        let payload = Payload::Map(MapEntry::Join { node: moved, entry, arrival: Arrival::Known });
        log.entries.push(LogEntry { index: log.last_index() + 1, term: log.term, payload });
        group.nodes[copy].file = Some(state.encode());
        group.start(copy);
    }
    group.run(8000);
    assert!((3..5).any(|copy| group.leads(copy)));
    assert_eq!(group.talks.iter().find(|(_, to)| *to == 6), None);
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
