//! The kinds of a node, which all its shards share. The locks are taken in this order: `claiming`, a slot, and then `tables` or the desk's queue.

use super::desk::Desk;
use super::kind::{Kind, Offer, is_counted, prefix_of};
use super::lesson::{Learned, Lesson};
use super::lock;
use super::recent_uses::RecentUses;
use super::walk::Visit;
use simurgh_protocol::config::Shrinking;
use simurgh_values::primitives::key_hash::KeyHasher;
use simurgh_values::shrinking::{Saving, Shape, Table};
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicBool, AtomicIsize, AtomicU64, AtomicUsize};
use std::sync::{Arc, Mutex, OnceLock, Weak};
use std::task::{Poll, Waker};

/// The most kinds. Where there are more, the large ones win.
const SLOTS: usize = 1024;
/// A kind has one of so many neighbouring slots.
const WAYS: usize = 4;
/// Nothing is counted in a smaller database, so it pays nothing.
pub(super) const DATABASE_BYTES_MIN: usize = 512 << 10;

/// Names a kind.
#[derive(Clone, Copy)]
pub(super) struct KindName {
    id: u64,
    database: usize,
    shape: Shape,
}

impl KindName {
    pub fn id(self) -> u64 {
        self.id
    }

    pub fn shape(self) -> Shape {
        self.shape
    }
}

#[derive(Default)]
struct Slot {
    /// The id of `kind`, or 0. This and the next two are copies, which can be read without the lock.
    id: AtomicU64,
    is_busy: AtomicBool,
    database: AtomicUsize,
    kind: Mutex<Option<Box<Kind>>>,
}

/// What shrinking has done.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LibraryFigures {
    pub tables: usize,
    pub table_bytes: usize,
    /// By how much the plain forms of all shrunk keys and nodes are longer.
    pub saved_bytes: usize,
}

/// The tables of a node, and what is needed to learn them.
pub struct Library {
    hasher: KeyHasher,
    shards: usize,
    /// From so many bytes on, a shard's part of a database shrinks its keys.
    part_bytes_min: AtomicUsize,
    /// The same while the timer sees no need to hurry.
    awaited_part_bytes: AtomicUsize,
    is_eager: AtomicBool,
    slots: OnceLock<Box<[Slot]>>,
    /// The number of kinds that there ever were.
    claiming: Mutex<u64>,
    desk: Desk,
    /// Also those that only old values still use.
    tables: Mutex<Vec<Weak<Table>>>,
    tables_made: AtomicUsize,
    busy_kinds: AtomicIsize,
    has_tables: AtomicBool,
    wants_walk: AtomicBool,
    /// A kind has begun a sample or got a table. If that has ended by the time of the walk, there is none.
    kind_wants_walk: AtomicBool,
    pub(super) recent_uses: RecentUses,
    /// What keys in heavy use take beyond their shrunk forms, and the most that they may.
    pub(super) warm_bytes: AtomicUsize,
    pub(super) warm_bytes_max: AtomicUsize,
}

impl std::fmt::Debug for Library {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Library(..)")
    }
}

impl Library {
    /// It begins switched off.
    #[must_use]
    pub fn new(hasher: KeyHasher, shards: usize) -> Self {
        Self {
            hasher,
            shards,
            part_bytes_min: usize::MAX.into(),
            is_eager: false.into(),
            slots: OnceLock::new(),
            claiming: Mutex::default(),
            desk: Desk::default(),
            tables: Mutex::default(),
            tables_made: 0.into(),
            busy_kinds: 0.into(),
            awaited_part_bytes: 0.into(),
            has_tables: false.into(),
            wants_walk: false.into(),
            kind_wants_walk: false.into(),
            recent_uses: RecentUses::default(),
            warm_bytes: 0.into(),
            warm_bytes_max: 0.into(),
        }
    }

    /// Switching it off leaves shrunk keys as they are, until they change.
    pub fn set_mode(&self, mode: Shrinking) {
        let part_bytes_min = match mode {
            Shrinking::Off => usize::MAX,
            Shrinking::On => DATABASE_BYTES_MIN / self.shards,
            Shrinking::Eager => 0,
        };
        if self.part_bytes_min.load(Relaxed) != part_bytes_min {
            self.is_eager.store(mode == Shrinking::Eager, Relaxed);
            self.part_bytes_min.store(part_bytes_min, Relaxed);
            self.await_database_of(0);
            self.forget(|_| true);
            self.wants_walk.store(mode != Shrinking::Off, Relaxed);
        }
    }

