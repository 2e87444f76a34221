//! Nodes that know different versions of the protocol.

use super::*;

impl TestGroup {
    fn of(releases: &[VersionRange]) -> Self {
        let nodes = releases.iter().map(|&versions| TestNode { versions, ..TestNode::default() }).collect();
        Self { nodes, ..Self::default() }
    }

    pub(super) fn formed_of(releases: &[VersionRange]) -> Self {
        let mut group = Self::of(releases);
        group.start_all();
        group.until_whole();
        group
    }

    pub(super) fn restart_as(&mut self, node: usize, versions: VersionRange) {
        self.nodes[node].versions = versions;
        self.start(node);
        self.run(3000);
    }

    #[track_caller]
    fn assert_old_nodes_understand_all(&self) {
        assert_eq!(self.versions_sent, [OLD.newest].into());
        for node in &self.nodes {
            SavedState::decode_up_to(node.file.as_ref().unwrap(), OLD.newest).unwrap();
        }
    }

    /// Nothing is raised until the order comes.
    #[track_caller]
    fn finish_upgrade_at(&mut self, node: usize) {
        self.run(3000);
        self.assert_old_nodes_understand_all();
        assert_eq!(self.order(node, Order::FinishUpgrade), Ok(()));
    }

    #[track_caller]
    fn assert_raised(&mut self) {
        self.versions_sent.clear();
        self.run(1000);
        assert_eq!(self.versions_sent, [NEW.newest].into());
        for node in self.living() {
            assert_eq!(self.view(node).version, NEW.newest);
            let refusal = SavedState::decode_up_to(self.nodes[node].file.as_ref().unwrap(), OLD.newest).unwrap_err();
            assert!(refusal.contains("newer release"), "{refusal}");
        }
    }
}

#[test]
fn the_old_version_is_spoken_and_stored_until_the_upgrade_is_finished() {
    let mut group = TestGroup::formed_of(&[OLD; 3]);
    let ids = [0, 1, 2].map(|node| group.view(node).own_id);
    for (node, versions) in [(0, NEW), (1, NEW), (0, OLD), (2, NEW)] {
        group.restart_as(node, versions);
        group.until_whole();
        group.assert_old_nodes_understand_all();
    }
    assert_eq!(group.view(1).describe().matches("ready for protocol 7").count(), 2);
    assert_eq!(group.order(1, Order::FinishUpgrade), Err("n0 runs an older release. Upgrade it first".to_owned()));
    for (node, versions) in [(0, NEW), (1, OLD), (1, NEW)] {
        group.restart_as(node, versions);
        group.until_whole();
    }
    assert!(group.view(1).describe().contains("GROUP FINISH-UPGRADE"));
    group.finish_upgrade_at((0..3).find(|node| group.view(*node).leader != Some(ids[*node])).unwrap());
    assert!(!group.view(1).describe().contains("GROUP FINISH-UPGRADE"));
    group.assert_raised();
    assert_eq!([0, 1, 2].map(|node| group.view(node).own_id), ids);
    assert_eq!(group.complaints, [].into());
}

#[test]
fn a_node_that_is_away_holds_the_version_back_until_it_is_removed() {
    let mut group = TestGroup::formed_of(&[OLD, NEW, NEW, NEW]);
    group.kill(3);
    group.run(3000);
    group.restart_as(0, NEW);
    group.run(5000);
    assert!(group.order(0, Order::FinishUpgrade).unwrap_err().starts_with("n3 is down"));
    assert_eq!(group.order(0, Order::Remove("n3".into())), Ok(()));
    group.finish_upgrade_at(0);
    group.assert_raised();
}

#[test]
fn a_raised_version_survives_a_restart_of_all_with_one_node_missing() {
    let mut group = TestGroup::formed_of(&[NEW; 3]);
    group.kill(2);
    group.start(0);
    group.start(1);
    group.assert_raised();
    group.run(5000);
    assert!(group.primary().is_some());
}

#[test]
fn an_old_node_joins_a_raised_group_only_after_its_upgrade() {
    let mut group = TestGroup::formed_of(&[NEW; 3]);
    group.nodes.push(TestNode::default());
    group.restart_as(3, OLD);
    assert_eq!(group.state(3), GroupState::Joining);
    assert_eq!(group.view(0).nodes.len(), 3);
    assert!(group.complaints.iter().any(|line| line.ends_with("Upgrade that node")));
    group.restart_as(3, NEW);
    group.until_whole();
    group.assert_raised();
}

#[test]
fn an_empty_node_joins_nodes_that_have_dropped_its_oldest_version() {
    let mut group = TestGroup::formed_of(&[LATER; 3]);
    group.nodes.push(TestNode::default());
    group.restart_as(3, NEW);
    group.until_whole();
    group.assert_raised();
}

#[test]
fn a_new_single_node_meets_a_cluster_of_old_nodes() {
    let mut cluster = TestGroup::cluster_of(2, OLD);
    cluster.nodes.push(TestNode::default());
    cluster.restart_as(4, NEW);
    assert_eq!(cluster.view(4).version, NEW.newest);
    assert_eq!(cluster.order(4, Order::Meet(address_of(0))), Ok(()));
    cluster.until_whole();
    cluster.assert_old_nodes_understand_all();
}

