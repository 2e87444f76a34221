//! The judges of what nodes report, at the moment at which it becomes true. `docs/contributors/simulation.md` lists the invariants.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use simurgh_cluster::group::{
    ClusterMap, EpochStart, GroupId, GroupState, GroupView, LogEnd, LogPlace, Members, NodeId, majority_of,
};
use simurgh_kernel::time;
use simurgh_log::Log;
use simurgh_system::facts::{GroupFact, HistoryOffered};

use super::copies::{has_place, would_keep};
use super::nodes::SimGroup;
use super::twin;
use crate::random::SeededRandom;
use crate::tally;
use crate::verdict::{Verdict, require};
use crate::world::SimNode;

/// One commit in so many is looked up on the disks, and the first of each epoch.
const DISKS_READ_ONE_IN: u64 = 12;

struct EpochFacts {
    group: GroupId,
    /// The end of the log that it goes on from.
    after: LogEnd,
    members: Members,
    /// How many of them a commit needs.
    needed: usize,
    committed: Option<u64>,
    /// What a majority has written.
    replicated: Option<u64>,
}

pub struct Invariants {
    group: Arc<SimGroup>,
    random: SeededRandom,
    leaders: BTreeMap<u64, NodeId>,
    maps: BTreeMap<u64, ClusterMap>,
    /// The newest epoch that each id has obeyed, and its group.
    promised: BTreeMap<NodeId, (GroupId, u64)>,
    /// The nodes that have reported their logs for each election.
    promises: BTreeMap<u64, Members>,
    ids: BTreeMap<usize, NodeId>,
    /// The nodes that say that they have lost writes.
    doubting: BTreeSet<usize>,
    epochs: BTreeMap<u64, EpochFacts>,
    /// Each value that a user has had, with the index of the map that first had it.
    user_rules: BTreeMap<Vec<u8>, u64>,
}

impl Invariants {
    pub fn new(group: Arc<SimGroup>) -> Self {
        Self {
            random: SeededRandom::of(group.world.options.seed, "invariants"),
            group,
            leaders: BTreeMap::new(),
            maps: BTreeMap::new(),
            promised: BTreeMap::new(),
            promises: BTreeMap::new(),
            ids: BTreeMap::new(),
            doubting: BTreeSet::new(),
            epochs: BTreeMap::new(),
            user_rules: BTreeMap::new(),
        }
    }

    pub fn judge(&mut self, fact: &dyn Any) {
        let is_copy = self.group.is_copy_current();
        if let Some(GroupFact::Stepped { view, .. }) = fact.downcast_ref()
            && let Err(what) = twin::judge(&self.group, view, is_copy)
            && self.group.world.findings().is_empty()
        {
            self.group.find(what);
        }
        if !is_copy {
            self.judge_original(fact);
        }
    }

    fn judge_original(&mut self, fact: &dyn Any) {
        if fact.is::<HistoryOffered>() {
            self.group.state().full_syncs += 1;
        }
        let Some(fact) = fact.downcast_ref::<GroupFact>() else { return };
        if self.group.state().is_rebuilt && !matches!(fact, GroupFact::Stepped { .. }) {
            return;
        }
        let verdict = match fact {
            GroupFact::Stepped { view, is_vetted } => self.judge_step(view, view.map.as_deref(), *is_vetted),
            GroupFact::Serves { .. } | GroupFact::FileCommitted { .. } | GroupFact::Marked { .. } => Ok(()),
            GroupFact::Promised { node, epoch } => {
                self.promises.entry(*epoch).or_default().insert(*node);
                Ok(())
            }
            GroupFact::EpochBegun { node, members, is_unanimous, start, after } => {
                let needed = if *is_unanimous { members.len() } else { majority_of(members.len()) };
                self.judge_promises(*start, *after)
                    .and_then(|()| self.judge_epoch(*node, (members, needed), *start, *after))
                    .and_then(|()| self.judge_leases(*start))
            }
            GroupFact::Acknowledged { node, epoch } => {
                let has_promised = self.promises.range(epoch + 1..).any(|(_, nodes)| nodes.contains(node));
                require(!has_promised, || {
                    format!("I4: {node} acknowledges epoch {epoch} after it has promised a later one")
                })
            }
            GroupFact::Committed(place) => self.judge_commit(*place),
            GroupFact::Replicated(place) => self.judge_replication(*place),
            GroupFact::Rewound { from, fork, to } => self.judge_cut(from.zip(*to), *fork),
            GroupFact::ReadsConfirmed { epoch } => require(self.committed_in(*epoch).is_some(), || {
                format!("I12: epoch {epoch} answers a read before it commits")
            })
            .and_then(|()| self.judge_grants(*epoch)),
            GroupFact::Shown(end) => require(self.replicated_in(end.epoch) >= Some(end.offset), || {
                format!("I11: a member shows {end:?}, which is not committed")
            }),
        };
        if let Err(what) = verdict
            && self.group.world.findings().is_empty()
        {
            self.group.find(what);
        }
    }

