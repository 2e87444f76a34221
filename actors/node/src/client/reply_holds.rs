//! The positions of the log that a client's replies wait for.
//!
//! Replies leave in order, so a waiting reply also holds back later ones.

use crate::client::session::Session;
use simurgh_log::{Embargo, Log, Promise, UnwrittenQuestion, Wish};
use simurgh_protocol::planted;
use std::collections::VecDeque;
use std::num::NonZeroU64;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Poll, Waker};

/// The position of a hold whose embargo is not settled; no promise is ever kept that far.
const UNSETTLED: u64 = u64::MAX;
/// Room for so many holds is kept, because each logged write needs one.
const HOLDS_KEPT: usize = 4;

/// Output that waits.
#[derive(Debug)]
struct ReplyHold {
    /// The offset in the reply buffer.
    start: usize,
    /// The position of the log that it waits for.
    position: u64,
    /// The state that the log must reach at that position.
    promise: Promise,
    /// Where an unsettled position will come from.
    embargo: Option<Arc<Embargo>>,
    /// The connection has left its waker with the embargo or with the log.
    has_waker: bool,
    /// The hash of the only key that the reply shows, if that is known.
    key: Option<NonZeroU64>,
}

impl ReplyHold {
    /// Whether the log has failed since the read, at records that leave its key alone.
    #[inline]
    fn is_spared(&self, log: &Log) -> bool {
        self.key.is_some_and(|hash| {
            log.status().refuses && log.ask_unwritten(self.promise, UnwrittenQuestion::SparesKey(hash.get()))
        })
    }
}

/// The holds of one client, sorted by their first byte.
#[derive(Debug, Default)]
pub struct ReplyHolds(VecDeque<ReplyHold>);

impl ReplyHolds {
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether the byte at `offset` waited at the last look.
    #[inline]
    pub(super) fn cover(&self, offset: usize) -> bool {
        self.0.front().is_some_and(|hold| hold.start <= offset)
    }

    /// So many bytes have left the front of the reply buffer.
    #[inline]
    pub(super) fn shift(&mut self, bytes: usize) {
        self.0.iter_mut().for_each(|hold| hold.start = hold.start.saturating_sub(bytes));
    }

    pub fn shrink(&mut self) {
        self.0.shrink_to(HOLDS_KEPT);
    }

    /// Whether the last reply waits behind so many uncommitted bytes that the client should send no more for now.
    #[inline]
    pub fn outruns_group(&self, log: &Log) -> bool {
        const UNCOMMITTED_BYTES_MAX: u64 = 8 << 20;
        self.0.back().is_some_and(|last| {
            last.promise.needs_members()
                && log.kept(Promise::InForce).saturating_sub(log.kept(Promise::Replicated)) > UNCOMMITTED_BYTES_MAX
        })
    }

    /// The last position that a reply needs from the group.
    pub fn awaited_of_group(&self) -> Option<(Promise, u64)> {
        let hold = self.0.iter().rfind(|hold| hold.promise.needs_members())?;
        Some((hold.promise, hold.position))
    }

    /// The replies from byte `start` on wait until a promise is kept up to `position` of the log.
    pub fn add(&mut self, session: &Session, start: usize, position: u64, promise: Promise) {
        if !Self::is_kept(session, promise, position) {
            self.add_unkept(session, start, position, promise, None);
        }
    }

    /// The same for a promise that is not kept yet. `key` is the hash of the only key that the replies show.
    pub(crate) fn add_unkept(
        &mut self,
        session: &Session,
        start: usize,
        position: u64,
        promise: Promise,
        key: Option<NonZeroU64>,
    ) {
        self.insert(ReplyHold { start, position, promise, embargo: None, has_waker: false, key });
        let store = &session.node.store;
        if matches!(promise, Promise::Synced | Promise::Quorum) {
            store.log().want(session.shared.core(), Wish::Synced(position));
        }
        if promise == Promise::Quorum {
            store.log().want(session.shared.core(), Wish::Committed(position));
        }
    }

