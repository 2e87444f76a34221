//! A cheap estimate of the memory in use.
//!
//! `maxmemory` is checked before every command, but asking the allocator takes microseconds. So its reading is cached
//! for `READING_KEPT_NS`, and corrected by the exact size that each shard publishes after a write:
//!
//! ```text
//! rest  =  allocated - keyspace - exempt buffers,  at the last reading
//! used  =  rest + keyspace now
//! ```
//!
//! Writes count at once or in small steps ([`Gauge::step_bytes`]), and client buffers within milliseconds. Memory that evicting keys would not reduce is left out:
//!
//! * The buffers of the log and of replication, large replies on their way (`large_replies.rs`), the fixed part of each Lua state, and
//!   the latency histograms are *exempt*: their sizes are subtracted.
//! * While background work holds *transient* memory (`transient.rs`), `rest` cannot rise above its last value without any.
//! * While a long command runs, or the messages of an eviction are on their way (`delivery_window.rs`), `rest` cannot rise.
//!
//! In a container, the holes in the allocator's pages count too, as far as they would not fit beside `maxmemory` (`holes.rs`).
//!
//! The simulator has no allocator. There `rest` is the estimate of transient memory, so the same seed evicts the same keys.

use crate::memory::delivery_window::DeliveryWindow;
use crate::memory::holes::Holes;
use crate::memory::large_replies::LargeReplies;
use crate::memory::reading::MemoryReading;
use crate::memory::recent_ranks::RecentRanks;
use crate::memory::transient::{TransientMemory, TransientUsage};
use crate::stats::allocator::{Allocator, AllocatorFigures};
use simurgh_kernel::lock::Lock;
use simurgh_kernel::{sim_hooks, time};
use simurgh_protocol::config::ContainerMemory;
use simurgh_storage::Shard;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU8, AtomicU64, AtomicUsize, Ordering};

/// For how long a reading of the allocator serves.
const READING_KEPT_NS: u64 = 2_000_000;
/// Values that wait to be freed count again beyond this many bytes or `maxmemory`, whichever is more.
const DISCARDED_BYTES_MAX: usize = 256 << 20;
/// Evicting one step takes about a tenth of a millisecond.
const STEP_BYTES_MAX: usize = 8 * 1024;
/// A request that adds more is followed by a new reading.
const LEAP_BYTES: usize = 256 << 10;
/// A script in a container asks the allocator each time that its pages have grown by so much.
const MEASURED_STEP_BYTES: usize = 512 << 10;
/// There was no reading without transient memory since the limit was set.
const NO_CEILING: i64 = i64::MIN;

/// The keys of a shard as eviction sees them. Each value includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stock {
    Empty,
    Keys,
    ExpiringKeys,
    /// The shard has not published since the limit was set.
    Unknown,
}

impl Stock {
    #[inline]
    pub fn of(shard: &Shard) -> Self {
        if shard.has_expiring_keys() {
            Self::ExpiringKeys
        } else if shard.has_keys() {
            Self::Keys
        } else {
            Self::Empty
        }
    }
}

/// What a reading needs to know beside the allocator's figure.
#[derive(Clone, Copy, Debug, Default)]
pub struct ExemptMemory {
    /// Bytes of the log's buffers, of replication, of large replies, of search cursors, and of the fixed part of each Lua state.
    pub buffer_bytes: usize,
    /// Bytes of the latency histograms.
    pub histogram_bytes: usize,
    /// The data is being loaded at the start, so the shards do not have it yet.
    pub is_loading: bool,
}

/// The size of a node's data and what `maxmemory` has done to it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EvictionFigures {
    /// Bytes of all shards. They are current only while `maxmemory` is set.
    pub data_bytes: usize,
    /// Keys evicted since the start. CONFIG RESETSTAT does not change this.
    pub evicted_keys: u64,
    /// The most by which `maxmemory` exceeded the data when a key was evicted or memory was found full.
    pub unused_bytes_max: usize,
}

