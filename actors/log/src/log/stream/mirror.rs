//! The mirror of the change stream during an upgrade: the other process's copy of the data.
//!
//! Unlike a replica, a mirror gets each change under the stream's lock, so before any client, replica or file does.
//! It also gets the local writes of a writable replica, and it needs no backlog.

use super::StreamState;
use super::ancestry::Ancestry;
use crate::log::Log;
use simurgh_storage::Effects;
use simurgh_storage::lineage::Lineage;
use std::sync::Arc;

/// The stream's ids, and whether other servers may continue them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StreamIdentity {
    pub lineage: Lineage,
    pub is_replicated: bool,
    /// The id is a primary's.
    pub is_relay: bool,
}

/// The receiver of a mirrored stream.
pub trait StreamMirror: Send + Sync + std::fmt::Debug {
    /// The stream's next bytes.
    fn changes(&self, identity: StreamIdentity, bytes: &[u8]);
    /// Changes that are not part of the stream.
    fn local_changes(&self, effects: &Effects);
    /// The data was replaced as a whole, so the copy is void.
    fn data_replaced(&self);
    /// Bytes that wait in memory.
    fn memory(&self) -> usize;
}

impl StreamState {
    /// Passes the bytes that end at the stream's offset to the mirror and the backlog.
    #[inline(never)]
    pub(super) fn pass_on(&mut self, bytes: &[u8]) {
        if let Some(mirror) = &self.mirror {
            mirror.changes(self.identity(), bytes);
        }
        self.subscribers.push(bytes, self.head.offset);
    }

    fn identity(&self) -> StreamIdentity {
        StreamIdentity {
            lineage: self.head.lineage,
            is_replicated: self.subscribers.has_backlog(),
            is_relay: self.is_relay,
        }
    }
}

/// Where the stream stands, with the end of its backlog.
pub struct StreamTail {
    pub identity: StreamIdentity,
    pub ancestry: Ancestry,
    pub dropped_writes: u64,
    pub offset: u64,
    pub database: u32,
    pub backlog: Vec<u8>,
}

impl StreamTail {
    /// Copying more would lengthen the pause of an upgrade.
    pub const BACKLOG_BYTES_MAX: u64 = 64 << 20;

    /// Follows the other process's stream to its next identity.
    pub fn identify(&mut self, identity: StreamIdentity) {
        let (old, new) = (self.identity.lineage, identity.lineage);
        match new.before {
            _ if new.id == old.id => {}
            Some((id, end)) if id == old.id => self.ancestry.branch(id, end.saturating_sub(1)),
            Some(_) | None => self.ancestry = Ancestry::default(),
        }
        self.identity = identity;
    }
}

impl Log {
    /// Replaces the mirror, and returns where a new one begins. All shards are held if there is a new one.
    pub fn set_mirror(&self, mirror: Option<Arc<dyn StreamMirror>>, backlog_bytes: u64) -> StreamTail {
        let mut state = self.state();
        state.mirror = mirror;
        self.note_source(&mut state);
        let backlog = state.subscribers.last_bytes(backlog_bytes);
        StreamTail {
            identity: state.identity(),
            ancestry: state.ancestry.clone(),
            dropped_writes: state.dropped_writes,
            offset: state.head.offset,
            database: state.head.database,
            backlog,
        }
    }

    /// Follows `resume` after a hand-over. A promotion may have reached the settings before its new id reached the mirror.
    pub(super) fn continue_role(&self, tail: &StreamTail, is_replica: bool) {
        let mut state = self.state();
        (state.is_id_unused, state.dropped_writes) = (false, tail.dropped_writes);
        state.ancestry.merge(&tail.ancestry);
        drop(state);
        if is_replica {
            self.begin_relay();
        } else if tail.identity.is_relay {
            self.end_relay();
        }
    }

    /// Tells the mirror that the data was replaced as a whole. All shards are held.
    pub(super) fn void_mirror(&self) {
        if let Some(mirror) = &self.state().mirror {
            mirror.data_replaced();
        }
    }
}