    fn committed_in(&self, epoch: u64) -> Option<u64> {
        self.epochs.get(&epoch)?.committed
    }

    fn replicated_in(&self, epoch: u64) -> Option<u64> {
        self.epochs.get(&epoch).and_then(|facts| facts.replicated.max(facts.committed))
    }

    /// What no later epoch may lack. Where all machines may lose their caches, that is only what is committed.
    fn kept_in(&self, epoch: u64) -> Option<u64> {
        if self.group.world.options.asks_for_quorum() { self.committed_in(epoch) } else { self.replicated_in(epoch) }
    }

    /// No other node of the group may still read by a lease when an epoch begins.
    fn judge_leases(&self, start: EpochStart) -> Verdict {
        let state = self.group.state();
        let others = self.group.world.nodes.iter().filter(|node| !node.machine.is_current());
        let mut fellows =
            others.filter(|node| state.nodes[node.index].view.as_ref().is_some_and(|view| view.id == start.group));
        let holder = fellows.find(|node| {
            let end_ns = node.server().map_or(0, |server| server.store().log().lease_end_ns());
            end_ns != u64::MAX && node.machine.lease_ns() < end_ns
        });
        holder.map_or(Ok(()), |node| {
            Err(format!("I19: epoch {} begins while node {} holds a lease", start.epoch, node.index))
        })
    }

    /// The grants of enough members must outlast the caller's lease. Elections take their time, so I19 alone would miss a small gap.
    fn judge_grants(&self, epoch: u64) -> Verdict {
        let nodes = &self.group.world.nodes;
        let true_end_ns = |node: &SimNode, end_of: fn(&Log) -> u64| {
            let end_ns = node
                .server()
                .map(|server| end_of(server.store().log()))
                .filter(|end_ns| (1..u64::MAX).contains(end_ns))?;
            Some(u128::from(end_ns) * u128::from(time::monotonic_ns()) / u128::from(node.machine.lease_ns()))
        };
        let primary = nodes.iter().find(|node| node.machine.is_current());
        let Some(lease_end_ns) = primary.and_then(|node| true_end_ns(node, Log::lease_end_ns)) else { return Ok(()) };
        let EpochFacts { members, needed, .. } = &self.epochs[&epoch];
        let others = self.ids.iter().filter(|(index, id)| members.contains(id) && !nodes[**index].machine.is_current());
        let grants = others.filter_map(|(index, _)| true_end_ns(&nodes[*index], Log::last_grant_end_ns));
        let too_short = grants.filter(|end_ns| *end_ns < lease_end_ns).count();
        require(members.len() - too_short >= *needed, || format!("I20: the lease of epoch {epoch} outlasts its grants"))
    }

    fn judge_replication(&mut self, place: LogPlace) -> Verdict {
        let LogEnd { epoch, offset } = place.end;
        let facts = self.epochs.get_mut(&epoch).filter(|facts| facts.committed.is_some());
        let facts = facts.ok_or("I7: an epoch counts written copies before its first commit")?;
        facts.replicated = facts.replicated.max(Some(offset));
        let needed = facts.needed;
        if self.group.world.options.asks_for_quorum() {
            return Ok(());
        }
        let mut later = self.epochs.range(epoch + 1..).filter(|(_, facts)| facts.group == place.group);
        later.try_for_each(|(later, _)| self.judge_history(*later, place.end))?;
        if !self.random.chance(DISKS_READ_ONE_IN) || self.has_ended(place.group) {
            return Ok(());
        }
        let state = self.group.state();
        let is_excused = |node: usize| state.nodes[node].may_change_id || state.exposed == Some(node);
        let nodes = self.group.world.nodes.iter();
        let copies =
            nodes.filter(|node| is_excused(node.index) || has_place(&node.platter, place)).take(needed).count();
        require(copies == needed, || {
            format!("I8: {:?} is replicated with {copies} of {needed} copies in files", place.end)
        })
    }

    /// A paused primary can count old acknowledgements after its group has joined another and replaced its files.
    fn has_ended(&self, group: GroupId) -> bool {
        self.maps.last_key_value().is_some_and(|(_, map)| !map.groups.contains_key(&group))
    }

