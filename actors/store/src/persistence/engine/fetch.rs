//! Reads cold keys on other threads, with no shard held.
//!
//! Small values are read together. Large ones are read one by one, so that the caller can bound the memory that they take.

use super::{Loads, StorageEngine};
use crate::persistence::Store;
use crate::shard::ShardMessage;
use crate::shard::cold::{ColdFetch, FailedRead, PlacesByShard, WantedKey};
use simurgh_engines::View;
use simurgh_kernel::sync::{Mutex, oneshot};
use simurgh_kernel::{blocking, core};
use simurgh_protocol::knobs::Knob;
use simurgh_storage::cold::{Fetch, Fetched};
use std::collections::VecDeque;
use std::sync::atomic::Ordering::Relaxed;

/// One thread reads this many keys one after the other. Handing work to a thread costs as much as a few reads from a cache.
const KEYS_PER_THREAD: usize = 32;
const THREADS_MAX: usize = 8;
/// A thread leaves the rest of its keys unread once their values have this many bytes.
const BYTES_PER_THREAD: usize = 512 << 10;

/// The keys of a client's later requests may take this share of `maxmemory`. More would leave memory before their turn.
const AHEAD_SHARE: u64 = 16;

/// Reads a key, or leaves it unread.
type Reader = fn(Fetch, &dyn View) -> Option<Fetched>;

/// Lets clients take turns at loading a large value. Otherwise each of them would build a copy of its own.
pub(super) type LoadTurns = [Mutex<()>; 32];

impl StorageEngine {
    /// How many keys a client may fetch for its later requests, if they are as large as the last ones that were fetched.
    pub fn keys_ahead_max(&self) -> usize {
        let bytes_max = Some(self.tier.limits().memory_max / AHEAD_SHARE).filter(|bytes| *bytes > 0);
        let keys = bytes_max.and_then(|bytes| bytes.checked_div(self.fetched_key_bytes.load(Relaxed)));
        keys.map_or(usize::MAX, |keys| keys as usize)
    }
}

/// Makes keys resident as far as that takes little memory. Each of their shards handles `then` before anything can be dropped.
///
/// Returns the ascending indexes of the keys that are left for [`fetch_one`], and the reads that have failed.
pub async fn fetch_small(
    store: &Store,
    engine: &StorageEngine,
    wanted: &[WantedKey<'_>],
    then: Option<&mut ShardMessage<'_, '_>>,
) -> (Vec<usize>, Vec<FailedRead>) {
    fetch_by(store, engine, wanted, Fetch::read_if_small, then).await
}

/// Makes a key of any size resident. Its shard handles `then` before anything can be dropped.
pub async fn fetch_one(
    store: &Store,
    engine: &StorageEngine,
    wanted: &WantedKey<'_>,
    then: &mut ShardMessage<'_, '_>,
) -> Vec<FailedRead> {
    let _turn = engine.load_turns[wanted.key.hash as usize % engine.load_turns.len()].lock().await;
    let read_whole: Reader = |fetch, view| Some(fetch.read(view));
    fetch_by(store, engine, std::slice::from_ref(wanted), read_whole, Some(then)).await.1
}

/// As [`fetch_one`], for a command: a large value joins its `loads`. After a failure, the command reads its key again and
/// reports the error.
pub async fn fetch_pinned(store: &Store, engine: &StorageEngine, wanted: &WantedKey<'_>, loads: &mut Loads) {
    let mut bytes = 0;
    store.shards.ask(&[store.layout.shard_of(&wanted.key)], ShardMessage::Weigh(wanted, &mut bytes)).await;
    loads.reserve(bytes).await;
    let mut pin = None;
    fetch_one(store, engine, wanted, &mut ShardMessage::Pin(wanted, &mut pin)).await;
    loads.keep(pin);
}

/// Returns the ascending indexes of the keys that were left unread, and the reads that have failed.
async fn fetch_by(
    store: &Store,
    engine: &StorageEngine,
    wanted: &[WantedKey<'_>],
    reader: Reader,
    then: Option<&mut ShardMessage<'_, '_>>,
) -> (Vec<usize>, Vec<FailedRead>) {
    let places = PlacesByShard::new(&store.layout, wanted.iter().map(|wanted| wanted.key));
    let mut shards = places.shards();
    let mut fetch = ColdFetch { wanted, places, reads: Vec::new(), fetched: VecDeque::new(), failures: Vec::new() };
    store.shards.ask(&shards, ShardMessage::Fetch(&mut fetch)).await;
    let (places, fetches): (Vec<_>, Vec<_>) = std::mem::take(&mut fetch.reads).into_iter().unzip();
    let results = read(engine, fetches, reader).await;
    let mut unread: Vec<usize> =
        places.into_iter().zip(&results).filter_map(|(place, result)| result.is_none().then_some(place)).collect();
    unread.sort_unstable();
    fetch.fetched = results.into_iter().flatten().collect();
    if let Some(mean) = fetch.fetched.iter().map(Fetched::head_bytes).sum::<usize>().checked_div(fetch.fetched.len()) {
        engine.fetched_key_bytes.store(mean as u64, Relaxed);
    }
    if then.is_none() {
        shards = fetch.fetched.iter().map(|fetched| store.layout.shard_of_hash(fetched.hash())).collect();
        shards.dedup();
    }
    store.shards.ask_both(&shards, ShardMessage::Install(&mut fetch), then).await;
    (unread, fetch.failures)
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
