//! When the keys of one shard's part of a database shrink.
//!
//! A key that is new, or that a command has expanded, is *pending*. It shrinks when the next key of this part becomes pending. So several
//! commands in a row on one key cost one coding, and the memory of the plain form is used again at once.
//!
//! Some uses of shrunk keys are drawn by lot. A key that is drawn twice in a short time becomes *warm*: plain, for as long as it is in
//! use. Keys in heavy use thus soon cost nothing, and no key needs a counter.

use super::kind::{ALWAYS_COUNTED_BYTES, Offer};
use super::library::{DATABASE_BYTES_MIN, Library};
use crate::database::Database;
use crate::occupied::Found;
use simurgh_protocol::knobs::Knob;
use simurgh_values::collection::Collection;
use simurgh_values::entry::{Entry, EntryRef, StoredRef};
use simurgh_values::primitives::key_hash::Key;
use simurgh_values::shrinking::{NodeCursor, NodeShrinker, Saving, ShrunkNode, TEXT_BYTES_MAX, Table};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;

/// One use of a shrunk key in so many is drawn.
const WARMING_USES: u32 = 16;
/// What it takes to remember a warm key.
const WARM_KEY_BYTES: usize = 40;
/// A whole list or stream that has come at once gets so many nodes shrunk in the same hold, and the rest in a walk.
const NODES_AT_ONCE: usize = 16;
/// A shorter string may be only the start of one that further commands build.
const LONG_STRING_BYTES: usize = 256;

/// A key that stays plain.
struct WarmKey {
    /// Its access field when it was last looked at.
    access: u32,
    bytes: u32,
    table: FormerTable,
}

/// The table that a plain key had. Its kind may have none by the time that it shrinks again, or one for other data.
type FormerTable = Option<Arc<Table>>;

/// A part's state of shrinking.
#[derive(Default)]
pub(crate) struct Shrinker {
    /// `None` with a storage engine.
    library: Option<Arc<Library>>,
    /// The number of the database.
    pub database: usize,
    /// The hash of the pending key.
    pending: Option<(u64, FormerTable)>,
    /// By hash. A key that has gone is forgotten at the next cooling.
    warm: BTreeMap<u64, WarmKey>,
    /// The uses of shrunk keys. Readers that share the shard count too, and may lose a count.
    uses: AtomicU32,
}

impl Shrinker {
    pub fn new(library: Option<&Arc<Library>>, database: usize) -> Self {
        Self { library: library.cloned(), database, pending: None, warm: BTreeMap::new(), uses: 0.into() }
    }

    pub fn library(&self) -> Option<&Library> {
        self.library.as_deref()
    }

    pub(super) fn is_warm(&self, hash: u64) -> bool {
        self.warm.contains_key(&hash)
    }

    /// Whether the next use makes the key with this hash warm. The count is scrambled, so that no rhythm of requests starves a key.
    fn is_warming_due(&self, hash: u64, room: usize) -> bool {
        let drawn = self.uses.load(Relaxed).wrapping_add(1).wrapping_mul(0x9e37_79b1);
        let drawn = (drawn ^ drawn >> 15).wrapping_mul(0x85eb_ca6b) >> 16;
        drawn.is_multiple_of(Knob::WarmingUses.or(WARMING_USES))
            && self.library().is_some_and(|library| room > 0 && library.recent_uses.note(hash))
    }

    fn count_use(&self) {
        self.uses.store(self.uses.load(Relaxed).wrapping_add(1), Relaxed);
    }

    /// Notes that a key takes so many bytes more while it is in use.
    fn add_warm(&mut self, hash: u64, access: u32, bytes: usize, table: FormerTable) {
        let bytes = bytes + self.forget_warm(hash).map_or(WARM_KEY_BYTES, |key| key.bytes as usize);
        let key = WarmKey { access, bytes: bytes.try_into().unwrap_or(u32::MAX), table };
        if let Some(library) = self.library() {
            library.warm_bytes.fetch_add(key.bytes as usize, Relaxed);
        }
        self.warm.insert(hash, key);
    }

    fn forget_warm(&mut self, hash: u64) -> Option<WarmKey> {
        let key = self.warm.remove(&hash)?;
        self.library()?.warm_bytes.fetch_sub(key.bytes as usize, Relaxed);
        Some(key)
    }

