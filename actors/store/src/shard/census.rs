//! The figures of all shards for INFO and the metrics.
//!
//! A census visits idle shards one at a time, and queues for the others. A long command publishes the figures of its shards before
//! it begins, so a census needs no hold of those. For a shard that a script or MIGRATE keeps, the figures of its last visit stand in.

use super::hold::ShardHold;
use super::{ShardMailbox, ShardMessage};
use simurgh_kernel::lock::{Lock, LockGuard};
use simurgh_protocol::ShardSet;
use simurgh_storage::{KeySizes, PartFigures, Shard, ShardStats, Shards};
use std::time::Duration;

/// How long a census waits for busy shards.
const PATIENCE: Duration = Duration::from_millis(500);
/// Keys with an expiry that are sampled in a database for `avg_ttl`.
const TTL_SAMPLES: usize = 32;
/// Only INFO counts the databases of a shard if more than these are in use.
const FEW_DATABASES: usize = 64;

/// How much a census counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CensusDetail {
    /// Sums over all databases.
    Sums,
    /// Also the keys of each database.
    Databases,
    /// Also the histograms of their sizes.
    Sizes,
}

/// One shard's sums over its databases.
#[derive(Clone, Copy, Debug, Default)]
pub struct ShardFigures {
    pub stats: ShardStats,
    pub bytes: usize,
    /// With a storage engine, the keys in memory.
    pub resident_keys: usize,
    pub watched_keys: usize,
    pub awaited_keys: usize,
    /// Awaited keys whose deletion ends a wait.
    pub awaited_until_deleted: usize,
}

/// The keys of a database, or of one shard's part of it.
#[derive(Clone, Copy, Debug, Default)]
pub struct KeyCounts {
    pub keys: usize,
    pub expiring: usize,
    pub hashes_expiring: usize,
}

impl KeyCounts {
    fn of(part: &PartFigures) -> Self {
        Self { keys: part.keys, expiring: part.expiring, hashes_expiring: part.hashes_expiring }
    }

    fn add(&mut self, part: Self) {
        self.keys += part.keys;
        self.expiring += part.expiring;
        self.hashes_expiring += part.hashes_expiring;
    }
}

/// A database in a census. Stale shards are in `counts` only.
#[derive(Debug, Default)]
pub struct DatabaseFigures {
    pub counts: KeyCounts,
    /// A sample of expiry times.
    pub expiries: Vec<i64>,
    /// `None` below [`CensusDetail::Sizes`].
    pub sizes: Option<Box<KeySizes>>,
    /// `sizes` includes the cold keys, which all shards count together.
    has_cold_sizes: bool,
}

impl DatabaseFigures {
    fn add_sizes(&mut self, shard: &Shard, part: &PartFigures) {
        let sizes = self.sizes.get_or_insert_default();
        if let Some(few) = &part.sizes {
            return few.add_to(sizes);
        }
        let database = shard.database(part.number);
        database.sizes().add_to(sizes);
        if let Some(space) = database.space()
            && !std::mem::replace(&mut self.has_cold_sizes, true)
        {
            sizes.merge(&space.cold_sizes());
        }
    }
}

/// The databases that have keys.
#[derive(Debug, Default)]
pub struct CountedDatabases {
    by_number: Vec<(usize, DatabaseFigures)>,
    /// The place after the last one that was asked for. Each shard names its databases in order, so this mostly saves the search.
    next: usize,
}

impl CountedDatabases {
    /// Each with its number, in order.
    pub fn iter(&self) -> impl Iterator<Item = (usize, &DatabaseFigures)> {
        self.by_number.iter().map(|(number, figures)| (*number, figures))
    }

    /// The figures of a database, which are added if there are none.
    fn get_mut(&mut self, number: usize) -> &mut DatabaseFigures {
        let mut place = self.next;
        if self.by_number.get(place).is_none_or(|(own, _)| *own != number) {
            place = self.by_number.binary_search_by_key(&number, |(own, _)| *own).unwrap_or_else(|free| {
                self.by_number.insert(free, (number, DatabaseFigures::default()));
                free
            });
        }
        self.next = place + 1;
        &mut self.by_number[place].1
    }
}

/// What the last visit of a shard found.
#[derive(Debug, Default)]
struct LastVisit {
    figures: ShardFigures,
    databases: Vec<(usize, KeyCounts)>,
    /// While a long command holds the shard: the census of this shard alone, from just before the command.
    published: Option<Census>,
}

impl LastVisit {
    fn renew_sums(&mut self, shard: &Shard) {
        let (awaited_keys, awaited_until_deleted) = shard.awaited_keys();
        let (stats, bytes, watched_keys) = (shard.stats, shard.bytes(), shard.watched_keys());
        let resident_keys = if shard.database(0).has_engine() { shard.resident_keys() } else { 0 };
        self.figures = ShardFigures { stats, bytes, resident_keys, watched_keys, awaited_keys, awaited_until_deleted };
    }
}

/// The last visit of each shard.
#[derive(Debug)]
pub struct LastVisits(Box<[Lock<LastVisit>]>);