    /// Sets the memory that keys in heavy use may take beyond their shrunk forms.
    pub fn set_warm_bytes_max(&self, bytes: usize) {
        self.warm_bytes_max.store(bytes, Relaxed);
    }

    /// What those keys take now.
    #[must_use]
    pub fn warm_bytes(&self) -> usize {
        self.warm_bytes.load(Relaxed)
    }

    /// Whether large databases shrink their keys.
    #[must_use]
    #[inline]
    pub fn is_on(&self) -> bool {
        self.part_bytes_min.load(Relaxed) != usize::MAX
    }

    /// Whether it learns after a few keys, as tests want it.
    #[must_use]
    pub fn is_eager(&self) -> bool {
        self.is_eager.load(Relaxed)
    }

    /// Whether a part of a database with so many bytes shrinks its keys.
    #[inline]
    pub(super) fn is_on_for(&self, part_bytes: usize) -> bool {
        // A database may be small only because it has shrunk.
        part_bytes >= self.part_bytes_min.load(Relaxed).max(self.awaited_part_bytes.load(Relaxed))
            || (self.has_tables() && self.is_on())
    }

    /// Lets the first lesson wait until a database has so many bytes. The eager mode never waits.
    pub fn await_database_of(&self, bytes: usize) {
        self.awaited_part_bytes.store(if self.is_eager.load(Relaxed) { 0 } else { bytes / self.shards }, Relaxed);
    }

    #[inline]
    pub(super) fn saving(&self) -> Saving {
        if self.is_eager.load(Relaxed) { Saving::Any } else { Saving::Worthwhile }
    }

    /// False only if nothing is shrunk.
    #[must_use]
    #[inline]
    pub fn has_tables(&self) -> bool {
        self.has_tables.load(Relaxed)
    }

    /// Whether it has ever counted a key.
    #[must_use]
    pub fn has_begun(&self) -> bool {
        self.slots.get().is_some()
    }

    /// Plain keys or nodes may be waiting for a table or a sample.
    pub fn ask_for_walk(&self) {
        self.wants_walk.store(true, Relaxed);
    }

    /// Why a walk over all keys was asked for since the last call, if it was.
    pub fn take_wish_for_walk(&self) -> Option<Visit> {
        let is_for_kinds = self.kind_wants_walk.swap(false, Acquire) && self.has_busy_kinds();
        self.wants_walk.swap(false, Relaxed).then_some(Visit::ToCount).or(is_for_kinds.then_some(Visit::ForBusyKinds))
    }

    /// A walk over all keys begins, which counts the plain ones anew.
    pub fn begin_walk(&self) {
        for slot in self.used_slots() {
            if let Some(kind) = &mut *lock(&slot.kind) {
                kind.forget_walk();
            }
        }
    }

    /// The number of tables that there ever were.
    pub(super) fn tables_made(&self) -> usize {
        self.tables_made.load(Relaxed)
    }

    /// Whether a kind has a table or takes a sample. Otherwise a walk can shrink nothing.
    #[must_use]
    #[inline]
    pub fn has_busy_kinds(&self) -> bool {
        self.busy_kinds.load(Relaxed) > 0
    }

    pub(super) fn hasher(&self) -> &KeyHasher {
        &self.hasher
    }

    #[inline]
    pub(super) fn name_of(&self, database: usize, shape: Shape, key: &[u8]) -> KindName {
        let place = (database as u64) << 8 | u64::from(shape.number());
        let id = self.hasher.hash(prefix_of(key)) ^ place.wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(32);
        KindName { id: id.max(1), database, shape }
    }

    #[inline]
    fn ways_of(slots: &[Slot], id: u64) -> &[Slot] {
        &slots[id as usize % (SLOTS / WAYS) * WAYS..][..WAYS]
    }

    #[inline]
    fn slot_of(&self, id: u64) -> Option<&Slot> {
        Self::ways_of(self.slots.get()?, id).iter().find(|slot| slot.id.load(Relaxed) == id)
    }

