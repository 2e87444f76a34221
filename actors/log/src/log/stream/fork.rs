//! Where the log of a member parts from that of its primary.

use super::StreamState;
use super::ancestry::Ancestry;
use crate::log::Log;
use crate::positions::promise::FsyncMode;
use simurgh_cluster::group::{EpochStart, LogEnd, LogPlace};
use simurgh_storage::Effects;
use simurgh_storage::lineage::{Lineage, ReplicationId};

/// The most bytes before a cut that stay in memory.
const BEFORE_CUT_BYTES: u64 = 1 << 20;

/// The last place that two logs share.
#[derive(Clone, Copy, Debug)]
pub struct Fork {
    /// The epoch that it lies in.
    pub shared_id: ReplicationId,
    pub offset: u64,
    /// The epoch that begins there in the primary's log. It is later than any that the member has.
    pub next_id: ReplicationId,
}

/// Makes a member's stream leave its tail, and go on from the fork as the primary's does.
#[derive(Clone, Debug)]
pub struct Rewind {
    pub fork: Fork,
    /// The primary's id, and its earlier ones.
    pub id: ReplicationId,
    pub ancestry: Ancestry,
    /// The primary's clock at the end of the bytes that follow the fork.
    pub now_ms: i64,
}

/// The part of the stream that ends where a cut log goes on. The node's own replicas lack it, and after the cut neither the
/// backlog nor the files serve it.
#[derive(Debug)]
pub(super) struct BytesBeforeCut {
    /// The stream's id at `end`.
    pub id: ReplicationId,
    pub end: u64,
    pub bytes: Vec<u8>,
}

/// Among `ids`, the first epoch of the same group after that of `place`.
fn first_epoch_after(place: LogPlace, ids: impl Iterator<Item = ReplicationId>) -> Option<(ReplicationId, EpochStart)> {
    ids.filter_map(|id| Some((id, EpochStart::parse(id.as_str())?)))
        .filter(|(_, start)| start.group == place.group && start.epoch > place.end.epoch)
        .min_by_key(|(_, start)| start.epoch)
}

impl StreamState {
    /// Replaces the tail by `bytes`, which leave `database` selected. The file keeps the tail, and gets the `effects` that undo it.
    /// They are one transaction with one mark, so a restart finds either the old end of the log or the new one.
    #[cold]
    pub(super) fn rewind(
        &mut self,
        Rewind { fork, id, ancestry, now_ms }: Rewind,
        (log, core): (&Log, usize),
        effects: &Effects,
        (bytes, database): (&[u8], usize),
    ) {
        let shared = self.subscribers.bytes_before(fork.offset, BEFORE_CUT_BYTES);
        self.head.offset = fork.offset - shared.len() as u64;
        self.head.lineage = Lineage::new(fork.shared_id);
        self.subscribers.start_backlog(self.head.offset);
        self.push(&shared);
        self.push(bytes);
        self.head.database = database as u32;
        self.head.last_write = self.head.offset;
        self.before_cut = None;
        if let Some(place) = self.head.place() {
            self.expect_epochs(place.group, ancestry.ids().chain([id]));
        }
        self.ancestry = ancestry.up_to(fork.offset);
        self.enter_epochs_before(self.head.offset);
        self.note_gap();
        if log.status().mode != FsyncMode::Off {
            let mark = self.mark();
            self.head.file_position =
                log.add_undated(&mut self.file, core, now_ms, |file| file.add(effects, mark, false));
        }
    }
}

impl Log {
    /// The stream after `fork`, if the backlog has all of it.
    pub fn tail_after(&self, fork: Fork) -> Option<Vec<u8>> {
        let state = self.state();
        let is_kept = state.subscribers.offsets()?.contains(&fork.offset);
        is_kept.then(|| state.subscribers.last_bytes(state.head.offset - fork.offset))
    }

    /// Compares this stream with that of a primary, which has `id` after `ancestry`. `None` if nothing needs to be dropped, or if
    /// this node lacks a part of what precedes the primary's next epoch.
    pub fn fork_from(&self, id: ReplicationId, ancestry: &Ancestry) -> Option<Fork> {
        let own = self.head().place()?;
        let (next_id, next) = first_epoch_after(own, ancestry.ids().chain([id]))?;
        let is_shared = |id: &ReplicationId| {
            EpochStart::parse(id.as_str()).is_some_and(|start| start.group == own.group && start.epoch < next.epoch)
                && ancestry.contains(id, next.offset)
                && self.has_token(id, next.offset)
        };
        let shared_id = ancestry.ids().find(is_shared)?;
        (own.end.offset > next.offset).then_some(Fork { shared_id, offset: next.offset, next_id })
    }

    /// What the backlog has just before `fork`.
    pub fn bytes_before(&self, fork: Fork) -> Vec<u8> {
        self.state().subscribers.bytes_before(fork.offset, BEFORE_CUT_BYTES)
    }

    /// Keeps `bytes`, which end at the head of a stream that has just been cut.
    pub(super) fn keep_before_cut(&self, mut bytes: Vec<u8>) {
        bytes.shrink_to_fit();
        let mut state = self.state();
        state.before_cut = Some(BytesBeforeCut { id: state.head.lineage.id, end: state.head.offset, bytes });
    }

    /// The kept bytes after `offset`, if history `id` is this stream's up to there and they reach that far back.
    pub(super) fn before_cut(&self, id: &ReplicationId, offset: u64) -> Option<BytesBeforeCut> {
        let state = self.state();
        let is_shared = state.head.lineage.id == *id || state.ancestry.contains(id, offset);
        let kept = state.before_cut.as_ref().filter(|kept| is_shared && offset < kept.end)?;
        let start = kept.bytes.len().checked_sub(usize::try_from(kept.end - offset).ok()?)?;
        Some(BytesBeforeCut { id: kept.id, end: kept.end, bytes: kept.bytes[start..].to_vec() })
    }

    /// The offset from which a member whose log has this `end` would continue this stream.
    pub fn shared_with(&self, end: LogEnd) -> u64 {
        let state = self.state();
        let ids = state.ancestry.ids().chain([state.head.lineage.id]);
        let next = state.head.place().and_then(|own| first_epoch_after(LogPlace { end, ..own }, ids));
        next.map_or(end.offset, |(_, start)| start.offset.min(end.offset))
    }
}
