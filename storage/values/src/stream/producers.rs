//! What a stream remembers of its producers, so that `XADD IDMP` adds a repeated message only once.
//!
//! A record maps a producer's message id to the entry that it became. It lasts for the stream's duration, counted from the time
//! in the entry's id. So every node knows when a record ends, and each removes it on its own, without a command in the log.
//! A producer's records are only removed from its oldest on, so the live ones are the same whenever that happens.

use super::id::StreamId;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::RangeInclusive;
use std::sync::Arc;

/// A record's bytes besides its message id: a place in a queue and in a B-tree, and the counts of an `Arc`.
const RECORD_BYTES: usize = size_of::<(Arc<[u8]>, StreamId)>() * 3 + 16;
/// A producer's bytes besides its name and records, mostly the first node of its B-tree.
const PRODUCER_BYTES: usize = 512;

/// How long and how many records a stream keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProducerLimits {
    /// `IDMP-DURATION`, in seconds.
    pub seconds: u64,
    /// `IDMP-MAXSIZE`: the most records of one producer.
    pub records: u64,
}

impl ProducerLimits {
    /// The valid durations.
    pub const SECONDS: RangeInclusive<u64> = 1..=86_400;
    /// The valid numbers of records.
    pub const RECORDS: RangeInclusive<u64> = 1..=10_000;
}

/// Redis's defaults, which a file has for a stream without limits of its own.
impl Default for ProducerLimits {
    fn default() -> Self {
        Self { seconds: 100, records: 100 }
    }
}

/// The records of one producer.
#[derive(Clone, Debug, Default)]
pub struct Producer {
    oldest_first: VecDeque<(Arc<[u8]>, StreamId)>,
    by_message: BTreeMap<Arc<[u8]>, StreamId>,
    messages_length: usize,
}

impl Producer {
    /// Each message id with its entry, oldest first.
    pub fn records(&self) -> impl ExactSizeIterator<Item = (&[u8], StreamId)> {
        self.oldest_first.iter().map(|(message, id)| (&**message, *id))
    }

    /// Approximate allocated bytes.
    pub(super) fn bytes(&self) -> usize {
        PRODUCER_BYTES + self.oldest_first.len() * RECORD_BYTES + self.messages_length
    }

    fn oldest(&self) -> Option<StreamId> {
        self.oldest_first.front().map(|(_, id)| *id)
    }

    fn remove(&mut self, index: usize) {
        if let Some((message, _)) = self.oldest_first.remove(index) {
            self.by_message.remove(&message);
            self.messages_length -= message.len();
        }
    }

    /// Adds the newest record, in place of an earlier one of the same message.
    fn push(&mut self, message: &[u8], id: StreamId, records_max: u64) {
        if self.by_message.contains_key(message)
            && let Some(index) = self.oldest_first.iter().position(|(other, _)| **other == *message)
        {
            self.remove(index);
        }
        if self.oldest_first.len() as u64 >= records_max {
            self.remove(0);
        }
        let message: Arc<[u8]> = message.into();
        self.messages_length += message.len();
        self.by_message.insert(message.clone(), id);
        self.oldest_first.push_back((message, id));
    }
}

/// The producers of a stream. Each has at least one record.
#[derive(Clone, Debug, Default)]
pub struct Producers {
    limits: ProducerLimits,
    /// A snapshot or a copy shares a producer until it changes.
    pub(super) by_name: BTreeMap<Arc<[u8]>, Arc<Producer>>,
    /// Each producer's name by its oldest record.
    by_oldest: BTreeSet<(StreamId, Arc<[u8]>)>,
    records: usize,
    bytes: usize,
    /// How many records there ever were.
    pub added: u64,
    /// How many repeated messages this node has refused. Snapshots hold the count, but the log does not.
    pub duplicates: u64,
}

impl Producers {
    /// No producers yet, with these limits.
    #[must_use]
    pub fn new(limits: ProducerLimits) -> Self {
        Self { limits, ..Self::default() }
    }

    /// The stream's limits.
    #[must_use]
    pub fn limits(&self) -> ProducerLimits {
        self.limits
    }

    /// The same counters under other limits, without any record.
    #[must_use]
    pub fn restarted(&self, limits: ProducerLimits) -> Self {
        Self { added: self.added, duplicates: self.duplicates, ..Self::new(limits) }
    }

