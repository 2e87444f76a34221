//! The events that the indexes have yet to apply.
//!
//! An event about a key joins the queue while that key's shard is held. So the queue has each key's copies in their real order.

use super::applied::Version;
use super::document::Document;
use super::index_set::{IndexSet, Member};
use simurgh_kernel::sync::oneshot;
use simurgh_kernel::time;
use std::collections::VecDeque;
use std::sync::Arc;

pub(super) enum Event {
    /// Keys that have changed, for each index that covers them.
    Changed(Vec<Document>),
    /// Keys that a build has found, for its indexes only.
    Walked(Arc<[Member]>, Vec<Document>),
    /// That build has passed all keys.
    Built(Arc<[Member]>),
    IndexSet(Arc<IndexSet>),
    /// A query wants the version at exactly this place.
    Reader(Option<oneshot::Sender<Arc<Version>>>),
}

impl Event {
    fn documents(&self) -> &[Document] {
        match self {
            Self::Changed(documents) | Self::Walked(_, documents) => documents,
            Self::Built(_) | Self::IndexSet(_) | Self::Reader(_) => &[],
        }
    }

    pub fn weight(&self) -> usize {
        self.documents().iter().map(Document::weight).sum()
    }

    /// How many of its documents are gone.
    pub fn removals(&self) -> usize {
        self.documents().iter().filter(|document| document.content.is_none()).count()
    }
}

pub(super) struct QueuedEvent {
    pub event: Event,
    pub ticket: u64,
    /// The position in the log that an answer must wait for once it may show this event.
    pub position: u64,
    /// When it was queued, in milliseconds of Unix time.
    pub at_ms: i64,
    /// False if more of the same commit follows.
    pub is_whole: bool,
}

#[derive(Default)]
pub(super) struct Queue {
    pub events: VecDeque<QueuedEvent>,
    pub last_ticket: u64,
    /// The last event is not whole, so the commit of its hold must add one that is.
    pub is_open: bool,
    /// The index set behind the last event.
    pub index_set: Arc<IndexSet>,
    /// The queries that wait for a version, each with the least ticket that it takes.
    pub readers: Vec<(u64, oneshot::Sender<Arc<Version>>)>,
}

impl Queue {
    pub fn push(&mut self, event: Event, position: u64, is_whole: bool) -> u64 {
        self.last_ticket += 1;
        self.is_open = !is_whole;
        self.events.push_back(QueuedEvent {
            event,
            ticket: self.last_ticket,
            position,
            at_ms: time::wall_ms(),
            is_whole,
        });
        self.last_ticket
    }
}
