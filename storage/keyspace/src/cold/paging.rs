//! Collections that go over to pages, and pages that come into memory or leave it. None of that is a change of the data.

use super::checkpoint::PART_BYTES;
use super::leftovers::needs_sweep;
use super::{Backlog, ColdKeys, LoadError, Tier};
use crate::database::Database;
use crate::discarded::Discarded;
use crate::shard::Shard;
use simurgh_engines::{Error, View};
use simurgh_formats::engine::{damaged, keys};
use simurgh_protocol::knobs::Knob;
use simurgh_series::Series;
use simurgh_values::collection::{Collection, CollectionKind};
use simurgh_values::entry::{Entry, EntryRef};
use simurgh_values::paged::{
    LoadedPage, PageHome, PageRef, PageSizes, PageSource, PageTree, PinnedReader, SearchGoal, Sieve, TreeKind,
    WantedPage,
};
use simurgh_values::primitives::key_hash::{Key, KeyHasher};
use simurgh_values::primitives::random::Random;
use simurgh_values::stream::Stream;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// A collection with this much memory goes over to pages.
const PAGED_BYTES_MIN: usize = 16 << 10;
/// Pending entries go over to pages once they are one for each so many of those bytes: 1,024 of them.
const BYTES_PER_PENDING: usize = 16;
/// A command may always load so many bytes of pages, however small `maxmemory` is.
const REFUSED_BYTES_MIN: u64 = 1 << 20;
/// With small pages, a collection of this size is searched in memory. Its pages must merge there, if it is to become packed again.
const KEPT_IN_TESTS_BYTES: u64 = 32;
/// A step asks at most so many collections for pages to drop.
const ASKED_MAX: usize = 8;

pub(super) fn read_pieces(view: &dyn View, home: PageHome, page: PageRef) -> Result<Vec<u8>, Error> {
    let mut bytes = Vec::new();
    for number in page.numbers() {
        let piece = view.get(&keys::part(home.space, home.value, number))?;
        let piece = piece.ok_or_else(|| Error::Damaged("a part of a large value is missing".to_owned()))?;
        if bytes.is_empty() { bytes = piece.into() } else { bytes.extend_from_slice(&piece) }
    }
    bytes.shrink_to_fit();
    Ok(bytes)
}

/// The memory of an entry that a checkpoint must write whenever the entry changes.
pub(super) fn unpaged_memory(entry: EntryRef<'_>) -> usize {
    entry.memory() - entry.collection().and_then(|collection| collection.pages().map(PageTree::bytes)).unwrap_or(0)
}

impl Tier {
    /// Reads a page and checks it. This may block.
    pub fn read_page(&self, view: &dyn View, wanted: &WantedPage) -> Result<LoadedPage, Error> {
        self.page_reads.fetch_add(1, Relaxed);
        wanted.decode(read_pieces(view, wanted.home, wanted.page)?).ok_or_else(|| damaged("a page"))
    }

    /// Reads a page while its shard is held.
    pub fn read_page_now(&self, wanted: &WantedPage) -> Result<LoadedPage, Error> {
        self.stalling_reads.fetch_add(1, Relaxed);
        self.read_page(&*self.view(), wanted).inspect_err(|_| _ = self.read_errors.fetch_add(1, Relaxed))
    }

    /// Whether one command may load so many bytes of pages.
    #[must_use]
    pub fn may_load(&self, bytes: u64) -> bool {
        bytes <= self.loaded_bytes_max()
    }

    /// Reads pages from a view, with no shard held.
    pub(super) fn reader_of(self: &Arc<Self>, view: Arc<dyn View>) -> PinnedReader {
        let tier = self.clone();
        Arc::new(move |wanted| {
            tier.read_page(&*view, wanted).inspect_err(|_| _ = tier.read_errors.fetch_add(1, Relaxed)).ok()
        })
    }

    fn paged_bytes_min(&self) -> usize {
        match Knob::ValuePart.or(PART_BYTES) {
            _ if self.limits().has_smallest_pages => 0,
            PART_BYTES => PAGED_BYTES_MIN,
            small => 2 * small,
        }
    }
}

impl PageSource for Tier {
    fn read(&self, wanted: &WantedPage) -> Option<LoadedPage> {
        self.read_page_now(wanted).ok()
    }