    /// Calls `with` for a function that shrinks the nodes of this key's collection.
    fn with_node_shrinker<R>(
        &self,
        key: &[u8],
        collection: &mut Collection,
        is_new: bool,
        is_wanted: bool,
        with: impl FnOnce(&mut Collection, &mut NodeShrinker<'_>) -> R,
    ) -> R {
        let Some((library, shape)) = self.library().filter(|_| is_wanted).zip(collection.shape()) else {
            return with(collection, &mut |_| None);
        };
        let name = library.name_of(self.database, shape, key);
        with(collection, &mut |text| {
            (text.len() <= TEXT_BYTES_MAX).then_some(())?;
            let offer = Offer { key: &[], text, identity: library.hasher().hash(text), is_new };
            let tables = library.offer(name, &offer, |kind| kind.tables().cloned().collect())?;
            ShrunkNode::new(text, Table::best_for(text, tables)?, library.saving())
        })
    }

    /// The shrunk form of a plain entry, if its kind has a table and that saves enough.
    pub(super) fn shrunk_form(&self, entry: EntryRef<'_>, hash: u64, is_new: bool) -> Option<Entry> {
        let library = self.library()?;
        entry.with_shrinkable(|parts| {
            // A node has no key either, and its parts would count as different records.
            (!parts.key.is_empty()).then_some(())?;
            let offer = Offer { key: parts.key, text: parts.text, identity: hash, is_new };
            let name = library.name_of(self.database, parts.shape, parts.key);
            let table = library.offer(name, &offer, |kind| kind.table().cloned())??;
            entry.to_shrunk(parts, table, library.saving())
        })
    }
}

impl Drop for Shrinker {
    fn drop(&mut self) {
        if let Some(library) = self.library() {
            library.warm_bytes.fetch_sub(self.warm.values().map(|key| key.bytes as usize).sum(), Relaxed);
        }
    }
}

impl Database {
    #[inline]
    pub(super) fn shrinks(&self) -> bool {
        self.shrinker.library().is_some_and(|library| library.is_on_for(self.bytes))
    }

    /// What the warm keys of the whole node may take. Where users have limits, a read must not use them up.
    fn warm_bytes_max(&self) -> usize {
        let library = self.shrinker.library().filter(|_| self.prefix_sizes.is_none());
        library.map_or(0, |library| library.warm_bytes_max.load(Relaxed))
    }

    /// Whether the kind of a plain entry wants to see it.
    #[inline]
    pub(super) fn is_wanted(&self, entry: EntryRef<'_>, hash: u64) -> bool {
        let Some((library, shape)) = self.shrinker.library().zip(entry.shape()) else { return false };
        library.wants(hash, || library.name_of(self.shrinker.database, shape, entry.key()))
            || entry.memory() >= ALWAYS_COUNTED_BYTES
            || entry.collection().is_some_and(|collection| collection.has_nodes())
    }

    /// An entry is about to be added. Returns whether it is pending now.
    #[inline]
    pub(crate) fn note_new_entry(&mut self, entry: EntryRef<'_>, hash: u64) -> bool {
        if entry.collection().is_some_and(|collection| collection.has_nodes()) {
            self.note_new_nodes(entry.memory());
        }
        let is_pending = self.shrinks() && self.is_wanted(entry, hash) && !self.count_at_once(entry, hash);
        if is_pending {
            self.make_pending(hash, None);
        }
        is_pending
    }

    /// While no kind would shrink it, a long string is only counted, and that costs no cache miss now. Returns whether it was.
    fn count_at_once(&self, entry: EntryRef<'_>, hash: u64) -> bool {
        let only_counts =
            self.shrinker.library().is_some_and(|library| !library.has_busy_kinds() && !library.is_eager());
        let is_counted = only_counts && entry.collection().is_none() && entry.memory() >= LONG_STRING_BYTES;
        // A table may have come just now. The walk that it calls for finds this key.
        if is_counted && let Some(unused) = self.shrinker.shrunk_form(entry, hash, true) {
            unused.free();
        }
        is_counted
    }

    /// A whole list or stream has come at once. No further key may ever follow it.
    #[cold]
    fn note_new_nodes(&self, bytes: usize) {
        if let Some(library) = self.shrinker.library().filter(|it| it.is_on() && bytes >= DATABASE_BYTES_MIN) {
            library.ask_for_walk();
        }
    }

    /// The table that a key has, or had before it became plain.
    #[must_use]
    pub fn table_of(&self, key: &Key<'_>) -> Option<Arc<Table>> {
        self.shrinker.library().filter(|library| library.has_tables())?;
        let pending = self.shrinker.pending.as_ref().filter(|(hash, _)| *hash == key.hash).map(|(_, table)| table);
        let former = || pending.or_else(|| self.shrinker.warm.get(&key.hash).map(|warm| &warm.table))?.clone();
        self.get(key)?.shared_table().or_else(former)
    }

