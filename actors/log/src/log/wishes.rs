//! How requests and tasks ask for a sync, a commit, or a round of confirmation.
//!
//! A wish promises nothing, so it is no part of the machine. Each is a number that only grows, which lets many requests
//! ask without a lock. Only the first that asks for a round tells the machine.

use super::Log;
use crate::positions::event::Event;
use crate::positions::promise::FsyncMode;
use simurgh_kernel::time;
use simurgh_protocol::config::GroupDurability;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::{AcqRel, Acquire, SeqCst};
use std::task::Waker;

/// What should happen without waiting for the time that `appendfsync` or the group would choose.
#[derive(Clone, Copy, Debug)]
pub enum Wish {
    /// The records before this position are synced.
    Synced(u64),
    /// The same for a position that may end with a mark which follows no record.
    MarkSynced(u64),
    /// All members sync up to this position of this node's file.
    SyncedByAll(u64),
    /// The same for somebody who cannot go on without the commit. An asynchronous group then drops its silent members.
    Committed(u64),
    /// The same for an offset of the stream. The file may have grown by marks since, and no member acknowledges those.
    OffsetCommitted(u64),
    /// A reply waits for this round. A probe or a lease needs no such wish, because it gives up by itself.
    Confirmed(u64),
}

#[derive(Default)]
pub(super) struct Wishes {
    synced: AtomicU64,
    asked_round: AtomicU64,
    pub awaited_round: AtomicU64,
    /// The highest position whose commit somebody waits for, where that is not the rule.
    pub awaited_position: AtomicU64,
}

/// The highest wishes so far.
#[derive(Clone, Copy, Debug)]
pub struct Asked {
    pub round: u64,
    /// The position that should be synced.
    pub position: u64,
}

impl Log {
    /// Makes a wish. `core` is the caller's, and its task writes if the disk is quick.
    #[inline]
    pub fn want(&self, core: usize, wish: Wish) {
        match wish {
            Wish::Synced(position) => self.want_synced(core, position),
            Wish::MarkSynced(position) => self.want_mark_synced(core, position),
            Wish::SyncedByAll(position) => {
                self.want_mark_synced(core, position);
                self.wake_links();
            }
            Wish::Committed(position) => self.want_committed(core, position),
            Wish::OffsetCommitted(offset) => self.want_committed(core, self.position_within(offset)),
            Wish::Confirmed(round) => _ = self.wishes.awaited_round.fetch_max(round, SeqCst),
        }
    }

    fn want_synced(&self, core: usize, position: u64) {
        self.wishes.synced.fetch_max(position, AcqRel);
        // In `always` the sync is on its way.
        if self.status().mode != FsyncMode::Always {
            self.waiting[core].tell();
        }
    }

    fn want_mark_synced(&self, core: usize, position: u64) {
        if self.wishes.synced.fetch_max(position, AcqRel) < position {
            self.waiting[core].tell();
        }
    }

    fn want_committed(&self, core: usize, position: u64) {
        self.want_mark_synced(core, position);
        if self.status().durability != GroupDurability::Quorum
            && self.wishes.awaited_position.fetch_max(position, SeqCst) < position
        {
            self.wake_links();
        }
    }

    fn position_within(&self, offset: u64) -> u64 {
        self.owner.lock().positions.leadership().map_or(0, |leadership| leadership.quorum.position_within(offset))
    }

    fn wake_links(&self) {
        let links = std::mem::take(&mut self.owner.lock().links);
        links.into_iter().for_each(Waker::wake);
    }

    /// The highest position for which a sync was requested.
    pub(crate) fn wanted(&self) -> u64 {
        self.wishes.synced.load(Acquire)
    }

    /// Returns the round whose answers prove that no later epoch had begun by now.
    pub fn ask_round(&self) -> u64 {
        let round = self.published.sent_round() + 1;
        if self.wishes.asked_round.fetch_max(round, SeqCst) < round {
            self.step(self.owner.lock(), Event::RoundAsked(round), None);
        }
        round
    }

    /// Returns the round for a frame that a link to a member sends now.
    pub fn begin_round(&self) -> u64 {
        self.step(self.owner.lock(), Event::FrameBegun { now_ns: time::lease_ns() }, None);
        self.published.sent_round()
    }

    /// For a link to a member. `waker` is woken when a read asks for a later round, or when a commit is wanted.
    pub fn poll_asked(&self, waker: &Waker) -> Asked {
        let mut owner = self.owner.lock();
        if owner.positions.leadership().is_some() && !owner.links.iter().any(|known| known.will_wake(waker)) {
            owner.links.push(waker.clone());
        }
        Asked { round: owner.positions.reached().asked_round, position: self.wanted() }
    }
}