    fn present_reader(self: Arc<Self>) -> PinnedReader {
        self.reader_of(self.view())
    }

    fn note_changed(&self, bytes: u64) {
        self.add_backlog(Backlog { written_bytes: bytes, ..Backlog::default() });
    }

    fn new_id(&self) -> u64 {
        Self::new_id(self)
    }

    /// Tests with small pages have no large data, and must reach the ways that spare pages too.
    fn is_too_large_to_keep(&self, bytes: u64) -> bool {
        !self.may_load(bytes) || (bytes > KEPT_IN_TESTS_BYTES && self.sizes() != PageSizes::USUAL)
    }

    fn loaded_bytes_max(&self) -> u64 {
        match self.limits().memory_max {
            0 => u64::MAX,
            max => max.max(REFUSED_BYTES_MIN),
        }
    }

    fn note_leftovers(&self, is_due: bool) {
        self.uses_format_12.store(true, Relaxed);
        self.has_leftovers_due.fetch_or(is_due, Relaxed);
    }

    fn sizes(&self) -> PageSizes {
        match Knob::ValuePart.or(PART_BYTES) {
            _ if self.limits().has_smallest_pages => PageSizes::SMALLEST,
            PART_BYTES => PageSizes::USUAL,
            small => PageSizes {
                leaf_bytes: small / 4,
                leaf_records: 2 + small % 7,
                children: 3 + small % 3,
                piece_bytes: small,
            },
        }
    }

    fn hasher(&self) -> &KeyHasher {
        &self.hasher
    }
}

impl ColdKeys {
    /// Notes an entry that comes into a table.
    pub(super) fn note_pages(&mut self, entry: EntryRef<'_>) {
        if entry.collection().is_some_and(|collection| collection.pages().is_some()) {
            self.paged.insert(entry.key().into());
            self.tier.has_leftovers_due.fetch_or(needs_sweep(entry), Relaxed);
        }
    }

    /// The next key in turn that may be in pages.
    fn next_paged(&mut self) -> Option<Box<[u8]>> {
        let later = self.paged.range::<[u8], _>((Excluded(&*self.last_paged), Unbounded)).next();
        self.last_paged = later.or(self.paged.first())?.clone();
        Some(self.last_paged.clone())
    }
}

impl Database {
    /// Calls `with` for the pages of a key, if it is in memory and has that form.
    #[inline]
    pub fn with_pages<R>(&self, key: &Key<'_>, with: impl FnOnce(&Collection, &PageTree) -> R) -> Option<R> {
        self.cold.as_ref().filter(|cold| !cold.paged.is_empty())?;
        let collection = self.get_plain(key)?.collection()?;
        Some(with(&collection, collection.pages()?))
    }

    /// Whether the key is in pages, and the server's own changes of it must wait for a checkpoint. Changed pages cannot leave memory.
    #[must_use]
    pub fn awaits_checkpoint(&self, key: &Key<'_>) -> bool {
        let is_due = |tier: &Tier| tier.backlog().written_bytes >= tier.limits().written_bytes_max;
        self.with_pages(key, |_, _| ()).is_some() && self.cold.as_ref().is_some_and(|cold| is_due(&cold.tier))
    }

    /// Loads or drops pages, and counts the memory anew.
    fn change_pages<R>(&mut self, key: &Key<'_>, change: impl FnOnce(&mut PageTree) -> R) -> Option<R> {
        self.with_pages(key, |_, _| ())?;
        let mut entry = self.resident(key)?;
        let mut collection = entry.borrow_collection()?;
        let result = collection.pages_mut().map(change);
        entry.put_collection(collection);
        result
    }

    /// Whether `look` would use a page of the key that is not in memory.
    #[inline]
    pub fn lacks_pages(&self, key: &Key<'_>, look: impl FnOnce(&Collection)) -> bool {
        let lacks = |collection: &Collection, tree: &PageTree| {
            !tree.is_whole() && !tree.plan(Vec::new(), || look(collection)).is_empty()
        };
        self.with_pages(key, lacks) == Some(true)
    }