/// The ids decide which of two single nodes joins the other.
#[test]
fn an_old_single_node_admits_a_new_one_or_is_told_to_upgrade() {
    let mut outcomes = [[OLD, NEW], [NEW, OLD]].map(|releases| {
        let mut pair = TestGroup { is_cluster: true, ..TestGroup::of(&releases) };
        pair.start_all();
        pair.order(0, Order::Meet(address_of(1)))
    });
    outcomes.sort();
    assert!(matches!(&outcomes, [Ok(()), Err(reason)] if reason.contains("lacks version 7")), "{outcomes:?}");
}

#[test]
fn a_cluster_whose_nodes_do_not_all_hear_each_other_waits_for_its_last_node() {
    let mut cluster = TestGroup::cluster_of(9, OLD);
    for node in 1..cluster.nodes.len() {
        cluster.nodes[node].versions = NEW;
        cluster.start(node);
    }
    cluster.run(3000);
    cluster.until_whole();
    cluster.restart_as(0, NEW);
    cluster.until_whole();
    cluster.finish_upgrade_at(cluster.nodes.len() - 1);
    cluster.assert_raised();
}

#[test]
fn a_recovery_leaves_an_upgrade_open() {
    let mut group = TestGroup::formed_of(&[OLD; 3]);
    group.restart_as(0, NEW);
    (1..3).for_each(|node| group.kill(node));
    super::mishaps::recover(&mut group, 0);
    SavedState::decode_up_to(group.nodes[0].file.as_ref().unwrap(), OLD.newest).unwrap();
    assert_eq!(group.order(0, Order::FinishUpgrade), Ok(()));
    assert_eq!(group.view(0).version, NEW.newest);
}

#[test]
fn the_map_keeps_a_quorum_until_every_node_gives_it_up() {
    let mut group = TestGroup::formed(3);
    let mut after = |node: usize, durability| {
        group.nodes[node].data.safety.durability = durability;
        group.run(1000);
        group.view(0).map.unwrap().waits_for_quorum
    };
    assert_eq!([0, 1, 2].map(|node| after(node, GroupDurability::Quorum)), [false, false, true]);
    assert_eq!([0, 1, 2].map(|node| after(node, GroupDurability::Replicated)), [true, true, false]);
}

#[test]
fn a_new_group_requires_its_secret_at_once() {
    let group = TestGroup::formed(3);
    let secret = group.view(0).map.unwrap().secret;
    assert!(secret.is_some_and(|secret| secret.is_required));
    assert!((1..3).all(|node| group.view(node).map.unwrap().secret == secret));
    assert_ne!(TestGroup::cluster(2).view(0).map.unwrap().secret, None);
}

#[test]
fn an_upgraded_group_requires_its_secret_once_every_node_has_it() {
    let mut group = TestGroup::formed_of(&[OLD; 3]);
    for node in 0..3 {
        group.restart_as(node, NEW);
        group.until_whole();
    }
    let is_required = |group: &TestGroup, node: usize| Some(group.view(node).map.unwrap().secret?.is_required);
    assert_eq!(is_required(&group, 0), None);

    // The leader still counts the last beacon of the node that has just died, so it raises the version.
    let leader = (0..3).find(|node| group.view(*node).leader == Some(group.view(*node).own_id)).unwrap();
    let absent = (leader + 1) % 3;
    group.kill(absent);
    assert_eq!(group.order(leader, Order::FinishUpgrade), Ok(()));
    group.run(5000);
    assert_eq!(is_required(&group, leader), Some(false));

    group.restart_as(absent, NEW);
    group.until_whole();
    group.run(3000);
    assert_eq!([0, 1, 2].map(|node| is_required(&group, node)), [Some(true); 3]);
}

#[test]
fn a_stored_retired_version_rises_to_the_oldest_although_a_node_is_away() {
    let mut group = TestGroup::formed_of(&[OLD; 3]);
    let ids = [0, 1].map(|node| group.view(node).own_id);
    for index in 0..3 {
        group.kill(index);
        let node = &mut group.nodes[index];
        let mut saved = SavedState::decode(node.file.as_ref().unwrap()).unwrap();
        saved.log.as_mut().unwrap().applied.version = ProtocolVersion::V3;
        node.file = Some(saved.encode());
        node.versions = NEW;
    }
    group.start(0);
    group.start(1);
    assert_eq!(group.view(0).version, ProtocolVersion::V3);
    group.run(8000);
    assert!(group.primary().is_some());
    assert_eq!([0, 1].map(|node| group.view(node).version), [NEW.oldest; 2]);
    assert_eq!([0, 1].map(|node| group.view(node).own_id), ids);

    group.restart_as(2, OLD);
    group.until_whole();
    assert_eq!(group.view(2).version, NEW.oldest);
    group.assert_old_nodes_understand_all();
}
