//! Access to an existing entry. Every change made through it keeps the database's counts of memory, keys and expiries
//! correct.
//!
//! The `unsafe` code relies on one rule: a `CurrentPlace` lives only in an [`Occupied`]. That borrows the place's database
//! exclusively, and only `take_stored`, which consumes it, adds to or removes from a table.
#![allow(unsafe_code)]

use crate::cold::ColdKeys;
use crate::database::Database;
use crate::entries::{Entries, EntryPosition, GROUP};
use crate::expiry_index::ExpiryItem;
use crate::key_sizes::bin_of;
use crate::shard::Shard;
use simurgh_protocol::shared_bytes::RequestBuffer;
use simurgh_values::collection::Collection;
use simurgh_values::entry::{Encoding, Entry, EntryRef, PlainCopy, StoredRef};
use simurgh_values::primitives::key_hash::Key;
use simurgh_values::string::StringValue;
use simurgh_values::tables::slot_table::BucketPosition;

/// An entry that is there and may be shrunk. What needs no value can be done with it at once.
pub type Found<'a> = Occupied<'a, false>;

/// An entry that is there and plain, to be read, changed or removed.
pub struct Occupied<'a, const IS_PLAIN: bool = true> {
    database: &'a mut Database,
    slot: usize,
    place: CurrentPlace,
    hash: u64,
}

/// Where the entry of an [`Occupied`] is. Each method borrows the database's entries, so the compiler checks that no view meets a change.
struct CurrentPlace(BucketPosition);

impl CurrentPlace {
    #[inline]
    fn view<'e>(&self, _entries: &'e Entries) -> StoredRef<'e> {
        // SAFETY: by the rule the place is current, and its table stays borrowed for `'e`.
        unsafe { self.0.view() }
    }

    #[inline]
    fn change<R>(&self, _entries: &mut Entries, with: impl FnOnce(&mut Entry) -> R) -> R {
        // SAFETY: by the rule the place is current, and its table is borrowed exclusively.
        unsafe { self.0.change(with) }
    }
}