    fn judge_cut(&self, ends: Option<(LogPlace, LogPlace)>, fork: u64) -> Verdict {
        let (from, to) = ends.map(|(from, to)| (from.end, to.end)).ok_or("I17: a log without an epoch is cut")?;
        require(to > from, || format!("I17: a cut takes a log from {from:?} back to {to:?}"))?;
        let shared = self.epochs.get(&to.epoch).map(|facts| facts.after).filter(|after| after.offset == fork);
        let shared =
            shared.ok_or_else(|| format!("I17: a log is cut at {fork}, where epoch {} does not begin", to.epoch))?;
        for end in std::iter::successors(Some(from), |end| Some(self.epochs.get(&end.epoch)?.after)) {
            require(self.kept_in(end.epoch) <= Some(fork), || format!("I17: a cut drops a commit before {end:?}"))?;
            if end.epoch == shared.epoch && end.offset >= fork {
                return Ok(());
            }
        }
        Err(format!("I17: a log that ended at {from:?} is cut to {shared:?}, which it never had"))
    }

    /// After an election, no earlier epoch may have a majority left that has not promised. It could still commit.
    fn judge_promises(&self, EpochStart { group, epoch, .. }: EpochStart, after: Option<LogPlace>) -> Verdict {
        let Some(promises) = self.promises.get(&epoch) else { return Ok(()) };
        for (earlier, facts) in self.epochs.range(..epoch).rev().filter(|(_, facts)| facts.group == group) {
            let is_fenced = facts.members.difference(promises).count() < facts.needed;
            require(is_fenced, || {
                format!("I9: epoch {epoch} begins while a majority of epoch {earlier} has not promised")
            })?;
            // The start of a unanimous epoch has fenced the earlier ones, and its members know that.
            let is_entered = facts.needed == facts.members.len() && after.is_some_and(|it| it.end.epoch == *earlier);
            if facts.committed.is_some() || is_entered || facts.needed > majority_of(facts.members.len()) {
                break;
            }
        }
        Ok(())
    }

    fn judge_step(&mut self, view: &Arc<GroupView>, map: Option<&ClusterMap>, is_vetted: bool) -> Verdict {
        let Some(node) = view.own_name.strip_prefix('n').and_then(|index| index.parse::<usize>().ok()) else {
            return Ok(());
        };
        self.group.state().nodes[node].view = Some(view.clone());
        if self.group.state().is_rebuilt {
            if view.primary().is_some_and(|primary| primary.id == view.own_id) {
                self.group.world.set_primary(node);
            }
            return Ok(());
        }
        let Some(map) = map.filter(|_| view.map_index > 0) else { return Ok(()) };
        if self.ids.insert(node, view.own_id).is_some_and(|old| old != view.own_id) {
            tally::reach("a node has joined its group again under a new id");
            self.doubting.remove(&node);
            let was_allowed = std::mem::take(&mut self.group.state().nodes[node].may_change_id);
            require(was_allowed, || format!("I14: node {node} has lost its id, although its disk has lost nothing"))?;
        }
        self.judge_doubt(node, view)?;
        if let Some(leader) = view.leader {
            let first = *self.leaders.entry(view.term).or_insert(leader);
            require(first == leader, || format!("I1: two nodes lead term {}", view.term))?;
        }
        // A node hides the unlisted addresses of its map until it knows that it is no copy.
        if !map.nodes.values().any(|entry| entry.address.host.ends_with(".invalid")) {
            if !self.maps.contains_key(&view.map_index) {
                self.judge_new_map(view.map_index, map)?;
            }
            let is_same = self.maps[&view.map_index] == *map;
            require(is_same, || format!("I2, I3: node {node} has another map at index {}", view.map_index))?;
        } else if let Some(known) = self.maps.get(&view.map_index) {
            let mut with_addresses = map.clone();
            with_addresses.nodes.clone_from(&known.nodes);
            let is_same = *known == with_addresses;
            require(is_same, || format!("I2, I3: node {node} has other groups at index {}", view.map_index))?;
        }
        // An old copy of a folder has an old map, and must be recognised before it acts on it.
        if !is_vetted && self.group.state().nodes[node].may_change_id {
            return Ok(());
        }
        let (group, promised) = self.promised.insert(view.own_id, (view.id, view.epoch)).unwrap_or((view.id, 0));
        // A group that has given away its last slot joins the taker, whose epoch may be older.
        if group != view.id && self.group.world.options.groups > 1 {
            self.promises.values_mut().for_each(|nodes| _ = nodes.remove(&view.own_id));
            return Ok(());
        }
        require(view.epoch >= promised, || {
            format!("I4, I14: node {node} goes back from epoch {promised} to {}", view.epoch)
        })?;
        let has_first_byte =
            self.epochs.get(&view.own_end.epoch).is_none_or(|it| view.own_end.offset > it.after.offset);
        require(has_first_byte, || format!("I6: the log of node {node} names an epoch of which it has nothing"))
    }

