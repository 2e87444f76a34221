//! Keeps the data of a storage engine within `engine-max-size`. Keys are ranked by their heads, and only the victims are fetched.

use super::cold_removal::fetch_for_removal;
use simurgh_engines::KeyRange;
use simurgh_kernel::{blocking, random};
use simurgh_node::Node;
use simurgh_protocol::config::MaxMemoryPolicy;
use simurgh_storage::cold::{LoadError, SampledKey, Space};
use simurgh_store::configuration::ActiveSettings;
use simurgh_store::news::Topic;
use simurgh_store::persistence::engine::StorageEngine;
use simurgh_store::shard::ShardMessage;
use simurgh_store::shard::cold::{ColdEviction, may_evict_cold};
use simurgh_store::shard::eviction::is_eviction_off;
use std::sync::Arc;

/// The bytes of heads in one sample.
const SAMPLE_BYTES: usize = 64 << 10;
/// Eviction gives up after this many samples in a row without a key that may go.
const EMPTY_SAMPLES_MAX: usize = 32;
/// It frees this share of the limit beyond what it must, because each round costs a checkpoint.
const MARGIN_SHARE: u64 = 32;

/// Makes a round of eviction if the data is too large, and notes whether writes must be refused.
pub(super) async fn keep_size(node: &Arc<Node>, engine: &StorageEngine) -> Result<(), LoadError> {
    let live = node.configuration().current();
    if !engine.review_size(&live.config) {
        return Ok(());
    }
    // Eviction may help as soon as a pause ends or a replica is promoted.
    if is_eviction_off(&node.store().shards().context, &live) {
        engine.trust_eviction();
        return Ok(());
    }
    node.store().idleness().note_work();
    engine.begin_eviction();
    let policy = live.config.max_memory_policy;
    let mut round = EvictionRound { node, engine, live: &live, policy, left_bytes: 0, keys: 0 };
    let outcome = round.run().await;
    engine.end_eviction(&live.config, round.keys == 0 && round.may_evict());
    node.store().news().announce(Topic::Engine);
    outcome
}

/// Evicts keys between two checkpoints.
struct EvictionRound<'a> {
    node: &'a Arc<Node>,
    engine: &'a StorageEngine,
    live: &'a ActiveSettings,
    policy: MaxMemoryPolicy,
    left_bytes: u64,
    keys: u64,
}

impl EvictionRound<'_> {
    async fn run(&mut self) -> Result<(), LoadError> {
        let max = self.live.config.engine_max_bytes;
        let Some(bytes) = self.measure().await.filter(|bytes| *bytes > max) else { return Ok(()) };
        self.left_bytes = bytes - max + max / MARGIN_SHARE;
        // The index of due keys cannot tell, because it also lists hashes with expiring fields.
        if self.policy.is_volatile() && !self.node.store().shards().suspend().await.survey().has_expiring_keys {
            return Ok(());
        }
        if self.policy != MaxMemoryPolicy::VolatileTtl {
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
        let store = self.node.store();
        let is_outdated = self.engine.tier.backlog().keys > 0 || store.snapshots().status().checkpoint.is_some();
        if self.engine.is_failing() || (is_outdated && !store.checkpoint_if_allowed().await) {
            return None;
        }
        Some(self.engine.data_bytes())
    }

    fn may_evict(&self) -> bool {
        may_evict_cold(&self.node.store().shards().context, self.live)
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
        let store = self.node.store();
        let mut eviction = ColdEviction::new(&store.shards().context, self.live, space, sample);
        store.shards().ask(&eviction.places.shards(), ShardMessage::RankCold(&mut eviction)).await;
        let victims = eviction.choose_victims(store.layout(), candidates_min, self.left_bytes);
        let outcome =
            fetch_for_removal(self.node, self.engine, space, &victims, ShardMessage::EvictCold(&mut eviction), || true)
                .await;
        self.left_bytes = self.left_bytes.saturating_sub(eviction.freed_bytes);
        self.keys += eviction.evicted_keys;
        if eviction.evicted_keys > 0 {
            self.engine.trust_eviction();
        }
        outcome.map(drop)
    }
}
