//! The timer of a node with a storage engine: removes cold keys that are due, and keeps the data within `engine-max-size`.
//!
//! It fetches such keys, and then removes them as the other timer does, with their records and events.

use super::cron::{expire_producers_step, expire_step};
use crate::configuration::Live;
use crate::execution::eviction::{is_eviction_off, make_room};
use crate::node::Node;
use crate::persistence::engine::{KeyHome, StorageEngine, WantedKey, fetch};
use crate::shards::{ShardHold, hold_set};
use simurgh_engines::KeyRange;
use simurgh_kernel::actor::{Actor, ActorProcessingErr, ActorRef};
use simurgh_kernel::core::AbortOnUnwind;
use simurgh_kernel::{blocking, random, time};
use simurgh_protocol::ShardSet;
use simurgh_storage::cold::{DueKeys, LoadError, NamedKey, Need, Space};
use simurgh_storage::eviction::{Eviction, EvictionPolicy};
use std::sync::Arc;
use std::sync::atomic::Ordering::{Acquire, Relaxed};
use std::time::Duration;

const TICK: Duration = Duration::from_millis(100);
/// The pause after a failed read.
const REST: Duration = Duration::from_secs(1);
/// The bytes of heads in one sample.
const SAMPLE_BYTES: usize = 64 << 10;
/// Eviction gives up after this many samples in a row without a key that may go.
const EMPTY_SAMPLES_MAX: usize = 32;
/// It frees this share of the limit beyond what it must, because each round costs a checkpoint.
const MARGIN_SHARE: u64 = 32;

pub(super) struct ColdTimer;

pub(super) struct ColdTick;

impl Actor for ColdTimer {
    type Msg = ColdTick;
    type State = Arc<Node>;
    type Arguments = Arc<Node>;

    async fn pre_start(&self, myself: ActorRef<ColdTick>, node: Arc<Node>) -> Result<Arc<Node>, ActorProcessingErr> {
        myself.cast(ColdTick)?;
        Ok(node)
    }

    async fn handle(
        &self,
        myself: ActorRef<ColdTick>,
        _: ColdTick,
        node: &mut Arc<Node>,
    ) -> Result<(), ActorProcessingErr> {
        time::sleep(TICK).await;
        let Some(engine) = &node.store.engine else { return Ok(()) };
        // DEBUG changes limits too, without CONFIG SET.
        engine.follow(&node.configuration.current().config);
        if !node.store.shutdown.is_asked() && !node.debug.cron_paused.load(Relaxed) {
            let outcome = expire(node, engine).await.and(keep_size(node, engine).await);
            if let Err(error) = outcome {
                tracing::warn!("Cold keys cannot be expired or evicted for now: {error}");
                time::sleep(REST).await;
            }
        }
        Ok(myself.cast(ColdTick)?)
    }
}

fn heads<'a>(space: u64, names: &'a [NamedKey]) -> Vec<WantedKey<'a>> {
    names.iter().map(|name| WantedKey { home: KeyHome::Space(space), key: name.key(), need: Need::Head }).collect()
}

fn may_expire(node: &Node, engine: &StorageEngine) -> bool {
    let (store, live) = (&node.store, node.configuration.current());
    let is_paused = node.debug.expiry_paused.load(Relaxed) || store.pause.is_active() || live.config.import_mode;
    let is_serving = !store.loading.is_loading.load(Acquire) && !store.shutdown.is_asked();
    is_serving && !is_paused && !store.replication.is_replica() && !engine.is_behind(&live.config)
}

async fn expire(node: &Node, engine: &StorageEngine) -> Result<(), LoadError> {
    for space in engine.tier.used_spaces() {
        let (id, now_ms) = (space.id, time::wall_ms());
        let mut pass = DueKeys::begin(space, now_ms);
        while let Some(mut due) = pass.take().filter(|_| may_expire(node, engine)) {
            let tier = engine.tier.clone();
            let (names, due) = blocking::run(move || (due.step(&tier, now_ms), due)).await;
            let names = names?;
            let mut remove_due = |held: &mut ShardHold<'_>, index: usize| {
                while expire_step(node, held, index) || expire_producers_step(node, held, index) {}
            };
            match fetch(&node.store, engine, &heads(id, &names), &mut remove_due).await {
                // A value beyond `maxmemory` must not hold up the keys behind it.
                Ok(()) | Err(LoadError::TooLarge(_)) => {}
                Err(error @ LoadError::Engine(_)) => return Err(error),
            }
            make_room(node, &node.configuration.current());
            pass = (!names.is_empty()).then_some(due);
        }
    }
    Ok(())
}