    /// A key has come from another name or database, where it had `table`. That needs no room, so it must not grow for good.
    pub fn note_moved(&mut self, key: &Key<'_>, table: Arc<Table>) {
        self.shrinker.pending.take_if(|(hash, _)| *hash == key.hash);
        self.make_pending(key.hash, Some(table));
        self.shrink_if_eager();
    }

    /// Shrinks the key that was pending, which may have the same hash. So the caller's key must not be plain yet.
    fn make_pending(&mut self, hash: u64, former: FormerTable) {
        self.shrink_pending();
        self.shrinker.pending = Some((hash, former));
    }

    pub(super) fn shrink_pending(&mut self) {
        if let Some((hash, former)) = self.shrinker.pending.take() {
            self.shrink_again(hash, true, former);
        }
    }

    /// In the eager mode no key stays pending, so that the next command meets the shrunk form.
    #[inline]
    pub(crate) fn shrink_if_eager(&mut self) {
        if self.shrinker.pending.is_some() && self.shrinker.library().is_some_and(|it| it.saving() == Saving::Any) {
            self.shrink_pending();
        }
    }

    /// Shrinks the plain key with this hash, or some of its nodes.
    pub(super) fn shrink_by_hash(&mut self, hash: u64, is_new: bool) {
        if !self.shrinks() {
            return;
        }
        let Some(mut found) = self.found_by_hash(hash, |entry| !entry.is_shrunk()) else { return };
        let Some(entry) = found.stored().plain() else { return };
        if let Some(shrunk) = found.database().shrinker.shrunk_form(entry, hash, is_new) {
            return found.recode(|entry| entry.become_other(shrunk));
        }
        if entry.collection().is_some_and(|collection| collection.has_nodes()) {
            let key = entry.key().to_vec();
            if self.shrink_nodes(&Key { bytes: &key, hash }, 0, NODES_AT_ONCE, is_new).is_some()
                && let Some(library) = self.shrinker.library()
            {
                library.ask_for_walk();
            }
        }
    }

    /// Looks at up to `count` nodes of a key from `cursor` on. Returns where to go on, if there may be more.
    pub(super) fn shrink_nodes(
        &mut self,
        key: &Key<'_>,
        cursor: NodeCursor,
        count: usize,
        is_new: bool,
    ) -> Option<NodeCursor> {
        let is_wanted = self.shrinks();
        if cursor == 0 {
            self.shrinker.forget_warm(key.hash);
        }
        let mut entry = self.found(key)?.plain()?;
        let mut collection = entry.borrow_collection()?;
        let shrink = |collection: &mut Collection, shrink: &mut NodeShrinker<'_>| {
            (0..count).try_fold(cursor, |cursor, _| collection.shrink_node(cursor, shrink))
        };
        let next = entry.database().shrinker.with_node_shrinker(key.bytes, &mut collection, is_new, is_wanted, shrink);
        entry.put_collection(collection);
        next
    }

    /// Shrinks all nodes of a key that a loader has just built, and learns meanwhile. No client waits for that shard.
    pub fn shrink_loaded(&mut self, key: &Key<'_>) {
        let has_nodes = |entry: StoredRef<'_>| entry.plain_collection().is_some_and(|it| it.has_nodes());
        if !self.shrinks() || !self.get(key).is_some_and(has_nodes) {
            return;
        }
        let mut cursor = Some(0);
        while let Some(from) = cursor {
            cursor = self.shrink_nodes(key, from, NODES_AT_ONCE, true);
            if let Some(library) = self.shrinker.library() {
                library.learn_now();
            }
        }
    }

    /// Lets the nodes that an edit has expanded stay plain while their key is in use, if there is room.
    #[cold]
    pub(crate) fn keep_expanded_nodes(&mut self, hash: u64, access: u32, collection: &mut Collection) {
        collection.leave_expanded(|bytes| {
            let fits = self.shrinker.library().is_some_and(|it| it.warm_bytes() + bytes <= self.warm_bytes_max());
            if fits {
                self.shrinker.add_warm(hash, access, bytes, None);
            }
            fits
        });
    }

