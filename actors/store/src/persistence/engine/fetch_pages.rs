//! Reads the pages that requests need on another thread, with no shard held.
//!
//! A page may lead to more, so this takes rounds. A page that fails or comes too late is read again by its command, which reports that.

use super::{Loads, StorageEngine};
use crate::persistence::Store;
use crate::shard::ShardMessage;
use crate::shard::cold::{KeyHome, WantedKey};
use crate::shard::pages::{PageRead, PageRound, WantedPages};
use simurgh_kernel::blocking;
use simurgh_protocol::config::Config;
use simurgh_storage::cold::Need;
use simurgh_storage::pages::PageTerms;

/// Writers may move the wanted elements faster than their pages arrive.
const ROUNDS_MAX: usize = 64;

/// The keys of some requests, and those among them that may need pages.
#[derive(Default)]
pub struct WantedValues<'a> {
    pub keys: Vec<WantedKey<'a>>,
    pub pages: Vec<WantedPages<'a>>,
    /// How many of the keys belong to the first request.
    pub own_keys: usize,
}

impl<'a> WantedValues<'a> {
    pub fn add(&mut self, wanted: WantedPages<'a>, need: Need) {
        self.keys.push(WantedKey { home: KeyHome::Number(wanted.database), key: wanted.key, need });
        if need != Need::Head {
            self.pages.push(wanted);
        }
    }
}

/// The time and the settings for a request that is about to run.
pub fn page_terms(config: &Config, is_repeating: bool) -> PageTerms {
    PageTerms {
        takes_any_size: is_repeating,
        now_ms: simurgh_kernel::time::wall_ms(),
        is_repeating,
        node_entries: config.packing.stream_node_entries,
    }
}

/// Brings pages into memory, for those keys that are there already.
pub async fn fetch_pages(store: &Store, engine: &StorageEngine, wanted: &[WantedPages<'_>], loads: &mut Loads) {
    let mut round = PageRound::new(&engine.tier, wanted);
    for _ in 0..ROUNDS_MAX {
        store.shards.ask(&round.shards(&store.layout), ShardMessage::PlanPages(&mut round)).await;
        let reads = std::mem::take(&mut round.reads);
        if reads.is_empty() {
            break;
        }
        if reads.iter().any(|read| matches!(read, PageRead::Sifting(..))) {
            loads.give_up_turn(engine);
        }
        loads.reserve(round.reserved_bytes).await;
        let (tier, view) = (engine.tier.clone(), engine.tier.view());
        round.go_on(blocking::read(move || reads.into_iter().map(|read| read.run(&tier, &*view)).collect()).await);
    }
    loads.refusal = round.refusal.take().or(loads.refusal.take());
    loads.keep(round.into_pins());
}
