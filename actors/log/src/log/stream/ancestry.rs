//! The ids that a change stream has had before its current one, so that a token from `CLIENT TOKEN` outlives them.
//!
//! PSYNC knows one earlier id, and a replica takes that one to end wherever the replica stood when it learned of the next. Tokens
//! need the true ends, so a primary tells them to replicas that ask.

use super::StreamState;
use crate::log::Log;
use crate::positions::promise::FsyncMode;
use simurgh_storage::lineage::ReplicationId;

/// More ids than this are forgotten, oldest first.
const ANCESTORS_MAX: usize = 32;

/// Each earlier id with the last offset that it shares with the current one, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ancestry(Vec<(ReplicationId, u64)>);

impl Ancestry {
    /// Reads what `Display` wrote. Other words are skipped.
    pub fn parse(text: &str) -> Self {
        let mut ancestry = Self::default();
        for (id, end) in text.split_ascii_whitespace().filter_map(parse_place) {
            ancestry.add(id, end);
        }
        ancestry
    }

    /// Whether the history `id` up to `offset` is a part of the current one.
    pub fn contains(&self, id: &ReplicationId, offset: u64) -> bool {
        self.0.iter().any(|(ancestor, end)| ancestor == id && offset <= *end)
    }

    /// The ids that have ended by `offset`.
    #[must_use]
    pub fn up_to(mut self, offset: u64) -> Self {
        self.0.retain(|(_, end)| *end <= offset);
        self
    }

    pub fn ids(&self) -> impl Iterator<Item = ReplicationId> {
        self.0.iter().map(|(id, _)| *id)
    }

    /// The stream leaves `id` at `offset`. A replica that was behind thereby leaves the earlier ids too.
    pub(super) fn branch(&mut self, id: ReplicationId, offset: u64) {
        for (_, end) in &mut self.0 {
            *end = offset.min(*end);
        }
        self.add(id, offset);
    }

    /// Adds what another node knows about the same stream.
    pub(super) fn merge(&mut self, other: &Self) {
        for &(id, end) in &other.0 {
            self.add(id, end);
        }
    }

    /// Notes that the current history includes `id` up to `end`.
    pub(super) fn add(&mut self, id: ReplicationId, end: u64) {
        let known = self.0.iter().position(|(ancestor, _)| *ancestor == id).map(|at| self.0.remove(at));
        self.0.push((id, known.map_or(end, |(_, known_end)| known_end.max(end))));
        if self.0.len() > ANCESTORS_MAX {
            self.0.remove(0);
        }
    }
}

/// A space before each `id:offset`.
impl std::fmt::Display for Ancestry {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.iter().try_for_each(|(id, end)| write!(formatter, " {id}:{end}"))
    }
}

/// Reads `id:offset`.
pub fn parse_place(word: &str) -> Option<(ReplicationId, u64)> {
    let (id, offset) = word.split_once(':')?;
    ReplicationId::parse(id.as_bytes()).zip(offset.parse().ok())
}

impl StreamState {
    /// While nothing records changes, one step of the offset stands for all that may have happened since the last step.
    pub(super) fn count_unrecorded(&mut self, log: &Log) {
        if !self.is_read && log.status().mode == FsyncMode::Off {
            self.head.offset += 1;
            self.head.last_write = self.head.offset;
        }
    }
}

impl Log {
    /// The id and offset that stand for all committed writes. No file that lacks one of them reaches that offset.
    pub fn token(&self) -> (ReplicationId, u64) {
        let mut state = self.state();
        state.count_unrecorded(self);
        (state.head.lineage.id, state.head.last_write)
    }

    /// Whether the data includes the writes that a token stands for.
    pub fn has_token(&self, id: &ReplicationId, offset: u64) -> bool {
        let state = self.state();
        state.head.offset >= offset && (state.head.lineage.id == *id || state.ancestry.contains(id, offset))
    }

    /// The earlier ids, if the stream is still called `id`.
    pub fn ancestry_of(&self, id: &ReplicationId) -> Ancestry {
        let state = self.state();
        if state.head.lineage.id == *id { state.ancestry.clone() } else { Ancestry::default() }
    }

    /// Adds the ids from before a restart. They come first, so that no later id is forgotten before them.
    pub(super) fn recall_ancestry(&self, mut earlier: Ancestry) {
        let ancestry = &mut self.state().ancestry;
        earlier.merge(ancestry);
        *ancestry = earlier;
    }
}

#[cfg(all(test, not(madsim)))]
mod tests {
    use super::*;

    fn id(number: u64) -> ReplicationId {
        ReplicationId::of([number; 3])
    }

    #[test]
    fn a_branch_drops_what_the_node_had_not_reached() {
        let mut ancestry = Ancestry::parse(&format!("{}:90", id(1)));
        assert!(ancestry.contains(&id(1), 90) && !ancestry.contains(&id(1), 91));
        ancestry.branch(id(2), 70);
        assert_eq!(ancestry.to_string(), format!(" {}:70 {}:70", id(1), id(2)));
    }

    #[test]
    fn the_oldest_ids_are_forgotten() {
        let mut ancestry = Ancestry::default();
        (0..=ANCESTORS_MAX as u64).for_each(|number| ancestry.branch(id(number), number));
        assert!(!ancestry.contains(&id(0), 0) && ancestry.contains(&id(1), 1));
    }
}
