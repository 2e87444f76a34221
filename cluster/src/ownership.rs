//! One group's view of slot ownership. It decides whether a request is served here, redirected or refused.
//!
//! The checks run in Redis's order, because cluster clients act on the first word of the error. `Owner` names a group.

use simurgh_protocol::{HashSlot, SlotSet};
use std::collections::BTreeMap;

/// Why a request is not served here. The text is the error reply, if `Owner` prints as an address.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RoutingError<Owner> {
    /// The primary of this group serves the slot.
    #[error("MOVED {0} {1}")]
    Moved(HashSlot, Owner),
    /// The slot is migrating and none of the keys is here.
    #[error("ASK {0} {1}")]
    Ask(HashSlot, Owner),
    /// A migration may have split the keys between two groups.
    #[error("TRYAGAIN Multiple keys request during rehashing of slot")]
    TryAgain,
    /// The slot is about to be served here or elsewhere. The request should wait for that.
    #[error("TRYAGAIN The slot is changing its owner")]
    InTransit,
    /// The keys belong to several slots.
    #[error("CROSSSLOT Keys in request don't hash to the same slot")]
    CrossSlot,
    /// The slot has no owner.
    #[error("CLUSTERDOWN Hash slot not served")]
    Unassigned,
    /// The cluster is down.
    #[error("CLUSTERDOWN The cluster is down")]
    Down,
    /// The request writes, and the cluster is down but allows reads.
    #[error("CLUSTERDOWN The cluster is down and only accepts read commands")]
    DownForWrites,
}

/// Whether the cluster as a whole serves requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClusterHealth {
    /// All requests are routed.
    Up,
    /// Writes are refused.
    Down {
        /// `cluster-allow-reads-when-down`.
        allows_reads: bool,
        /// `cluster-allow-pubsubshard-when-down`.
        allows_channels: bool,
    },
}

/// What a request does with its slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SlotAccess {
    /// Reads keys.
    Read,
    /// Writes keys.
    Write,
    /// `MIGRATE`, which runs on either side of an open slot.
    Migrate,
    /// Sharded Pub/Sub. Its channels stay with the owner until a migration ends.
    Channel,
}

/// What the node can do for a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    /// It is its group's primary.
    Primary,
    /// It is a replica, and the client has sent `READONLY`.
    ReadableReplica,
    /// It is a replica whose keys the client must not see.
    Replica,
}

/// A command, or a whole transaction, as routing sees it.
#[derive(Debug, Clone, Copy)]
pub struct RoutedRequest<'a> {
    /// Its keys or shard channels.
    pub keys: &'a [&'a [u8]],
    /// What it does with them.
    pub access: SlotAccess,
    /// The client sent `ASKING` just before it.
    pub is_asking: bool,
    /// `cluster-allow-cross-slot`.
    pub allows_cross_slot: bool,
    /// The node's role.
    pub standing: Standing,
    /// The cluster's state.
    pub health: ClusterHealth,
}

/// A slot whose keys move one by one, since `CLUSTER SETSLOT`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OpenSlot<Owner> {
    /// To this group.
    Migrating(Owner),
    /// From this group.
    Importing(Owner),
}

/// The owner of each slot, and the slots that are moving from or to this group.
#[derive(Debug, Clone)]
pub struct Ownership<Owner> {
    myself: Owner,
    owners: Vec<Owner>,
    /// For each slot, its owner's number in `owners`, counted from 1. The table is made anew for each map, so it is small.
    numbers: Vec<u16>,
    /// The slots that move key by key.
    pub open: BTreeMap<HashSlot, OpenSlot<Owner>>,
    /// The slots of each migration that takes slots from here.
    pub leaving: Vec<SlotSet>,
    /// The slots whose keys must not be touched for now: their migration is in its last step, or they are leftovers.
    pub frozen: SlotSet,
}

impl<Owner: Clone + PartialEq> Ownership<Owner> {
    /// The view of the group `myself` in a cluster that has no slot assigned.
    #[must_use]
    pub fn new(myself: Owner) -> Self {
        let (owners, numbers) = (Vec::new(), vec![0; HashSlot::COUNT.into()]);
        Self { myself, owners, numbers, open: BTreeMap::new(), leaving: Vec::new(), frozen: SlotSet::default() }
    }

    /// Sets the owner of slots.
    pub fn assign(&mut self, slots: &SlotSet, owner: &Owner) {
        self.owners.push(owner.clone());
        let number = u16::try_from(self.owners.len()).expect("a cluster has fewer groups");
        slots.ranges().for_each(|(first, last)| self.numbers[first.index()..=last.index()].fill(number));
    }

    fn owner_of(&self, slot: HashSlot) -> Option<&Owner> {
        self.owners.get(usize::from(self.numbers[slot.index()]).checked_sub(1)?)
    }

    /// Whether the slot belongs to this group.
    #[must_use]
    pub fn owns(&self, slot: HashSlot) -> bool {
        self.owner_of(slot) == Some(&self.myself)
    }

