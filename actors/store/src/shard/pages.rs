//! Finds the pages of cold collections that requests need. A page may lead to more, so that takes rounds.

use super::context::ShardContext;
use simurgh_engines::{Error, View};
use simurgh_protocol::knobs::Knob;
use simurgh_storage::cold::{LoadError, Tier, ValuePin};
use simurgh_storage::paged::{LoadedPage, Sieve, Sifting, WantedPage};
use simurgh_storage::pages::PageRequest;
use simurgh_storage::residence::check_copy;
use simurgh_storage::{Database, Key, Layout, Shard};
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// A request that loads more takes turns with the others that do.
const UNRESERVED_BYTES_MAX: u64 = 64 << 10;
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
    arrived: Option<Arrival>,
    /// The numbers and the bytes of the pages that it has asked for. A page may have to be read twice, if its branch has left memory.
    loaded: BTreeSet<u64>,
    loaded_bytes: u64,
    pins: Vec<ValuePin>,
    stage: SearchStage,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum SearchStage {
    Loading,
    Sifted,
    SiftedAgain,
}

/// The work of one search in one round.
pub enum PageRead {
    Pages(Vec<WantedPage>),
    /// With the view that has the list's pages.
    Sifting(Box<Sifting>, Arc<dyn View>),
}

/// The result of a [`PageRead`].
pub enum Arrival {
    Pages(Vec<LoadedPage>),
    Sieve(Arc<Sieve>),
}

impl PageRead {
    /// This may block. `view` must have been taken after the round was planned.
    pub fn run(self, tier: &Tier, view: &dyn View) -> Result<Arrival, Error> {
        match self {
            Self::Pages(pages) => {
                pages.iter().map(|page| tier.read_page(view, page)).collect::<Result<_, _>>().map(Arrival::Pages)
            }
            Self::Sifting(sifting, view) => {
                sifting.run(&|page| tier.read_page(&*view, page)).map(|sieve| Arrival::Sieve(Arc::new(sieve)))
            }
        }
    }
}

/// The searches of some requests, from round to round.
pub struct PageRound<'a> {
    tier: &'a Tier,
    waiting: VecDeque<Search<'a>>,
    /// The searches that go on, one for each of `reads`.
    planned: Vec<Search<'a>>,
    pub reads: Vec<PageRead>,
    asked: BTreeSet<(u64, u64)>,
    ahead_bytes: u64,
    /// What the large requests load in this round.
    pub reserved_bytes: u64,
    /// Those of the searches that have ended.
    pins: Vec<ValuePin>,
    pub refusal: Option<LoadError>,
}

impl<'a> PageRound<'a> {
    pub fn new(tier: &'a Tier, wanted: &'a [WantedPages<'a>]) -> Self {
        let new = |wanted| Search {
            wanted,
            arrived: None,
            loaded: BTreeSet::new(),
            loaded_bytes: 0,
            pins: Vec::new(),
            stage: SearchStage::Loading,
        };
        // That spares the common GET of a cold key a further visit of its shard.
        let may_have_pages = |wanted: &&WantedPages<'_>| {
            wanted.request.command.spec().docs.group != "string" || tier.uses_format_12.load(Relaxed)
        };
        Self {
            tier,
            waiting: wanted.iter().filter(may_have_pages).map(new).collect(),
            planned: Vec::new(),
            reads: Vec::new(),
            asked: BTreeSet::new(),
            ahead_bytes: 0,
            reserved_bytes: 0,
            pins: Vec::new(),
            refusal: None,
        }
    }

    /// The shard of each search, in the order of the requests.
    pub fn shards(&self, layout: &Layout) -> Vec<usize> {
        self.waiting.iter().map(|search| layout.shard_of(&search.wanted.key)).collect()
    }

    /// The pins of all searches.
    pub fn into_pins(self) -> impl Iterator<Item = ValuePin> {
        self.pins.into_iter().chain(self.waiting.into_iter().flat_map(|search| search.pins))
    }

