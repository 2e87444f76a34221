//! The readers of the change stream. The backlog keeps what the slowest one lacks, up to a limit; writers never wait.

use super::StreamHead;
use super::throttle::Pacer;
use crate::log::Log;
use simurgh_cluster::replication::Backlog;
use simurgh_protocol::config::Config;
use simurgh_protocol::knobs::Knob;
use std::task::{Poll, Waker};

/// Blocks of the backlog that one read copies while it holds the stream's lock.
const READ_BLOCKS: usize = 8;

/// How much of the stream stays in memory.
#[derive(Clone, Copy, Debug)]
pub struct BacklogLimits {
    /// Bytes kept for replicas that reconnect.
    kept: u64,
    /// A subscription ends when it is further behind than this.
    behind_max: u64,
    /// Writers are slowed down for a replica that is further behind than this, unless it is 0.
    throttle_bytes: u64,
}

impl BacklogLimits {
    pub fn of(config: &Config) -> Self {
        let (kept, hard) = (config.replication.backlog_bytes, config.client_output_buffer_limits.replica.hard_bytes);
        let behind_max = if hard == 0 { u64::MAX } else { hard.max(kept) };
        Self { kept, behind_max, throttle_bytes: config.replication.throttle_bytes }
    }
}

/// Why a subscription has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SubscriptionEnd {
    #[error("the replication id has changed")]
    NewHistory,
    #[error("it is further behind than client-output-buffer-limit allows. Raise the limit of the class 'replica'")]
    TooSlow,
}

#[derive(Debug)]
struct SubscriberCursor {
    number: u64,
    offset: Result<u64, SubscriptionEnd>,
    waker: Option<Waker>,
    /// The memory of the buffer that the reader sends from.
    buffer_bytes: usize,
}

impl SubscriberCursor {
    fn wake(&mut self) {
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }
}

/// The backlog, and each reader's place in it.
#[derive(Debug)]
pub(crate) struct Subscribers {
    backlog: Option<Backlog>,
    limits: BacklogLimits,
    cursors: Vec<SubscriberCursor>,
    added: u64,
    pub pacer: Pacer,
}

impl Subscribers {
    pub fn new(limits: BacklogLimits) -> Self {
        Self { backlog: None, limits, cursors: Vec::new(), added: 0, pacer: Pacer::new(limits.throttle_bytes) }
    }

    pub fn has_backlog(&self) -> bool {
        self.backlog.is_some()
    }

    pub fn offsets(&self) -> Option<std::ops::RangeInclusive<u64>> {
        self.backlog.as_ref().map(Backlog::offsets)
    }

    /// The end of the backlog, at most `count` bytes.
    pub fn last_bytes(&self, count: u64) -> Vec<u8> {
        self.offsets().map_or_else(Vec::new, |offsets| self.bytes_before(*offsets.end(), count))
    }

    /// The part of the backlog that ends at offset `end`, at most `count` bytes.
    pub fn bytes_before(&self, end: u64, count: u64) -> Vec<u8> {
        let Some(backlog) = self.backlog.as_ref().filter(|it| it.offsets().contains(&end)) else { return Vec::new() };
        let start = end.saturating_sub(count).max(*backlog.offsets().start());
        let length = (end - start) as usize;
        let mut bytes = Vec::with_capacity(length);
        for block in backlog.read(start) {
            bytes.extend_from_slice(&block[..block.len().min(length - bytes.len())]);
        }
        bytes
    }

    pub fn memory(&self) -> usize {
        self.backlog.as_ref().map_or(0, Backlog::memory)
    }

    /// Bytes of the buffers into which readers have copied the stream.
    pub fn memory_of_readers(&self) -> usize {
        self.cursors.iter().map(|cursor| cursor.buffer_bytes).sum()
    }

