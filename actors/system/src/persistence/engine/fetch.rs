//! Reads cold keys on other threads, with no shard held.

use super::StorageEngine;
use crate::persistence::Store;
use crate::shards::{ShardHold, hold_set};
use simurgh_engines::View;
use simurgh_kernel::blocking;
use simurgh_kernel::core::{self, AbortOnUnwind};
use simurgh_kernel::sync::{Mutex, oneshot};
use simurgh_protocol::ShardSet;
use simurgh_storage::Key;
use simurgh_storage::cold::{Fetch, Fetched, LoadError, Need, ValuePin};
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

/// Reads a key, or gives its fetch back.
type Reader = fn(Fetch, &dyn View) -> Result<Fetched, Box<Fetch>>;

/// Lets clients take turns at loading a large value. Otherwise each of them would build a copy of its own.
#[derive(Default)]
pub(super) struct LoadTurns([Mutex<()>; 32]);

impl LoadTurns {
    fn of(&self, key: &Key<'_>) -> &Mutex<()> {
        &self.0[key.hash as usize % self.0.len()]
    }
}

/// Makes the keys of commands resident, and returns the pins of their large values. After a failure, a command reads its key
/// again and reports the error.
pub(crate) async fn fetch_ahead(store: &Store, engine: &StorageEngine, wanted: &[WantedKey<'_>]) -> Vec<ValuePin> {
    let (large, _) = fetch_by(store, engine, wanted, Fetch::read_if_small, None).await;
    let mut pins = Vec::new();
    for (key, space, need) in large.iter().map(Fetch::wanted) {
        let _turn = engine.load_turns.of(&key).lock().await;
        let mut pin = |held: &mut ShardHold<'_>, index: usize| {
            let shard = held.get(index);
            pins.extend(shard.database_with(space).and_then(|number| shard.database(number).pin(key.bytes)));
        };
        let _ = fetch(store, engine, &[WantedKey { home: KeyHome::Space(space), key, need }], &mut pin).await;
    }
    pins
}

/// Makes the keys resident. Each of their shards is then passed to `then`, still held. Returns the first error.
pub(crate) async fn fetch(
    store: &Store,
    engine: &StorageEngine,
    wanted: &[WantedKey<'_>],
    then: AfterFetch<'_>,
) -> Result<(), LoadError> {
    let (_, outcome) = fetch_by(store, engine, wanted, |fetch, view| Ok(fetch.read(view)), Some(then)).await;
    outcome
}

/// Returns the fetches that `reader` has given back, and the first error.
async fn fetch_by(
    store: &Store,
    engine: &StorageEngine,
    wanted: &[WantedKey<'_>],
    reader: Reader,
    mut then: Option<AfterFetch<'_>>,
) -> (Vec<Fetch>, Result<(), LoadError>) {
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
    let (mut fetched, mut unread) = (Vec::with_capacity(fetches.len()), Vec::new());
    for result in read(engine, fetches, reader).await {
        match result {
            Ok(done) => fetched.push(done),
            Err(fetch) => unread.push(*fetch),
        }
    }
    let (mut fetched, mut outcome) = (fetched.into_iter().peekable(), Ok(()));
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
    (unread, outcome)
}

/// The results are in the order of the fetches.
async fn read(engine: &StorageEngine, mut fetches: Vec<Fetch>, reader: Reader) -> Vec<Result<Fetched, Box<Fetch>>> {
    if fetches.is_empty() {
        return Vec::new();
    }
    let read_all = |fetches: Vec<Fetch>| {
        let view = engine.tier.view();
        blocking::read(move || fetches.into_iter().map(|fetch| reader(fetch, &*view)).collect::<Vec<_>>())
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