/// The estimate of the memory in use, and the state of eviction.
#[derive(Debug, Default)]
#[repr(align(64))]
pub struct Gauge {
    /// Bytes of each shard as it last published them.
    published: Box<[AtomicUsize]>,
    /// The [`Stock`] of each shard.
    stocks: Box<[AtomicU8]>,
    /// A shard's step for each mebibyte of the limit. With one shard there is no other core to spare.
    step_per_mebibyte: usize,
    /// The sum of the published sizes, with `indexes`.
    keyspace: AtomicUsize,
    /// Bytes of the search indexes.
    indexes: AtomicUsize,
    /// The memory outside the keyspace at the last reading.
    rest: AtomicI64,
    pub holes: Holes,
    /// Counts the walks, expiries and evictions that may have emptied pages, because none of them counts as a change.
    pub background_frees: AtomicU64,
    /// The least that the cheap count of pages has been since it was compared with the exact one, and what it then lacked.
    lowest_page_bytes: AtomicUsize,
    other_page_bytes: AtomicUsize,
    /// The holes at that time. `holes` follows the timer, and is too slow for a burst of scripts.
    page_hole_bytes: AtomicUsize,
    /// `rest` at the last reading without transient memory.
    ceiling: AtomicI64,
    pub transient: TransientMemory,
    pub delivery: DeliveryWindow,
    pub large_replies: LargeReplies,
    evicted_keys: AtomicU64,
    unused_bytes_max: AtomicUsize,
    /// The time of the last reading.
    read_at_ns: AtomicU64,
    /// Every shard has published its size since the limit was set.
    is_primed: AtomicBool,
    /// The next shard to evict from.
    pub next_shard: AtomicUsize,
    pub recent_ranks: RecentRanks,
    draws: AtomicU64,
    /// Passes of eviction so far: each draws from a generator of its own.
    pub(crate) passes: AtomicU64,
    /// The allocator. Without one, as in the simulator, only the keyspace is counted.
    pub allocator: Option<Allocator>,
    /// The most memory that was seen in use.
    peak: AtomicUsize,
    /// In use when the node began.
    startup: AtomicUsize,
    pub(super) last_reading: Lock<Option<MemoryReading>>,
}

/// The memory whose purpose is known.
struct ExplainedMemory {
    /// The keyspace and all that is exempt.
    bytes: usize,
    transient: TransientUsage,
}

impl Gauge {
    /// For so many shards.
    #[must_use]
    pub fn new(shards: usize, allocator: Option<Allocator>) -> Self {
        Self {
            published: (0..shards).map(|_| AtomicUsize::new(0)).collect(),
            stocks: (0..shards).map(|_| AtomicU8::new(Stock::Unknown as u8)).collect(),
            step_per_mebibyte: if shards > 1 { 1024 / shards } else { 0 },
            ceiling: AtomicI64::new(NO_CEILING),
            allocator,
            ..Self::default()
        }
    }

    /// Publishes the size of a held shard.
    #[inline]
    pub fn publish(&self, shard: &Shard) {
        self.publish_beyond(shard, 0);
    }

    /// Publishes the size of a held shard once it has changed by a step. Returns by how much the published size has grown.
    #[inline]
    pub fn publish_in_steps(&self, shard: &Shard, max: usize) -> usize {
        self.publish_beyond(shard, self.step_bytes(max))
    }

    /// What the holder of a shard has added since it last published, less what it has removed.
    #[inline]
    pub fn unpublished_bytes(&self, shard: &Shard) -> isize {
        shard.bytes().wrapping_sub(self.published[shard.index()].load(Ordering::Relaxed)).cast_signed()
    }

    /// One request has added so many bytes. A reading from its middle has taken them for `rest`, and must not serve as the ceiling.
    #[inline]
    pub fn note_growth(&self, bytes: usize) {
        if bytes > LEAP_BYTES {
            self.read_at_ns.store(time::monotonic_ns().wrapping_sub(2 * READING_KEPT_NS), Ordering::Relaxed);
        }
    }

    /// How far a shard may be from its published size under the limit `max`. The sum is one cache line for all cores, so they should
    /// seldom write it. All shards together are off by a thousandth of the limit at most, and by nothing below a mebibyte.
    #[inline]
    pub fn step_bytes(&self, max: usize) -> usize {
        ((max >> 20).wrapping_mul(self.step_per_mebibyte)).min(STEP_BYTES_MAX)
    }

