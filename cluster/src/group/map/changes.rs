//! The changes that nodes and operators ask for. Each is checked when it is applied, so it never rests on an old map.

use super::catalog::check_catalog;
use super::{ClusterMap, Refusal};
use crate::group::names::{GroupId, NodeId};
use crate::group::versions::{ProtocolVersion, VersionRange};
use crate::ownership::OpenSlot;
use bytes::Bytes;
use simurgh_protocol::{HashSlot, SlotSet};
use std::collections::BTreeMap;

/// The most bytes of all users' names and rules.
const USERS_BYTES_MAX: usize = 256 << 10;
/// The most bytes of all shared libraries.
const LIBRARIES_BYTES_MAX: usize = 1 << 20;
/// The most changes in one request.
const CHANGES_MAX: usize = 1024;
const REASON_BYTES_MAX: usize = 1024;

/// For each name, its text, or `None` if it is deleted.
pub type SharedTexts = BTreeMap<Vec<u8>, Option<Vec<u8>>>;
/// The rules of users.
pub type UserChanges = SharedTexts;

fn bytes_of(texts: &SharedTexts) -> usize {
    texts.iter().map(|(name, text)| name.len() + text.as_ref().map_or(0, Vec::len) + 16).sum()
}

/// Whether a map has room for these users.
#[must_use]
pub fn users_fit(users: &UserChanges) -> bool {
    bytes_of(users) <= USERS_BYTES_MAX
}

fn check_users(users: &UserChanges) -> Result<(), Refusal> {
    if users_fit(users) {
        Ok(())
    } else {
        Err(format!("the users of a group must fit into {} KiB", USERS_BYTES_MAX >> 10))
    }
}

fn check_libraries(libraries: &SharedTexts) -> Result<(), Refusal> {
    let fit = bytes_of(libraries) <= LIBRARIES_BYTES_MAX;
    if fit { Ok(()) } else { Err(format!("the shared libraries must fit into {} KiB", LIBRARIES_BYTES_MAX >> 10)) }
}

/// Orders the requests of one node across its runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::group) struct RequestNumber {
    /// The version of the node's saved state at its start.
    pub life: u64,
    /// Counts the requests since then.
    pub count: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::group) struct RequestOutcome {
    pub number: RequestNumber,
    pub refusal: Option<Refusal>,
}

/// A change of the map. "The node" and "the group" are those that ask for it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum MapChange {
    /// The group takes slots that have no owner.
    AddSlots(SlotSet),
    /// The slots lose their owners. Their keys stay.
    DeleteSlots(SlotSet),
    /// The group sends a slot's keys one by one to the group of `to`.
    MarkMigrating { slot: HashSlot, to: NodeId },
    /// The group takes a slot's keys one by one from the group of `from`.
    MarkImporting { slot: HashSlot, from: NodeId },
    /// The group stops either.
    MarkStable(HashSlot),
    /// The group of `to` gets the slot. The former owner deletes the keys that it still has. An owner that gives its slot
    /// away names the epoch in which it found the slot empty, and is refused in a later one.
    AssignSlot { slot: HashSlot, to: NodeId, empty_in_epoch: Option<u64> },
    /// The slots begin to move atomically to the group of `to`.
    BeginMigration { slots: SlotSet, to: NodeId },
    /// The target of a migration has no keys in its slots.
    AcceptMigration(u64),
    /// Ends a running migration without a change of owner.
    CancelMigration(u64),
    /// The target has committed all keys of a migration, up to this `offset` of its stream.
    FinishMigration { number: u64, offset: u64 },
    /// The source gives up. If the target `is_untouched`, it has nothing to delete.
    FailMigration { number: u64, reason: String, is_untouched: bool },
    /// The primary of `epoch` has committed the deletion of these leftovers.
    NotePurged { epoch: u64, slots: SlotSet },
    /// The node joins the group of another. A primary takes its whole group along.
    Replicate(NodeId),
    /// The node, in this `run`, becomes an empty group of its own.
    Detach { run: u64 },
    /// Removes a node. If this `is_forced`, it may be a primary, or one that an election needs.
    Remove { node: NodeId, is_forced: bool },
    /// Begins an election in the node's favour. If it `accepts_loss`, no other copy counts.
    Elect { accepts_loss: bool },
    /// Changes users. `seen` is the index of the map on which the new rules rest.
    SetUsers { changes: UserChanges, seen: u64 },
    /// Changes the function libraries that all groups have.
    SetLibraries(SharedTexts),
    /// Replaces the catalog's bytes if its id is still `seen`. Otherwise the refusal is [`CATALOG_CONFLICT`](super::CATALOG_CONFLICT).
    SetCatalog { bytes: Bytes, seen: u64 },
    /// The group has flushed its keys while the catalog had the id `seen`. The last group with slots to say so empties the catalog.
    NoteFlushed { seen: u64 },
    /// Refuses the request if this epoch is over. A former primary does not know which keys its group has.
    RequireEpoch(u64),
    /// Refuses the request if the group of this node has slots.
    RequireNoSlots(NodeId),
}

