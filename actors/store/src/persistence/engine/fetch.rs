//! Reads cold keys on other threads, with no shard held.
//!
//! Small values are read together. Large ones are read one by one, so that the caller can bound the memory that they take.

use super::{Loads, StorageEngine};
use crate::persistence::Store;
use crate::shards::ShardHold;
use crate::shards::stint::Stint;
use simurgh_engines::View;
use simurgh_kernel::blocking;
use simurgh_kernel::core;
use simurgh_kernel::sync::{Mutex, oneshot};
use simurgh_protocol::knobs::Knob;
use simurgh_storage::cold::{Fetch, Fetched, LoadError, Need};
use simurgh_storage::{Key, Shard};
use std::collections::BTreeMap;

/// One thread reads this many keys one after the other. Handing work to a thread costs as much as a few reads from a cache.
const KEYS_PER_THREAD: usize = 32;
const THREADS_MAX: usize = 8;
/// A thread leaves the rest of its keys unread once their values have this many bytes.
const BYTES_PER_THREAD: usize = 512 << 10;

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

/// Gets a shard with its index, while the keys that were fetched for it cannot be dropped.
pub type AfterFetch<'a> = &'a mut (dyn FnMut(&mut ShardHold<'_>, usize) + Send);

/// Reads a key, or leaves it unread.
type Reader = fn(Fetch, &dyn View) -> Option<Fetched>;

/// Lets clients take turns at loading a large value. Otherwise each of them would build a copy of its own.
#[derive(Default)]
pub(super) struct LoadTurns([Mutex<()>; 32]);

impl LoadTurns {
    fn of(&self, key: &Key<'_>) -> &Mutex<()> {
        &self.0[key.hash as usize % self.0.len()]
    }
}

/// Makes keys resident as far as that takes little memory. Each of their shards is then passed to `then`, still held.
///
/// Returns the ascending indexes of the keys that are left for [`fetch_one`], and the first error.
pub async fn fetch_small(
    store: &Store,
    engine: &StorageEngine,
    wanted: &[WantedKey<'_>],
    then: Option<AfterFetch<'_>>,
) -> (Vec<usize>, Result<(), LoadError>) {
    fetch_by(store, engine, wanted, Fetch::read_if_small, then).await
}

/// Makes a key of any size resident. Its shard is then passed to `then`, still held.
pub async fn fetch_one(
    store: &Store,
    engine: &StorageEngine,
    wanted: &WantedKey<'_>,
    then: AfterFetch<'_>,
) -> Result<(), LoadError> {
    let _turn = engine.load_turns.of(&wanted.key).lock().await;
    let read_whole: Reader = |fetch, view| Some(fetch.read(view));
    fetch_by(store, engine, std::slice::from_ref(wanted), read_whole, Some(then)).await.1
}

/// As [`fetch_one`], for a command: a large value joins its `loads`. After a failure, the command reads its key again and
/// reports the error.
pub async fn fetch_pinned(store: &Store, engine: &StorageEngine, wanted: &WantedKey<'_>, loads: &mut Loads) {
    let (index, mut stint, mut pin) = (store.layout.shard_of(&wanted.key), Stint::new(&store.shards), None);
    let shard = stint.hold(index).await.get(index);
    let bytes = wanted.home.number_in(shard).and_then(|number| shard.database(number).bytes_to_load(&wanted.key));
    stint.end();
    loads.reserve(bytes.unwrap_or(0)).await;
    let mut take_pin = |held: &mut ShardHold<'_>, index: usize| {
        let shard = held.get(index);
        pin = wanted.home.number_in(shard).and_then(|number| shard.database(number).pin(wanted.key.bytes));
    };
    let _ = fetch_one(store, engine, wanted, &mut take_pin).await;
    loads.keep(pin);
}

/// Returns the ascending indexes of the keys that were left unread, and the first error.
async fn fetch_by(
    store: &Store,
    engine: &StorageEngine,
    wanted: &[WantedKey<'_>],
    reader: Reader,
    mut then: Option<AfterFetch<'_>>,
) -> (Vec<usize>, Result<(), LoadError>) {
    let mut by_shard: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
    for (place, it) in wanted.iter().enumerate() {
        by_shard.entry(store.layout.shard_of(&it.key)).or_default().push(place);
    }
    let (mut fetches, mut places) = (Vec::new(), Vec::new());
    let mut stint = Stint::new(&store.shards);
    for (&index, of_shard) in &by_shard {
        let held = stint.hold(index).await;
        let shard = held.get(index);
        for &place in of_shard {
            let WantedKey { home, key, need } = &wanted[place];
            let Some(number) = home.number_in(shard).filter(|number| !shard.database(*number).is_resident(key, *need))
            else {
                continue;
            };
            shard.database_mut(number).trim_absent_keys();
            if let Some(fetch) = shard.database_mut(number).begin_fetch(key, *need) {
                fetches.push(fetch);
                places.push(place);
            }
        }
    }
    stint.end();
    let results = read(engine, fetches, reader).await;
    let mut unread: Vec<usize> =
        places.into_iter().zip(&results).filter_map(|(place, result)| result.is_none().then_some(place)).collect();
    unread.sort_unstable();
    let (mut fetched, mut outcome) = (results.into_iter().flatten().peekable(), Ok(()));
    for &index in by_shard.keys() {
        let is_here = |next: &Fetched| store.layout.shard_of_hash(next.hash()) == index;
        if then.is_none() && !fetched.peek().is_some_and(is_here) {
            continue;
        }
        let held = stint.hold(index).await;
        while let Some(next) = fetched.next_if(is_here) {
            outcome = outcome.and(held.get(index).install(next));
        }
        store.memory.publish(held.get(index));
        then.iter_mut().for_each(|then| then(held, index));
    }
    (unread, outcome)
}

/// The results are in the order of the fetches.
async fn read(engine: &StorageEngine, mut fetches: Vec<Fetch>, reader: Reader) -> Vec<Option<Fetched>> {
    if fetches.is_empty() {
        return Vec::new();
    }
    let read_all = |fetches: Vec<Fetch>| {
        let view = engine.tier.view();
        blocking::read(move || read_share(fetches, &*view, reader))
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

/// The work of one thread. It always tries its first key.
fn read_share(fetches: Vec<Fetch>, view: &dyn View, reader: Reader) -> Vec<Option<Fetched>> {
    let mut bytes = 0;
    let read_next = |fetch: Fetch| {
        let fetched = (bytes < Knob::CheckpointBytes.or(BYTES_PER_THREAD)).then(|| reader(fetch, view))??;
        bytes += fetched.head_bytes();
        Some(fetched)
    };
    fetches.into_iter().map(read_next).collect()
}
