//! The figures of all shards for INFO and the metrics.
//!
//! A census visits idle shards one at a time, and queues for the others. A long command publishes the figures of its shards before
//! it begins, so a census needs no hold of those. For a shard that a script or MIGRATE keeps, the figures of its last visit stand in.

use super::hold::ShardHold;
use super::{ShardMailbox, ShardMessage};
use simurgh_kernel::lock::{Lock, LockGuard};
use simurgh_protocol::ShardSet;
use simurgh_storage::{Database, KeySizes, Shard, ShardStats, Shards};
use std::collections::BTreeMap;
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
    fn of(database: &Database) -> Self {
        let all = database.counts_at_most();
        Self { keys: all.keys, expiring: all.expiring, hashes_expiring: all.hashes_expiring }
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
    fn add_sizes(&mut self, part: &Database) {
        let sizes = self.sizes.get_or_insert_default();
        part.sizes().add_to(sizes);
        if let Some(space) = part.space()
            && !std::mem::replace(&mut self.has_cold_sizes, true)
        {
            sizes.merge(&space.cold_sizes());
        }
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
            last.databases.extend(shard.used_databases().map(|(number, database)| (number, KeyCounts::of(database))));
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
    /// The databases that have keys, by number.
    pub databases: BTreeMap<usize, DatabaseFigures>,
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

    /// There may be hundreds of databases in each of hundreds of shards, so each is read once.
    fn visit(&mut self, shard: &Shard, last: &mut LastVisit, detail: CensusDetail) {
        last.renew_sums(shard);
        self.shards.push(last.figures);
        if detail == CensusDetail::Sums {
            return;
        }
        last.databases.clear();
        for (number, database) in shard.used_databases() {
            let counts = KeyCounts::of(database);
            last.databases.push((number, counts));
            let figures = self.databases.entry(number).or_default();
            figures.counts.add(counts);
            if counts.expiring > 0 {
                database.sample_expiries(&mut figures.expiries, TTL_SAMPLES);
            }
            if detail == CensusDetail::Sizes {
                figures.add_sizes(database);
            }
        }
    }

    /// Returns false if the shard's figures are not published.
    fn add_published(&mut self, visit: &LastVisit, detail: CensusDetail) -> bool {
        let Some(published) = &visit.published else { return false };
        self.add(visit, detail);
        if detail >= CensusDetail::Databases {
            for (number, part) in &published.databases {
                let figures = self.databases.entry(*number).or_default();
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
                self.databases.entry(*number).or_default().counts.add(*part);
            }
        }
    }
}
