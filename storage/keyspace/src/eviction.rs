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
use crate::recently_evicted::RecentlyEvicted;
use crate::shard::Shard;
use simurgh_protocol::config::MaxMemoryPolicy;
use simurgh_values::access::{AccessPolicy, cost_per_hit, idle_seconds};
use simurgh_values::entry::StoredRef;
use simurgh_values::primitives::key_hash::{Key, KeyHasher};
use simurgh_values::primitives::random::Random;

/// Candidates kept from one eviction to the next.
const POOL: usize = 16;

/// A size varies much more than an idle time, so the best of five keys is often a poor choice by density.
const DENSITY_SAMPLES_FACTOR: usize = 3;

/// By what candidates are compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum EvictionOrder {
    Idle,
    Frequency,
    Density,
    Expiry,
    None,
}

impl EvictionOrder {
    fn of(policy: MaxMemoryPolicy) -> Self {
        use MaxMemoryPolicy as Policy;
        match policy {
            Policy::AllkeysLru | Policy::VolatileLru | Policy::AllkeysLrm | Policy::VolatileLrm => Self::Idle,
            Policy::AllkeysLfu | Policy::VolatileLfu => Self::Frequency,
            Policy::AllkeysDensity | Policy::VolatileDensity => Self::Density,
            Policy::VolatileTtl => Self::Expiry,
            Policy::AllkeysRandom | Policy::VolatileRandom | Policy::NoEviction => Self::None,
        }
    }
}