impl MapChange {
    /// Why no map has room for the change.
    pub(in crate::group) fn excess(&self) -> Option<Refusal> {
        if let Self::SetUsers { changes, .. } = self {
            return check_users(changes).err();
        }
        if let Self::SetCatalog { bytes, .. } = self {
            return check_catalog(bytes).err();
        }
        if let Self::SetLibraries(changes) = self { check_libraries(changes).err() } else { None }
    }

    pub(super) fn are_valid(changes: &[Self]) -> bool {
        let is_valid = |change: &Self| {
            if let Self::FailMigration { reason, .. } = change { reason.len() <= REASON_BYTES_MAX } else { true }
        };
        // An entry's index can be only one epoch.
        let begins_epoch = |change: &&Self| matches!(change, Self::Detach { .. } | Self::Elect { .. });
        changes.len() <= CHANGES_MAX && changes.iter().all(is_valid) && changes.iter().filter(begins_epoch).count() <= 1
    }
}

impl ClusterMap {
    pub(super) fn fulfil(
        &mut self,
        index: u64,
        version: ProtocolVersion,
        by: NodeId,
        number: RequestNumber,
        changes: &[MapChange],
    ) {
        let last = self.requests.get(&by).map(|last| last.number);
        if last >= Some(number) {
            return;
        }
        let refusal = self.changed_in(index, version, by, changes).map(|changed| *self = changed).err();
        if self.nodes.contains_key(&by) {
            self.requests.insert(by, RequestOutcome { number: number.max(last.unwrap_or_default()), refusal });
        }
    }

    /// How the node's request has ended, once it is applied.
    pub(in crate::group) fn outcome_of(&self, by: NodeId, number: RequestNumber) -> Option<Result<(), Refusal>> {
        let last = self.requests.get(&by).filter(|last| last.number >= number)?;
        Some(last.refusal.clone().map_or(Ok(()), Err))
    }

    /// The map as it would be if the changes that `by` asks for were the entry at `index`.
    pub fn changed_by(&self, index: u64, by: NodeId, changes: &[MapChange]) -> Result<Self, Refusal> {
        self.changed_in(index, VersionRange::OFFERED.newest, by, changes)
    }

    fn changed_in(
        &self,
        index: u64,
        version: ProtocolVersion,
        by: NodeId,
        changes: &[MapChange],
    ) -> Result<Self, Refusal> {
        if !MapChange::are_valid(changes) {
            return Err(format!("at most {CHANGES_MAX} changes of the cluster can be made at once"));
        }
        let mut map = self.clone();
        changes.iter().try_for_each(|change| map.change(index, version, by, change))?;
        Ok(map)
    }

    pub(super) fn home_of(&self, node: NodeId) -> Result<GroupId, Refusal> {
        self.homes.get(&node).copied().ok_or_else(|| "the node is not part of the cluster any more".to_owned())
    }