    /// Whether the key with this hash should be offered. Data that does not shrink seldom needs the `name` of its kind.
    #[inline]
    pub(super) fn wants(&self, identity: u64, name: impl FnOnce() -> KindName) -> bool {
        self.is_counted(identity)
            || (self.has_busy_kinds() && self.slot_of(name().id).is_some_and(|slot| slot.is_busy.load(Relaxed)))
    }

    #[inline]
    fn is_counted(&self, identity: u64) -> bool {
        is_counted(identity) || self.is_eager.load(Relaxed)
    }

    /// Shows a kind something that could be shrunk. Then calls `take` for the kind, if there is one.
    pub(super) fn offer<R>(&self, name: KindName, offer: &Offer<'_>, take: impl FnOnce(&Kind) -> R) -> Option<R> {
        let is_counted = offer.is_always_counted() || self.is_counted(offer.identity);
        let slot = self.slot_of(name.id).or_else(|| is_counted.then(|| self.claim(name))?)?;
        let mut held = lock(&slot.kind);
        let kind =
            held.as_mut().filter(|kind| kind.id == name.id && kind.shape.type_name() == name.shape.type_name())?;
        if kind.is_busy() || is_counted {
            self.show(slot, kind, offer);
        }
        Some(take(kind))
    }

    fn show(&self, slot: &Slot, kind: &mut Kind, offer: &Offer<'_>) {
        let saving = self.saving();
        let is_loading = self.desk.has_loaders();
        // The eager mode learns so often that a walk would keep changing the memory of an idle node.
        if saving == Saving::Any && !offer.is_new && kind.table().is_some() {
            return;
        }
        // Loaders walk their shards again and again, and have counted these keys as new ones.
        let begins_sample = (offer.is_new || !is_loading)
            && kind.count(offer, saving)
            && self.desk.admit_sample(kind.is_large(is_loading), saving == Saving::Any);
        if begins_sample {
            kind.begin_sample();
        }
        if let Some(lesson) = kind.sample(offer, saving) {
            self.desk.add_lesson(lesson);
        }
        self.set_busy(slot, kind.is_busy());
        // New keys may be too few to fill the sample.
        if begins_sample && kind.table().is_none() {
            self.kind_wants_walk.store(true, Release);
        }
    }

    /// Gives a new kind a slot: a free one, or that of the kind which is furthest from its first sample.
    #[cold]
    fn claim(&self, name: KindName) -> Option<&Slot> {
        let mut serial = lock(&self.claiming);
        let slots = self.slots.get_or_init(|| (0..SLOTS).map(|_| Slot::default()).collect());
        if let Some(slot) = self.slot_of(name.id) {
            return Some(slot);
        }
        let readiness_of =
            |slot: &Slot| lock(&slot.kind).as_deref().map_or(Some((true, usize::MAX)), Kind::readiness_to_go);
        let ways = Self::ways_of(slots, name.id).iter();
        let (_, slot) =
            ways.filter_map(|slot| Some((readiness_of(slot)?, slot))).max_by_key(|(readiness, _)| *readiness)?;
        let mut held = lock(&slot.kind);
        self.free(slot, &mut held);
        *serial += 1;
        *held = Some(Box::new(Kind::new(name.id, *serial, name.shape)));
        slot.database.store(name.database, Relaxed);
        slot.id.store(name.id, Relaxed);
        Some(slot)
    }

    fn free(&self, slot: &Slot, held: &mut Option<Box<Kind>>) {
        if held.take().is_some_and(|kind| kind.is_sampling()) {
            self.desk.drop_sample();
        }
        slot.id.store(0, Relaxed);
        self.set_busy(slot, false);
    }

    /// Renews a slot's copy. The caller holds its kind.
    fn set_busy(&self, slot: &Slot, is_busy: bool) {
        if slot.is_busy.load(Relaxed) != is_busy {
            slot.is_busy.store(is_busy, Relaxed);
            self.busy_kinds.fetch_add(if is_busy { 1 } else { -1 }, Relaxed);
        }
    }

    fn used_slots(&self) -> impl Iterator<Item = &Slot> {
        self.slots.get().into_iter().flatten().filter(|slot| slot.id.load(Relaxed) != 0)
    }

