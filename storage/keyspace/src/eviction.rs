//! Eviction: removes keys by `maxmemory-policy` when memory is short.
//!
//! The exact order of last use would cost every key two pointers. Instead, as Redis does
//! (<https://redis.io/docs/latest/develop/reference/eviction/>), a few keys are drawn at random and the best candidate
//! is evicted. The best candidates met so far are kept in a small pool, so that a bad draw does not cost a key in use.
//! The pool stores each key's state when it was drawn. Ranks are recomputed each time, and a candidate that was used,
//! changed or removed since is dropped.
//!
//! Draws are uniform over all databases of a shard: of every key (`allkeys-*`) or of those with an expiry
//! (`volatile-*`). A sample is one drawn key and its neighbours. `volatile-ttl` reads the expiry index instead.

use crate::cold::{KeyUse, Need, SampledKey, stored_bytes_of};
use crate::database::Database;
use crate::effects::Effects;
use crate::notify::Class;
use crate::shard::Shard;
use simurgh_values::access::{AccessPolicy, idle_seconds};
use simurgh_values::entry::EntryRef;
use simurgh_values::primitives::key_hash::{Key, KeyHasher};
use simurgh_values::primitives::random::Random;

/// Candidates kept from one eviction to the next.
const POOL: usize = 16;

/// `maxmemory-policy`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum EvictionPolicy {
    /// Nothing goes; commands that need memory are refused.
    #[default]
    NoEviction,
    /// Of all keys, the least recently used.
    AllkeysLru,
    /// Of all keys, the least frequently used.
    AllkeysLfu,
    /// Any key.
    AllkeysRandom,
    /// Of the keys with an expiry, the least recently used.
    VolatileLru,
    /// Of the keys with an expiry, the least frequently used.
    VolatileLfu,
    /// Any key with an expiry.
    VolatileRandom,
    /// The key that expires soonest.
    VolatileTtl,
    /// Of all keys, the least recently modified.
    AllkeysLrm,
    /// Of the keys with an expiry, the least recently modified.
    VolatileLrm,
}

impl EvictionPolicy {
    /// All of them, in the order in which Redis lists them.
    pub const ALL: [Self; 10] = [
        Self::VolatileLru,
        Self::VolatileLfu,
        Self::VolatileRandom,
        Self::VolatileTtl,
        Self::VolatileLrm,
        Self::AllkeysLru,
        Self::AllkeysLfu,
        Self::AllkeysRandom,
        Self::AllkeysLrm,
        Self::NoEviction,
    ];

    /// The name in the configuration.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::NoEviction => "noeviction",
            Self::AllkeysLru => "allkeys-lru",
            Self::AllkeysLfu => "allkeys-lfu",
            Self::AllkeysRandom => "allkeys-random",
            Self::VolatileLru => "volatile-lru",
            Self::VolatileLfu => "volatile-lfu",
            Self::VolatileRandom => "volatile-random",
            Self::VolatileTtl => "volatile-ttl",
            Self::AllkeysLrm => "allkeys-lrm",
            Self::VolatileLrm => "volatile-lrm",
        }
    }

    /// The policy of a name, letter case aside.
    #[must_use]
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|policy| policy.name().eq_ignore_ascii_case(name))
    }

    /// The meaning of the access field under this policy.
    #[must_use]
    pub fn access(self, log_factor: u32, decay_minutes: u32) -> AccessPolicy {
        match self.order() {
            EvictionOrder::Frequency => AccessPolicy::Lfu { log_factor, decay_minutes },
            EvictionOrder::Idle | EvictionOrder::Expiry | EvictionOrder::None => AccessPolicy::Lru,
        }
    }

    /// Whether only keys with an expiry may go.
    #[must_use]
    pub fn is_volatile(self) -> bool {
        match self {
            Self::VolatileLru | Self::VolatileLfu | Self::VolatileRandom | Self::VolatileTtl | Self::VolatileLrm => {
                true
            }
            Self::NoEviction | Self::AllkeysLru | Self::AllkeysLfu | Self::AllkeysRandom | Self::AllkeysLrm => false,
        }
    }

    fn order(self) -> EvictionOrder {
        match self {
            Self::AllkeysLru | Self::VolatileLru | Self::AllkeysLrm | Self::VolatileLrm => EvictionOrder::Idle,
            Self::AllkeysLfu | Self::VolatileLfu => EvictionOrder::Frequency,
            Self::VolatileTtl => EvictionOrder::Expiry,
            Self::AllkeysRandom | Self::VolatileRandom | Self::NoEviction => EvictionOrder::None,
        }
    }
}