    /// Gives a key the pages that have `arrived`, and returns the next ones that `look` needs.
    pub fn plan_pages(
        &mut self,
        key: &Key<'_>,
        arrived: Vec<LoadedPage>,
        look: &dyn Fn(&Collection),
    ) -> Vec<WantedPage> {
        let has_arrivals = !arrived.is_empty();
        let plan = |collection: &Collection, tree: &PageTree| {
            (!tree.is_whole()).then(|| tree.plan(arrived, || look(collection)))
        };
        let wanted = self.with_pages(key, plan).flatten().unwrap_or_default();
        if has_arrivals {
            self.change_pages(key, PageTree::settle);
        }
        wanted
    }

    /// Reads the pages that `look` needs, so the shard waits for the disk.
    pub fn load_pages(
        &mut self,
        key: &Key<'_>,
        is_any_size: bool,
        look: &dyn Fn(&Collection),
    ) -> Result<(), LoadError> {
        self.load_pages_within(key, &|tier, _, bytes| is_any_size || tier.may_load(bytes), look)
    }

    /// Reads the pages of a list that the search `look` needs. If those are too many it sifts the list, so the shard waits for that.
    pub fn sift_if_too_large(
        &mut self,
        key: &Key<'_>,
        goal: SearchGoal<'_>,
        look: &dyn Fn(&Collection),
    ) -> Result<(), LoadError> {
        let loaded = self.load_pages_within(key, &|_, tree, bytes| !tree.should_not_keep(bytes), look);
        let (Err(LoadError::TooLarge { .. }), Some(cold)) = (&loaded, &self.cold) else { return loaded };
        let Some(sifting) = self.with_pages(key, |_, tree| tree.begin_sifting(goal)) else { return loaded };
        let sieve = sifting.run(&|page| cold.tier.read_page_now(page))?;
        self.add_sieve(key, &Arc::new(sieve));
        Ok(())
    }

    /// Does nothing if the key has got another value since the sifting began.
    pub fn add_sieve(&mut self, key: &Key<'_>, sieve: &Arc<Sieve>) {
        self.change_pages(key, |tree| tree.add_sieve(sieve));
    }

    fn load_pages_within(
        &mut self,
        key: &Key<'_>,
        fits: &dyn Fn(&Tier, &PageTree, u64) -> bool,
        look: &dyn Fn(&Collection),
    ) -> Result<(), LoadError> {
        let (mut wanted, mut loaded_bytes) = (self.plan_pages(key, Vec::new(), look), 0);
        while let Some(cold) = self.cold.as_ref().filter(|_| !wanted.is_empty()) {
            let bytes = loaded_bytes + wanted.iter().map(|page| page.wanted_bytes).sum::<u64>();
            if self.with_pages(key, |_, tree| fits(&cold.tier, tree, bytes)) == Some(false) {
                return Err(LoadError::too_large(key.bytes, bytes));
            }
            loaded_bytes += wanted.iter().map(WantedPage::own_bytes).sum::<u64>();
            let arrived = wanted.iter().map(|page| cold.tier.read_page_now(page)).collect::<Result<_, _>>()?;
            wanted = self.plan_pages(key, arrived, look);
        }
        Ok(())
    }

    /// Lets a value that has grown go over to pages. Returns the old form of a collection.
    pub fn page_if_large(&mut self, key: &Key<'_>) -> Option<Discarded> {
        self.page(key, false)
    }

    fn page(&mut self, key: &Key<'_>, is_loaded: bool) -> Option<Discarded> {
        self.page_whole_string(key, is_loaded);
        let old_form = self.page_elements(key);
        self.page_in_place(key);
        old_form
    }

    /// Lets the closed chunks of a series go over to pages, or the pending entries of a stream in pages.
    pub fn page_in_place(&mut self, key: &Key<'_>) -> Option<()> {
        let (cold, collection) = (self.cold.as_ref()?, self.get_plain(key)?.collection()?);
        let is_due = match (Stream::of(&collection), Series::of(&collection)) {
            (Some(stream), _) => {
                collection.pages().is_some()
                    && stream.groups.unpaged() > cold.tier.paged_bytes_min() / BYTES_PER_PENDING
            }
            (_, Some(series)) => {
                collection.pages().is_none() && series.closed_bytes() > cold.tier.paged_bytes_min() / 4
            }
            (None, None) => false,
        };
        if !is_due {
            return None;
        }
        cold.tier.uses_format_12.store(true, Relaxed);
        let source: Arc<dyn PageSource> = cold.tier.clone();
        let mut entry = self.resident(key)?;
        let mut collection = entry.borrow_collection()?;
        Stream::of_mut(&mut collection).into_iter().for_each(|stream| stream.groups.page_pending(&source));
        if let Some(series) = Series::of_mut(&mut collection) {
            series.page(Box::new(PageTree::new(TreeKind::Chunks, &source)));
        }
        entry.put_collection(collection);
        self.cold.as_mut()?.paged.insert(key.bytes.into());
        Some(())
    }

