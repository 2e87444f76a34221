//! The shards' part of a storage engine: fetches of cold keys, checkpoints, and eviction for `engine-max-size`.

use super::context::ShardContext;
use super::eviction::{eviction_terms, evicts_alike, is_eviction_off, note_turnover};
use crate::configuration::ActiveSettings;
use simurgh_protocol::config::MaxMemoryPolicy;
use simurgh_protocol::knobs::Knob;
use simurgh_storage::cold::{EncodedChange, Fetch, Fetched, LoadError, NamedKey, Need, SampledKey, ValuePin};
use simurgh_storage::eviction::Eviction;
use simurgh_storage::{Key, Layout, Shard, Shards};
use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};

/// The bytes that one hold encodes: a fraction of a millisecond.
const STEP_BYTES: usize = 64 << 10;

/// The database of a key.
#[derive(Clone, Copy, Debug)]
pub enum KeyHome {
    Number(usize),
    /// Whichever has this space by now.
    Space(u64),
}

impl KeyHome {
    fn number_in(self, shard: &Shard) -> Option<usize> {
        match self {
            Self::Number(number) => Some(number),
            Self::Space(space) => shard.database_with(space),
        }
    }
}

/// A key that may be cold.
#[derive(Debug)]
pub struct WantedKey<'a> {
    pub home: KeyHome,
    pub key: Key<'a>,
    pub need: Need,
}

impl WantedKey<'_> {
    pub(super) fn bytes_to_load(&self, shard: &Shard) -> Option<u64> {
        shard.database(self.home.number_in(shard)?).bytes_to_load(&self.key)
    }

    pub(super) fn pin(&self, shard: &Shard) -> Option<ValuePin> {
        shard.database(self.home.number_in(shard)?).pin(self.key.bytes)
    }
}

/// The places of some keys in their list, by shard.
#[derive(Default)]
pub struct PlacesByShard(BTreeMap<usize, Vec<usize>>);

impl PlacesByShard {
    pub fn new<'k>(layout: &Layout, keys: impl Iterator<Item = Key<'k>>) -> Self {
        let mut places = Self::default();
        keys.enumerate().for_each(|(place, key)| places.add(layout.shard_of(&key), place));
        places
    }

    pub fn add(&mut self, shard: usize, place: usize) {
        self.0.entry(shard).or_default().push(place);
    }

    pub fn shards(&self) -> Vec<usize> {
        self.0.keys().copied().collect()
    }

    pub fn left(&self) -> impl Iterator<Item = usize> {
        self.0.values().flatten().copied()
    }

    pub(super) fn take(&mut self, shard: &Shard) -> Vec<usize> {
        self.0.remove(&shard.index()).unwrap_or_default()
    }
}

/// Keys on their way into memory.
pub struct ColdFetch<'a> {
    pub wanted: &'a [WantedKey<'a>],
    pub places: PlacesByShard,
    /// The reads that are needed, each with the place of its key, in the order of the shards.
    pub reads: Vec<(usize, Fetch)>,
    /// Their results in the same order.
    pub fetched: VecDeque<Fetched>,
    pub failures: Vec<FailedRead>,
}

/// A key that has not come into memory.
#[derive(Debug)]
pub struct FailedRead {
    pub key: Vec<u8>,
    pub error: LoadError,
}

impl ColdFetch<'_> {
    pub(super) fn begin(&mut self, shard: &mut Shard) {
        for place in self.places.take(shard) {
            let WantedKey { home, key, need } = &self.wanted[place];
            if let Some(number) =
                home.number_in(shard).filter(|number| !shard.database(*number).is_resident(key, *need))
            {
                let database = shard.database_mut(number);
                database.trim_absent_keys();
                self.reads.extend(database.begin_fetch(key, *need).map(|read| (place, read)));
            }
        }
    }

    pub(super) fn install(&mut self, cx: &ShardContext, shard: &mut Shard) {
        while let Some(next) = self.fetched.pop_front_if(|next| cx.layout.shard_of_hash(next.hash()) == shard.index()) {
            let key = next.failed_key().map(<[u8]>::to_vec).unwrap_or_default();
            self.failures.extend(shard.install(next).err().map(|error| FailedRead { key, error }));
        }
        cx.memory.publish(shard);
    }
}

