//! Reads the pages that requests need on another thread, with no shard held.
//!
//! A page may lead to more, so this takes rounds. A page that fails or comes too late is read again by its command, which reports that.

use super::{KeyHome, Loads, StorageEngine, WantedKey};
use crate::persistence::Store;
use crate::shards::stint::Stint;
use simurgh_kernel::blocking;
use simurgh_protocol::config::Config;
use simurgh_protocol::knobs::Knob;
use simurgh_storage::Key;
use simurgh_storage::cold::{LoadError, Need};
use simurgh_storage::paged::{LoadedPage, WantedPage};
use simurgh_storage::pages::{PageRequest, PageTerms};
use std::collections::BTreeSet;

/// A request that loads more pins its collection. Pins for each small read would keep a busy collection from ever dropping a page.
const UNPINNED_BYTES_MAX: u64 = 64 << 10;
/// All requests that are not due yet load this much at most.
const AHEAD_BYTES_MAX: u64 = 512 << 10;
/// Writers may move the wanted elements faster than their pages arrive.
const ROUNDS_MAX: usize = 64;

/// A key of a request that may be in pages.
pub struct WantedPages<'a> {
    pub database: usize,
    pub key: Key<'a>,
    pub request: PageRequest<'a>,
    /// The request runs next, so that it gets its pages whatever their size.
    pub is_due: bool,
}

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
        if need != Need::Head && wanted.request.command.spec().docs.group != "string" {
            self.pages.push(wanted);
        }
    }
}

struct Search<'a> {
    wanted: &'a WantedPages<'a>,
    arrived: Vec<LoadedPage>,
    loaded_bytes: u64,
    is_pinned: bool,
}

/// The time and the settings for a request that is about to run.
pub fn page_terms(config: &Config, is_repeating: bool) -> PageTerms {
    PageTerms {
        now_ms: simurgh_kernel::time::wall_ms(),
        is_repeating,
        node_entries: config.packing.stream_node_entries,
    }
}

/// Brings pages into memory, for those keys that are there already.
pub async fn fetch_pages(store: &Store, engine: &StorageEngine, wanted: &[WantedPages<'_>], loads: &mut Loads) {
    let new = |wanted| Search { wanted, arrived: Vec::new(), loaded_bytes: 0, is_pinned: false };
    let (mut searches, mut ahead_bytes): (Vec<_>, _) = (wanted.iter().map(new).collect(), 0);
    let is_tested = engine.tier.limits().has_smallest_pages;
    let unpinned_max = if is_tested { 0 } else { Knob::CheckpointBytes.or(UNPINNED_BYTES_MAX) };
    for _ in 0..ROUNDS_MAX {
        let (mut stint, mut asked, mut reads, mut pinned_bytes) =
            (Stint::new(&store.shards), BTreeSet::new(), Vec::new(), 0);
        for mut search in std::mem::take(&mut searches) {
            let WantedPages { database, key, request, is_due } = search.wanted;
            let index = store.layout.shard_of(key);
            let held = stint.hold(index).await;
            let shard = held.get(index);
            if shard.database(*database).with_pages(key, |_, _| ()).is_none() {
                continue;
            }
            let arrived = std::mem::take(&mut search.arrived);
            let mut pages = shard.database_mut(*database).plan_pages(key, arrived, &|value| request.touch(value));
            store.memory.publish(shard);
            let bytes = search.loaded_bytes + pages.iter().map(|page| page.wanted_bytes).sum::<u64>();
            let fits = if *is_due { engine.tier.may_load(bytes) } else { ahead_bytes + bytes <= AHEAD_BYTES_MAX };
            if *is_due && !fits && !pages.is_empty() {
                loads.refusal = Some(LoadError::too_large(key.bytes, bytes));
            }
            if pages.is_empty() || !fits {
                continue;
            }
            // A page that an earlier request has asked for is there in the next round.
            pages.retain(|page| asked.insert((page.home.value, page.page.number)));
            let own_bytes: u64 = pages.iter().map(WantedPage::own_bytes).sum();
            search.loaded_bytes += own_bytes;
            if !is_due {
                ahead_bytes += own_bytes;
            } else if search.loaded_bytes > unpinned_max {
                pinned_bytes += own_bytes;
                if !std::mem::replace(&mut search.is_pinned, true) {
                    loads.keep(shard.database(*database).pin(key.bytes));
                }
            }
            searches.push(search);
            reads.push(pages);
        }
        stint.end();
        if searches.is_empty() {
            return;
        }
        loads.reserve(pinned_bytes).await;
        let (tier, view) = (engine.tier.clone(), engine.tier.view());
        let read_all =
            move |pages: Vec<WantedPage>| pages.iter().map(|page| tier.read_page(&*view, page).ok()).collect();
        let results: Vec<Option<Vec<LoadedPage>>> =
            blocking::read(move || reads.into_iter().map(read_all).collect()).await;
        searches = searches
            .into_iter()
            .zip(results)
            .filter_map(|(search, arrived)| Some(Search { arrived: arrived?, ..search }))
            .collect();
    }
}
