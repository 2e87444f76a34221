//! Access to an existing entry. Every change made through it keeps the database's counts of memory, keys and expiries
//! correct.
//!
//! An [`Occupied`] borrows its database exclusively, and only `take`, which consumes it, changes a table. So its place stays current.
#![allow(unsafe_code)]

use crate::database::Database;
use crate::entries::{EntryPosition, GROUP};
use crate::expiry_index::ExpiryItem;
use crate::key_sizes::bin_of;
use simurgh_protocol::config::StringCodec;
use simurgh_protocol::shared_bytes::RequestBuffer;
use simurgh_values::collection::Collection;
use simurgh_values::entry::{Encoding, Entry, EntryRef};
use simurgh_values::primitives::key_hash::Key;
use simurgh_values::string::StringValue;
use simurgh_values::tables::slot_table::BucketPosition;

/// An entry that is there, to be read, changed or removed.
pub struct Occupied<'a> {
    pub(crate) database: &'a mut Database,
    slot: usize,
    place: BucketPosition,
    hash: u64,
}

impl Database {
    /// The key's entry, expired or not, to be changed. A cold key is loaded.
    #[inline(always)]
    pub fn occupied(&mut self, key: &Key<'_>) -> Option<Occupied<'_>> {
        let spot = self.entries.find(key).or_else(|| self.cold.is_some().then(|| self.find_cold(key)).flatten())?;
        // SAFETY: the spot was just found in this database.
        Some(unsafe { Occupied::at(self, spot, key.hash) })
    }

    #[cold]
    #[inline(never)]
    fn find_cold(&mut self, key: &Key<'_>) -> Option<EntryPosition> {
        self.load_missed(key);
        self.entries.find(key)
    }

    /// The same for a key that is in memory.
    pub(crate) fn resident(&mut self, key: &Key<'_>) -> Option<Occupied<'_>> {
        let spot = self.entries.find(key)?;
        // SAFETY: the spot was just found in this database.
        Some(unsafe { Occupied::at(self, spot, key.hash) })
    }
}

impl<'a> Occupied<'a> {
    /// # Safety
    /// The spot is of this database, and no key has been added or removed since it was found.
    #[inline]
    pub unsafe fn at(database: &'a mut Database, spot: EntryPosition, hash: u64) -> Self {
        Self { database, slot: spot.slot, place: spot.place, hash }
    }

    /// Ends the borrow of the database.
    #[inline]
    pub fn into_spot(self) -> EntryPosition {
        EntryPosition { slot: self.slot, place: self.place }
    }

    /// The entry, for as long as the database is borrowed.
    #[inline]
    pub fn into_view(self) -> EntryRef<'a> {
        // SAFETY: the place is current, and the database stays borrowed for `'a` with nothing left to change it.
        unsafe { self.place.view() }
    }

    /// Changes the entry without counting anything.
    #[inline]
    fn change_uncounted<R>(&mut self, with: impl FnOnce(&mut Entry) -> R) -> R {
        // SAFETY: the place is current, and `&mut self` gives exclusive access to its table.
        unsafe { self.place.change(with) }
    }

    /// The entry.
    #[must_use]
    #[inline]
    pub fn view(&self) -> EntryRef<'_> {
        // SAFETY: the place is current, and every change needs `self`, which the view borrows.
        unsafe { self.place.view() }
    }

    /// The entry is about to be another: a query, a snapshot or a checkpoint that has not seen it takes what it is now.
    #[inline]
    fn hand_over(&mut self) {
        if let Some(feed) = &mut self.database.feed {
            std::hint::cold_path();
            // SAFETY: the place is current, and the feed refers to no table.
            feed.note_change(self.hash, unsafe { self.place.view() });
        }
        if let Some(cold) = &mut self.database.cold {
            std::hint::cold_path();
            // SAFETY: the place is current, and the lists of cold keys refer to no table.
            cold.note_change(self.hash, unsafe { self.place.view() });
        }
        if self.database.snapshot.cut.is_some() {
            std::hint::cold_path();
            let mark = self.database.snapshot.mark_for(&self.database.entries, self.hash);
            let Some(cut) = &mut self.database.snapshot.cut else { return };
            // SAFETY: the place is current, `&mut self` gives exclusive access to its table, and a cut refers to no table.
            unsafe { self.place.change(|entry| cut.hand_over(entry, mark)) }
        }
    }