    /// Drops the kinds of the databases that `is_gone`, with their samples. Their tables end with their last values.
    pub(crate) fn forget(&self, is_gone: impl Fn(usize) -> bool) {
        for slot in self.used_slots().filter(|slot| is_gone(slot.database.load(Relaxed))) {
            self.free(slot, &mut lock(&slot.kind));
        }
    }

    /// Ends old samples, and tables that nothing uses. It is called about every ten seconds.
    pub fn tidy(&self) {
        for slot in self.used_slots() {
            let mut held = lock(&slot.kind);
            let Some(kind) = &mut *held else { continue };
            let was_sampling = kind.is_sampling();
            match kind.tidy_sample(self.saving()) {
                Some(lesson) => self.desk.add_lesson(lesson),
                None if was_sampling && !kind.is_sampling() => self.desk.drop_sample(),
                None => {}
            }
            let has_ended = kind.has_ended();
            self.set_busy(slot, kind.is_busy());
            if has_ended {
                self.free(slot, &mut held);
            }
        }
        // No further key of such a kind may ever be written.
        if self.desk.take_refusal() {
            self.ask_for_walk();
        }
        self.recent_uses.clear();
        let mut tables = lock(&self.tables);
        tables.retain(|table| table.strong_count() > 0);
        self.has_tables.store(!tables.is_empty(), Relaxed);
    }

    /// The next lesson. If there is none yet, `learner` is woken when one comes.
    pub fn poll_lesson(&self, learner: &Waker) -> Poll<Lesson> {
        self.desk.poll_lesson(learner)
    }

    /// Learns all that is due in the calling thread, which has a [`Loading`].
    #[inline]
    pub fn learn_now(&self) {
        self.desk.take_lessons(|lesson| self.install(lesson.learn()));
    }

    /// Gives a kind the result of its lesson, unless the kind has ended meanwhile.
    pub fn install(&self, learned: Learned) {
        self.give_table(learned);
        self.desk.end_lesson();
    }

    fn give_table(&self, learned: Learned) {
        let Some(slot) = self.slot_of(learned.kind) else { return };
        let mut held = lock(&slot.kind);
        let Some(kind) = held.as_mut().filter(|kind| kind.serial == learned.serial) else { return };
        if let Some(table) = &learned.table {
            self.register(table);
        }
        let has_new_table = learned.table.is_some();
        kind.learn(learned);
        self.set_busy(slot, kind.is_busy());
        self.kind_wants_walk.fetch_or(has_new_table, Release);
    }

    fn register(&self, table: &Arc<Table>) {
        let mut tables = lock(&self.tables);
        tables.push(Arc::downgrade(table));
        self.tables_made.fetch_add(1, Relaxed);
        self.has_tables.store(true, Relaxed);
    }

    /// Begins a kind anew, with a table that was learned elsewhere. It stays without one if there is no slot.
    pub(super) fn adopt(&self, name: KindName, table: Arc<Table>) {
        self.register(&table);
        if let Some(slot) = self.slot_of(name.id) {
            self.free(slot, &mut lock(&slot.kind));
        }
        let Some(slot) = self.claim(name) else { return };
        if let Some(kind) = lock(&slot.kind).as_mut().filter(|kind| kind.id == name.id && kind.is_waiting()) {
            kind.learn(Learned { kind: kind.id, serial: kind.serial, table: Some(table) });
            self.set_busy(slot, true);
        }
    }

    /// The tables that are alive.
    #[must_use]
    pub fn tables(&self) -> Vec<Arc<Table>> {
        lock(&self.tables).iter().filter_map(Weak::upgrade).collect()
    }

    #[must_use]
    pub fn figures(&self) -> LibraryFigures {
        let tables = self.tables();
        LibraryFigures {
            tables: tables.len(),
            table_bytes: tables.iter().map(|table| table.codebook.bytes()).sum(),
            saved_bytes: tables.iter().map(|table| table.saved_bytes()).sum::<i64>().max(0) as usize,
        }
    }
}

/// A loader's promise to call [`Library::learn_now`] often. It would outrun the learner, and need the memory of the plain data.
pub struct Loading(Arc<Library>);

impl Loading {
    #[must_use]
    pub fn begin(library: &Arc<Library>) -> Self {
        library.desk.add_loader();
        Self(library.clone())
    }
}

impl Drop for Loading {
    fn drop(&mut self) {
        self.0.desk.remove_loader();
    }
}