/// Adds a list of changed keys. Returns whether the shard has more.
pub(super) fn collect_changes(shard: &mut Shard, lists: &mut Vec<Vec<EncodedChange>>) -> bool {
    let mut changes = Vec::new();
    let is_done = shard.collect_changes(Knob::CheckpointBytes.or(STEP_BYTES), &mut changes);
    lists.push(changes);
    !is_done
}

/// False once CONFIG SET has changed the limit, the policy or `import-mode` of `live`, and during a pause or a stop.
pub fn may_evict_cold(cx: &ShardContext, live: &ActiveSettings) -> bool {
    evicts_alike(&cx.configuration.current().config, &live.config)
        && !cx.shutdown.is_asked()
        && !is_eviction_off(cx, live)
}

/// The eviction of the most deserving keys in one sample of a space.
pub struct ColdEviction<'a> {
    live: &'a ActiveSettings,
    terms: Eviction<'a>,
    space: u64,
    sample: &'a [SampledKey],
    pub places: PlacesByShard,
    /// Rank, place and bytes of each key that may go.
    ranked: Vec<(Reverse<u64>, usize, u64)>,
    pub evicted_keys: u64,
    pub freed_bytes: u64,
}

impl<'a> ColdEviction<'a> {
    pub fn new(cx: &'a ShardContext, live: &'a ActiveSettings, space: u64, sample: &'a [SampledKey]) -> Self {
        let (mut terms, _) = eviction_terms(cx, live, live.config.max_memory_policy);
        // These samples come from the index of expiries, so each of their keys is among the best.
        if terms.policy == MaxMemoryPolicy::VolatileTtl {
            terms.samples = 1;
        }
        let places = PlacesByShard::new(&cx.layout, sample.iter().map(|sampled| sampled.name.key()));
        Self { live, terms, space, sample, places, ranked: Vec::new(), evicted_keys: 0, freed_bytes: 0 }
    }

    pub(super) fn rank(&mut self, shard: &Shard) {
        let places = self.places.take(shard);
        let Some(database) = shard.database_with(self.space) else { return };
        for place in places {
            let verdict = self.terms.judge_sampled(shard, database, &self.sample[place]);
            self.ranked.extend(verdict.map(|(rank, bytes)| (Reverse(rank), place, bytes)));
        }
    }

    /// The share of the ranked keys that `maxmemory-samples` gives, up to `wanted_bytes`. None if there are fewer than `candidates_min`.
    pub fn choose_victims(&mut self, layout: &Layout, candidates_min: usize, mut wanted_bytes: u64) -> Vec<NamedKey> {
        self.ranked.sort_unstable();
        let share = self.ranked.len().div_ceil(self.terms.samples.max(1));
        let mut victims = Vec::new();
        for &(_, place, bytes) in &self.ranked[..share] {
            if wanted_bytes > 0 && self.ranked.len() >= candidates_min {
                let name = &self.sample[place].name;
                self.places.add(layout.shard_of(&name.key()), place);
                victims.push(name.clone());
                wanted_bytes = wanted_bytes.saturating_sub(bytes);
            }
        }
        victims
    }

    pub(super) fn evict(&mut self, cx: &ShardContext, shards: &mut dyn Shards, index: usize) {
        let database = shards.shard(index).database_with(self.space);
        let Some(database) = database.filter(|_| may_evict_cold(cx, self.live)) else { return };
        for place in self.places.take(shards.shard(index)) {
            let key = self.sample[place].name.key();
            // The key may have lost its expiry meanwhile. A large one is fetched later.
            let Some((_, bytes)) = self.terms.judge(shards.shard(index), database, &key) else {
                self.places.add(index, place);
                continue;
            };
            let evict = |shard: &mut Shard, effects: &mut _| self.terms.evict(shard, database, &key, effects);
            if cx.change(self.live, shards, index, evict).is_some() {
                self.evicted_keys += 1;
                self.freed_bytes += bytes;
                note_turnover(cx, self.live, bytes, self.live.config.engine_max_bytes);
            }
        }
    }
}
