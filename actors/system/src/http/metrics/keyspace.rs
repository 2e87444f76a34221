//! The metrics that are sums over all shards.

use super::exposition::Exposition;
use super::info_fields::InfoFields;
use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_store::shard::census::{Census, CensusDetail, DatabaseFigures, ShardFigures};

/// Databases from this number on share the label `other`.
const DATABASES_MAX: usize = 64;

/// Type, name and description of a metric, and one shard's part of it.
type ShardSum = (&'static str, &'static str, &'static str, fn(&ShardFigures) -> u64);

const SUMS: [ShardSum; 6] = [
    ("counter", "redis_expired_keys_total", "Expired keys.", |shard| shard.stats.expired),
    ("counter", "redis_expired_subkeys_total", "Expired hash fields.", |shard| shard.stats.expired_fields),
    ("counter", "redis_evicted_keys_total", "Evicted keys.", |shard| shard.stats.evicted),
    ("gauge", "redis_total_watched_keys", "Keys under WATCH.", |shard| shard.watched_keys as u64),
    ("gauge", "redis_total_blocking_keys", "Keys that commands wait for.", |shard| shard.awaited_keys as u64),
    ("gauge", "redis_total_blocking_keys_on_nokey", "Keys whose deletion ends a wait.", |shard| {
        shard.awaited_until_deleted as u64
    }),
];

#[derive(Clone, Default)]
struct DatabaseTotals {
    keys: usize,
    expiring: usize,
    sampled_keys: u32,
    sampled_ttl_seconds: f64,
}

impl DatabaseTotals {
    fn add(&mut self, database: &DatabaseFigures, now_ms: i64) {
        self.keys += database.counts.keys;
        self.expiring += database.counts.expiring;
        for at_ms in &database.expiries {
            self.sampled_keys += 1;
            self.sampled_ttl_seconds += at_ms.saturating_sub(now_ms).max(0) as f64 / 1e3;
        }
    }

    fn average_ttl_seconds(&self) -> f64 {
        self.sampled_ttl_seconds / f64::from(self.sampled_keys.max(1))
    }
}

#[derive(Default)]
pub(super) struct KeyspaceTotals {
    hits: u64,
    misses: u64,
    sums: [u64; SUMS.len()],
    bytes: usize,
    pub engine_lookups: u64,
    databases: Vec<DatabaseTotals>,
}

impl KeyspaceTotals {
    /// `None` if a shard stays busy.
    pub async fn gather(node: &Node) -> Option<Self> {
        let databases = vec![DatabaseTotals::default(); node.store().layout().databases.min(DATABASES_MAX + 1)];
        let (mut totals, now_ms) =
            (Self { databases, bytes: node.store().memory().index_bytes(), ..Self::default() }, time::wall_ms());
        let _exact = node.store().prepare_figures().await;
        let census = Census::take(node.store().shards(), CensusDetail::Databases).await;
        for shard in &census.shards {
            totals.sums.iter_mut().zip(SUMS).for_each(|(sum, (.., part))| *sum += part(shard));
            totals.bytes += shard.bytes;
            totals.hits += shard.stats.hits;
            totals.misses += shard.stats.misses;
            totals.engine_lookups += shard.stats.engine_lookups;
        }
        totals.hits += node.stats().shared_hits.get();
        totals.misses += node.stats().shared_misses.get();
        for (number, database) in census.databases.iter() {
            totals.databases[number.min(DATABASES_MAX)].add(database, now_ms);
        }
        (census.stale_shards == 0).then_some(totals)
    }

    pub fn write(&self, info: &InfoFields<'_>, page: &mut Exposition) {
        page.counter("redis_keyspace_hits_total", "Reads that found their key.").value(self.hits);
        page.counter("redis_keyspace_misses_total", "Reads that found no key.").value(self.misses);
        self.sums.iter().zip(SUMS).for_each(|(sum, (kind, name, help, _))| page.begin(kind, name, help).value(sum));
        let used = info.get("used_memory").parse().unwrap_or(self.bytes);
        page.gauge("redis_memory_used_dataset_bytes", "Memory of keys, values and search indexes.")
            .value(self.bytes.min(used));
        page.gauge("redis_memory_used_overhead_bytes", "All other memory.").value(used.saturating_sub(self.bytes));
        let names = (0..DATABASES_MAX).map(|number| format!("db{number}")).chain(["other".to_owned()]);
        let all: Vec<_> = names.zip(&self.databases).collect();
        page.gauge("redis_db_keys", "Keys.").by("db", all.iter().map(|(name, totals)| (name, totals.keys)));
        page.gauge("redis_db_keys_expiring", "Keys with a time to live.")
            .by("db", all.iter().map(|(name, totals)| (name, totals.expiring)));
        let used = all.iter().filter(|(_, totals)| totals.keys > 0);
        page.gauge("redis_db_avg_ttl_seconds", "Average time to live, from a sample.")
            .by("db", used.map(|(name, totals)| (name, totals.average_ttl_seconds())));
    }
}