    /// Succeeds if this node serves the request. `exists` looks a key up locally, and is called only while its slot moves.
    pub fn route(
        &self,
        request: &RoutedRequest<'_>,
        mut exists: impl FnMut(&[u8]) -> bool,
    ) -> Result<(), RoutingError<Owner>> {
        let Some((first, others)) = request.keys.split_first() else { return Ok(()) };
        let slot = HashSlot::of_key(first);
        let owner = self.owner_of(slot).ok_or(RoutingError::Unassigned)?;
        let other_slots = || others.iter().map(|key| HashSlot::of_key(key)).filter(|other| *other != slot);
        let has_same_owner = |other: HashSlot| self.owner_of(other) == Some(owner);
        if !other_slots().all(|other| request.allows_cross_slot && has_same_owner(other)) {
            return Err(RoutingError::CrossSlot);
        }
        check_health(request)?;
        let open = self.open.get(&slot).filter(|_| request.access != SlotAccess::Channel);
        let is_imported = matches!(self.open.get(&slot), Some(OpenSlot::Importing(_)))
            && request.standing == Standing::Primary
            && (request.is_asking || request.access == SlotAccess::Migrate);
        if !(is_imported || *owner == self.myself && may_serve(request)) {
            return Err(RoutingError::Moved(slot, owner.clone()));
        }
        if request.access == SlotAccess::Channel {
            return Ok(());
        }
        self.check_transit(request, slot, other_slots())?;
        let mut missing = || request.keys.iter().filter(|key| !exists(key)).count();
        match open {
            Some(_) if request.access == SlotAccess::Migrate => Ok(()),
            Some(OpenSlot::Migrating(target)) => match missing() {
                0 => Ok(()),
                count if count == request.keys.len() => Err(RoutingError::Ask(slot, target.clone())),
                _ => Err(RoutingError::TryAgain),
            },
            Some(OpenSlot::Importing(_)) if others.iter().any(|key| key != first) && missing() > 0 => {
                Err(RoutingError::TryAgain)
            }
            // A replica may get the deletion of keys that have moved before it learns of their new owner.
            None if request.standing != Standing::Primary && self.is_leaving(slot) && missing() > 0 => {
                Err(RoutingError::Moved(slot, owner.clone()))
            }
            Some(OpenSlot::Importing(_)) | None => Ok(()),
        }
    }

    fn is_leaving(&self, slot: HashSlot) -> bool {
        self.leaving.iter().any(|slots| slots.contains(slot))
    }

    /// Refuses a request for frozen slots, and one whose slots will not all have the same owner.
    fn check_transit(
        &self,
        request: &RoutedRequest<'_>,
        slot: HashSlot,
        other_slots: impl Iterator<Item = HashSlot>,
    ) -> Result<(), RoutingError<Owner>> {
        let check_frozen = |slot| {
            if self.frozen.contains(slot) { Err(RoutingError::InTransit) } else { Ok(()) }
        };
        check_frozen(slot)?;
        for other in other_slots {
            check_frozen(other)?;
            let is_parted = request.access != SlotAccess::Read
                && self.leaving.iter().any(|slots| slots.contains(slot) != slots.contains(other));
            if is_parted || self.open.contains_key(&slot) || self.open.contains_key(&other) {
                return Err(RoutingError::TryAgain);
            }
        }
        Ok(())
    }
}

fn may_serve(request: &RoutedRequest<'_>) -> bool {
    match request.access {
        SlotAccess::Channel => true,
        SlotAccess::Read => request.standing != Standing::Replica,
        SlotAccess::Write | SlotAccess::Migrate => request.standing == Standing::Primary,
    }
}

fn check_health<Owner>(request: &RoutedRequest<'_>) -> Result<(), RoutingError<Owner>> {
    let ClusterHealth::Down { allows_reads, allows_channels } = request.health else { return Ok(()) };
    match (request.access, allows_reads, allows_channels) {
        (SlotAccess::Channel, _, true) | (SlotAccess::Read, true, _) => Ok(()),
        (SlotAccess::Write | SlotAccess::Migrate, true, _) => Err(RoutingError::DownForWrites),
        _ => Err(RoutingError::Down),
    }
}

// `tests/tests/compatibility/ownership.rs` compares the other decisions with a real cluster.
#[cfg(test)]
mod tests {
    use super::*;

    fn route(
        table: &Ownership<char>,
        keys: &[&[u8]],
        access: SlotAccess,
        standing: Standing,
    ) -> Result<(), RoutingError<char>> {
        let health = ClusterHealth::Up;
        table
            .route(&RoutedRequest { keys, access, is_asking: false, allows_cross_slot: true, standing, health }, |_| {
                false
            })
    }

    fn owner_of_all() -> Ownership<char> {
        let mut table = Ownership::new('a');
        table.assign(&SlotSet::all(), &'a');
        table
    }

    #[test]
    fn slots_of_one_group_may_be_used_together_unless_only_some_are_leaving() {
        let (mut table, slot) = (owner_of_all(), HashSlot::of_key(b"foo"));
        let both = |table: &Ownership<char>, access| route(table, &[b"bar", b"foo"], access, Standing::Primary);
        assert_eq!(both(&table, SlotAccess::Write), Ok(()));
        table.leaving.push(slot.into());
        assert_eq!(
            (both(&table, SlotAccess::Read), both(&table, SlotAccess::Write)),
            (Ok(()), Err(RoutingError::TryAgain))
        );
        table.frozen = slot.into();
        assert_eq!(both(&table, SlotAccess::Read), Err(RoutingError::InTransit));
        table.assign(&slot.into(), &'b');
        assert_eq!(both(&table, SlotAccess::Read), Err(RoutingError::CrossSlot));
    }

    #[test]
    fn a_replica_does_not_say_that_a_key_of_a_moving_slot_is_missing() {
        let (mut table, slot) = (owner_of_all(), HashSlot::of_key(b"foo"));
        let read = |table: &Ownership<char>| route(table, &[b"foo"], SlotAccess::Read, Standing::ReadableReplica);
        assert_eq!(read(&table), Ok(()));
        table.leaving.push(slot.into());
        assert_eq!(read(&table), Err(RoutingError::Moved(slot, 'a')));
        table.open.insert(slot, OpenSlot::Migrating('b'));
        assert_eq!(read(&table), Err(RoutingError::Ask(slot, 'b')));
    }
}
