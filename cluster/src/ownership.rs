//! One member's view of slot ownership. It decides whether a request is served here, redirected or refused.
//!
//! The checks run in Redis's order, because cluster clients act on the first word of the error.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::slot::HashSlot;

/// The address at which clients reach a cluster member, as `host:port`.
pub type MemberAddress = Arc<str>;

/// Why a request is not served here. The text is the error reply.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RoutingError {
    /// Another member owns the slot.
    #[error("MOVED {0} {1}")]
    Moved(HashSlot, MemberAddress),
    /// The slot is migrating and none of the keys is here.
    #[error("ASK {0} {1}")]
    Ask(HashSlot, MemberAddress),
    /// A migration may have split the keys between two members.
    #[error("TRYAGAIN Multiple keys request during rehashing of slot")]
    TryAgain,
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

/// Why a slot cannot begin to move. The text is the error reply of `CLUSTER SETSLOT`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SlotMoveError {
    /// Only the owner can migrate a slot.
    #[error("ERR I'm not the owner of hash slot {0}")]
    NotOwner(HashSlot),
    /// The owner cannot import its own slot.
    #[error("ERR I'm already the owner of hash slot {0}")]
    AlreadyOwner(HashSlot),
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
    /// `MIGRATE`, which runs on either side of a moving slot.
    Migrate,
    /// Sharded Pub/Sub. Its channels stay with the owner until a migration ends.
    Channel,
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
    /// The client has sent `READONLY`.
    pub accepts_replica: bool,
}

#[derive(Debug, Clone)]
enum SlotMove {
    MigratingTo(MemberAddress),
    Importing,
}

/// The owner of each slot, and the slots that are moving from or to this member.
#[derive(Debug, Clone)]
pub struct Ownership {
    myself: MemberAddress,
    primary: Option<MemberAddress>,
    health: ClusterHealth,
    owners: Vec<Option<MemberAddress>>,
    moves: BTreeMap<HashSlot, SlotMove>,
}

impl Ownership {
    /// The view of a primary in a cluster that is up and has no slot assigned.
    #[must_use]
    pub fn new(myself: MemberAddress) -> Self {
        let owners = vec![None; HashSlot::COUNT.into()];
        Self { myself, primary: None, health: ClusterHealth::Up, owners, moves: BTreeMap::new() }
    }

    /// The owner of a slot.
    #[must_use]
    pub fn owner(&self, slot: HashSlot) -> Option<&MemberAddress> {
        self.owners[slot.index()].as_ref()
    }

    fn owns(&self, slot: HashSlot) -> bool {
        self.owner(slot) == Some(&self.myself)
    }

    /// Sets the owner of a slot. A migration ends when the slot leaves this member, and an import when it arrives.
    pub fn assign(&mut self, slot: HashSlot, owner: Option<MemberAddress>) {
        let was_owned = self.owns(slot);
        self.owners[slot.index()] = owner;
        if self.owns(slot) != was_owned {
            self.end_move(slot);
        }
    }

    /// Begins to move a slot of this member to `target`.
    pub fn begin_migration(&mut self, slot: HashSlot, target: MemberAddress) -> Result<(), SlotMoveError> {
        if !self.owns(slot) {
            return Err(SlotMoveError::NotOwner(slot));
        }
        self.moves.insert(slot, SlotMove::MigratingTo(target));
        Ok(())
    }

    /// Begins to move a slot to this member.
    pub fn begin_import(&mut self, slot: HashSlot) -> Result<(), SlotMoveError> {
        if self.owns(slot) {
            return Err(SlotMoveError::AlreadyOwner(slot));
        }
        self.moves.insert(slot, SlotMove::Importing);
        Ok(())
    }

    /// Ends a slot's migration or import without changing its owner.
    pub fn end_move(&mut self, slot: HashSlot) {
        self.moves.remove(&slot);
    }

    /// Makes this member a replica of `primary`, which ends all moves. `None` makes it a primary.
    pub fn set_primary(&mut self, primary: Option<MemberAddress>) {
        if primary.is_some() {
            self.moves.clear();
        }
        self.primary = primary;
    }

    /// Records whether the cluster is up.
    pub fn set_health(&mut self, health: ClusterHealth) {
        self.health = health;
    }

