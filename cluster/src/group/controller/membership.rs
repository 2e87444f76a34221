//! Who a node is, and which cluster it belongs to: its identity, Raft, and the map.
//!
//! A node's *contacts* are its group and the voters, and a voter's are all nodes. So messages grow only with the number of nodes.
//! In a small cluster all nodes are contacts.

use super::GroupSettings;
use crate::group::consensus::{self, AppliedState, Consensus, ControlLog};
use crate::group::map::{ClusterMap, GROUP_NODES_MAX, GroupRecord, Reign, UserChanges};
use crate::group::names::{GroupId, LogEnd, Members, NodeId};
use crate::group::nodes_file::NodesFile;
use crate::group::saved::{EndedGroup, Identity, SavedState};
use crate::group::view::LastPlace;

pub(super) struct Membership {
    identity: Identity,
    raft: Option<Box<dyn Consensus>>,
    /// In cluster mode: the node's last map, from when it gave up its id until it joins again.
    former: Option<AppliedState>,
    /// Until the node has joined the cluster that this file describes.
    nodes_file: Option<NodesFile>,
    /// The users that are in force.
    users: UserChanges,
    must_save: bool,
}

impl Membership {
    pub fn new(id: NodeId, nodes_file: Option<NodesFile>) -> Self {
        let identity = Identity::new(id);
        Self { identity, raft: None, former: None, nodes_file, users: UserChanges::new(), must_save: true }
    }

    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    pub fn id(&self) -> NodeId {
        self.identity.id
    }

    pub fn is_removed(&self) -> bool {
        self.identity.is_removed
    }

    pub fn raft(&self) -> Option<&dyn Consensus> {
        self.raft.as_deref()
    }

    pub fn raft_mut(&mut self) -> Option<&mut (dyn Consensus + 'static)> {
        self.raft.as_deref_mut()
    }

    pub fn former(&self) -> Option<&AppliedState> {
        self.former.as_ref()
    }

    pub fn nodes_file(&self) -> Option<&NodesFile> {
        self.nodes_file.as_ref()
    }

    pub fn users(&self) -> &UserChanges {
        &self.users
    }

    pub fn applied(&self) -> Option<&AppliedState> {
        self.raft.as_ref().map(|raft| &raft.log().applied)
    }

    pub fn voters(&self) -> Option<&Members> {
        self.applied().map(|applied| &applied.voters)
    }

    pub fn is_leader(&self) -> bool {
        self.raft.as_ref().is_some_and(|raft| raft.leader() == Some(self.identity.id))
    }

    /// The map, if the node is in a group.
    pub fn map(&self) -> Option<&ClusterMap> {
        self.raft.as_ref().map(|raft| &raft.log().applied.map)
    }

    /// The newest state of Raft that the node knows, under its present id or its former one.
    pub fn last_state(&self) -> Option<&AppliedState> {
        self.applied().or(self.former.as_ref())
    }

    pub fn cluster(&self) -> Option<GroupId> {
        self.map().map(|map| map.id)
    }

    /// A node that is leaving the map keeps its last group, so that its log keeps its meaning.
    pub fn group(&self) -> Option<GroupId> {
        self.map()?.homes.get(&self.identity.id).copied().or(self.identity.group)
    }

    pub fn record(&self) -> Option<&GroupRecord> {
        Some(self.map()?.group_of(self.identity.id)?.1)
    }