    /// A node of a sharded cluster that has lost writes keeps its id. Its loss is mended once it counts again.
    fn judge_doubt(&mut self, node: usize, view: &GroupView) -> Verdict {
        let may_change_id = &mut self.group.state().nodes[node].may_change_id;
        if view.has_lost_writes {
            self.doubting.insert(node);
            return require(*may_change_id, || {
                format!("I14: node {node} doubts its copy, although its disk has lost nothing")
            });
        }
        *may_change_id &= !(view.state == GroupState::Ok && self.doubting.remove(&node));
        Ok(())
    }

    /// Each change of a user has other rules, so rules that come back were applied twice.
    fn judge_new_map(&mut self, index: u64, map: &ClusterMap) -> Verdict {
        self.maps.insert(index, map.clone());
        let Some(rules) = map.users.values().flatten().next() else { return Ok(()) };
        let first = *self.user_rules.entry(rules.clone()).or_insert(index);
        let is_unbroken = self.maps.range(first.min(index)..=index).all(|(_, between)| between.users == map.users);
        require(is_unbroken, || format!("the change of a user from index {first} is applied again at {index}"))
    }

    fn judge_epoch(
        &mut self,
        node: NodeId,
        (members, needed): (&Members, usize),
        start: EpochStart,
        after: Option<LogPlace>,
    ) -> Verdict {
        let epoch = start.epoch;
        let after_epoch = after.filter(|place| place.group == start.group).map_or(0, |place| place.end.epoch);
        let after = LogEnd { epoch: after_epoch, offset: start.offset };
        let earlier = self.epochs.insert(
            epoch,
            EpochFacts {
                group: start.group,
                after,
                members: members.clone(),
                needed,
                committed: None,
                replicated: None,
            },
        );
        require(earlier.is_none(), || format!("I5: epoch {epoch} is begun twice"))?;
        if let Some(own) = self.group.world.nodes.iter().find(|it| it.machine.is_current() && members.len() == 1) {
            self.group.state().nodes[own.index].has_only_copy = true;
        }
        if let Some((index, _)) = self.ids.iter().find(|(_, id)| **id == node)
            && self.epochs.last_key_value().is_some_and(|(newest, _)| *newest == epoch)
        {
            self.group.world.set_primary(*index);
            if self.promises.contains_key(&epoch) {
                self.group.state().elections.push((time::monotonic_ns(), *index));
            }
            self.group.world.note_event(
                &self.group.world.nodes[*index],
                &format!("leads epoch {epoch} after {after:?}"),
                None,
            );
        }
        self.group.epoch_begun.notify_waiters();
        for (earlier, _) in self.epochs.range(..epoch).filter(|(_, facts)| facts.group == start.group) {
            self.kept_in(*earlier)
                .map_or(Ok(()), |offset| self.judge_history(epoch, LogEnd { epoch: *earlier, offset }))?;
        }
        Ok(())
    }

    /// The history of `epoch` must include what an earlier one has committed.
    fn judge_history(&self, epoch: u64, committed: LogEnd) -> Verdict {
        let mut forks =
            std::iter::successors(Some(self.epochs[&epoch].after), |end| Some(self.epochs.get(&end.epoch)?.after));
        let has_it = forks.any(|fork| fork.epoch == committed.epoch && fork.offset >= committed.offset);
        require(has_it, || format!("I9: the log of epoch {epoch} lacks the committed {committed:?}"))
    }

    fn judge_commit(&mut self, place: LogPlace) -> Verdict {
        let LogEnd { epoch, offset } = place.end;
        let facts = self.epochs.get_mut(&epoch).ok_or("an epoch commits before it has begun")?;
        let (before, needed) = (facts.committed.replace(offset), facts.needed);
        require(before < Some(offset), || format!("I7: the committed offset of epoch {epoch} goes down"))?;
        require(offset > facts.after.offset, || format!("I7: epoch {epoch} commits without its first record"))?;
        let mut later = self.epochs.range(epoch + 1..).filter(|(_, facts)| facts.group == place.group);
        later.try_for_each(|(later, _)| self.judge_history(*later, place.end))?;
        if before.is_some() && !self.random.chance(DISKS_READ_ONE_IN) {
            return Ok(());
        }
        if self.has_ended(place.group) {
            return Ok(());
        }
        let (seed, state) = (self.random.bits(), self.group.state());
        let nodes = self.group.world.nodes.iter();
        let is_excused = |node: usize| state.nodes[node].may_change_id;
        let copies = nodes.filter(|node| is_excused(node.index) || would_keep(&node.platter, place, seed)).take(needed);
        let copies = copies.count();
        require(copies == needed, || {
            format!("I8: {:?} is committed with {copies} of {needed} copies on disks", place.end)
        })
    }
}
