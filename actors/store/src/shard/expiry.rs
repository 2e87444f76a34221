//! Active expiry: when it may run, how long a round lasts, and what a shard does in it. The timer begins the rounds.

use super::context::ShardContext;
use super::{Effort, ShardMailbox, ShardMessage};
use crate::control::idleness::HORIZON_MS;
use crate::shard::local_expiries::LocalKey;
use simurgh_kernel::{core, time};
use simurgh_protocol::knobs::Knob;
use simurgh_storage::cold::Need;
use simurgh_storage::expiry::remove_expired;
use simurgh_storage::{Shard, Shards};
use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// Keys or hash fields to expire before the shard is released.
const EXPIRE_STEP: usize = 64;
/// Each shard gets so many steps in a round, even after the round's time is up.
const EXPIRE_STEPS_MIN: usize = 16;
/// The time of all rounds in a second, times `active-expire-effort`.
const EXPIRE_NS_PER_SECOND: u64 = 500_000_000;
/// Steps for the producers' records of one shard in one second.
const PRODUCER_STEPS: usize = 1024;
/// A replica's own keys in one step. A round ends after `LOCAL_STEPS`, or once a step finds less than a quarter of its keys gone.
const LOCAL_STEP_KEYS: usize = 256;
const LOCAL_STEPS: usize = 64;

/// Whether a timer may remove expired keys now.
pub fn is_allowed(cx: &ShardContext) -> bool {
    cx.pause.check_lease();
    !cx.debug.expiry_paused.load(Relaxed) && !cx.pause.stops_expiry() && !cx.configuration.current().config.import_mode
}

/// Removes expired keys from every shard. Time bounds a round, so its pace does not depend on the number of shards.
pub async fn round(shards: &Arc<ShardMailbox>, local_cursor: &mut Option<LocalKey>) {
    let cx = &shards.context;
    if !is_allowed(cx) {
        return;
    }
    round_of_local_keys(shards, local_cursor).await;
    let config = &cx.configuration.current().config;
    let round_ns = EXPIRE_NS_PER_SECOND * u64::from(config.active_expire_effort) / u64::from(config.hz.max(1));
    let effort = Effort { steps: EXPIRE_STEPS_MIN, until_ns: time::monotonic_ns() + round_ns };
    let mut nanos = 0;
    for index in 0..cx.layout.shards {
        nanos += shards.tell(index, ShardMessage::Expire, effort).await;
    }
    cx.stats.note_latency(&cx.configuration, "expire-cycle", nanos);
}

/// Removes the expired records of streams' producers. Nothing is logged for that, so a replica does it too.
pub async fn round_of_producers(shards: &Arc<ShardMailbox>) {
    for index in 0..shards.context.layout.shards {
        shards.tell(index, ShardMessage::ExpireProducers, Effort::steps(PRODUCER_STEPS)).await;
    }
}

/// Goes over the keys after `cursor` that clients have written on this replica. The primary sends no DEL for them.
async fn round_of_local_keys(shards: &Arc<ShardMailbox>, cursor: &mut Option<LocalKey>) {
    let ShardContext { layout, local_expiries, .. } = &shards.context;
    let step = Knob::LocalExpiryStep.or(LOCAL_STEP_KEYS);
    for _ in 0..LOCAL_STEPS {
        let after = (cursor.take().map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded);
        let keys: Vec<_> = local_expiries.all().range(after).take(step).map(|(key, _)| key.clone()).collect();
        *cursor = keys.get(step - 1).cloned();
        let mut by_shard: BTreeMap<usize, Vec<LocalKey>> = BTreeMap::new();
        for key in &keys {
            by_shard.entry(layout.shard_of(&layout.hasher.key(&key.name))).or_default().push(key.clone());
        }
        for (index, keys) in by_shard {
            shards.tell(index, ShardMessage::ExpireLocal(keys), Effort::steps(1)).await;
        }
        if keys.iter().filter(|key| !local_expiries.all().contains_key(key)).count() < step / 4 {
            return;
        }
        core::yield_now().await;
    }
}

/// Returns whether more is due.
pub(super) fn remove_due(cx: &ShardContext, shards: &mut dyn Shards, index: usize) -> bool {
    // A pause or a new role may have begun since the last step.
    if cx.replication.is_replica() || cx.pause.stops_expiry() {
        return false;
    }
    let shard = shards.shard(index);
    let expiries = [shard.databases.next_key_expiry(), shard.databases.next_field_expiry()];
    let left_ms = expiries.iter().flatten().map(|(at, _)| at.saturating_sub(time::wall_ms())).min();
    if let Some(left_ms @ ..=HORIZON_MS) = left_ms {
        cx.idleness.note_work();
        if left_ms <= 0 {
            cx.memory.background_frees.fetch_add(1, Relaxed);
        }
    } else if !cx.indexes.is_fed() {
        cx.memory.publish(shard);
        return false;
    }
    let live = cx.configuration.current();
    let (now_ms, hasher, events) = (time::wall_ms(), &cx.layout.hasher, live.storage.events);
    cx.change(&live, shards, index, |shard, effects| {
        let step = Knob::ExpiryStep.or(EXPIRE_STEP);
        let are_keys_due = simurgh_storage::expiry::expire_cycle(shard, now_ms, step, events, effects);
        let are_fields_due = simurgh_storage::hash::expire_fields(shard, hasher, now_ms, step, events, effects);
        are_keys_due || are_fields_due
    })
}

/// Returns whether more is due.
pub(super) fn remove_producers(cx: &ShardContext, shard: &mut Shard) -> bool {
    let step = Knob::ExpiryStep.or(EXPIRE_STEP);
    let is_more_due = simurgh_storage::expire_producers(shard, &cx.layout.hasher, time::wall_ms(), step);
    cx.memory.publish(shard);
    is_more_due
}

pub(super) fn remove_all_due(cx: &ShardContext, shards: &mut dyn Shards, index: usize) {
    while remove_due(cx, shards, index) || remove_producers(cx, shards.shard(index)) {}
}

/// Returns the number of keys that it has removed from all shards.
pub(super) fn remove_loaded(cx: &ShardContext, shards: &mut dyn Shards) -> u64 {
    let remove = |index| {
        let before = shards.shard(index).stats.expired;
        while remove_due(cx, shards, index) {}
        shards.shard(index).stats.expired - before
    };
    (0..cx.layout.shards).map(remove).sum()
}

/// A key that has another expiry than the noted one was written by the primary, which will delete it.
pub(super) fn remove_local(cx: &ShardContext, shards: &mut dyn Shards, index: usize, local: &LocalKey) {
    let key = cx.layout.hasher.key(&local.name);
    let database = shards.shard(index).database_mut(local.database);
    if cx.pause.stops_expiry() || database.load(&key, Need::Head).is_err() {
        return;
    }
    let noted = cx.local_expiries.all().get(local).copied().filter(|_| cx.replication.is_replica());
    let stored = database.get(&key).and_then(|entry| entry.expires_at());
    if let Some(at) = noted.filter(|_| noted == stored) {
        if at > time::wall_ms() {
            return;
        }
        let live = cx.configuration.current();
        cx.change(&live, shards, index, |shard, effects| {
            remove_expired(shard, effects, live.storage.events, local.database, &key);
        });
    }
    cx.local_expiries.note(local.clone(), None);
}