    /// Succeeds if this member serves the request. `exists` looks a key up locally, and is called only while its slot moves.
    pub fn route(&self, request: &RoutedRequest<'_>, exists: impl Fn(&[u8]) -> bool) -> Result<(), RoutingError> {
        let Some((first, others)) = request.keys.split_first() else { return Ok(()) };
        let slot = HashSlot::of_key(first);
        let owner = self.owner(slot).ok_or(RoutingError::Unassigned)?;
        if others.iter().any(|key| HashSlot::of_key(key) != slot) {
            return Err(RoutingError::CrossSlot);
        }
        self.check_health(request.access)?;
        let missing =
            || request.keys.iter().filter(|key| request.access != SlotAccess::Channel && !exists(key)).count();
        match self.moves.get(&slot) {
            Some(_) if request.access == SlotAccess::Migrate => Ok(()),
            Some(SlotMove::MigratingTo(target)) => match missing() {
                0 => Ok(()),
                count if count == request.keys.len() => Err(RoutingError::Ask(slot, target.clone())),
                _ => Err(RoutingError::TryAgain),
            },
            Some(SlotMove::Importing) if request.is_asking => {
                let has_several_keys = others.iter().any(|key| key != first);
                if has_several_keys && missing() > 0 { Err(RoutingError::TryAgain) } else { Ok(()) }
            }
            _ if *owner == self.myself || self.serves_as_replica(owner, request) => Ok(()),
            _ => Err(RoutingError::Moved(slot, owner.clone())),
        }
    }

    fn check_health(&self, access: SlotAccess) -> Result<(), RoutingError> {
        let ClusterHealth::Down { allows_reads, allows_channels } = self.health else { return Ok(()) };
        match (access, allows_reads, allows_channels) {
            (SlotAccess::Channel, _, true) | (SlotAccess::Read, true, _) => Ok(()),
            (SlotAccess::Write | SlotAccess::Migrate, true, _) => Err(RoutingError::DownForWrites),
            _ => Err(RoutingError::Down),
        }
    }

    fn serves_as_replica(&self, owner: &MemberAddress, request: &RoutedRequest<'_>) -> bool {
        let is_allowed = match request.access {
            SlotAccess::Channel => true,
            SlotAccess::Read => request.accepts_replica,
            SlotAccess::Write | SlotAccess::Migrate => false,
        };
        is_allowed && self.primary.as_ref() == Some(owner)
    }
}

// `tests/tests/compatibility/ownership.rs` compares the other decisions with a real cluster.
#[cfg(test)]
mod tests {
    use super::*;

    fn route_missing_key(table: &Ownership, access: SlotAccess) -> Result<(), RoutingError> {
        table.route(&RoutedRequest { keys: &[b"foo"], access, is_asking: true, accepts_replica: true }, |_| false)
    }

    #[test]
    fn a_move_lasts_until_the_slot_leaves_or_arrives() {
        let (mut table, slot) = (Ownership::new("a:1".into()), HashSlot::of_key(b"foo"));
        table.assign(slot, Some("b:1".into()));
        table.begin_import(slot).unwrap();
        table.assign(slot, Some("c:1".into()));
        assert_eq!(route_missing_key(&table, SlotAccess::Write), Ok(()), "a failover of the source keeps the import");
        table.assign(slot, Some("a:1".into()));
        table.begin_migration(slot, "b:1".into()).unwrap();
        assert_eq!(route_missing_key(&table, SlotAccess::Write), Err(RoutingError::Ask(slot, "b:1".into())));
        assert_eq!(route_missing_key(&table, SlotAccess::Migrate), Ok(()));
        table.assign(slot, Some("b:1".into()));
        assert_eq!(route_missing_key(&table, SlotAccess::Migrate), Err(RoutingError::Moved(slot, "b:1".into())));
    }

    #[test]
    fn a_replica_imports_nothing_and_reads_only_the_slots_of_its_primary() {
        let (mut table, slot) = (Ownership::new("a:1".into()), HashSlot::of_key(b"foo"));
        table.assign(slot, Some("b:1".into()));
        table.begin_import(slot).unwrap();
        table.set_primary(Some("c:1".into()));
        assert_eq!(route_missing_key(&table, SlotAccess::Read), Err(RoutingError::Moved(slot, "b:1".into())));
    }
}