    /// Begins the next round with the results of `reads`. A search ends if one of its reads has failed.
    pub fn go_on(&mut self, results: Vec<Result<Arrival, Error>>) {
        for (search, result) in self.planned.drain(..).zip(results) {
            match result {
                Ok(arrived) => self.waiting.push_back(Search { arrived: Some(arrived), ..search }),
                // The command would read the whole list again, with its shard held.
                Err(error) if search.stage != SearchStage::Loading => self.refusal = Some(error.into()),
                Err(_) => {}
            }
        }
        self.asked.clear();
        self.reserved_bytes = 0;
    }

    pub(super) fn plan_next(&mut self, cx: &ShardContext, shard: &mut Shard) {
        let Some(mut search) = self.waiting.pop_front() else { return };
        let WantedPages { database, key, .. } = search.wanted;
        if shard.database(*database).with_pages(key, |_, _| ()).is_none() {
            return;
        }
        let read = self.plan(&mut search, shard.database_mut(*database));
        cx.memory.publish(shard);
        match read {
            Some(read) => {
                self.planned.push(search);
                self.reads.push(read);
            }
            None => self.pins.append(&mut search.pins),
        }
    }

    /// Returns `None` if the search has ended.
    fn plan(&mut self, search: &mut Search<'_>, database: &mut Database) -> Option<PageRead> {
        let WantedPages { key, request, is_due, .. } = search.wanted;
        let arrived = match search.arrived.take() {
            Some(Arrival::Pages(pages)) => pages,
            Some(Arrival::Sieve(sieve)) => {
                database.add_sieve(key, &sieve);
                search.pins.push(ValuePin::Sieve(sieve));
                Vec::new()
            }
            None => Vec::new(),
        };
        check_copy(database, key, request).ok()?;
        let mut pages = database.plan_pages(key, arrived, &|value| request.touch(value));
        if pages.is_empty() {
            return None;
        }
        let new = Vec::from_iter(pages.iter().filter(|page| search.loaded.insert(page.page.number)));
        let bytes = search.loaded_bytes + new.iter().map(|page| page.wanted_bytes).sum::<u64>();
        let own_bytes: u64 = new.into_iter().map(WantedPage::own_bytes).sum();
        let should_sift = match search.stage {
            SearchStage::Loading => database.with_pages(key, |_, tree| tree.should_not_keep(bytes))?,
            // Another client may have removed the match at which the sifting had ended.
            SearchStage::Sifted => !self.tier.may_load(bytes),
            SearchStage::SiftedAgain => false,
        };
        if !is_due {
            if self.ahead_bytes + bytes > AHEAD_BYTES_MAX {
                return None;
            }
            self.ahead_bytes += own_bytes;
        } else if let Some(goal) = request.search_goal().filter(|_| should_sift) {
            search.stage =
                if search.stage == SearchStage::Loading { SearchStage::Sifted } else { SearchStage::SiftedAgain };
            // The pages so far may leave memory, because the sifting takes long.
            (search.pins, search.loaded, search.loaded_bytes) =
                (Vec::from_iter(database.pin(key.bytes)), BTreeSet::new(), 0);
            let sifting = database.with_pages(key, |_, tree| tree.begin_sifting(goal))?;
            return Some(PageRead::Sifting(Box::new(sifting), self.tier.view()));
        } else if self.tier.may_load(bytes) {
            search.pins.extend(database.with_pages(key, |_, tree| ValuePin::Pages(tree.pin(&pages))));
            let unreserved_max = Knob::CheckpointBytes.or(UNRESERVED_BYTES_MAX);
            // Only a request's first reservation waits for its turn, and a search may go on to need all of its list.
            let is_first_of_search = search.loaded_bytes <= unreserved_max && request.search_goal().is_some();
            let expected = database.with_pages(key, |_, tree| tree.stored_bytes()).filter(|_| is_first_of_search);
            if search.loaded_bytes + own_bytes > unreserved_max {
                self.reserved_bytes += expected.unwrap_or(own_bytes);
            }
        } else {
            self.refusal = Some(LoadError::too_large(key.bytes, bytes));
            return None;
        }
        search.loaded_bytes += own_bytes;
        // A page that an earlier request has asked for is there in the next round.
        pages.retain(|page| self.asked.insert((page.home.value, page.page.number)));
        Some(PageRead::Pages(pages))
    }
}