    /// Whether a file would have the same numbers for a stream that never had a producer.
    #[must_use]
    pub fn is_unused(&self) -> bool {
        self.limits == ProducerLimits::default() && self.records == 0 && self.added == 0 && self.duplicates == 0
    }

    /// Each producer with its name, by name.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&[u8], &Producer)> {
        self.by_name.iter().map(|(name, producer)| (&**name, &**producer))
    }

    /// How many records all producers have, including expired ones that are not removed yet.
    #[must_use]
    pub fn records(&self) -> usize {
        self.records
    }

    /// Approximate allocated bytes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        size_of::<Self>() + self.bytes
    }

    /// When the record of an entry ends, in milliseconds of Unix time.
    #[must_use]
    pub fn expiry_of(&self, id: StreamId) -> i64 {
        i64::try_from(id.ms.saturating_add(self.limits.seconds.saturating_mul(1000))).unwrap_or(i64::MAX)
    }

    /// When the next record can be removed.
    #[must_use]
    pub fn next_expiry(&self) -> Option<i64> {
        self.by_oldest.first().map(|(id, _)| self.expiry_of(*id))
    }

    /// The entry that a producer's message became, unless its record has expired.
    #[must_use]
    pub fn find(&self, name: &[u8], message: &[u8], now_ms: i64) -> Option<StreamId> {
        self.by_name.get(name)?.by_message.get(message).copied().filter(|id| self.expiry_of(*id) > now_ms)
    }

    /// Records that a message became the entry `id`. A producer at its limit loses its oldest record.
    pub fn record(&mut self, name: &[u8], message: &[u8], id: StreamId) {
        let records_max = self.limits.records;
        self.edit(name, |producer| producer.push(message, id, records_max));
        self.added = self.added.wrapping_add(1);
    }

    /// Removes at most `limit` expired records. Returns how many it removed.
    pub fn expire(&mut self, now_ms: i64, limit: usize) -> usize {
        let mut removed = 0;
        while removed < limit
            && let Some((oldest, name)) = self.by_oldest.first()
            && self.expiry_of(*oldest) <= now_ms
        {
            self.edit(&name.clone(), |producer| producer.remove(0));
            removed += 1;
        }
        removed
    }

    /// Changes a producer, which is created if needed and removed if it ends up without records.
    fn edit(&mut self, name: &[u8], change: impl FnOnce(&mut Producer)) {
        let (name, mut producer) = self.by_name.remove_entry(name).unwrap_or_else(|| (name.into(), Arc::default()));
        if let Some(oldest) = producer.oldest() {
            self.by_oldest.remove(&(oldest, name.clone()));
            self.records -= producer.oldest_first.len();
            self.bytes -= producer.bytes() + name.len();
        }
        change(Arc::make_mut(&mut producer));
        if let Some(oldest) = producer.oldest() {
            self.by_oldest.insert((oldest, name.clone()));
            self.records += producer.oldest_first.len();
            self.bytes += producer.bytes() + name.len();
            self.by_name.insert(name, producer);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn live(producers: &Producers, now_ms: i64) -> Vec<(&[u8], &[u8], StreamId)> {
        let all = producers.iter().flat_map(|(name, one)| one.records().map(move |(message, id)| (name, message, id)));
        all.filter(|(.., id)| producers.expiry_of(*id) > now_ms).collect()
    }

    proptest! {
        /// A replay has no timer, and must come to the same records.
        #[test]
        fn the_timer_changes_no_live_record(steps in prop::collection::vec((0..2u8, 0..6u8, 0..1500u64, 0..3usize), 1..80)) {
            let mut timed = Producers::new(ProducerLimits { seconds: 1, records: 3 });
            let (mut replayed, empty_bytes) = (timed.clone(), timed.bytes());
            for (step, (name, message, age, limit)) in steps.into_iter().enumerate() {
                let now_ms = 2000 + step as u64 * 150;
                let id = StreamId::new(now_ms - age, 0);
                timed.record(&[name], &[message], id);
                replayed.record(&[name], &[message], id);
                timed.expire(now_ms as i64, limit);
                prop_assert_eq!(live(&timed, now_ms as i64), live(&replayed, now_ms as i64));
                prop_assert!(replayed.records() <= 6);
            }
            timed.expire(i64::MAX, usize::MAX);
            prop_assert_eq!((timed.bytes(), timed.records(), timed.next_expiry()), (empty_bytes, 0, None));
        }
    }
}
