//! The queues of blocked commands, one for each awaited key of a shard.
//!
//! Thousands of workers may block on one list. Joining a queue, leaving it and finding the next waiter to serve take
//! logarithmic time.

use super::blocking::{Awaits, ReadyKey, Waiter};
use super::key_map::KeyMap;
use super::shard::Shard;
use simurgh_values::primitives::key_hash::Key;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// The queues of a shard.
#[derive(Debug, Default)]
pub(super) struct WaitQueues {
    queues: KeyMap<WaitQueue>,
    /// Queues that hold an XREADGROUP or a TS.READ.
    with_group_reader: usize,
    /// Tickets number the waiters in order of arrival.
    next_ticket: u64,
}

impl WaitQueues {
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.queues.is_empty()
    }
}

#[derive(Debug, Default)]
struct WaitQueue {
    /// The key's hash.
    hash: u64,
    /// Ordered by type before ticket, so that a search skips the waiters for other types.
    waiters: BTreeMap<(Awaits, u64), Arc<Waiter>>,
    /// Each waiter's ticket, by the waiter's address.
    tickets: BTreeMap<usize, u64>,
}

impl WaitQueue {
    fn first(&self, awaits: Awaits, from: u64) -> Option<(u64, &Arc<Waiter>)> {
        self.waiters.range((awaits, from)..=(awaits, u64::MAX)).next().map(|((_, ticket), waiter)| (*ticket, waiter))
    }

    fn has_group_reader(&self) -> bool {
        self.first(Awaits::Group, 0).is_some()
    }
}

/// A position in a key's queue, which stays valid while waiters leave. The default is the front.
#[derive(Debug, Default)]
pub struct WaitCursor(u64);

impl Shard {
    /// Adds a waiter to the queue of one of its keys. A key that is named twice is awaited once.
    pub fn wait(&mut self, key: &Key<'_>, waiter: &Arc<Waiter>) {
        waiter.observe_key(self.database(waiter.terms.database).get(key).is_some());
        let WaitQueues { queues, with_group_reader, next_ticket } = &mut self.waiting;
        let new = || WaitQueue { hash: key.hash, ..WaitQueue::default() };
        let queue = queues.get_or_insert_with(waiter.terms.database, key.bytes, new);
        *with_group_reader += usize::from(waiter.awaits.lane() == Awaits::Group && !queue.has_group_reader());
        let ticket = *queue.tickets.entry(Arc::as_ptr(waiter).addr()).or_insert(*next_ticket);
        queue.waiters.insert((waiter.awaits.lane(), ticket), waiter.clone());
        *next_ticket += 1;
    }

    /// Removes a waiter from a key's queue, if it is there.
    pub fn stop_waiting(&mut self, key: &[u8], waiter: &Waiter) {
        let WaitQueues { queues, with_group_reader, .. } = &mut self.waiting;
        let Some(queue) = queues.get_mut(waiter.terms.database, key) else { return };
        let Some(ticket) = queue.tickets.remove(&std::ptr::from_ref(waiter).addr()) else { return };
        queue.waiters.remove(&(waiter.awaits.lane(), ticket));
        *with_group_reader -= usize::from(waiter.awaits.lane() == Awaits::Group && !queue.has_group_reader());
        if queue.waiters.is_empty() {
            queues.remove(waiter.terms.database, key);
        }
    }

    /// Whether a command waits for the key.
    #[inline]
    pub fn is_awaited(&self, database: usize, key: &[u8]) -> bool {
        !self.waiting.is_empty() && self.waiting.queues.get(database, key).is_some()
    }

    /// The first waiter from `cursor` on that the key's present value could serve. Moves the cursor past it.
    pub fn next_waiter(&self, database: usize, key: &Key<'_>, cursor: &mut WaitCursor) -> Option<Arc<Waiter>> {
        let type_name = self.database(database).get(key).map(|entry| entry.type_name());
        let (ticket, waiter) = [Awaits::List, Awaits::SortedSet, Awaits::Stream]
            .into_iter()
            .chain((self.waiting.with_group_reader > 0).then_some(Awaits::Group))
            .filter(|awaits| awaits.may_be_served_by(type_name))
            .filter_map(|awaits| self.waiting.queues.get(database, key.bytes)?.first(awaits, cursor.0))
            .min_by_key(|(ticket, _)| *ticket)?;
        cursor.0 = ticket + 1;
        waiter.observe_key(type_name.is_some());
        Some(waiter.clone())
    }

    /// All waiters that the key's present value could serve, in order of arrival.
    #[must_use]
    pub fn waiters(&self, database: usize, key: &Key<'_>) -> VecDeque<Arc<Waiter>> {
        let mut cursor = WaitCursor::default();
        std::iter::from_fn(|| self.next_waiter(database, key, &mut cursor)).collect()
    }

    /// The awaited keys to look at when a whole database is replaced. A missing key matters only to XREADGROUP and TS.READ.
    pub fn awaited_now(&self, database: usize) -> impl Iterator<Item = ReadyKey> {
        let (content, has_group_readers) = (self.database(database), self.waiting.with_group_reader > 0);
        let is_ready = move |(bytes, queue): &(&[u8], &WaitQueue)| {
            (has_group_readers && queue.has_group_reader()) || content.get(&Key { bytes, hash: queue.hash }).is_some()
        };
        let may_be_ready = has_group_readers || !content.is_empty();
        may_be_ready
            .then(|| self.waiting.queues.in_database(database))
            .into_iter()
            .flatten()
            .filter(is_ready)
            .map(move |(key, _)| ReadyKey { database, key: key.into() })
    }

    /// The keys awaited in a database.
    pub(super) fn awaited_in(&self, database: usize) -> Vec<Vec<u8>> {
        self.waiting.queues.in_database(database).map(|(key, _)| key.to_vec()).collect()
    }

    /// The number of awaited keys, and of those whose removal ends a wait.
    #[must_use]
    pub fn awaited_keys(&self) -> (usize, usize) {
        (self.waiting.queues.len(), self.waiting.with_group_reader)
    }
}