/// By what candidates are compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum EvictionOrder {
    Idle,
    Frequency,
    Expiry,
    None,
}

/// How many keys are drawn in place of a victim that is hidden.
const HIDDEN_DRAWS_MAX: usize = 64;

/// The key that is to go next.
#[derive(Debug)]
pub struct Victim {
    database: usize,
    key: Vec<u8>,
    /// How much it deserves to go. The ranks of different shards can be compared.
    pub rank: u64,
}

impl Victim {
    fn new((database, entry): (usize, EntryRef<'_>), rank: u64) -> Self {
        Self { database, key: entry.key().to_vec(), rank }
    }
}

/// A key that may go, as it was when it was drawn.
///
/// It is known by its hash. Copies of long names in the pools of all shards would take more memory than eviction frees.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Candidate {
    database: usize,
    hash: u64,
    access: u32,
    expires_at: Option<i64>,
}

/// The best candidates met so far; each shard has its pool.
#[derive(Debug, Default)]
pub(crate) struct Pool {
    policy: EvictionPolicy,
    /// With their ranks at the last eviction. The best comes last.
    candidates: Vec<(u64, Candidate)>,
}

/// An eviction's terms.
#[derive(Debug)]
pub struct Eviction<'a> {
    /// `maxmemory-policy`.
    pub policy: EvictionPolicy,
    /// `maxmemory-samples`: keys drawn for each that goes.
    pub samples: usize,
    /// The meaning of the access field.
    pub access: AccessPolicy,
    /// The time, in milliseconds of Unix time.
    pub now_ms: i64,
    /// The hash of this process.
    pub hasher: &'a KeyHasher,
    /// `notify-keyspace-events`: the enabled classes.
    pub events: Class,
}

