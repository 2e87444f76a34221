//! The pending entries that XNACK took from their consumers, in the order of their release.

use super::id::StreamId;
use std::collections::BTreeMap;

/// The released entries of a group. Each has a turn, and later releases get higher ones.
#[derive(Clone, Debug, Default)]
pub struct Released {
    pub(super) by_turn: BTreeMap<u64, StreamId>,
    turns: BTreeMap<StreamId, u64>,
    pub(super) next_turn: u64,
}

impl Released {
    /// How many there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.by_turn.len()
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.by_turn.is_empty()
    }

    /// Their ids, in the order of their release.
    pub fn iter(&self) -> impl Iterator<Item = StreamId> {
        self.by_turn.values().copied()
    }

    /// Adds an entry that is not among them.
    pub(super) fn push(&mut self, id: StreamId) {
        self.by_turn.insert(self.next_turn, id);
        self.turns.insert(id, self.next_turn);
        self.next_turn += 1;
    }

    /// Removes an entry. Returns its turn if it was there.
    pub(super) fn remove(&mut self, id: StreamId) -> Option<u64> {
        let turn = self.turns.remove(&id)?;
        self.by_turn.remove(&turn);
        Some(turn)
    }
}
