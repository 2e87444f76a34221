//! Finds the pages of cold collections that requests need. A page may lead to more, so that takes rounds.

use super::context::ShardContext;
use simurgh_protocol::knobs::Knob;
use simurgh_storage::cold::{LoadError, Tier, ValuePin};
use simurgh_storage::paged::{LoadedPage, WantedPage};
use simurgh_storage::pages::PageRequest;
use simurgh_storage::{Key, Layout, Shard};
use std::collections::{BTreeSet, VecDeque};

/// A request that loads more pins its collection. Pins for each small read would keep a busy collection from ever dropping a page.
const UNPINNED_BYTES_MAX: u64 = 64 << 10;
/// All requests that are not due yet load this much at most.
const AHEAD_BYTES_MAX: u64 = 512 << 10;

/// A key of a request that may be in pages.
pub struct WantedPages<'a> {
    pub database: usize,
    pub key: Key<'a>,
    pub request: PageRequest<'a>,
    /// The request runs next, so that it gets its pages whatever their size.
    pub is_due: bool,
}

struct Search<'a> {
    wanted: &'a WantedPages<'a>,
    arrived: Vec<LoadedPage>,
    loaded_bytes: u64,
    is_pinned: bool,
}

/// The searches of some requests, from round to round.
pub struct PageRound<'a> {
    tier: &'a Tier,
    waiting: VecDeque<Search<'a>>,
    /// The searches that go on, one for each list in `reads`.
    planned: Vec<Search<'a>>,
    pub reads: Vec<Vec<WantedPage>>,
    asked: BTreeSet<(u64, u64)>,
    ahead_bytes: u64,
    /// What this round adds to pinned collections.
    pub pinned_bytes: u64,
    pub pins: Vec<ValuePin>,
    pub refusal: Option<LoadError>,
}

impl<'a> PageRound<'a> {
    pub fn new(tier: &'a Tier, wanted: &'a [WantedPages<'a>]) -> Self {
        let new = |wanted| Search { wanted, arrived: Vec::new(), loaded_bytes: 0, is_pinned: false };
        Self {
            tier,
            waiting: wanted.iter().map(new).collect(),
            planned: Vec::new(),
            reads: Vec::new(),
            asked: BTreeSet::new(),
            ahead_bytes: 0,
            pinned_bytes: 0,
            pins: Vec::new(),
            refusal: None,
        }
    }

    /// The shard of each search, in the order of the requests.
    pub fn shards(&self, layout: &Layout) -> Vec<usize> {
        self.waiting.iter().map(|search| layout.shard_of(&search.wanted.key)).collect()
    }

    /// Begins the next round with the results of `reads`. A search ends if one of its reads has failed.
    pub fn go_on(&mut self, results: Vec<Option<Vec<LoadedPage>>>) {
        let searches = self.planned.drain(..).zip(results);
        self.waiting.extend(searches.filter_map(|(search, arrived)| Some(Search { arrived: arrived?, ..search })));
        self.asked.clear();
        self.pinned_bytes = 0;
    }

    pub(super) fn plan_next(&mut self, cx: &ShardContext, shard: &mut Shard) {
        let Some(mut search) = self.waiting.pop_front() else { return };
        let WantedPages { database, key, request, is_due } = search.wanted;
        if shard.database(*database).with_pages(key, |_, _| ()).is_none() {
            return;
        }
        let arrived = std::mem::take(&mut search.arrived);
        let mut pages = shard.database_mut(*database).plan_pages(key, arrived, &|value| request.touch(value));
        cx.memory.publish(shard);
        let bytes = search.loaded_bytes + pages.iter().map(|page| page.wanted_bytes).sum::<u64>();
        let fits = if *is_due { self.tier.may_load(bytes) } else { self.ahead_bytes + bytes <= AHEAD_BYTES_MAX };
        if *is_due && !fits && !pages.is_empty() {
            self.refusal = Some(LoadError::too_large(key.bytes, bytes));
        }
        if pages.is_empty() || !fits {
            return;
        }
        // A page that an earlier request has asked for is there in the next round.
        pages.retain(|page| self.asked.insert((page.home.value, page.page.number)));
        let own_bytes: u64 = pages.iter().map(WantedPage::own_bytes).sum();
        search.loaded_bytes += own_bytes;
        let unpinned_max =
            if self.tier.limits().has_smallest_pages { 0 } else { Knob::CheckpointBytes.or(UNPINNED_BYTES_MAX) };
        if !is_due {
            self.ahead_bytes += own_bytes;
        } else if search.loaded_bytes > unpinned_max {
            self.pinned_bytes += own_bytes;
            if !std::mem::replace(&mut search.is_pinned, true) {
                self.pins.extend(shard.database(*database).pin(key.bytes));
            }
        }
        self.planned.push(search);
        self.reads.push(pages);
    }
}