impl Eviction<'_> {
    /// The best key that a sample finds in the shard, or `None` if no key may go.
    pub fn nominate(&self, shard: &mut Shard, random: &mut Random) -> Option<Victim> {
        let victim = match (self.policy, self.policy.order()) {
            (EvictionPolicy::NoEviction, _) => None,
            // All keys are equally likely to go if fuller shards give up more.
            (_, EvictionOrder::None) => {
                self.draw(shard, random).map(|drawn| Victim::new(drawn, self.keys_of(shard) as u64))
            }
            (_, EvictionOrder::Expiry) => soonest(shard, self.now_ms),
            (_, EvictionOrder::Idle | EvictionOrder::Frequency) => self.choose(shard, random),
        }?;
        let rank = victim.rank;
        let others = std::iter::repeat_with(|| self.draw(shard, random)).take(HIDDEN_DRAWS_MAX).flatten();
        let mut victims = [victim].into_iter().chain(others.map(|drawn| Victim::new(drawn, rank)));
        victims.find(|victim| !shard.hidden.has_key(&victim.key))
    }

    /// The lowest rank that is about as good as `rank`. Samples are no more exact, and a stricter bound would cost more of them.
    #[must_use]
    pub fn near(&self, rank: u64) -> u64 {
        match self.policy.order() {
            EvictionOrder::Idle | EvictionOrder::None => rank - rank / 3,
            EvictionOrder::Frequency => rank,
            EvictionOrder::Expiry => rank.saturating_sub((u64::MAX - rank) / 8),
        }
    }

    /// Removes the key, recording it and telling its watchers. Returns the bytes that it gave back.
    pub fn evict_victim(&self, shard: &mut Shard, victim: &Victim, effects: &mut Effects) -> Option<usize> {
        // It is the best of the pool, if it is from there.
        shard.eviction_pool.candidates.pop();
        self.evict(shard, victim.database, &self.hasher.key(&victim.key), effects)
    }

    /// How many keys of the shard may go.
    #[must_use]
    pub fn keys_of(&self, shard: &Shard) -> usize {
        shard.used_databases().map(|(_, database)| self.population(database)).sum()
    }

    /// Removes this key in the same way, if it is in memory.
    pub fn evict(&self, shard: &mut Shard, number: usize, key: &Key<'_>, effects: &mut Effects) -> Option<usize> {
        let database = shard.database_mut(number);
        let before = database.bytes();
        database.resident(key)?.remove();
        let freed = before.saturating_sub(database.bytes());
        shard.stats.evicted += 1;
        shard.key_lost(number, key.bytes, effects.lazy_free.eviction, effects);
        effects.tell(self.events, Class::EVICTED, "evicted", number, key.bytes);
        Some(freed)
    }

    /// How much a key that is in memory deserves to go, and about its size in a storage engine. `None` if it may not go.
    #[must_use]
    pub fn judge(&self, shard: &Shard, number: usize, key: &Key<'_>) -> Option<(u64, u64)> {
        let entry = shard.database(number).get(key).filter(|_| !shard.hidden.has_key(key.bytes))?;
        self.judge_use(KeyUse {
            access: entry.access(),
            expires_at: entry.expires_at(),
            data_bytes: stored_bytes_of(entry),
        })
    }

    /// As [`Eviction::judge`]. A cold key is judged by its head, so that its value stays on the disk.
    #[must_use]
    pub fn judge_sampled(&self, shard: &Shard, number: usize, sampled: &SampledKey) -> Option<(u64, u64)> {
        let key = sampled.name.key();
        if shard.database(number).is_resident(&key, Need::Head) {
            return self.judge(shard, number, &key);
        }
        self.judge_use(shard.database(number).use_of(sampled)).filter(|_| !shard.hidden.has_key(key.bytes))
    }

    fn judge_use(&self, KeyUse { access, expires_at, data_bytes }: KeyUse) -> Option<(u64, u64)> {
        let rank = match (self.policy.order(), expires_at) {
            (_, None) if self.policy.is_volatile() => return None,
            (EvictionOrder::Expiry, at) => i64::MAX.abs_diff(at?),
            (EvictionOrder::Idle | EvictionOrder::Frequency | EvictionOrder::None, _) => self.rank_access(access),
        };
        Some((rank, data_bytes))
    }

    /// How much a key with this access field deserves to go.
    #[must_use]
    pub fn rank_access(&self, access: u32) -> u64 {
        match self.policy.order() {
            EvictionOrder::Idle => u64::from(idle_seconds(access, self.now_ms)),
            EvictionOrder::Frequency => u64::from(u32::MAX - self.access.frequency(access, self.now_ms)),
            EvictionOrder::Expiry | EvictionOrder::None => 0,
        }
    }

    /// Draws some keys into the pool and names its best one that is still as it was.
    fn choose(&self, shard: &mut Shard, random: &mut Random) -> Option<Victim> {
        let mut pool = std::mem::take(&mut shard.eviction_pool);
        if pool.policy != self.policy {
            pool = Pool { policy: self.policy, candidates: Vec::new() };
        }
        self.fill(&mut pool, shard, random);
        let mut chosen = self.find_best(&mut pool, shard);
        if chosen.is_none() {
            // All candidates were stale and may have displaced valid ones, so draw again.
            self.fill(&mut pool, shard, random);
            chosen = self.find_best(&mut pool, shard);
        }
        shard.eviction_pool = pool;
        chosen
    }

    /// Draws keys; each takes a free place in the pool, or that of the worst candidate if it is better.
    fn fill(&self, pool: &mut Pool, shard: &Shard, random: &mut Random) {
        let (candidates, mut left) = (&mut pool.candidates, self.samples.max(1));
        candidates.iter_mut().for_each(|(rank, candidate)| *rank = self.rank_access(candidate.access));
        candidates.sort_by_key(|(rank, _)| *rank);
        let mut sample = Vec::with_capacity(left);
        while left > 0
            && let Some(database) = self.draw_neighbours(shard, random, left, &mut sample)
        {
            left -= sample.len();
            for entry in sample.drain(..) {
                let rank = self.rank_access(entry.access());
                if candidates.len() == POOL && rank <= candidates[0].0 {
                    continue;
                }
                let drawn = self.candidate(database, entry);
                candidates.retain(|(_, other)| other.database != drawn.database || other.hash != drawn.hash);
                if candidates.len() == POOL {
                    candidates.remove(0);
                }
                candidates.insert(candidates.partition_point(|(other, _)| *other < rank), (rank, drawn));
            }
        }
    }

    /// Drops the best candidates until one is still as it was.
    fn find_best(&self, pool: &mut Pool, shard: &Shard) -> Option<Victim> {
        loop {
            match self.find_unchanged(shard, *pool.candidates.last()?) {
                None => pool.candidates.pop(),
                victim => return victim,
            };
        }
    }

    fn find_unchanged(&self, shard: &Shard, (rank, candidate): (u64, Candidate)) -> Option<Victim> {
        let mut found = None;
        shard.database(candidate.database).entries.table(candidate.hash)?.scan_hash(candidate.hash, |entry| {
            if self.candidate(candidate.database, entry) == candidate {
                found = Some(Victim::new((candidate.database, entry), rank));
            }
        });
        found
    }

    fn candidate(&self, database: usize, entry: EntryRef<'_>) -> Candidate {
        let hash = self.hasher.key(entry.key()).hash;
        Candidate { database, hash, access: entry.access(), expires_at: entry.expires_at() }
    }

    /// How many keys of a database may go.
    fn population(&self, database: &Database) -> usize {
        if self.policy.is_volatile() { database.expiries.index.len() } else { database.entries.len }
    }

    /// A database's number and a rank in it. Each key that may go is as likely as any other.
    fn draw_rank(&self, shard: &Shard, random: &mut Random) -> Option<(usize, usize)> {
        let total = self.keys_of(shard);
        let mut rank = (total > 0).then(|| random.below(total))?;
        let is_drawn = |(_, database): &(usize, &Database)| {
            rank.checked_sub(self.population(database)).map(|rest| rank = rest).is_none()
        };
        let (number, _) = shard.used_databases().find(is_drawn)?;
        Some((number, rank))
    }

    fn draw<'s>(&self, shard: &'s Shard, random: &mut Random) -> Option<(usize, EntryRef<'s>)> {
        let (number, rank) = self.draw_rank(shard, random)?;
        let database = shard.database(number);
        Some((
            number,
            if self.policy.is_volatile() { database.nth_expiring(rank) } else { database.entries.nth(rank) }?,
        ))
    }

    /// Fills the empty `sample` with a drawn key and those behind it, at most `count`. Returns their database.
    fn draw_neighbours<'s>(
        &self,
        shard: &'s Shard,
        random: &mut Random,
        count: usize,
        sample: &mut Vec<EntryRef<'s>>,
    ) -> Option<usize> {
        let (number, first) = self.draw_rank(shard, random)?;
        let database = shard.database(number);
        let population = self.population(database);
        while let missing @ 1.. = count.min(population) - sample.len() {
            let before = sample.len();
            let rank = (first + before) % population;
            database.expiries.sample_from(&database.entries, rank, self.policy.is_volatile(), missing, sample);
            if sample.len() == before {
                break;
            }
        }
        (!sample.is_empty()).then_some(number)
    }
}

/// The key of the shard that expires first.
fn soonest(shard: &Shard, now_ms: i64) -> Option<Victim> {
    let (_, database) = shard.databases.next_key_expiry()?;
    let Database { expiries, entries, .. } = shard.database(database);
    let (at_ms, key) = expiries.soonest(entries)?;
    Some(Victim { database, key, rank: u64::MAX - at_ms.max(now_ms).abs_diff(now_ms) })
}

#[cfg(test)]
mod tests;