    fn change<R>(&mut self, with: impl FnOnce(&mut Entry) -> R) -> R {
        self.hand_over();
        self.exchange::<false, R>(with)
    }

    /// Changes the entry, or takes a part of it out that will be put back as it was.
    fn exchange<const IS_LENT: bool, R>(&mut self, with: impl FnOnce(&mut Entry) -> R) -> R {
        let (before, bin_before) = (self.view().memory(), bin_of(self.view()));
        let result = self.change_uncounted(with);
        let (after, bin_after) = (self.view().memory(), bin_of(self.view()));
        if before != after {
            self.database.bytes = self.database.bytes + after - before;
        }
        if let Some(sizes) = &mut self.database.prefix_sizes {
            // SAFETY: the place is current, and the sizes refer to no table.
            sizes.resize(self.slot, unsafe { self.place.view() }.key(), (before, after), IS_LENT);
        }
        self.database.recount(bin_before, bin_after);
        result
    }

    /// Replaces the value; expiry and access field stay.
    #[inline]
    pub fn set_value(&mut self, value: StringValue<'_>, encoding: Encoding) {
        self.change(|entry| entry.set_value(value, encoding));
    }

    /// Compresses a string, if that saves memory.
    pub fn compress(&mut self, codec: StringCodec) {
        self.change(|entry| entry.compress(codec));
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

    /// Replaces the value, expiry and access field. Returns the old value if it was a collection.
    #[inline(always)]
    pub fn store(
        &mut self,
        value: StringValue<'_>,
        encoding: Encoding,
        expires_at: Option<i64>,
        access: u32,
        request: &RequestBuffer,
    ) -> Option<Collection> {
        if let (StringValue::Bytes(bytes), None) = (value, expires_at)
            && self.view().is_plain(bytes.len())
        {
            self.hand_over();
            self.change_uncounted(|entry| entry.overwrite(bytes, encoding, access));
            return None;
        }
        self.store_resized(value, encoding, expires_at, access, request)
    }

    #[inline(never)]
    fn store_resized(
        &mut self,
        value: StringValue<'_>,
        encoding: Encoding,
        expires_at: Option<i64>,
        access: u32,
        request: &RequestBuffer,
    ) -> Option<Collection> {
        let is_collection = self.view().encoding() == Encoding::Collection;
        let collection = if is_collection { self.take_replaced_collection() } else { None };
        self.replace(value, encoding, expires_at, request);
        self.set_access(access);
        collection
    }

    fn take_replaced_collection(&mut self) -> Option<Collection> {
        // SAFETY: the place is current, and the index of labels refers to no table.
        self.database.labels.remove(unsafe { self.place.view() }.key(), &mut self.database.bytes);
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

    /// Sets or removes the expiry.
    pub fn set_expiry(&mut self, expires_at: Option<i64>) {
        let before = self.view().expires_at();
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

    /// Notes the access.
    #[inline]
    pub fn set_access(&mut self, access: u32) {
        self.change_uncounted(|entry| entry.set_access(access));
    }

    /// Removes the key.
    pub fn remove(self) {
        self.take().free();
    }

    /// Takes the entry out of the table.
    pub fn take(mut self) -> Entry {
        self.hand_over();
        let Self { database, slot, place, hash } = self;
        let table = database.entries.tables.get_mut(slot);
        let before = table.bytes();
        // SAFETY: the place is current, and was found in the table of this slot.
        let entry = unsafe { table.remove(place) };
        database.bytes = database.bytes + table.bytes() - before - entry.view().memory();
        if let Some(cold) = &mut database.cold {
            cold.note_removal(entry.view().key());
        }
        if let Some(sizes) = &mut database.prefix_sizes {
            sizes.resize(slot, entry.view().key(), (entry.view().memory(), 0), false);
        }
        database.recount(bin_of(entry.view()), None);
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

#[cfg(test)]
mod tests {
    use super::*;
    use simurgh_values::string::StoredString;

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
}