    #[inline]
    fn publish_beyond(&self, shard: &Shard, step: usize) -> usize {
        // The tables of one empty database exceed the small limits of the simulator.
        let bytes = if sim_hooks::is_on() { shard.content_bytes() } else { shard.bytes() };
        let stock = Stock::of(shard) as u8;
        if self.stocks[shard.index()].load(Ordering::Relaxed) != stock {
            self.stocks[shard.index()].store(stock, Ordering::Relaxed);
        }
        // Only its holder writes here.
        let published = &self.published[shard.index()];
        let before = published.load(Ordering::Relaxed);
        if bytes.abs_diff(before) <= step {
            return 0;
        }
        published.store(bytes, Ordering::Relaxed);
        // The addition wraps to subtract; the total itself never does.
        self.keyspace.fetch_add(bytes.wrapping_sub(before), Ordering::Relaxed);
        bytes.saturating_sub(before)
    }

    /// Publishes the size of all search indexes. They count as data, because evicting keys shrinks them.
    pub fn publish_indexes(&self, bytes: usize) {
        let before = self.indexes.swap(bytes, Ordering::Relaxed);
        if bytes != before {
            self.keyspace.fetch_add(bytes.wrapping_sub(before), Ordering::Relaxed);
        }
    }

    pub fn index_bytes(&self) -> usize {
        self.indexes.load(Ordering::Relaxed)
    }

    pub(crate) fn shard_bytes(&self) -> usize {
        self.keyspace.load(Ordering::Relaxed).saturating_sub(self.index_bytes())
    }

    /// A shard's index. Over many calls, each comes in proportion to its published size.
    pub fn draw_shard_by_size(&self) -> usize {
        // Multiples of the golden ratio spread evenly.
        let fraction = self.draws.fetch_add(0x9e37_79b9_7f4a_7c15, Ordering::Relaxed);
        let mut left = ((u128::from(fraction) * self.shard_bytes() as u128) >> 64) as usize;
        let is_drawn =
            |bytes: &AtomicUsize| left.checked_sub(bytes.load(Ordering::Relaxed)).map(|rest| left = rest).is_none();
        self.published.iter().position(is_drawn).unwrap_or(0)
    }

    /// By how much the published size of shard `index` exceeds the average.
    pub fn bytes_above_average(&self, index: usize) -> usize {
        let average = self.shard_bytes() / self.published.len();
        self.published[index].load(Ordering::Relaxed).saturating_sub(average)
    }

    /// Whether shard `index` had at least this stock when it last published.
    pub fn has_stock(&self, index: usize, least: Stock) -> bool {
        self.stocks[index].load(Ordering::Relaxed) >= least as u8
    }

    /// The estimate.
    #[inline]
    pub fn used(&self) -> usize {
        let keyspace = self.keyspace.load(Ordering::Relaxed) as i64;
        usize::try_from(self.rest.load(Ordering::Relaxed) + keyspace).unwrap_or(0) + self.holes.counted_bytes()
    }

    /// Notes what the kernel counts against a container beside the memory in use: holes in pages, and whole freed pages.
    pub(crate) fn note_pages(
        &self,
        container: ContainerMemory,
        pages_before: usize,
        figures: AllocatorFigures,
        max: usize,
        now_ns: u64,
    ) {
        // Other threads go on meanwhile, and what they add or free must not pass for a hole.
        let bytes = pages_before.min(self.page_bytes()).saturating_sub(figures.allocated);
        self.holes.note(bytes, container, max, now_ns);
        self.purge_near_limit(container, figures);
    }

    /// The allocator would keep freed pages for some seconds, and one arena does not use those of another.
    fn purge_near_limit(&self, container: ContainerMemory, figures: AllocatorFigures) {
        if figures.resident as u64 > container.page_bytes_max() {
            self.purge();
        }
    }