    /// Beside a quorum, the replies wait until this node's own file is synced up to `position`.
    pub(crate) fn add_for_file(&mut self, session: &Session, start: usize, position: u64) {
        self.add(session, start, position, Promise::Synced);
    }

    /// A node closes its clients when their writes may never be committed. Their positions are reached later all the same.
    #[inline]
    pub(crate) fn is_kept(session: &Session, promise: Promise, position: u64) -> bool {
        position <= session.node.store.log().kept(promise)
            && (!promise.needs_members() || !session.shared.close_asap.load(Relaxed))
    }

    /// On the primary of a group, the replies from byte `start` on wait until it is known that it still was the primary.
    /// That is only for a `promise` that needs members.
    #[inline(never)]
    pub(crate) fn add_confirmation(&mut self, session: &Session, start: usize, promise: Promise) {
        let store = &session.node.store;
        let needs_round = promise == Promise::Quorum || (promise == Promise::Replicated && !store.log().holds_lease());
        if needs_round && !store.replication().is_replica() {
            planted!(UnconfirmedReads, return);
            let round = store.log().ask_round();
            store.log().want(session.shared.core(), Wish::Confirmed(round));
            self.add(session, start, round, Promise::Confirmed);
        }
    }

    /// The message at byte `start` waits for its embargo.
    pub(crate) fn add_embargo(&mut self, session: &Session, start: usize, embargo: &Arc<Embargo>) {
        let promise = embargo.promise_with(session.promise());
        if let Some(position) = embargo.position() {
            return promise.into_iter().for_each(|promise| self.add(session, start, position, promise));
        }
        let last = self.0.back().and_then(|hold| hold.embargo.as_ref());
        if last.is_none_or(|last| !Arc::ptr_eq(last, embargo)) {
            self.insert(ReplyHold {
                start,
                position: UNSETTLED,
                promise: promise.unwrap_or(Promise::InForce),
                embargo: Some(embargo.clone()),
                has_waker: false,
                key: None,
            });
        }
    }

    /// Holds stay sorted by their start. A message is held when it is taken, but the replies before it only when their
    /// shards are released.
    #[inline]
    fn insert(&mut self, hold: ReplyHold) {
        if self.0.back().is_none_or(|last| last.start <= hold.start) {
            return self.0.push_back(hold);
        }
        self.0.insert(self.0.partition_point(|other| other.start <= hold.start), hold);
    }

    /// Drops the holds that have ended. Returns where the first of the others begins.
    pub(super) fn first_held(&mut self, session: &Session) -> Option<usize> {
        while let Some(hold) = self.0.front() {
            if let Some(embargo) = hold.embargo.as_ref().filter(|embargo| embargo.position().is_some()) {
                let (start, embargo) = (hold.start, embargo.clone());
                self.0.pop_front();
                self.add_embargo(session, start, &embargo);
            } else if Self::is_kept(session, hold.promise, hold.position) {
                self.0.pop_front();
            } else {
                return Some(hold.start);
            }
        }
        None
    }

    /// Ready when the first hold may have ended. Always called with the waker of the client's connection.
    pub fn poll_first(&mut self, session: &Session, waker: &Waker) -> Poll<()> {
        let Some(hold) = self.0.front_mut() else { return Poll::Ready(()) };
        let has_waker = std::mem::replace(&mut hold.has_waker, true);
        let has_ended = match &hold.embargo {
            Some(_) | None if has_waker => false,
            Some(embargo) => embargo.position_or_wake(waker).is_some(),
            None => {
                session.node.store.log().wake_when_kept(session.shared.core(), hold.promise, hold.position, waker);
                // The position may have become safe before the waker was there.
                hold.position <= session.node.store.log().kept(hold.promise)
            }
        };
        if hold.is_spared(session.node.store.log()) {
            self.0.pop_front();
            return Poll::Ready(());
        }
        if has_ended { Poll::Ready(()) } else { Poll::Pending }
    }

    /// The connection has a new task, which the wakers left so far do not wake.
    pub fn forget_wakers(&mut self) {
        self.0.iter_mut().for_each(|hold| hold.has_waker = false);
    }
}
