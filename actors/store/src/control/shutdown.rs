//! The request to stop a node, and how far the stop has come.

use super::departure::Departure;
use super::drain::Drain;
use crate::news::{News, Topic};
use simurgh_kernel::core;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Stops the node at once, so that it acknowledges nothing that may be lost.
pub fn fail_node(why: &str) -> ! {
    tracing::error!("{why}; the server stops, so that nothing is acknowledged that may not be on the disk");
    core::abort_node()
}

/// The progress of a stop.
#[derive(Debug, Default)]
pub struct Shutdown {
    pub departure: Departure,
    pub drain: Drain,
    asked: AtomicBool,
    forced: AtomicBool,
    has_suspended_script: AtomicBool,
    connections_gone: AtomicBool,
    news: Arc<News>,
}

impl Shutdown {
    pub fn new(news: Arc<News>) -> Self {
        Self { news, ..Self::default() }
    }

    /// Asks the node to stop.
    pub fn ask(&self) {
        self.asked.store(true, Ordering::Release);
        self.news.announce(Topic::State);
    }

    /// SHUTDOWN FORCE: the stop does not wait for a base of the append-only file.
    pub(crate) fn force(&self) {
        self.forced.store(true, Ordering::Release);
    }

    pub fn is_forced(&self) -> bool {
        self.forced.load(Ordering::Acquire)
    }

    /// A half-done script keeps its shards until the node exits.
    pub fn leave_script_suspended(&self) {
        self.has_suspended_script.store(true, Ordering::Release);
        self.news.announce(Topic::State);
    }

    pub async fn until_script_suspended(&self) {
        self.news.until(Topic::State, || self.has_suspended_script.load(Ordering::Acquire)).await;
    }

    pub(crate) fn note_connections_gone(&self) {
        self.connections_gone.store(true, Ordering::Release);
        self.news.announce(Topic::State);
    }

    /// Whether a stop was requested.
    #[must_use]
    pub fn is_asked(&self) -> bool {
        self.asked.load(Ordering::Acquire)
    }

    /// Whether all connections have stopped executing, so that no more records will be appended.
    #[must_use]
    pub fn connections_gone(&self) -> bool {
        self.connections_gone.load(Ordering::Acquire)
    }
}