    /// The bytes of the allocator's pages that cannot be given back. Near the limit, the others are.
    ///
    /// The exact figures are dear, so they are read only each time that the pages have grown by a step.
    pub fn needed_page_bytes(&self, container: ContainerMemory) -> usize {
        let pages = self.page_bytes();
        let lowest = self.lowest_page_bytes.load(Ordering::Relaxed);
        if pages < lowest {
            self.lowest_page_bytes.store(pages, Ordering::Relaxed);
        }
        if pages >= lowest + MEASURED_STEP_BYTES
            && let Some(figures) = self.figures_of_allocator()
        {
            self.purge_near_limit(container, figures);
            self.lowest_page_bytes.store(pages, Ordering::Relaxed);
            self.other_page_bytes.store(figures.active.saturating_sub(pages), Ordering::Relaxed);
            self.page_hole_bytes.store(figures.active.saturating_sub(figures.allocated), Ordering::Relaxed);
        }
        pages + self.other_page_bytes.load(Ordering::Relaxed)
    }

    /// Whether the data and its holes alone take too many pages, as of [`Gauge::needed_page_bytes`]. Buffers that are exempt from
    /// `maxmemory` do not count.
    pub fn overfills(&self, container: ContainerMemory) -> bool {
        let bytes =
            self.used().saturating_sub(self.holes.counted_bytes()) + self.page_hole_bytes.load(Ordering::Relaxed);
        bytes as u64 > container.page_bytes_max()
    }

    /// Whether writes must wait for holes to be closed under the limit `max`.
    #[inline]
    pub fn is_full_of_holes(&self, max: usize) -> bool {
        let waiting = self.holes.waiting_bytes();
        waiting > 0 && self.used() + waiting > max
    }

    /// What one request may take before the kernel would kill the container.
    pub fn room_in(&self, container: ContainerMemory) -> usize {
        let uncounted = self.holes.uncounted_bytes();
        (container.brink_bytes() as usize).saturating_sub(self.used() + uncounted).max(container.spare_bytes() as usize)
    }

    /// Notes that memory was found full under the limit `max`.
    pub fn note_full(&self, max: usize) {
        let unused = max.saturating_sub(self.keyspace.load(Ordering::Relaxed));
        if unused > self.unused_bytes_max.load(Ordering::Relaxed) {
            self.unused_bytes_max.fetch_max(unused, Ordering::Relaxed);
        }
    }

    /// Notes the eviction of `keys` keys, before their shard publishes the new size.
    pub fn note_eviction(&self, keys: u64, max: usize) {
        self.note_full(max);
        self.evicted_keys.fetch_add(keys, Ordering::Relaxed);
        self.background_frees.fetch_add(keys, Ordering::Relaxed);
    }

    /// Takes all that is in use now as what the node needs without data.
    pub fn measure_startup(&self) {
        self.startup.store(self.allocated_bytes().unwrap_or(0), Ordering::Relaxed);
    }

    /// For a node whose data was in memory before it began: `earlier` has measured without that data.
    pub fn inherit_startup(&self, earlier: &Self) {
        self.startup.store(earlier.startup_bytes(), Ordering::Relaxed);
    }

    pub fn startup_bytes(&self) -> usize {
        self.startup.load(Ordering::Relaxed)
    }

    pub fn figures(&self) -> EvictionFigures {
        EvictionFigures {
            data_bytes: self.keyspace.load(Ordering::Relaxed),
            evicted_keys: self.evicted_keys.load(Ordering::Relaxed),
            unused_bytes_max: self.unused_bytes_max.load(Ordering::Relaxed),
        }
    }

    /// The most memory that was seen in use.
    #[must_use]
    pub fn peak(&self, used: usize) -> usize {
        self.peak.fetch_max(used, Ordering::Relaxed).max(used)
    }

    /// Stops the publishing of sizes, because the limit was removed.
    pub fn rest(&self) {
        self.is_primed.store(false, Ordering::Relaxed);
        self.stocks.iter().for_each(|stock| stock.store(Stock::Unknown as u8, Ordering::Relaxed));
        self.ceiling.store(NO_CEILING, Ordering::Relaxed);
        self.holes.forget();
        self.delivery.end();
    }