    fn change(&mut self, index: u64, version: ProtocolVersion, by: NodeId, change: &MapChange) -> Result<(), Refusal> {
        let own = self.home_of(by)?;
        match change {
            MapChange::AddSlots(slots) => self.add_slots(own, slots),
            MapChange::DeleteSlots(slots) => self.delete_slots(own, slots),
            MapChange::MarkMigrating { slot, to } => {
                self.open_slot(own, *slot, OpenSlot::Migrating(self.home_of(*to)?))
            }
            MapChange::MarkImporting { slot, from } => {
                self.open_slot(own, *slot, OpenSlot::Importing(self.home_of(*from)?))
            }
            MapChange::MarkStable(slot) => {
                self.group_mut(own).open.remove(slot);
                Ok(())
            }
            MapChange::AssignSlot { slot, to, empty_in_epoch } => {
                let to = self.home_of(*to)?;
                // redis-cli tells the target first. If that was the source's last slot, the source's epoch has ended with it.
                if let Some(epoch) = empty_in_epoch.filter(|_| self.owner_of(*slot) != Some(to)) {
                    self.require_epoch(epoch)?;
                }
                self.assign_slot(own, *slot, to)
            }
            MapChange::BeginMigration { slots, to } => self.begin_migration(version, slots, self.home_of(*to)?),
            MapChange::AcceptMigration(number) => self.accept_migration(*number),
            MapChange::CancelMigration(number) => self.cancel_migration(*number),
            MapChange::FinishMigration { number, offset } => self.finish_migration(*number, *offset),
            MapChange::FailMigration { number, reason, is_untouched } => {
                self.fail_migration(*number, reason, *is_untouched);
                Ok(())
            }
            MapChange::NotePurged { epoch, slots } => {
                let (_, group) = self.reigning(*epoch).ok_or("the epoch is over")?;
                group.leftovers = group.leftovers.without(slots);
                Ok(())
            }
            MapChange::Replicate(primary) => self.replicate(by, self.home_of(*primary)?),
            MapChange::Detach { run } => self.detach(index, by, *run),
            MapChange::Remove { node, is_forced } => self.remove(*node, *is_forced),
            MapChange::Elect { accepts_loss } => self.elect(index, by, *accepts_loss),
            MapChange::SetUsers { changes, seen } => self.set_users(index, changes, *seen),
            MapChange::SetLibraries(changes) => self.set_libraries(changes),
            MapChange::SetCatalog { bytes, seen } => self.set_catalog(index, bytes, *seen),
            MapChange::NoteFlushed { seen } => {
                self.note_flushed(index, own, *seen);
                Ok(())
            }
            MapChange::RequireEpoch(epoch) => self.require_epoch(*epoch),
            MapChange::RequireNoSlots(node) => match self.group_of(*node) {
                Some((_, group)) if !group.slots.is_empty() => Err("that node has got slots meanwhile".to_owned()),
                Some(_) | None => Ok(()),
            },
        }
    }

    fn require_epoch(&mut self, epoch: u64) -> Result<(), Refusal> {
        self.reigning(epoch).map(drop).ok_or_else(|| "the primary has changed meanwhile. Try again".to_owned())
    }

    /// A request holds a user's whole rules, so it would undo a change that it has not seen. Cluster clients send the same
    /// change to all nodes at once, which is no conflict.
    fn set_users(&mut self, index: u64, changes: &UserChanges, seen: u64) -> Result<(), Refusal> {
        let news: UserChanges =
            changes.clone().into_iter().filter(|(name, rules)| self.users.get(name) != Some(rules)).collect();
        let has_changed = |name| self.users_changed_at.get(name).is_some_and(|index| *index > seen);
        if news.keys().any(has_changed) {
            return Err("another change of the same user came first, so this one was not made. Try again".to_owned());
        }
        self.users_changed_at.extend(news.keys().map(|name| (name.clone(), index)));
        self.users.extend(news);
        check_users(&self.users)
    }

    fn set_libraries(&mut self, changes: &SharedTexts) -> Result<(), Refusal> {
        self.libraries.extend(changes.clone());
        check_libraries(&self.libraries)
    }
}
