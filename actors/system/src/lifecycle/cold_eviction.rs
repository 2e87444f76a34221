//! Keeps the data of a storage engine within `engine-max-size`. Keys are ranked by their heads, and only the victims are fetched.

use super::cold_removal::fetch_for_removal;
use simurgh_engines::KeyRange;
use simurgh_kernel::{blocking, random};
use simurgh_node::Node;
use simurgh_node::execution::eviction::is_eviction_off;
use simurgh_storage::cold::{LoadError, NamedKey, SampledKey, Space};
use simurgh_storage::eviction::{Eviction, EvictionPolicy};
use simurgh_store::configuration::Live;
use simurgh_store::persistence::engine::{StorageEngine, evicts_alike};
use simurgh_store::shards::ShardHold;
use simurgh_store::shards::stint::Stint;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// The bytes of heads in one sample.
const SAMPLE_BYTES: usize = 64 << 10;
/// Eviction gives up after this many samples in a row without a key that may go.
const EMPTY_SAMPLES_MAX: usize = 32;
/// It frees this share of the limit beyond what it must, because each round costs a checkpoint.
const MARGIN_SHARE: u64 = 32;

/// Makes a round of eviction if the data is too large, and notes whether writes must be refused.
pub(super) async fn keep_size(node: &Arc<Node>, engine: &StorageEngine) -> Result<(), LoadError> {
    let live = node.configuration.current();
    if !engine.review_size(&live.config) {
        return Ok(());
    }
    // Eviction may help as soon as a pause ends or a replica is promoted.
    if is_eviction_off(node, &live) {
        engine.is_full.store(false, Relaxed);
        return Ok(());
    }
    engine.is_evicting.store(true, Relaxed);
    let policy = EvictionPolicy::parse(live.config.max_memory_policy.name()).unwrap_or_default();
    let mut round = EvictionRound { node, engine, live: &live, policy, left_bytes: 0, keys: 0 };
    let outcome = round.run().await;
    engine.is_full.store(round.keys == 0 && round.may_evict() && engine.is_too_large(&live.config), Relaxed);
    engine.is_evicting.store(false, Relaxed);
    outcome
}

/// Evicts keys between two checkpoints.
struct EvictionRound<'a> {
    node: &'a Arc<Node>,
    engine: &'a StorageEngine,
    live: &'a Live,
    policy: EvictionPolicy,
    left_bytes: u64,
    keys: u64,
}