    fn page_elements(&mut self, key: &Key<'_>) -> Option<Discarded> {
        let (cold, collection) = (self.cold.as_ref()?, self.get_plain(key)?.collection()?);
        if !collection.may_be_paged() || collection.bytes() < cold.tier.paged_bytes_min() {
            return None;
        }
        let source: Arc<dyn PageSource> = cold.tier.clone();
        let paged = collection.to_pages(&source)?;
        // A value that the engine has in parts is written anew.
        source.note_changed(if cold.large.contains_key(key.bytes) { paged.bytes() as u64 } else { 0 });
        let mut entry = self.resident(key)?;
        let old = entry.take_collection();
        entry.put_collection(paged);
        self.cold.as_mut()?.paged.insert(key.bytes.into());
        old.map(Discarded::Collection)
    }

    /// Pages lie in the space of their database. So a collection that comes from another is written anew.
    pub(crate) fn adopt_pages(&self, entry: &mut Entry) {
        let is_foreign =
            |tree: &PageTree| tree.home().is_some_and(|home| self.space().is_none_or(|own| own.id != home.space));
        let is_foreign = entry.view().collection().is_some_and(|collection| collection.pages().is_some_and(is_foreign));
        if let Some(mut collection) = is_foreign.then(|| entry.take_collection()).flatten() {
            collection.pages_mut().into_iter().for_each(|tree| *tree = tree.clone());
            Stream::of_mut(&mut collection).into_iter().for_each(|stream| stream.groups = stream.groups.clone());
            entry.put_collection(collection);
        }
    }

    /// Drops a few pages if a collection's turn has come, which is as likely as its share of memory. With `is_urgent` it always has.
    pub(super) fn drop_some_pages(&mut self, is_urgent: bool, random: &mut Random) -> usize {
        let Some((cold, cuts)) = self.cold.as_ref().zip(self.space().map(|space| space.cuts())) else { return 0 };
        let (hasher, count, all_bytes) = (cold.tier.hasher.clone(), cold.paged.len(), self.content_bytes().max(1));
        for _ in 0..count.min(if is_urgent { ASKED_MAX } else { 1 }) {
            let Some(bytes) = self.cold.as_deref_mut().and_then(ColdKeys::next_paged) else { break };
            let key = hasher.key(&bytes);
            let Some(own_bytes) = self.with_pages(&key, |_, tree| tree.bytes()) else {
                self.cold.iter_mut().for_each(|cold| _ = cold.paged.remove(&bytes));
                continue;
            };
            if (is_urgent || random.below(all_bytes) < own_bytes.saturating_mul(count))
                && let Some(dropped @ 1..) = self.change_pages(&key, |tree| tree.release_some(cuts))
            {
                return dropped;
            }
        }
        0
    }

    /// Drops all pages that the engine has, of the collections that must stay in memory.
    pub(super) fn drop_all_pages(&mut self) {
        let Some((cold, cuts)) = self.cold.as_ref().zip(self.space().map(|space| space.cuts())) else { return };
        let hasher = cold.tier.hasher.clone();
        for bytes in cold.paged.clone() {
            self.change_pages(&hasher.key(&bytes), |tree| tree.release_all(cuts));
        }
    }
}

impl Shard {
    /// Lets the large collections among the changed keys go over to pages. A load calls this, because no command has made those.
    pub fn page_changed_keys(&mut self) {
        for number in self.used_databases().map(|(number, _)| number).collect::<Vec<_>>() {
            let Some(changed) = self.database(number).cold.as_ref().map(|cold| cold.changed_keys()) else { continue };
            for key in changed.iter() {
                drop(self.database_mut(number).page(&key, true));
            }
        }
    }
}
