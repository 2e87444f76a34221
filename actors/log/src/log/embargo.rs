//! The position of the append-only file that a Pub/Sub message waits for.
//!
//! A message must not tell of a change that a crash would undo. It enters its subscribers' inboxes at once, which fixes
//! its order and the count that PUBLISH answers. Its position is known only when the publisher's records join the stream,
//! for example at the end of a script. So all messages of one hold share an embargo, which gets its position then.

use crate::positions::promise::Promise;
use simurgh_kernel::lock::Lock;
use std::sync::{Arc, OnceLock};
use std::task::Waker;

/// What some messages wait for before they are sent.
#[derive(Debug)]
pub struct Embargo {
    /// What the publisher's own replies wait for.
    promise: Option<Promise>,
    position: OnceLock<u64>,
    /// Connections that wait until the position is known.
    wakers: Lock<Vec<Waker>>,
}

impl Embargo {
    /// An embargo whose position is not known yet.
    pub fn new(promise: Option<Promise>) -> Arc<Self> {
        Arc::new(Self { promise, position: OnceLock::new(), wakers: Lock::default() })
    }

    /// The stronger of the publisher's promise and a subscriber's.
    pub fn promise_with(&self, subscriber: Option<Promise>) -> Option<Promise> {
        self.promise.max(subscriber)
    }

    pub fn position(&self) -> Option<u64> {
        self.position.get().copied()
    }

    /// The position; while it is not known, `waker` is kept and woken when it is.
    pub fn position_or_wake(&self, waker: &Waker) -> Option<u64> {
        let mut wakers = self.wakers.lock();
        let position = self.position();
        if position.is_none() {
            wakers.push(waker.clone());
        }
        position
    }

    /// Sets the position, once.
    pub fn settle(&self, position: u64) {
        self.position.set(position).expect("an embargo is settled once");
        let wakers = std::mem::take(&mut *self.wakers.lock());
        wakers.into_iter().for_each(Waker::wake);
    }
}