impl LastVisits {
    pub fn new(shards: usize) -> Self {
        Self((0..shards).map(|_| Lock::default()).collect())
    }

    fn of(&self, index: usize) -> LockGuard<'_, LastVisit> {
        self.0[index].lock()
    }

    /// The number of keys that the visits have found.
    pub fn keys(&self) -> u64 {
        (0..self.0.len())
            .map(|index| self.of(index).databases.iter().map(|(_, counts)| counts.keys as u64).sum::<u64>())
            .sum()
    }

    /// The timer visits one shard in each round, so that a first census has figures to fall back on too.
    pub fn renew(&self, shard: &Shard) {
        let mut last = self.of(shard.index());
        last.renew_sums(shard);
        if !has_many_databases(shard) {
            last.databases.clear();
            let parts = shard.used_databases().filter_map(|(number, database)| PartFigures::of(number, database));
            last.databases.extend(parts.map(|part| (part.number, KeyCounts::of(&part))));
        }
    }

    /// Lets a census count the held shards as they are now, until [`LastVisits::withdraw`]. With an engine the figures of cold keys
    /// change meanwhile, so nothing is published.
    pub fn publish(&self, held: &mut ShardHold<'_>) {
        for index in held.set().iter() {
            let shard = held.get(index);
            if !has_many_databases(shard) && !shard.database(0).has_engine() {
                let mut census = Census::default();
                let mut last = self.of(index);
                census.visit(shard, &mut last, CensusDetail::Sizes);
                last.published = Some(census);
            }
        }
    }

    pub fn withdraw(&self, shards: ShardSet) {
        (shards - ShardSet::SCRIPT_LOCK).iter().for_each(|index| self.of(index).published = None);
    }
}

fn has_many_databases(shard: &Shard) -> bool {
    shard.used_databases().nth(FEW_DATABASES).is_some()
}

/// The figures of all shards. The default has none.
#[derive(Debug, Default)]
pub struct Census {
    pub shards: Vec<ShardFigures>,
    pub databases: CountedDatabases,
    /// Shards that stayed busy.
    pub stale_shards: usize,
}

impl Census {
    /// Counts each shard.
    pub async fn take(shards: &ShardMailbox, detail: CensusDetail) -> Self {
        let mut census = Self::default();
        let last = &shards.context.last_visits;
        let long = shards.locks.held_for_long() & shards.all();
        let published: ShardSet = long.iter().filter(|index| census.add_published(&last.of(*index), detail)).collect();
        let left =
            shards.ask_within(PATIENCE, shards.all() - published, ShardMessage::Count(&mut census, detail)).await;
        for index in left.iter() {
            let visit = last.of(index);
            if !census.add_published(&visit, detail) {
                census.add(&visit, detail);
                census.stale_shards += 1;
            }
        }
        census
    }

    /// The census of a client that holds all shards.
    pub fn of_held(shards: &mut dyn Shards, last: &LastVisits, detail: CensusDetail) -> Self {
        let mut census = Self::default();
        // A key that cannot be read counts twice.
        (0..last.0.len()).for_each(|index| _ = shards.shard(index).settle_all_keys());
        (0..last.0.len()).for_each(|index| census.count(shards.shard(index), last, detail));
        census
    }

    pub(super) fn count(&mut self, shard: &Shard, last: &LastVisits, detail: CensusDetail) {
        self.visit(shard, &mut last.of(shard.index()), detail);
    }

    fn visit(&mut self, shard: &Shard, last: &mut LastVisit, detail: CensusDetail) {
        last.renew_sums(shard);
        self.shards.push(last.figures);
        if detail == CensusDetail::Sums {
            return;
        }
        last.databases.clear();
        shard.for_each_figures(|part| {
            let counts = KeyCounts::of(part);
            last.databases.push((part.number, counts));
            let figures = self.databases.get_mut(part.number);
            figures.counts.add(counts);
            if counts.expiring > 0 && figures.expiries.len() < TTL_SAMPLES {
                shard.database(part.number).sample_expiries(&mut figures.expiries, TTL_SAMPLES);
            }
            if detail == CensusDetail::Sizes {
                figures.add_sizes(shard, part);
            }
        });
    }

    /// Returns false if the shard's figures are not published.
    fn add_published(&mut self, visit: &LastVisit, detail: CensusDetail) -> bool {
        let Some(published) = &visit.published else { return false };
        self.add(visit, detail);
        if detail >= CensusDetail::Databases {
            for (number, part) in published.databases.iter() {
                let figures = self.databases.get_mut(number);
                let room = TTL_SAMPLES.saturating_sub(figures.expiries.len());
                figures.expiries.extend(part.expiries.iter().take(room));
                if let Some(sizes) = part.sizes.as_ref().filter(|_| detail == CensusDetail::Sizes) {
                    figures.sizes.get_or_insert_default().merge(sizes);
                }
            }
        }
        true
    }

    fn add(&mut self, visit: &LastVisit, detail: CensusDetail) {
        self.shards.push(visit.figures);
        if detail >= CensusDetail::Databases {
            for (number, part) in &visit.databases {
                self.databases.get_mut(*number).counts.add(*part);
            }
        }
    }
}