/// The meaning of the access field under a policy.
#[must_use]
pub fn access_policy(policy: MaxMemoryPolicy, log_factor: u32, decay_minutes: u32) -> AccessPolicy {
    match EvictionOrder::of(policy) {
        EvictionOrder::Frequency => AccessPolicy::Lfu { log_factor, decay_minutes },
        EvictionOrder::Density => AccessPolicy::Density,
        EvictionOrder::Idle | EvictionOrder::Expiry | EvictionOrder::None => AccessPolicy::Lru,
    }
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
    fn new((database, entry): (usize, StoredRef<'_>), rank: u64) -> Self {
        Self { database, key: entry.key().into_owned(), rank }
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
    bytes: u64,
    expires_at: Option<i64>,
}

/// The best candidates met so far; each shard has its pool.
#[derive(Debug, Default)]
pub(crate) struct Pool {
    policy: Option<MaxMemoryPolicy>,
    /// With their ranks at the last eviction. The best comes last.
    candidates: Vec<(u64, Candidate)>,
}

/// An eviction's terms.
#[derive(Debug)]
pub struct Eviction<'a> {
    /// `maxmemory-policy`.
    pub policy: MaxMemoryPolicy,
    /// `maxmemory-samples`: keys drawn for each that goes.
    pub samples: usize,
    /// The meaning of the access field.
    pub access: AccessPolicy,
    /// The time, by [`AccessPolicy::clock_ms`].
    pub now_ms: i64,
    /// How far `*-density` spares keys that were never used.
    pub mercy: u64,
    /// The hash of this process.
    pub hasher: &'a KeyHasher,
    /// `notify-keyspace-events`: the enabled classes.
    pub events: Class,
}

impl Eviction<'_> {
    /// The best key that a sample finds in the shard, or `None` if no key may go.
    pub fn nominate(&self, shard: &mut Shard, random: &mut Random) -> Option<Victim> {
        let victim = match (self.policy, EvictionOrder::of(self.policy)) {
            (MaxMemoryPolicy::NoEviction, _) => None,
            // All keys are equally likely to go if fuller shards give up more.
            (_, EvictionOrder::None) => {
                self.draw(shard, random).map(|drawn| Victim::new(drawn, self.keys_of(shard) as u64))
            }
            (_, EvictionOrder::Expiry) => soonest(shard, self.now_ms),
            (_, EvictionOrder::Idle | EvictionOrder::Frequency | EvictionOrder::Density) => self.choose(shard, random),
        }?;
        let rank = victim.rank;
        let others = std::iter::repeat_with(|| self.draw(shard, random)).take(HIDDEN_DRAWS_MAX).flatten();
        let mut victims = [victim].into_iter().chain(others.map(|drawn| Victim::new(drawn, rank)));
        victims.find(|victim| !shard.hidden.has_key(&victim.key))
    }

    /// The lowest rank that is about as good as `rank`. Samples are no more exact, and a stricter bound would cost more of them.
    #[must_use]
    pub fn near(&self, rank: u64) -> u64 {
        match EvictionOrder::of(self.policy) {
            EvictionOrder::Idle | EvictionOrder::Density | EvictionOrder::None => rank - rank / 3,
            EvictionOrder::Frequency => rank,
            EvictionOrder::Expiry => rank.saturating_sub((u64::MAX - rank) / 8),
        }
    }

    /// Removes the key, recording it and telling its watchers. Returns the bytes that it gave back.
    pub fn evict_victim(&self, shard: &mut Shard, victim: &Victim, effects: &mut Effects) -> Option<usize> {
        // It is the best of the pool, if it is from there.
        shard.eviction_pool.candidates.pop();
        let key = self.hasher.key(&victim.key);
        if self.policy.is_density() {
            let database = shard.database_mut(victim.database);
            database.recently_evicted.add(key.hash, database.entries.len);
        }
        self.evict(shard, victim.database, &key, effects)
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
        database.found_resident(key)?.remove();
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
            data_bytes: stored_bytes_of(entry.expand().view()),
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
        let rank = match (EvictionOrder::of(self.policy), expires_at) {
            (_, None) if self.policy.is_volatile() => return None,
            (EvictionOrder::Expiry, at) => i64::MAX.abs_diff(at?),
            (EvictionOrder::Idle | EvictionOrder::Frequency | EvictionOrder::Density | EvictionOrder::None, _) => {
                self.rank(access, data_bytes)
            }
        };
        Some((rank, data_bytes))
    }

    /// How much a key with this access field and size deserves to go.
    #[must_use]
    pub fn rank(&self, access: u32, bytes: u64) -> u64 {
        match EvictionOrder::of(self.policy) {
            EvictionOrder::Idle => u64::from(idle_seconds(access, self.now_ms)),
            EvictionOrder::Frequency => u64::from(u32::MAX - self.access.frequency(access, self.now_ms)),
            EvictionOrder::Density => cost_per_hit(access, bytes, self.now_ms, self.mercy),
            EvictionOrder::Expiry | EvictionOrder::None => 0,
        }
    }

    /// Draws some keys into the pool and names its best one that is still as it was.
    fn choose(&self, shard: &mut Shard, random: &mut Random) -> Option<Victim> {
        let mut pool = std::mem::take(&mut shard.eviction_pool);
        if pool.policy != Some(self.policy) {
            pool = Pool { policy: Some(self.policy), candidates: Vec::new() };
            for number in shard.used_databases().map(|(number, _)| number).collect::<Vec<_>>() {
                shard.database_mut(number).recently_evicted = RecentlyEvicted::default();
            }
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
        let candidates = &mut pool.candidates;
        let mut left = self.samples.max(1) * if self.policy.is_density() { DENSITY_SAMPLES_FACTOR } else { 1 };
        candidates.iter_mut().for_each(|(rank, candidate)| *rank = self.rank(candidate.access, candidate.bytes));
        candidates.sort_by_key(|(rank, _)| *rank);
        let mut sample = Vec::with_capacity(left);
        while left > 0
            && let Some(database) = self.draw_neighbours(shard, random, left, &mut sample)
        {
            left -= sample.len();
            for entry in sample.drain(..) {
                let rank = self.rank(entry.access(), self.size_of(entry));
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

    fn candidate(&self, database: usize, entry: StoredRef<'_>) -> Candidate {
        let hash = entry.with_key(|key| self.hasher.key(key).hash);
        Candidate { database, hash, access: entry.access(), bytes: self.size_of(entry), expires_at: entry.expires_at() }
    }

    /// The size of a collection lies outside its entry, so it is read only for a policy that needs it.
    fn size_of(&self, entry: StoredRef<'_>) -> u64 {
        if self.policy.is_density() { entry.memory() as u64 } else { 0 }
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

    fn draw<'s>(&self, shard: &'s Shard, random: &mut Random) -> Option<(usize, StoredRef<'s>)> {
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
        sample: &mut Vec<StoredRef<'s>>,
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