    /// The allocator's name, for INFO.
    #[must_use]
    pub fn allocator_name(&self) -> &'static str {
        if self.allocator.is_some() { "jemalloc" } else { "libc" }
    }

    /// Whether the estimate needs a new reading.
    #[inline]
    pub(crate) fn is_stale(&self, now: u64) -> bool {
        now.wrapping_sub(self.read_at_ns.load(Ordering::Relaxed)) > READING_KEPT_NS || !self.is_primed()
    }

    /// Takes a new reading from the allocator.
    pub(crate) fn read(
        &self,
        exempt: &dyn Fn() -> ExemptMemory,
        has_long_hold: &dyn Fn() -> bool,
        max: usize,
        now: u64,
    ) -> Option<AllocatorFigures> {
        if !self.is_primed() {
            let is_known = |index| !self.has_stock(index, Stock::Unknown);
            self.is_primed.store((0..self.stocks.len()).all(is_known), Ordering::Relaxed);
        }
        self.read_at_ns.store(now, Ordering::Relaxed);
        // Other threads go on meanwhile. Looking before and after keeps what they free or add from passing for `rest`.
        let grown_before = self.large_replies.grown_bytes();
        let before = self.explained(exempt(), now);
        let figures = self.figures_of_allocator();
        let exempt = exempt();
        let after = self.explained(exempt, now);
        let measured = match figures {
            Some(AllocatorFigures { allocated, .. }) => {
                self.peak.fetch_max(allocated.saturating_sub(exempt.histogram_bytes), Ordering::Relaxed);
                let rest_max = allocated as i64 - before.bytes.max(after.bytes) as i64;
                // A reply may have had its peak between the two looks. What its growth can explain does not raise `rest`.
                let grown = self.large_replies.grown_bytes().wrapping_sub(grown_before) as i64;
                self.rest.load(Ordering::Relaxed).max(rest_max.saturating_sub(grown)).min(rest_max)
            }
            None => after.transient.bytes as i64,
        };
        let is_rest_capped = self.delivery.covers(now) || (self.has_ceiling() && has_long_hold());
        let measured = if is_rest_capped { measured.min(self.rest.load(Ordering::Relaxed)) } else { measured };
        let is_held = before.transient.is_held || after.transient.is_held;
        self.rest
            .store(self.limit_rest(measured, TransientUsage { is_held, ..after.transient }, max), Ordering::Relaxed);
        figures
    }

    fn explained(&self, exempt: ExemptMemory, now: u64) -> ExplainedMemory {
        let mut transient = self.transient.usage(now);
        transient.is_held |= exempt.is_loading;
        let bytes = self.keyspace.load(Ordering::Relaxed) + exempt.buffer_bytes + exempt.histogram_bytes;
        ExplainedMemory { bytes, transient }
    }

    /// The part of the `measured` memory outside the keyspace that counts against `max`.
    fn limit_rest(&self, measured: i64, transient: TransientUsage, max: usize) -> i64 {
        if !transient.is_held {
            // Until every shard has published its size, `measured` includes data.
            if self.is_primed() {
                self.ceiling.store(measured, Ordering::Relaxed);
            }
            return measured;
        }
        let ceiling = match self.ceiling.load(Ordering::Relaxed) {
            NO_CEILING => self.startup.load(Ordering::Relaxed) as i64,
            ceiling => ceiling,
        };
        let overdue = transient.discarded_bytes.saturating_sub(max.max(DISCARDED_BYTES_MAX));
        measured.min(ceiling + overdue as i64)
    }

    /// Whether there has been a reading to fall back on since the limit was set.
    fn has_ceiling(&self) -> bool {
        self.ceiling.load(Ordering::Relaxed) != NO_CEILING
    }

    pub(crate) fn is_primed(&self) -> bool {
        self.is_primed.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use simurgh_storage::{Encoding, KeyHasher, Layout, StringValue};
    use std::sync::LazyLock;

    #[test]
    fn transient_memory_cannot_raise_the_rest_until_too_much_waits_to_be_freed() {
        let gauge = Gauge::new(1, None);
        gauge.startup.store(70, Ordering::Relaxed);
        gauge.is_primed.store(true, Ordering::Relaxed);
        let held = TransientUsage { is_held: true, ..TransientUsage::default() };
        assert_eq!(gauge.limit_rest(5000, held, 1000), 70);
        assert_eq!(gauge.limit_rest(100, TransientUsage::default(), 1000), 100);
        assert_eq!(gauge.limit_rest(90, held, 1000), 90);
        assert_eq!(gauge.limit_rest(5000, held, 1000), 100);
        let overdue = TransientUsage { discarded_bytes: DISCARDED_BYTES_MAX + 5, ..held };
        assert_eq!(gauge.limit_rest(1 << 30, overdue, 1000), 105);
        assert_eq!(gauge.limit_rest(1 << 30, overdue, 1 << 29), 100);
    }

    #[test]
    fn a_reply_that_comes_and_goes_during_a_reading_hides_no_more_than_its_own_size() {
        const REPLY_BYTES: usize = 1 << 20;
        static OTHER_BYTES: AtomicUsize = AtomicUsize::new(0);
        static GAUGE: LazyLock<Gauge> = LazyLock::new(|| {
            let allocator = Allocator {
                page_bytes: || 0,
                figures: || AllocatorFigures { allocated: allocated_beside_a_reply(), ..AllocatorFigures::default() },
                report: String::new,
                purge: || (),
                prepare_move: |_| false,
                set_moving: |_| (),
                empty_thread_cache: || (),
                use_arena: |_| (),
            };
            Gauge::new(1, Some(allocator))
        });
        fn allocated_beside_a_reply() -> usize {
            GAUGE.large_replies.watch().note(REPLY_BYTES);
            OTHER_BYTES.load(Ordering::Relaxed) + REPLY_BYTES
        }
        let exempt = || ExemptMemory { buffer_bytes: GAUGE.large_replies.bytes(), ..ExemptMemory::default() };
        for other_bytes in [0, 500, 5 * REPLY_BYTES] {
            OTHER_BYTES.store(other_bytes, Ordering::Relaxed);
            GAUGE.read(&exempt, &|| false, usize::MAX, 0);
            assert_eq!(GAUGE.used(), other_bytes);
        }
    }

    #[test]
    fn shards_that_publish_in_steps_stay_within_a_thousandth_of_the_limit() {
        const MAX: usize = 4 << 20;
        let layout = Layout::new(16, 1, KeyHasher::new(1));
        let (mut shards, gauge, mut writes) = (Shard::all(&layout), Gauge::new(16, None), 0);
        for number in 0..2000 {
            let name = format!("k{number}");
            let key = layout.hasher.key(name.as_bytes());
            let (shard, before) = (&mut shards[layout.shard_of(&key)], gauge.used());
            shard.database_mut(0).insert(&key, StringValue::Int(1), Encoding::Int, None, 0);
            gauge.publish_in_steps(shard, MAX);
            writes += usize::from(gauge.used() != before);
            let exact: usize = shards.iter().filter(|shard| shard.keys() > 0).map(Shard::bytes).sum();
            assert!(exact - gauge.used() <= MAX / 1024, "{exact} bytes, {} published", gauge.used());
        }
        assert!(writes < 800, "{writes} writes of the sum");
    }

    /// C21: the total equals the sum of the shards, in any order of publishing.
    #[test]
    fn c21_the_keyspace_is_the_sum_of_what_shards_publish() {
        let layout = Layout::new(4, 2, KeyHasher::new(1));
        let mut shards = Shard::all(&layout);
        let gauge = Gauge::new(4, None);
        for round in 0..400usize {
            let name = format!("k{}", round % 50);
            let key = layout.hasher.key(name.as_bytes());
            let shard = &mut shards[layout.shard_of(&key)];
            let database = shard.database_mut(round % 2);
            match database.occupied(&key) {
                Some(entry) => entry.remove(),
                None => {
                    let value = vec![7; round * 13 % 5000];
                    database.insert(&key, StringValue::Bytes(&value), Encoding::Raw, None, 0);
                }
            }
            gauge.publish(shard);
            if round > 200 {
                let total: usize = shards.iter().map(Shard::bytes).sum();
                assert!(gauge.used() <= total, "round {round}: an empty shard need not have published");
            }
        }
        shards.iter().for_each(|shard| gauge.publish(shard));
        assert_eq!(gauge.used(), shards.iter().map(Shard::bytes).sum::<usize>());
    }
}