async fn keep_size(node: &Node, engine: &StorageEngine) -> Result<(), LoadError> {
    let live = node.configuration.current();
    let (max, bytes) = (live.config.engine_max_bytes, engine.data_bytes());
    let is_over = max > 0 && bytes > max;
    let policy = EvictionPolicy::parse(live.config.max_memory_policy.name()).unwrap_or_default();
    if !is_over || policy == EvictionPolicy::NoEviction || live.config.import_mode || is_eviction_off(node, &live) {
        engine.is_full.store(is_over, Relaxed);
        return Ok(());
    }
    engine.review_size(&live.config);
    engine.is_evicting.store(true, Relaxed);
    let mut round = EvictionRound { node, engine, live: &live, policy, left_bytes: 0, keys: 0 };
    let outcome = round.run().await;
    engine.is_full.store(round.keys == 0 && round.has_current_terms() && engine.data_bytes() > max, Relaxed);
    engine.is_evicting.store(false, Relaxed);
    outcome
}

/// Evicts keys between two checkpoints.
struct EvictionRound<'a> {
    node: &'a Node,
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
        if !self.policy.is_volatile()
            || (self.policy != EvictionPolicy::VolatileTtl && self.has_expiring_keys().await?)
        {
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
        if self.engine.is_failing() || (is_outdated && !store.checkpoint().await) {
            return None;
        }
        Some(self.engine.data_bytes())
    }

    async fn has_expiring_keys(&self) -> Result<bool, LoadError> {
        for space in self.engine.tier.used_spaces() {
            let view = self.engine.tier.view();
            let (names, _) = blocking::run(move || space.soonest(&*view, None)).await?;
            if !names.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// False once CONFIG SET has changed the limit or the policy.
    fn has_current_terms(&self) -> bool {
        let terms_of = |live: &Live| (live.config.engine_max_bytes, live.config.max_memory_policy);
        terms_of(&self.node.configuration.current()) == terms_of(self.live)
    }

    fn goes_on(&self) -> bool {
        self.left_bytes > 0
            && self.has_current_terms()
            && !self.node.store.shutdown.is_asked()
            && !is_eviction_off(self.node, self.live)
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
            let names = blocking::run(move || space.sample(&*view, hash, SAMPLE_BYTES)).await?;
            self.evict_among(id, &names, candidates_min).await?;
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
            let (names, rest) = blocking::run(move || read.soonest(&*view, from)).await?;
            self.evict_among(space.id, &names, 1).await?;
            spaces.splice(0..0, rest.map(|rest| (space, Some(rest))));
        }
        Ok(())
    }

    /// Evicts the share of the keys that `maxmemory-samples` gives, the most deserving first. Evicts none if the policy allows
    /// fewer than `candidates_min` of them.
    async fn evict_among(&mut self, space: u64, names: &[NamedKey], candidates_min: usize) -> Result<(), LoadError> {
        let (node, live, layout) = (self.node, self.live, &self.node.store.layout);
        let terms = Eviction {
            policy: self.policy,
            samples: if self.policy == EvictionPolicy::VolatileTtl {
                1
            } else {
                live.config.max_memory_samples as usize
            },
            access: live.storage.access,
            now_ms: time::wall_ms(),
            hasher: &layout.hasher,
            events: live.storage.events,
        };
        let mut ranked = Vec::new();
        let mut judge = |held: &mut ShardHold<'_>, index: usize| {
            let shard = held.get(index);
            let Some(database) = shard.database_with(space) else { return };
            for name in names.iter().filter(|name| layout.shard_of(&name.key()) == index) {
                ranked
                    .extend(terms.judge(shard, database, &name.key()).map(|(rank, bytes)| (rank, bytes, name.clone())));
            }
        };
        let outcome = fetch(&node.store, self.engine, &heads(space, names), &mut judge).await;
        if let Err(error @ LoadError::Engine(_)) = outcome {
            return Err(error);
        }
        if ranked.len() < candidates_min {
            ranked.clear();
        }
        ranked.sort_by_key(|(rank, ..)| std::cmp::Reverse(*rank));
        ranked.truncate(ranked.len().div_ceil(terms.samples.max(1)));
        for (_, bytes, name) in ranked {
            let index = layout.shard_of(&name.key());
            let mut held = hold_set(&node.store.shards, ShardSet::one(index)).await;
            let _guard = AbortOnUnwind::new();
            let Some(database) = held.get(index).database_with(space).filter(|_| self.goes_on()) else { break };
            let evicted = node.change_in_background(live, &mut held, index, |shard, effects| {
                // The key may have lost its expiry meanwhile.
                terms
                    .judge(shard, database, &name.key())
                    .and_then(|_| terms.evict(shard, database, &name.key(), effects))
            });
            if evicted.is_some() {
                (self.left_bytes, self.keys) = (self.left_bytes.saturating_sub(bytes), self.keys + 1);
            }
        }
        make_room(node, live);
        Ok(())
    }
}