impl EvictionRound<'_> {
    async fn run(&mut self) -> Result<(), LoadError> {
        let max = self.live.config.engine_max_bytes;
        let Some(bytes) = self.measure().await.filter(|bytes| *bytes > max) else { return Ok(()) };
        self.left_bytes = bytes - max + max / MARGIN_SHARE;
        if self.policy.is_volatile() && !self.has_expiring_keys().await {
            return Ok(());
        }
        if self.policy != EvictionPolicy::VolatileTtl {
            self.evict_anywhere().await?;
        }
        if self.policy.is_volatile() {
            self.evict_soonest().await?;
        }
        self.measure().await;
        Ok(())
    }

    /// The size of the data with all changes so far, which only a checkpoint tells. `None` while checkpoints fail.
    async fn measure(&self) -> Option<u64> {
        let store = &self.node.store;
        let is_outdated = self.engine.tier.backlog().keys > 0 || store.persistence.state().checkpoint.is_some();
        if self.engine.is_failing() || (is_outdated && !store.checkpoint_if_allowed().await) {
            return None;
        }
        Some(self.engine.data_bytes())
    }

    /// The index of due keys cannot tell, because it also lists hashes with expiring fields.
    async fn has_expiring_keys(&self) -> bool {
        let mut stint = Stint::new(&self.node.store.shards);
        for index in 0..self.node.store.layout.shards {
            let held = stint.hold(index).await;
            if held.get(index).used_databases().any(|(_, database)| database.counts_at_most().expiring > 0) {
                return true;
            }
        }
        false
    }

    /// False once CONFIG SET has changed the limit, the policy or `import-mode`, and during a pause or a stop.
    fn may_evict(&self) -> bool {
        evicts_alike(&self.node.configuration.current().config, &self.live.config)
            && !self.node.store.shutdown.is_asked()
            && !is_eviction_off(self.node, self.live)
    }

    fn goes_on(&self) -> bool {
        self.left_bytes > 0 && self.may_evict()
    }

    /// A space, drawn by its share of the data.
    fn draw_space(&self) -> Option<Arc<Space>> {
        let mut left = random::entropy_u64().checked_rem(self.engine.data_bytes())?;
        let mut spaces = self.engine.tier.used_spaces().into_iter();
        spaces.find(|space| left.checked_sub(space.data_bytes()).map(|rest| left = rest).is_none())
    }

    async fn evict_anywhere(&mut self) -> Result<(), LoadError> {
        // The only expiring key of a sample would go however much it is used. The index serves better where they are so rare.
        let candidates_min = if self.policy.is_volatile() { self.live.config.max_memory_samples as usize } else { 1 };
        let mut in_vain = 0;
        while let Some(space) = self.draw_space().filter(|_| self.goes_on() && in_vain < EMPTY_SAMPLES_MAX) {
            let (id, view, hash, before) = (space.id, self.engine.tier.view(), random::entropy_u64(), self.keys);
            let sample = blocking::run(move || space.sample(&*view, hash, SAMPLE_BYTES)).await?;
            self.evict_among(id, &sample, candidates_min).await?;
            in_vain = if self.keys > before { 0 } else { in_vain + 1 };
        }
        Ok(())
    }

    /// A random sample might have no key with an expiry, so these come from the index, the soonest first.
    async fn evict_soonest(&mut self) -> Result<(), LoadError> {
        let mut spaces: Vec<(Arc<Space>, Option<KeyRange>)> =
            self.engine.tier.used_spaces().into_iter().map(|space| (space, None)).collect();
        while let Some((space, from)) = spaces.pop().filter(|_| self.goes_on()) {
            let (view, read) = (self.engine.tier.view(), space.clone());
            let (sample, rest) = blocking::run(move || read.soonest(&*view, from)).await?;
            self.evict_among(space.id, &sample, 1).await?;
            spaces.splice(0..0, rest.map(|rest| (space, Some(rest))));
        }
        Ok(())
    }

    /// Evicts the share of the keys that `maxmemory-samples` gives. Evicts none if the policy allows fewer than `candidates_min`.
    async fn evict_among(&mut self, space: u64, sample: &[SampledKey], candidates_min: usize) -> Result<(), LoadError> {
        let (node, engine, live, layout) = (self.node, self.engine, self.live, &self.node.store.layout);
        let (mut terms, _) = node.store.eviction_terms(live, self.policy);
        // These samples come from the index of expiries, so each of their keys is among the best.
        if self.policy == EvictionPolicy::VolatileTtl {
            terms.samples = 1;
        }
        let victims = self.choose_victims(&terms, space, sample, candidates_min).await;
        let mut left: Vec<&NamedKey> = victims.iter().collect();
        let mut evict_resident = |held: &mut ShardHold<'_>, index: usize| {
            let Some(database) = held.get(index).database_with(space) else { return };
            left.retain(|name| {
                let key = name.key();
                if layout.shard_of(&key) != index || !self.may_evict() {
                    return true;
                }
                // The key may have lost its expiry meanwhile.
                let Some((_, bytes)) = terms.judge(held.get(index), database, &key) else { return true };
                let evicted = node.change_in_background(live, held, index, |shard, effects| {
                    terms.evict(shard, database, &key, effects)
                });
                if evicted.is_some() {
                    (self.left_bytes, self.keys) = (self.left_bytes.saturating_sub(bytes), self.keys + 1);
                    engine.is_full.store(false, Relaxed);
                }
                false
            });
        };
        fetch_for_removal(node, engine, (space, &victims), &mut evict_resident, || true).await.map(drop)
    }

    /// The most deserving keys of a sample, and no more than the round still has to free.
    async fn choose_victims(
        &self,
        terms: &Eviction<'_>,
        space: u64,
        sample: &[SampledKey],
        candidates_min: usize,
    ) -> Vec<NamedKey> {
        let (store, mut ranked) = (&self.node.store, Vec::new());
        let mut stint = Stint::new(&store.shards);
        for sampled in sample {
            let index = store.layout.shard_of(&sampled.name.key());
            let held = stint.hold(index).await;
            let shard = held.get(index);
            let verdict = shard.database_with(space).and_then(|database| terms.judge_sampled(shard, database, sampled));
            ranked.extend(verdict.map(|(rank, bytes)| (rank, bytes, &sampled.name)));
        }
        stint.end();
        if ranked.len() < candidates_min {
            return Vec::new();
        }
        ranked.sort_by_key(|(rank, ..)| std::cmp::Reverse(*rank));
        ranked.truncate(ranked.len().div_ceil(terms.samples.max(1)));
        let (mut victims, mut left_bytes) = (Vec::new(), self.left_bytes);
        for (_, bytes, name) in ranked {
            if left_bytes > 0 {
                victims.push(name.clone());
                left_bytes = left_bytes.saturating_sub(bytes);
            }
        }
        victims
    }
}
