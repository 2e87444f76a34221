//! Wakes the connections that wait for a position of the log, and the task that writes their records.

use super::Log;
use super::message::LogMessage;
use super::wishes::Wish;
use crate::positions::promise::{FsyncMode, Promise};
use simurgh_kernel::lock::Lock;
use simurgh_kernel::sync::Notify;
use std::future::poll_fn;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicU64, fence};
use std::task::{Poll, Waker};

/// A task that waits until a promise is kept up to a position.
struct PositionWaiter {
    position: u64,
    promise: Promise,
    waker: Waker,
}

impl PositionWaiter {
    /// The wait cannot end before this node's file is written so far. A quorum may do without that file.
    fn written_least(&self) -> u64 {
        if self.promise.needs_members() { 0 } else { self.position }
    }
}

/// The waiting connections of one core.
#[repr(align(128))]
pub(super) struct CoreWaiters {
    waiters: Lock<Vec<PositionWaiter>>,
    /// The lowest [`PositionWaiter::written_least`], so that a write takes no lock of a core that it does not concern.
    lowest: AtomicU64,
    relay: Notify,
    /// Something was appended that replies wait for.
    appended: Notify,
    /// The core's task was told so, and has not begun to act on it.
    is_told: AtomicBool,
}

impl Default for CoreWaiters {
    fn default() -> Self {
        Self {
            waiters: Lock::default(),
            lowest: u64::MAX.into(),
            relay: Notify::new(),
            appended: Notify::new(),
            is_told: false.into(),
        }
    }
}

impl CoreWaiters {
    /// Wakes the task that writes this core's records.
    #[inline]
    pub fn tell(&self) {
        if !self.is_told.swap(true, SeqCst) {
            self.appended.notify_one();
        }
    }
}

impl Log {
    /// Wakes the connections whose positions have been reached. `core` is the caller's, if it runs on one.
    pub(super) fn wake_waiting(&self, core: Option<usize>) {
        if let Some(core) = core {
            self.wake_kept(core);
        }
        self.observer.progress().notify_waiters();
        // With the fence of `wake_when_kept`: either this sees a new waiter, or that waiter sees the new position.
        fence(SeqCst);
        let written = self.kept(Promise::InForce);
        for core in self.waiting.iter().filter(|core| core.lowest.load(Relaxed) <= written) {
            // Waking a thread is expensive.
            if core.waiters.lock().iter().any(|waiter| self.has_kept(waiter)) {
                core.relay.notify_one();
            }
        }
    }

    /// Lets every waiting connection look at its replies again. Each stays a waiter.
    pub(super) fn wake_all(&self) {
        for core in &self.waiting {
            core.waiters.lock().iter().for_each(|waiter| waiter.waker.wake_by_ref());
        }
    }

    /// Wakes a connection of `core` once a promise is kept up to `position`. Ask once for a position, and look at [`Log::kept`] again
    /// afterwards: it may have been kept meanwhile.
    pub fn wake_when_kept(&self, core: usize, promise: Promise, position: u64, waker: &Waker) {
        let waiter = PositionWaiter { position, promise, waker: waker.clone() };
        let core = &self.waiting[core];
        // The core that has appended the record may be running a long command by now.
        if !core.is_told.load(SeqCst)
            && (position > self.kept(Promise::InForce) || self.status().mode == FsyncMode::Deferred)
        {
            core.tell();
        }
        let mut waiters = core.waiters.lock();
        if waiter.written_least() < core.lowest.load(Relaxed) {
            core.lowest.store(waiter.written_least(), Relaxed);
            fence(SeqCst);
        }
        waiters.push(waiter);
    }

    /// Waits on `core` until a promise is kept up to `position`.
    pub async fn until_kept(&self, core: usize, promise: Option<Promise>, position: u64) {
        let Some(promise) = promise else { return };
        let mut has_waker = false;
        poll_fn(|cx| {
            if self.kept(promise) < position && !std::mem::replace(&mut has_waker, true) {
                self.wake_when_kept(core, promise, position, cx.waker());
                if matches!(promise, Promise::Synced | Promise::Quorum) {
                    self.want(core, Wish::Synced(position));
                }
            }
            if self.kept(promise) < position { Poll::Pending } else { Poll::Ready(()) }
        })
        .await;
    }

    /// Follows each append. Both flags are cleared before the records are taken, so a set flag covers this append too.
    #[inline]
    pub(super) fn ask_for_write(&self, core: usize) {
        if self.status().mode == FsyncMode::Deferred {
            // The writer's thread keeps the time, because this core may run a long command next.
            if !self.is_deferring.load(SeqCst) && !self.is_deferring.swap(true, SeqCst) {
                self.writer.send_once(LogMessage::Deferred);
            }
        } else if !self.waiting[core].is_told.load(SeqCst) {
            self.waiting[core].tell();
        }
    }

    /// Ready after this core's clients have appended and its other ready tasks have run, so one write serves them all.
    pub(crate) async fn appended(&self, core: usize) {
        self.waiting[core].appended.notified().await;
        // Acquires the records and `wanted` from callers that found the flag set.
        self.waiting[core].is_told.swap(false, SeqCst);
    }

    /// Runs on each core: wakes its connections whose position has become safe. One wake-up crosses threads for all of them.
    pub(crate) async fn relay(&self, core: usize) {
        loop {
            self.waiting[core].relay.notified().await;
            self.wake_kept(core);
        }
    }

    /// Whether a connection or a task waits for the members to have a record.
    pub fn is_record_awaited_of_members(&self) -> bool {
        let is_waiting = |waiter: &PositionWaiter| {
            matches!(waiter.promise, Promise::Replicated | Promise::Quorum) && !self.has_kept(waiter)
        };
        self.waiting.iter().any(|core| core.waiters.lock().iter().any(is_waiting))
    }

    fn has_kept(&self, waiter: &PositionWaiter) -> bool {
        waiter.position <= self.kept(waiter.promise)
    }

    fn wake_kept(&self, core: usize) {
        let core = &self.waiting[core];
        let mut waiters = core.waiters.lock();
        waiters.extract_if(.., |waiter| self.has_kept(waiter)).for_each(|waiter| waiter.waker.wake());
        core.lowest.store(waiters.iter().map(PositionWaiter::written_least).min().unwrap_or(u64::MAX), Relaxed);
    }
}