    /// Bytes beyond `repl-backlog-size` that the slowest reader lacks.
    pub fn excess_bytes(&self) -> u64 {
        let slowest = self.cursors.iter().filter_map(|cursor| cursor.offset.ok()).min();
        self.offsets().zip(slowest).map_or(0, |(offsets, at)| (offsets.end() - at).saturating_sub(self.limits.kept))
    }

    pub fn kept_bytes(&self) -> u64 {
        self.limits.kept
    }

    pub fn set_limits(&mut self, limits: BacklogLimits) {
        self.limits = limits;
        self.pacer.set_limit(limits.throttle_bytes);
        self.trim();
    }

    pub fn start_backlog(&mut self, offset: u64) {
        self.end_all();
        self.backlog = Some(Backlog::new(offset));
    }

    pub fn free_backlog(&mut self) -> bool {
        self.cursors.is_empty() && self.backlog.take().is_some()
    }

    pub fn end_all(&mut self) {
        for cursor in &mut self.cursors {
            cursor.offset = Err(SubscriptionEnd::NewHistory);
            cursor.wake();
        }
    }

    /// Adds a reader at `offset`, if the backlog reaches there. Returns its number.
    pub fn add(&mut self, offset: u64) -> Option<u64> {
        self.offsets().filter(|offsets| offsets.contains(&offset))?;
        self.added += 1;
        self.cursors.push(SubscriberCursor { number: self.added, offset: Ok(offset), waker: None, buffer_bytes: 0 });
        Some(self.added)
    }

    /// Adds the bytes that end at offset `end`.
    #[inline]
    pub fn push(&mut self, bytes: &[u8], end: u64) {
        let Some(backlog) = &mut self.backlog else { return };
        backlog.push(bytes);
        assert_eq!(*backlog.offsets().end(), end, "the backlog holds every byte that the offset counts");
        for cursor in &mut self.cursors {
            if cursor.offset.is_ok_and(|offset| end - offset > self.limits.behind_max) {
                cursor.offset = Err(SubscriptionEnd::TooSlow);
            }
            cursor.wake();
        }
        self.pacer.note_end(end);
        self.trim();
    }

    fn trim(&mut self) {
        if let Some(backlog) = &mut self.backlog {
            let kept_from = backlog.offsets().end().saturating_sub(self.limits.kept);
            backlog.trim(self.cursors.iter().filter_map(|cursor| cursor.offset.ok()).fold(kept_from, u64::min));
        }
    }

    fn index_of(&self, number: u64) -> usize {
        let index = self.cursors.iter().position(|cursor| cursor.number == number);
        index.expect("a cursor lives until its subscription is dropped")
    }

    pub fn offset_of(&self, number: u64) -> Result<u64, SubscriptionEnd> {
        self.cursors[self.index_of(number)].offset
    }

    pub fn poll_read(&mut self, number: u64, waker: &Waker, out: &mut Vec<u8>) -> Poll<Result<(), SubscriptionEnd>> {
        let index = self.index_of(number);
        let offset = self.cursors[index].offset?;
        out.clear();
        for block in
            self.backlog.iter().flat_map(|backlog| backlog.read(offset)).take(Knob::BacklogRead.or(READ_BLOCKS))
        {
            out.extend_from_slice(block);
        }
        self.cursors[index].buffer_bytes = out.capacity();
        if out.is_empty() {
            self.cursors[index].waker = Some(waker.clone());
            return Poll::Pending;
        }
        self.cursors[index].offset = Ok(offset + out.len() as u64);
        self.trim();
        Poll::Ready(Ok(()))
    }
}

/// A reader's claim on the backlog.
pub(super) struct Subscription<'a> {
    pub log: &'a Log,
    pub number: u64,
    /// Where the stream stood when the subscription began.
    pub head: StreamHead,
}

impl Drop for Subscription<'_> {
    fn drop(&mut self) {
        let subscribers = &mut self.log.state().subscribers;
        subscribers.cursors.retain(|cursor| cursor.number != self.number);
        subscribers.trim();
    }
}