    /// Shrinks the nodes that an edit has closed, or expanded without such room. Its collection is out of its entry.
    #[cold]
    pub(crate) fn shrink_closed_nodes(&self, key: &[u8], collection: &mut Collection) {
        // A lone short queue would pay for each element, and save little.
        let is_long = collection.bytes() >= DATABASE_BYTES_MIN / 4;
        let is_wanted = self.shrinks() || self.shrinker.library().is_some_and(|it| is_long && it.is_on());
        self.shrinker.with_node_shrinker(key, collection, true, is_wanted, Collection::shrink_closed_nodes);
    }

    /// Counts a use of a shrunk key by a reader that shares the shard. Returns true if it should get the shard for itself instead,
    /// so that the key can become warm.
    #[must_use]
    pub fn note_shared_use(&self, hash: u64) -> bool {
        let is_due = self.shrinker.is_warming_due(hash, self.warm_bytes_max());
        if !is_due {
            self.shrinker.count_use();
        }
        is_due
    }

    /// Counts a use of a shrunk key. Returns whether the key is to become warm, and makes room for that.
    pub(crate) fn note_use(&mut self, hash: u64) -> bool {
        let is_due = self.shrinker.is_warming_due(hash, self.warm_bytes_max());
        self.shrinker.count_use();
        let is_full = |library: &Library| library.warm_bytes() >= self.warm_bytes_max();
        if !is_due || !self.shrinker.library().is_some_and(is_full) {
            return is_due;
        }
        // Any warm key gives way. If it is in heavier use, it is soon back.
        let warm = &self.shrinker.warm;
        let Some((&other, _)) = warm.range(hash..).next().or(warm.first_key_value()) else { return false };
        self.end_warmth(other);
        true
    }

    fn end_warmth(&mut self, hash: u64) {
        let former = self.shrinker.forget_warm(hash).and_then(|key| key.table);
        self.shrink_again(hash, false, former);
    }

    /// Shrinks a key, with its former table if that of its kind does not serve.
    fn shrink_again(&mut self, hash: u64, is_new: bool, former: FormerTable) {
        self.shrink_by_hash(hash, is_new);
        let Some(table) = former.filter(|_| self.shrinker.library().is_some_and(Library::is_on)) else { return };
        let Some(mut found) = self.found_by_hash(hash, |entry| !entry.is_shrunk()) else { return };
        let entry = found.stored().assume_plain();
        let shrunk = entry.with_shrinkable(|parts| {
            // A command may have replaced the value.
            (parts.shape.type_name() == table.shape.type_name()).then_some(())?;
            entry.to_shrunk(parts, table, Saving::Worthwhile)
        });
        if let Some(shrunk) = shrunk {
            found.recode(|entry| entry.become_other(shrunk));
        }
    }

    /// Looks at the next `count` warm keys from the hash `from` on, and shrinks those that had no use. Lists and streams take
    /// many steps, so it adds them to `collections`. Returns where to go on.
    pub(super) fn cool(&mut self, from: u64, count: usize, collections: &mut Vec<Vec<u8>>) -> Option<u64> {
        let hashes: Vec<u64> = self.shrinker.warm.range(from..).map(|(hash, _)| *hash).take(count).collect();
        for &hash in &hashes {
            let found = self.found_by_hash(hash, |entry| !entry.is_shrunk());
            let entry = found.as_ref().map(|found| found.stored().assume_plain());
            let access = entry.map(|entry| entry.access());
            let with_nodes =
                entry.filter(|entry| entry.collection().is_some_and(|it| it.has_nodes())).map(|it| it.key().to_vec());
            match (
                self.shrinker.warm.get_mut(&hash).zip(access).filter(|(key, access)| key.access != *access),
                with_nodes,
            ) {
                (Some((key, access)), _) => key.access = access,
                (None, Some(key)) => {
                    self.shrinker.forget_warm(hash);
                    collections.push(key);
                }
                (None, None) => self.end_warmth(hash),
            }
        }
        hashes.last()?.checked_add(1)
    }
}

impl Found<'_> {
    /// Lets `expand` make the shrunk entry plain. The key is then warm, or else pending.
    pub(crate) fn make_plain(&mut self, is_warm: bool, expand: impl FnOnce(&mut Self)) {
        let hash = self.hash();
        let table = self.stored().shared_table();
        if !is_warm {
            self.database_mut().make_pending(hash, table);
            return expand(self);
        }
        let shrunk_bytes = self.stored().memory();
        expand(self);
        let (access, bytes) = (self.stored().access(), self.stored().memory().saturating_sub(shrunk_bytes));
        let shrinker = &mut self.database_mut().shrinker;
        // An earlier key with this hash may have gone.
        shrinker.forget_warm(hash);
        shrinker.add_warm(hash, access, bytes, table);
    }
}