/// What [`Shard::look_up`] has found. Without a usable entry, the caller gets the shard back.
pub enum Lookup<'a> {
    /// The entry, and the shard's count of hits.
    Usable(Found<'a>, &'a mut u64),
    /// The key has an entry, which the caller did not want.
    Refused(&'a mut Shard),
    /// The key has no entry.
    Missing(&'a mut Shard),
}

impl Shard {
    /// Finds the key's entry in a database, and asks `is_usable` about it. A cold key is loaded.
    #[inline(always)]
    pub fn look_up(
        &mut self,
        number: usize,
        key: &Key<'_>,
        is_usable: impl FnOnce(StoredRef<'_>) -> bool,
    ) -> Lookup<'_> {
        let Some(entry) = self.database_mut(number).found(key) else { return Lookup::Missing(self) };
        if !is_usable(entry.stored()) {
            return Lookup::Refused(self);
        }
        // To return `entry` itself would keep the shard borrowed on the other paths too. Its database is the open one.
        let Occupied { slot, place, hash, .. } = entry;
        Lookup::Usable(Occupied { database: self.databases.open_mut(), slot, place, hash }, &mut self.stats.hits)
    }
}

impl Database {
    /// The key's entry, expired or not, to be changed. A cold key is loaded, and a shrunk one expanded.
    #[inline(always)]
    pub fn occupied(&mut self, key: &Key<'_>) -> Option<Occupied<'_>> {
        self.found(key).map(|found| found.expand(key))
    }

    /// The key's entry in any form, expired or not. A cold key is loaded.
    #[inline(always)]
    pub fn found(&mut self, key: &Key<'_>) -> Option<Found<'_>> {
        let spot = self.entries.find(key).or_else(|| self.cold.is_some().then(|| self.find_cold(key)).flatten())?;
        Some(Occupied { database: self, slot: spot.slot, place: CurrentPlace(spot.place), hash: key.hash })
    }

    #[cold]
    #[inline(never)]
    fn find_cold(&mut self, key: &Key<'_>) -> Option<EntryPosition> {
        self.load_missed(key);
        self.entries.find(key)
    }

    /// As [`Database::occupied`], for a key that is in memory.
    pub(crate) fn resident(&mut self, key: &Key<'_>) -> Option<Occupied<'_>> {
        self.found_resident(key).map(|found| found.expand(key))
    }

    /// As [`Database::found`], for a key that is in memory.
    pub(crate) fn found_resident(&mut self, key: &Key<'_>) -> Option<Found<'_>> {
        let spot = self.entries.find(key)?;
        Some(Occupied { database: self, slot: spot.slot, place: CurrentPlace(spot.place), hash: key.hash })
    }

    /// An entry that `is_wanted` and very likely has this hash. Only its form may be changed.
    pub(crate) fn found_by_hash(&mut self, hash: u64, is_wanted: impl Fn(StoredRef<'_>) -> bool) -> Option<Found<'_>> {
        let spot = self.entries.find_by_hash(hash, is_wanted)?;
        Some(Occupied { database: self, slot: spot.slot, place: CurrentPlace(spot.place), hash })
    }
}

impl<'a> Found<'a> {
    /// The entry, unless it is shrunk.
    #[inline]
    pub fn plain(self) -> Option<Occupied<'a>> {
        (!self.stored().is_shrunk()).then(|| self.into_plain())
    }

    #[inline(always)]
    fn into_plain(self) -> Occupied<'a> {
        let Self { database, slot, place, hash } = self;
        Occupied { database, slot, place, hash }
    }

    /// Makes the entry plain. `key` is its own.
    #[inline(always)]
    pub fn expand(mut self, key: &Key<'_>) -> Occupied<'a> {
        if self.stored().is_shrunk() {
            self = self.expand_shrunk(key);
        }
        self.into_plain()
    }

    #[inline(never)]
    fn expand_shrunk(mut self, key: &Key<'_>) -> Self {
        let is_warm = self.database.note_use(self.hash);
        self.make_plain(is_warm, |found| found.recode(|entry| entry.expand(key.bytes)));
        self
    }

    /// The plain entry, to be read. A shrunk one is copied into `copy`, unless this use makes it warm.
    #[inline(always)]
    pub fn into_read(self, key: &Key<'_>, copy: &'a mut Option<PlainCopy>) -> EntryRef<'a> {
        if self.stored().is_shrunk() { self.read_shrunk(key, copy) } else { self.into_plain().into_view() }
    }

    #[inline(never)]
    fn read_shrunk(mut self, key: &Key<'_>, copy: &'a mut Option<PlainCopy>) -> EntryRef<'a> {
        if self.database.note_use(self.hash) {
            self.make_plain(true, |found| found.recode(|entry| entry.expand(key.bytes)));
        }
        self.into_stored().expand_into(key.bytes, copy)
    }

    /// Gives the entry another form of the same key and value. Nobody needs to hear of that.
    pub(crate) fn recode(&mut self, with: impl FnOnce(&mut Entry)) {
        self.exchange::<false, _>(with);
    }

    pub(crate) fn hash(&self) -> u64 {
        self.hash
    }

    /// The database, for a caller that adds and removes no key, so that the place stays current.
    pub(crate) fn database_mut(&mut self) -> &mut Database {
        self.database
    }

    /// Replaces the value, expiry and access field. Returns the old type, and the old value if it was a plain collection.
    #[inline(always)]
    pub fn store(
        mut self,
        key: &Key<'_>,
        value: StringValue<'_>,
        encoding: Encoding,
        expires_at: Option<i64>,
        access: u32,
        request: &RequestBuffer,
    ) -> (&'static str, Option<Collection>) {
        if let (StringValue::Bytes(bytes), None) = (value, expires_at)
            && self.stored().is_plain(bytes.len())
        {
            self.hand_over();
            self.change_uncounted(|entry| entry.overwrite(bytes, encoding, access));
            return ("string", None);
        }
        self.store_resized(key, value, encoding, expires_at, access, request)
    }

    #[inline(never)]
    fn store_resized(
        mut self,
        key: &Key<'_>,
        value: StringValue<'_>,
        encoding: Encoding,
        expires_at: Option<i64>,
        access: u32,
        request: &RequestBuffer,
    ) -> (&'static str, Option<Collection>) {
        if self.stored().is_shrunk() {
            let old_type = self.stored().type_name();
            self.replace_shrunk(Entry::received(key.bytes, value, encoding, expires_at, access, request));
            return (old_type, None);
        }
        let mut entry = self.into_plain();
        let is_collection = entry.view().encoding() == Encoding::Collection;
        let collection = if is_collection { entry.take_replaced_collection() } else { None };
        entry.replace(value, encoding, expires_at, request);
        entry.set_access(access);
        (collection.as_ref().map_or("string", Collection::type_name), collection)
    }

    /// The old value is never decoded, unless a snapshot or a query still needs it.
    fn replace_shrunk(&mut self, mut new: Entry) {
        let before = self.stored().expires_at();
        let after = new.view().expires_at();
        let is_warm = self.database.note_use(self.hash);
        self.make_plain(is_warm, |found| {
            found.change(|entry| {
                new.set_snapshot_mark(entry.stored().snapshot_mark());
                entry.become_other(new);
            });
        });
        if before != after {
            self.index_expiry(before, after);
        }
        self.database.shrink_if_eager();
    }
}

impl<'a, const IS_PLAIN: bool> Occupied<'a, IS_PLAIN> {
    pub(crate) fn database(&self) -> &Database {
        self.database
    }

    /// The entry in its present form.
    #[must_use]
    #[inline]
    pub fn stored(&self) -> StoredRef<'_> {
        self.place.view(&self.database.entries)
    }

    /// The same, for as long as the database is borrowed.
    #[inline]
    pub fn into_stored(self) -> StoredRef<'a> {
        self.place.view(&self.database.entries)
    }

    /// Changes the entry without counting anything.
    #[inline]
    fn change_uncounted<R>(&mut self, with: impl FnOnce(&mut Entry) -> R) -> R {
        self.place.change(&mut self.database.entries, with)
    }

    /// The entry is about to be another: a query, a snapshot or a checkpoint that has not seen it takes what it is now.
    #[inline]
    fn hand_over(&mut self) {
        if let Some(feed) = &mut self.database.feed {
            std::hint::cold_path();
            feed.note_change(self.hash, self.place.view(&self.database.entries));
        }
        if let Some(cold) = &mut self.database.cold {
            std::hint::cold_path();
            cold.note_change(self.hash, self.place.view(&self.database.entries).expand().view());
        }
        if self.database.snapshot.cut.is_some() {
            std::hint::cold_path();
            let mark = self.database.snapshot.mark_for(&self.database.entries, self.hash);
            let Some(cut) = &mut self.database.snapshot.cut else { return };
            self.place.change(&mut self.database.entries, |entry| cut.hand_over(entry, mark));
        }
    }

    fn change<R>(&mut self, with: impl FnOnce(&mut Entry) -> R) -> R {
        self.hand_over();
        self.exchange::<false, R>(with)
    }

    /// Changes the entry, or takes a part of it out that will be put back as it was.
    fn exchange<const IS_LENT: bool, R>(&mut self, with: impl FnOnce(&mut Entry) -> R) -> R {
        let (before, bin_before) = (self.stored().memory(), bin_of(self.stored()));
        let result = self.change_uncounted(with);
        let (after, bin_after) = (self.stored().memory(), bin_of(self.stored()));
        if before != after {
            self.database.bytes = self.database.bytes + after - before;
        }
        if let Some(sizes) = &mut self.database.prefix_sizes {
            sizes.resize(self.slot, &self.place.view(&self.database.entries).key(), (before, after), IS_LENT);
        }
        self.database.recount(bin_before, bin_after);
        result
    }

    /// Sets or removes the expiry.
    pub fn set_expiry(&mut self, expires_at: Option<i64>) {
        let before = self.stored().expires_at();
        if before == expires_at {
            return;
        }
        self.change(|entry| entry.set_expiry(expires_at));
        self.index_expiry(before, expires_at);
    }

    /// Moves the key in the index of expiries.
    fn index_expiry(&mut self, before: Option<i64>, after: Option<i64>) {
        if let Some(at) = before {
            self.database.expiries.remove(&self.database.entries, self.slot, ExpiryItem::new(at, self.hash));
        }
        if let Some(at) = after {
            self.database.expiries.insert(&self.database.entries, self.slot, ExpiryItem::new(at, self.hash));
        }
    }

    /// Notes the access.
    #[inline]
    pub fn set_access(&mut self, access: u32) {
        self.change_uncounted(|entry| entry.set_access(access));
    }

    /// Removes the key.
    pub fn remove(self) {
        self.take_stored().free();
    }

    /// Removes the key. Returns its collection, which may take long to free, unless that was shrunk.
    pub fn remove_keeping_collection(self) -> Option<Collection> {
        let mut entry = self.take_stored();
        let collection = entry.take_collection();
        entry.free();
        collection
    }

    /// Takes the entry out of the table, in its present form.
    fn take_stored(mut self) -> Entry {
        self.hand_over();
        let Self { database, slot, place, hash } = self;
        let table = database.entries.tables.get_mut(slot);
        let before = table.bytes();
        // SAFETY: by the rule the place is current, and it was found in the table of this slot.
        let entry = unsafe { table.remove(place.0) };
        database.bytes = database.bytes + table.bytes() - before - entry.view().memory();
        if let Some(cold) = &mut database.cold {
            cold.note_removal(entry.view().key());
        }
        if let Some(sizes) = &mut database.prefix_sizes {
            sizes.resize(slot, &entry.stored().key(), (entry.view().memory(), 0), false);
        }
        database.recount(bin_of(entry.stored()), None);
        database.entries.len -= 1;
        database.entries.groups[slot / GROUP] -= 1;
        if let Some(at) = entry.view().expires_at() {
            database.expiries.remove(&database.entries, slot, ExpiryItem::new(at, hash));
        }
        if let Some(collection) = entry.view().collection() {
            database.inner_expiries.remove(&collection, hash);
            database.labels.remove(entry.view().key(), &mut database.bytes);
        }
        entry
    }
}

impl<'a> Occupied<'a> {
    /// The database's cold keys, if it has an engine.
    #[inline]
    pub(crate) fn cold(&self) -> Option<&ColdKeys> {
        self.database.cold.as_deref()
    }

    pub(crate) fn cold_mut(&mut self) -> Option<&mut ColdKeys> {
        self.database.cold.as_deref_mut()
    }

    /// The entry, for as long as the database is borrowed.
    #[inline]
    pub fn into_view(self) -> EntryRef<'a> {
        self.into_stored().assume_plain()
    }

    /// The entry.
    #[must_use]
    #[inline]
    pub fn view(&self) -> EntryRef<'_> {
        self.stored().assume_plain()
    }

    /// Takes the entry out of the table.
    pub fn take(self) -> Entry {
        self.take_stored()
    }

    /// Puts back a collection that a command has changed, and shrinks the nodes that the change has closed.
    #[inline]
    pub(crate) fn end_edit(mut self, mut collection: Collection) {
        if collection.has_closed_nodes() {
            let (hash, access) = (self.hash, self.view().access());
            self.database.keep_expanded_nodes(hash, access, &mut collection);
            self.database.shrink_closed_nodes(self.view().key(), &mut collection);
        }
        self.put_collection(collection);
        self.database.shrink_if_eager();
    }

    /// Replaces the value; expiry and access field stay.
    #[inline]
    pub fn set_value(&mut self, value: StringValue<'_>, encoding: Encoding) {
        self.change(|entry| entry.set_value(value, encoding));
    }

    /// Replaces value and expiry; the access field stays.
    #[inline]
    pub fn replace(
        &mut self,
        value: StringValue<'_>,
        encoding: Encoding,
        expires_at: Option<i64>,
        request: &RequestBuffer,
    ) {
        let before = self.view().expires_at();
        self.change(|entry| entry.replace(value, encoding, expires_at, request));
        if before != expires_at {
            self.index_expiry(before, expires_at);
        }
    }

    fn take_replaced_collection(&mut self) -> Option<Collection> {
        self.database.labels.remove(&self.place.view(&self.database.entries).key(), &mut self.database.bytes);
        self.take_collection()
    }

    /// Grows a value that is bytes to `length` (zeros behind) and gives its bytes to `with`.
    pub fn edit_value<R>(&mut self, length: usize, with: impl FnOnce(&mut [u8]) -> R) -> R {
        self.change(|entry| {
            let length = length.max(entry.view().string().map_or(0, |value| value.text_length()));
            entry.grow_value(length);
            with(entry.value_bytes_mut())
        })
    }

    /// Takes the collection out to be changed, if there is one, leaving a string of no meaning.
    pub fn take_collection(&mut self) -> Option<Collection> {
        self.hand_over();
        self.borrow_collection()
    }

    /// Takes the collection out to be read, if there is one; the caller must put it back unchanged before the entry is
    /// used again.
    pub fn borrow_collection(&mut self) -> Option<Collection> {
        let collection = self.exchange::<true, _>(Entry::take_collection)?;
        self.database.inner_expiries.remove(&collection, self.hash);
        Some(collection)
    }

    /// Puts a collection in place of the value, which is none.
    pub fn put_collection(&mut self, collection: Collection) {
        self.database.inner_expiries.insert(&collection, self.hash);
        self.exchange::<false, _>(|entry| entry.put_collection(collection));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shard::Layout;
    use proptest::prelude::*;
    use simurgh_values::primitives::key_hash::KeyHasher;
    use simurgh_values::string::StoredString;
    use std::collections::BTreeMap;

    #[test]
    fn a_value_is_overwritten_in_place() {
        let mut entry = Entry::new(b"key", StringValue::Bytes(&[1; 50]), Encoding::Raw, None, 3);
        entry.set_snapshot_mark(true);
        entry.overwrite(&[2; 50], Encoding::Raw, 9);
        let view = entry.view();
        assert_eq!((view.key(), view.access(), view.snapshot_mark()), (&b"key"[..], 9, true));
        assert_eq!(view.string().unwrap(), StoredString::Bytes(&[2; 50]));
        assert!(!view.is_plain(49) && view.is_plain(50));
        entry.set_expiry(Some(1));
        assert!(!entry.view().is_plain(50));
        entry.free();
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(ProptestConfig::default().cases.min(32)))]

        #[test]
        fn an_entry_stays_at_hand_through_its_changes_and_the_counts_follow(
            steps in prop::collection::vec((0..2_usize, 0..20_u8, 0..600_usize, prop::option::of(1..1000_i64)), 0..200),
        ) {
            let mut shard = Shard::new(0, &Layout::new(1, 2, KeyHasher::new(42)));
            let hasher = shard.hasher.clone();
            let mut model = BTreeMap::new();
            for (number, name, length, expires_at) in steps {
                let key = hasher.key(std::slice::from_ref(&name));
                let value = vec![name; length];
                let before = model.insert((number, name), (value.clone(), expires_at));
                match shard.look_up(number, &key, |_| length % 5 != 0) {
                    Lookup::Usable(entry, _) => {
                        let mut entry = entry.expand(&key);
                        let view = entry.view();
                        prop_assert_eq!(Some((view.string().unwrap().to_vec(), view.expires_at())), before);
                        entry.set_expiry(expires_at);
                        entry.set_value(StringValue::Bytes(&value), Encoding::Raw);
                        prop_assert_eq!(entry.into_view().string().unwrap().to_vec(), value);
                    }
                    Lookup::Refused(shard) => {
                        shard.database_mut(number).occupied(&key).unwrap().remove();
                        model.remove(&(number, name));
                    }
                    Lookup::Missing(shard) => {
                        prop_assert_eq!(before, None);
                        shard.database_mut(number).insert(&key, StringValue::Bytes(&value), Encoding::Raw, expires_at, 0);
                    }
                }
            }
            shard.audit().unwrap();
        }
    }
}
