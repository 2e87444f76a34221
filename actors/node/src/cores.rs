//! The threads that serve connections, and which of them get new ones.

use simurgh_kernel::core::Core;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Once, OnceLock};

pub struct ServingCores {
    started: OnceLock<Arc<Vec<Core>>>,
    /// New connections go to the first so many cores.
    in_use: AtomicUsize,
    /// `io-backend auto` has asked the cores to start their rings.
    rings_wanted: Once,
}

impl ServingCores {
    pub(crate) fn new(count: usize) -> Self {
        Self { started: OnceLock::new(), in_use: count.into(), rings_wanted: Once::new() }
    }

    pub fn note_started(&self, cores: Arc<Vec<Core>>) {
        assert!(self.started.set(cores).is_ok(), "a node starts its cores once");
    }

    /// `None` before they are started.
    pub fn get(&self) -> Option<&[Core]> {
        self.started.get().map(|cores| cores.as_slice())
    }

    /// A handle to all of them, for an actor.
    pub fn shared(&self) -> Arc<Vec<Core>> {
        self.started.get().expect("the cores start before any actor").clone()
    }

    /// The number of the core for a new connection. `turn` goes round those in use.
    pub fn for_connection(&self, turn: usize) -> usize {
        turn % self.in_use.load(Relaxed)
    }

    /// Keeps new connections to the first `count` cores.
    pub fn use_first(&self, count: usize) {
        self.in_use.store(count, Relaxed);
    }

    /// Calls `start` unless the rings have been asked for before.
    pub fn want_rings(&self, start: impl FnOnce()) {
        self.rings_wanted.call_once(start);
    }

    pub fn are_rings_wanted(&self) -> bool {
        self.rings_wanted.is_completed()
    }
}