    pub fn reign(&self) -> Result<&Reign, &'static str> {
        self.record().and_then(|group| group.current_reign()).ok_or("the group has no primary")
    }

    /// The id that the node has in its last map, if it has given that up.
    pub fn former_id(&self) -> Option<NodeId> {
        let mut nodes = self.former.as_ref()?.map.nodes.iter();
        nodes.find(|(_, entry)| Some(&entry.name) == self.identity.name.as_ref()).map(|(node, _)| *node)
    }

    /// Of two nodes that could form a cluster, the one with the higher number knows it better.
    pub fn map_rank(&self) -> u64 {
        let of_file = self.nodes_file.as_ref().map(|file| file.rank);
        self.last_state().map(|applied| applied.index).or(of_file).unwrap_or(0)
    }

    pub fn is_small(&self) -> bool {
        self.map().is_none_or(|map| map.nodes.len() <= GROUP_NODES_MAX)
    }

    pub fn is_voter(&self, node: NodeId) -> bool {
        self.raft.as_ref().is_some_and(|raft| raft.log().applied.voters.contains(&node))
    }

    /// Whether a message of this node may call for a quick reaction even if it has no news.
    pub fn is_urgent(&self, node: NodeId) -> bool {
        let is_stranger = self.is_small() && self.map().is_none_or(|map| !map.nodes.contains_key(&node));
        is_stranger || self.record().is_none_or(|group| group.nodes.contains(&node))
    }

    /// Whether this node gets a beacon at every tick.
    pub fn is_near(&self, node: NodeId) -> bool {
        self.is_urgent(node) || (self.is_voter(node) && self.is_voter(self.identity.id))
    }

    pub fn is_contact(&self, node: NodeId) -> bool {
        self.is_small() || self.is_near(node) || self.is_voter(node) || self.is_voter(self.identity.id)
    }

    pub fn last_place(&self) -> Option<LastPlace> {
        let (AppliedState { map, index, .. }, group) =
            self.last_state().zip(self.group().or(self.identity.former_group))?;
        Some(LastPlace { cluster: map.id, map_index: *index, group, slots: map.groups.get(&group)?.slots.clone() })
    }

    /// A removed node goes by its last map: its keys are elsewhere only if that has another primary for its group. Any other
    /// node must know that its primary `takes_writes`.
    pub fn may_have_last_copy(&self, takes_writes: bool) -> bool {
        let Some(map) = self.map() else { return true };
        if map.nodes.contains_key(&self.identity.id) && !self.identity.is_removed {
            return !takes_writes;
        }
        let group = self.group().and_then(|group| map.groups.get(&group));
        let primary = group.and_then(GroupRecord::current_reign).map(|reign| reign.primary);
        primary.is_none_or(|primary| primary == self.identity.id)
    }

    pub fn resume(&mut self, saved: SavedState, is_cluster: bool) {
        let is_in_group = saved.is_in_group();
        self.users = saved.users().clone();
        self.identity = saved.identity;
        let Some(log) = saved.log else { return };
        if !is_in_group {
            self.former = Some(log.applied);
            return;
        }
        self.identity.former_cluster = Some(log.applied.map.id);
        self.former = is_cluster.then(|| log.applied.clone());
        self.raft = consensus::start(self.identity.id, log);
        self.former.take_if(|_| self.raft.is_some());
    }

    pub fn take_id_of_nodes_file(&mut self) {
        if let Some(file) = &self.nodes_file {
            self.identity.id = file.own_id;
        }
    }

    pub fn set_name(&mut self, name: Option<String>) {
        self.must_save |= name.is_some();
        self.identity.name = name;
    }

    /// Starts Raft. Returns `nodes.conf` if the node has gone by that until now.
    pub fn enter(&mut self, applied: AppliedState) -> Option<NodesFile> {
        self.raft = consensus::start(self.identity.id, ControlLog::at(applied));
        self.former = None;
        self.identity.ended_group = None;
        self.must_save = true;
        self.nodes_file.take()
    }

    pub fn note_removed(&mut self) {
        self.identity.is_removed = true;
        self.must_save = true;
    }

    /// Goes on under a new id, outside any group.
    pub fn start_over(&mut self, id: NodeId, settings: &GroupSettings) {
        let former_cluster = self.cluster().or(self.identity.former_cluster);
        self.former = self.last_state().filter(|_| settings.is_cluster).cloned();
        self.nodes_file = None;
        let identity = &mut self.identity;
        identity.id = id;
        identity.former_cluster = former_cluster;
        identity.former_group = identity.group.take().or(identity.former_group);
        identity.former_users = self.users.clone();
        identity.synced = LogEnd::default();
        identity.is_removed = false;
        identity.name = settings.node_name.clone().or(identity.name.take());
        self.raft = None;
        self.must_save = true;
    }

    /// A node may still apply the entry that removes it. If its group ends with it, the map no longer says whose keys it has.
    pub fn note_end_of_group(&mut self, earlier: Option<&ClusterMap>) {
        let Some((map, id)) = self.map().zip(self.group()) else { return };
        let before = earlier.and_then(|earlier| earlier.groups.get(&id));
        if let Some(group) = before.filter(|_| !map.groups.contains_key(&id)) {
            let ended = EndedGroup { slots: group.slots.clone(), leftovers: group.leftovers.clone() };
            self.identity.ended_group = Some(ended);
            self.must_save = true;
        }
    }

    /// Takes the map's users if they differ, and returns those that have changed.
    pub fn follow_users(&mut self) -> Option<UserChanges> {
        let users = self.map().filter(|map| map.users != self.users)?.users.clone();
        let changed = users.iter().filter(|(name, rules)| self.users.get(*name) != Some(rules));
        let changed = changed.map(|(name, rules)| (name.clone(), rules.clone())).collect();
        self.users = users;
        Some(changed)
    }

    /// A node that goes to another group gives up its log.
    pub fn follow_group(&mut self) {
        if self.group() != self.identity.group {
            self.identity.group = self.group();
            self.identity.synced = LogEnd::default();
        }
    }

    pub fn set_synced(&mut self, end: LogEnd) {
        self.identity.synced = end;
    }

    pub fn raise_synced(&mut self, end: LogEnd) {
        self.identity.synced = self.identity.synced.max(end);
    }

    pub fn ask_for_save(&mut self) {
        self.must_save = true;
    }

    pub fn must_save(&self) -> bool {
        self.must_save
    }

    pub fn take_must_save(&mut self) -> bool {
        std::mem::take(&mut self.must_save)
    }

    pub fn count_save(&mut self) {
        self.identity.version += 1;
    }
}
