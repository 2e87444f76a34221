//! The request to stop a node, and how far the stop has come.

use super::departure::Departure;
use crate::news::{News, Topic};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The progress of a stop.
#[derive(Debug, Default)]
pub struct Shutdown {
    pub departure: Departure,
    asked: AtomicBool,
    pub forced: AtomicBool,
    /// A half-done script keeps its shards until the node exits.
    pub has_suspended_script: AtomicBool,
    pub connections_gone: AtomicBool,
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
