//! Reads cold keys on other threads, with no shard held.

use super::StorageEngine;
use crate::persistence::Store;
use crate::shards::{ShardHold, hold_set};
use simurgh_kernel::blocking;
use simurgh_kernel::core::{self, AbortOnUnwind};
use simurgh_kernel::sync::oneshot;
use simurgh_protocol::ShardSet;
use simurgh_storage::Key;
use simurgh_storage::cold::{Fetch, Fetched, LoadError, Need};
use std::collections::BTreeMap;

/// One thread reads this many keys one after the other. Handing work to a thread costs as much as a few reads from a cache.
const KEYS_PER_THREAD: usize = 32;
const THREADS_MAX: usize = 8;

/// The database of a key.
#[derive(Clone, Copy, Debug)]
pub(crate) enum KeyHome {
    Number(usize),
    /// Whichever has this space by now.
    Space(u64),
}

/// A key that may be cold.
#[derive(Debug)]
pub(crate) struct WantedKey<'a> {
    pub home: KeyHome,
    pub key: Key<'a>,
    pub need: Need,
}

/// Gets a shard with its index, while the keys that were fetched for it cannot be dropped.
type AfterFetch<'a> = &'a mut (dyn FnMut(&mut ShardHold<'_>, usize) + Send);

/// Makes the keys resident. Each of their shards is then passed to `then`, still held. Returns the first error.
pub(crate) async fn fetch(
    store: &Store,
    engine: &StorageEngine,
    wanted: &[WantedKey<'_>],
    mut then: Option<AfterFetch<'_>>,
) -> Result<(), LoadError> {
    let mut by_shard: BTreeMap<usize, Vec<&WantedKey<'_>>> = BTreeMap::new();
    wanted.iter().for_each(|it| by_shard.entry(store.layout.shard_of(&it.key)).or_default().push(it));
    let mut fetches = Vec::new();
    for (&index, keys) in &by_shard {
        let mut held = hold_set(&store.shards, ShardSet::one(index)).await;
        let (_guard, shard) = (AbortOnUnwind::new(), held.get(index));
        for WantedKey { home, key, need } in keys {
            let number = match *home {
                KeyHome::Number(number) => Some(number),
                KeyHome::Space(space) => shard.database_with(space),
            };
            let Some(number) = number.filter(|number| !shard.database(*number).is_resident(key, *need)) else {
                continue;
            };
            shard.database_mut(number).trim_absent_keys();
            fetches.extend(shard.database_mut(number).begin_fetch(key, *need));
        }
    }
    let (mut fetched, mut outcome) = (read(engine, fetches).await.into_iter().peekable(), Ok(()));
    for &index in by_shard.keys() {
        let is_here = |next: &Fetched| store.layout.shard_of_hash(next.hash()) == index;
        if then.is_none() && !fetched.peek().is_some_and(is_here) {
            continue;
        }
        let mut held = hold_set(&store.shards, ShardSet::one(index)).await;
        let _guard = AbortOnUnwind::new();
        while let Some(next) = fetched.next_if(is_here) {
            outcome = outcome.and(held.get(index).install(next));
        }
        store.memory.publish(held.get(index));
        then.iter_mut().for_each(|then| then(&mut held, index));
    }
    outcome
}

/// The results are in the order of the fetches.
async fn read(engine: &StorageEngine, mut fetches: Vec<Fetch>) -> Vec<Fetched> {
    if fetches.is_empty() {
        return Vec::new();
    }
    let read_all = |fetches: Vec<Fetch>| {
        let view = engine.tier.view();
        blocking::read(move || fetches.into_iter().map(|fetch| fetch.read(&*view)).collect::<Vec<_>>())
    };
    let (share, mut others) = (fetches.len().div_ceil(THREADS_MAX).max(KEYS_PER_THREAD), Vec::new());
    while fetches.len() > share {
        let (reading, (sender, receiver)) = (read_all(fetches.split_off(fetches.len() - share)), oneshot::channel());
        // The receiver is gone if the client is.
        core::spawn(async move { drop(sender.send(reading.await)) });
        others.push(receiver);
    }
    let mut fetched = read_all(fetches).await;
    for other in others.into_iter().rev() {
        fetched.extend(other.await.unwrap_or_default());
    }
    fetched
}
