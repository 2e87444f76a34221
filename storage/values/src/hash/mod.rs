//! Hashes: fields with values, each field perhaps with an expiry of its own.
//!
//! Three representations. A packed list of pairs; a packed list of rows with expiries, soonest first (`packed.rs`); a table with an index of
//! expiries (`table.rs`). A hash that has once become a table stays one, and one that has once had an expiry keeps the room for them, as
//! in Redis. A small hash with a long field or value stays packed, as an outgrown listpack (`packed/listpack/outgrown.rs`).
//! With a storage engine, a large table goes over to pages (`paged.rs`).
//!
//! An expired field is invisible at once, even before its removal: reads take `now_ms` and return live fields only. A
//! command that names the field, or the timer, removes it and records `HDEL` (`storage/commands/src/hash/expired.rs`). HLEN counts
//! it until then, as in Redis. A replay treats all fields as live, because removals are recorded.

mod decoded;
pub mod packed;
pub(crate) mod paged;
pub(crate) mod table;
#[cfg(test)]
mod tests;

use crate::entry::Expiry;
use crate::handover::Handover;
use crate::packed::listpack::{Item, Listpack, OUTGROWN_BYTES_MAX};
use crate::packed::packed_or::{PackedForm, PackedOr};
use crate::paged::PageTree;
use crate::primitives::key_hash::KeyHasher;
use crate::primitives::random::Random;
use crate::relocation::Relocation;
use decoded::{DecodedRows, is_worth_decoding};
use packed::{PAIR, TRIPLE};
use simurgh_protocol::config::Packing;
use table::FieldTable;

/// A value that holds fields.
#[derive(Clone, Debug, Default)]
#[repr(transparent)]
pub struct Hash(PackedOr<Listpack, BoxedHash>);

/// The representations other than a listpack of pairs.
#[derive(Clone, Debug)]
enum BoxedHash {
    Expiring(Listpack),
    Table(Box<FieldTable>),
}

/// The representations, to be read.
enum HashShape<'a> {
    Packed(&'a Listpack, usize),
    Table(&'a FieldTable),
    Paged(&'a PageTree),
}

/// A field with what belongs to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HashRow<'a> {
    /// Its name.
    pub field: Item<'a>,
    /// Its value.
    pub value: Item<'a>,
    /// When it expires, in milliseconds of Unix time.
    pub expires_at: Option<i64>,
}

impl HashRow<'_> {
    /// Whether its time has not come.
    #[must_use]
    pub fn is_live(&self, now_ms: i64) -> bool {
        self.expires_at.is_none_or(|at| at > now_ms)
    }
}

/// The size limits of a packed hash, and the hasher for a larger one.
#[derive(Clone, Copy)]
pub struct HashLimits<'a> {
    entries: u64,
    value: u64,
    hasher: &'a KeyHasher,
}

impl<'a> HashLimits<'a> {
    /// The limits that `packing` sets.
    pub fn new(packing: &Packing, hasher: &'a KeyHasher) -> Self {
        Self { entries: packing.hash_entries, value: packing.hash_value, hasher }
    }

    fn allow(&self, text: &[u8]) -> bool {
        text.len() as u64 <= self.value
    }
}

/// The expiry that a field has afterwards.
fn expiry_after(expiry: Expiry, before: Option<i64>) -> Option<i64> {
    match expiry {
        Expiry::Keep => before,
        Expiry::Clear => None,
        Expiry::At(at) => Some(at),
    }
}

/// The most bytes that a row takes in a packed list.
fn row_bytes_max(field: &[u8], value: &[u8]) -> usize {
    /// The framing of two items, and an expiry.
    const FRAMES: usize = 64;
    field.len().saturating_add(value.len()).saturating_add(FRAMES)
}

impl Hash {
    /// A step of a defragmentation. Returns the next position, 0 at the end.
    pub(crate) fn relocate(&mut self, position: u64, relocation: &mut Relocation) -> u64 {
        match self.0.get_mut() {
            PackedForm::Packed(list) | PackedForm::Large(BoxedHash::Expiring(list)) => {
                relocation.renew(list, Listpack::as_bytes)
            }
            PackedForm::Large(BoxedHash::Table(table)) => return table.relocate(position, relocation),
            PackedForm::Paged(_) => {}
        }
        0
    }

    /// The list of pairs, if that is its form.
    pub(crate) fn pairs(&self) -> Option<&Listpack> {
        if let PackedForm::Packed(list) = self.0.get() { Some(list) } else { None }
    }

    /// A hash whose [`Hash::pairs`] this list was.
    pub(crate) fn of_own_pairs(list: Listpack) -> Self {
        Self(PackedOr::packed(list))
    }

    fn shape(&self) -> HashShape<'_> {
        match self.0.get() {
            PackedForm::Packed(list) => HashShape::Packed(list, PAIR),
            PackedForm::Large(BoxedHash::Expiring(list)) => HashShape::Packed(list, TRIPLE),
            PackedForm::Large(BoxedHash::Table(table)) => HashShape::Table(table),
            PackedForm::Paged(tree) => HashShape::Paged(tree),
        }
    }

    /// Prepares a hash table that is being built for `count` fields in all. Packed representations stay as they are.
    pub fn reserve(&mut self, count: usize) {
        if let PackedForm::Large(BoxedHash::Table(table)) = self.0.get_mut() {
            table.reserve(count);
        }
    }

    /// Number of fields, expired ones that are still there included.
    #[must_use]
    pub fn len(&self) -> usize {
        match self.shape() {
            HashShape::Packed(list, stride) => packed::len(list, stride),
            HashShape::Table(table) => table.len(),
            HashShape::Paged(tree) => tree.len(),
        }
    }

    /// Whether there is none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Bytes of its blocks, in the allocator's size classes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        match self.0.get() {
            PackedForm::Packed(list) => list.bytes(),
            PackedForm::Large(BoxedHash::Expiring(list)) => {
                simurgh_extension::size_class(size_of::<BoxedHash>()) + list.bytes()
            }
            PackedForm::Large(BoxedHash::Table(table)) => {
                simurgh_extension::size_class(size_of::<BoxedHash>()) + table.bytes()
            }
            PackedForm::Paged(tree) => tree.bytes(),
        }
    }

    /// The name of the representation.
    #[must_use]
    pub fn encoding_name(&self) -> &'static str {
        match self.shape() {
            HashShape::Packed(list, _) if list.is_outgrown() => "hashtable",
            HashShape::Packed(_, PAIR) => "listpack",
            HashShape::Packed(..) => "listpackex",
            HashShape::Table(_) | HashShape::Paged(_) => "hashtable",
        }
    }

    /// Calls `with` for each field: name, value and, where it has one, expiry.
    pub fn for_each(&self, with: &mut dyn FnMut(&[&[u8]])) {
        let mut of_row = |row: HashRow<'_>| {
            row.field.with_text(|field| {
                row.value.with_text(|value| match row.expires_at {
                    None => with(&[field, value]),
                    Some(at) => Item::Int(at).with_text(|at| with(&[field, value, at])),
                });
            });
        };
        match self.pages() {
            Some(tree) => tree.for_each_leaf(|_, leaf| leaf.records().iter().map(paged::row_of).for_each(&mut of_row)),
            None => self.each_row(of_row),
        }
    }

    /// How many allocations there are, about.
    #[must_use]
    pub fn free_effort(&self) -> usize {
        match self.shape() {
            HashShape::Packed(..) => 1,
            HashShape::Table(table) => table.len(),
            HashShape::Paged(tree) => tree.free_effort(),
        }
    }

    /// When the next field expires, in milliseconds of Unix time.
    #[must_use]
    pub fn next_field_expiry(&self) -> Option<i64> {
        match self.shape() {
            HashShape::Packed(_, PAIR) => None,
            HashShape::Packed(list, stride) => packed::nth(list, 0, stride).and_then(|row| row.expires_at),
            HashShape::Table(table) => table.next_expiry(),
            HashShape::Paged(tree) => tree.soonest(),
        }
    }

    /// Whether any field has expired.
    pub fn is_due(&self, now_ms: i64) -> bool {
        self.next_field_expiry().is_some_and(|at| at <= now_ms)
    }

    /// Calls `with` for each field, live or not.
    pub fn each_row(&self, mut with: impl FnMut(HashRow<'_>)) {
        match self.shape() {
            HashShape::Packed(list, stride) => packed::rows(list, stride).for_each(with),
            HashShape::Table(table) => table.rows().for_each(&mut with),
            HashShape::Paged(tree) => paged::rows(tree).for_each(with),
        }
    }

    /// Calls `with` for each live field.
    pub fn each_live(&self, now_ms: i64, mut with: impl FnMut(HashRow<'_>)) {
        self.each_row(|row| {
            if row.is_live(now_ms) {
                with(row);
            }
        });
    }

    /// Number of live fields. O(1) unless some field has expired.
    #[must_use]
    pub fn live_len(&self, now_ms: i64) -> usize {
        if !self.is_due(now_ms) {
            return self.len();
        }
        if let Some(tree) = self.pages() {
            return tree.len() - tree.count_due(now_ms);
        }
        let mut count = 0;
        self.each_live(now_ms, |_| count += 1);
        count
    }

    /// A field, live or not.
    #[must_use]
    pub fn find(&self, field: &[u8]) -> Option<HashRow<'_>> {
        match self.shape() {
            HashShape::Packed(list, stride) => packed::find(list, field, stride),
            HashShape::Table(table) => table.find(field),
            HashShape::Paged(tree) => tree.get_named(field).map(paged::row_of),
        }
    }

    /// A live field.
    #[must_use]
    pub fn get(&self, field: &[u8], now_ms: i64) -> Option<HashRow<'_>> {
        self.find(field).filter(|row| row.is_live(now_ms))
    }

    /// Returns a function that does [`Hash::get`], and is to be called for `count` fields.
    pub fn getter<'a>(&'a self, count: usize, now_ms: i64) -> impl FnMut(&[u8]) -> Option<HashRow<'a>> {
        let mut decoded = match self.shape() {
            HashShape::Packed(list, stride) if is_worth_decoding(count, packed::len(list, stride)) => {
                Some(DecodedRows::new(list, stride))
            }
            HashShape::Packed(..) | HashShape::Table(_) | HashShape::Paged(_) => None,
        };
        move |field| match &mut decoded {
            Some(rows) => rows.find(field).filter(|row| row.is_live(now_ms)),
            None => self.get(field, now_ms),
        }
    }

    /// A field picked at random, live or not.
    #[must_use]
    pub fn random(&self, random: &mut Random) -> Option<HashRow<'_>> {
        match self.shape() {
            HashShape::Packed(list, stride) => {
                let len = packed::len(list, stride);
                (len > 0).then(|| random.below(len)).and_then(|rank| packed::nth(list, rank, stride))
            }
            HashShape::Table(table) => table.random(random),
            HashShape::Paged(tree) => tree.nth(random.below(tree.len().max(1))).map(paged::row_of),
        }
    }

    /// Offers random fields, expired ones too, until `accept` has taken `count`.
    pub fn draw<'a>(&'a self, count: usize, random: &mut Random, mut accept: impl FnMut(HashRow<'a>) -> bool) {
        match self.shape() {
            HashShape::Packed(..) | HashShape::Paged(_) => {
                std::iter::from_fn(|| self.random(random)).filter(|row| accept(*row)).take(count).for_each(drop)
            }
            HashShape::Table(table) => table.draw(count, random, accept),
        }
    }

    /// The live field that has `rank` others before it.
    pub fn nth_live(&self, rank: usize, now_ms: i64) -> Option<HashRow<'_>> {
        match self.shape() {
            HashShape::Packed(list, stride) => packed::rows(list, stride).filter(|row| row.is_live(now_ms)).nth(rank),
            HashShape::Table(table) => table.rows().filter(|row| row.is_live(now_ms)).nth(rank),
            HashShape::Paged(tree) => paged::rows(tree).filter(|row| row.is_live(now_ms)).nth(rank),
        }
    }

    /// One step of a scan, which gives all of a packed hash at once.
    pub fn scan(&self, cursor: u64, mut with: impl FnMut(HashRow<'_>)) -> u64 {
        match self.shape() {
            HashShape::Packed(list, stride) => {
                packed::rows(list, stride).for_each(with);
                0
            }
            HashShape::Table(table) => table.scan(cursor, with),
            HashShape::Paged(tree) => tree.scan(cursor, |record| with(paged::row_of(record))),
        }
    }

    /// Sets a field; whether it is new.
    pub fn set(&mut self, field: &[u8], value: &[u8], expiry: Expiry, limits: &HashLimits<'_>) -> bool {
        self.make_room_for(field, value, limits);
        if matches!(expiry, Expiry::At(_)) {
            self.make_expiring();
        }
        let is_new = match self.0.get_mut() {
            PackedForm::Packed(list) => packed::set(list, field, Item::from(value), expiry, PAIR),
            PackedForm::Large(BoxedHash::Expiring(list)) => packed::set(list, field, Item::from(value), expiry, TRIPLE),
            PackedForm::Large(BoxedHash::Table(table)) => table.set(field, value, expiry),
            PackedForm::Paged(tree) => paged::set(tree, field, value, expiry),
        };
        self.keep_within(is_new, limits);
        is_new
    }

    /// Sets fields as [`Hash::set`] would one by one. Returns how many are new.
    pub fn set_all<'f>(
        &mut self,
        pairs: impl ExactSizeIterator<Item = (&'f [u8], &'f [u8])> + Clone,
        expiry: Expiry,
        limits: &HashLimits<'_>,
    ) -> usize {
        self.prepare(pairs.len(), limits);
        let stays_packed = self.as_packed().is_some_and(|(list, _)| {
            is_worth_decoding(pairs.len(), self.len())
                && pairs.clone().all(|(field, value)| limits.allow(field) && limits.allow(value))
                && list.fits(pairs.clone().map(|(field, value)| row_bytes_max(field, value)).sum())
        });
        if stays_packed && matches!(expiry, Expiry::At(_)) {
            self.make_expiring();
        }
        let (list, stride) = match self.0.get_mut() {
            PackedForm::Packed(list) if stays_packed => (list, PAIR),
            PackedForm::Large(BoxedHash::Expiring(list)) if stays_packed => (list, TRIPLE),
            PackedForm::Packed(_) | PackedForm::Large(_) | PackedForm::Paged(_) => {
                return pairs.filter(|(field, value)| self.set(field, value, expiry, limits)).count();
            }
        };
        let mut rows = DecodedRows::new(list, stride);
        let added = pairs.filter(|(field, value)| rows.set(field, value, expiry)).count();
        *list = rows.pack();
        self.keep_within(added > 0, limits);
        added
    }

    /// Makes a packed hash outgrown or a table, if this row is too long for what it is.
    fn make_room_for(&mut self, field: &[u8], value: &[u8], limits: &HashLimits<'_>) {
        let (PackedForm::Packed(list) | PackedForm::Large(BoxedHash::Expiring(list))) = self.0.get_mut() else {
            return;
        };
        let is_long = !limits.allow(field) || !limits.allow(value);
        if !list.fits(row_bytes_max(field, value)) || (is_long && field.len() + value.len() > OUTGROWN_BYTES_MAX) {
            self.make_table(limits.hasher);
        } else if is_long {
            list.outgrow();
        }
    }

    /// Gives a field that is there another expiry, or none.
    pub fn set_expiry(&mut self, field: &[u8], expires_at: Option<i64>) {
        if expires_at.is_some() {
            self.make_expiring();
        }
        match self.0.get_mut() {
            PackedForm::Packed(_) => {}
            PackedForm::Large(BoxedHash::Expiring(list)) => packed::set_expiry(list, field, expires_at),
            PackedForm::Large(BoxedHash::Table(table)) => table.set_expiry(field, expires_at),
            PackedForm::Paged(tree) => paged::set_expiry(tree, field, expires_at),
        }
    }

    /// Gives several fields one expiry, or none. `is_wanted` gets each field in turn with its row, and says whether to change that.
    pub fn set_expiries<'f>(
        &mut self,
        fields: impl ExactSizeIterator<Item = &'f [u8]>,
        expires_at: Option<i64>,
        mut is_wanted: impl FnMut(&'f [u8], Option<HashRow<'_>>) -> bool,
    ) {
        /// For fewer fields, changing the list in place is quicker than building it anew.
        const REBUILT_FROM_FIELDS: usize = 4;
        if expires_at.is_some() {
            self.make_expiring();
        }
        if let PackedForm::Large(BoxedHash::Expiring(list)) = self.0.get_mut()
            && fields.len() >= REBUILT_FROM_FIELDS
        {
            let mut rows = DecodedRows::new(list, TRIPLE);
            for field in fields {
                let row = rows.find(field);
                if is_wanted(field, row) && row.is_some() {
                    rows.set_expiry_of_found(expires_at);
                }
            }
            if rows.has_moved_any() {
                *list = rows.pack();
            }
            return;
        }
        for field in fields {
            if is_wanted(field, self.find(field)) {
                self.set_expiry(field, expires_at);
            }
        }
    }

    /// Removes a field; whether it was there.
    pub fn remove(&mut self, field: &[u8]) -> bool {
        match self.0.get_mut() {
            PackedForm::Packed(list) => packed::remove(list, field, PAIR),
            PackedForm::Large(BoxedHash::Expiring(list)) => packed::remove(list, field, TRIPLE),
            PackedForm::Large(BoxedHash::Table(table)) => table.remove(field),
            PackedForm::Paged(tree) => tree.remove_named(field),
        }
    }

    /// Takes out the field that expires first, if it has expired. One whose page cannot be read stays.
    pub fn take_due(&mut self, now_ms: i64) -> Option<Vec<u8>> {
        let due = match self.shape() {
            HashShape::Packed(list, stride) => {
                packed::nth(list, 0, stride).filter(|row| !row.is_live(now_ms)).map(|row| row.field.to_vec())
            }
            HashShape::Table(table) => table.due(now_ms),
            HashShape::Paged(tree) => paged::due(tree, now_ms),
        }?;
        self.remove(&due);
        Some(due)
    }

    /// Makes it a table if a change has given it more fields or more bytes than a packed one may have.
    fn keep_within(&mut self, has_new_field: bool, limits: &HashLimits<'_>) {
        let HashShape::Packed(list, stride) = self.shape() else { return };
        if (has_new_field && packed::len(list, stride) as u64 > limits.entries) || packed::needs_table(list, stride) {
            self.make_table(limits.hasher);
        }
    }

    /// Converts to a table if `count` fields would exceed the limit, whether or not they are new.
    pub fn prepare(&mut self, count: usize, limits: &HashLimits<'_>) {
        if count as u64 > limits.entries {
            self.make_table(limits.hasher);
        }
    }

    /// Gives its fields room for expiries.
    pub fn make_expiring(&mut self) {
        if let PackedForm::Packed(list) = self.0.get() {
            let list = packed::with_expiries(list);
            self.0 = PackedOr::large(Box::new(BoxedHash::Expiring(list)));
        }
    }

    fn make_table(&mut self, hasher: &KeyHasher) {
        if let HashShape::Packed(list, stride) = self.shape() {
            let table = FieldTable::of(packed::rows(list, stride), hasher);
            self.0 = PackedOr::large(Box::new(BoxedHash::Table(Box::new(table))));
        }
    }

    /// Starts the stepwise snapshot. The collection must not be packed.
    pub fn begin_handover(&mut self, record: Handover) {
        if let PackedForm::Large(BoxedHash::Table(table)) = self.0.get_mut() {
            table.begin_handover(record);
        }
    }

    /// Its fields, if a snapshot has begun with them and not come to their end.
    pub fn as_stepwise(&mut self) -> Option<&mut dyn crate::handover::Stepwise> {
        match self.0.get_mut() {
            PackedForm::Large(BoxedHash::Table(table)) => table.as_stepwise(),
            PackedForm::Packed(_) | PackedForm::Large(BoxedHash::Expiring(_)) | PackedForm::Paged(_) => None,
        }
    }

    /// The packed list of pairs or, if `true` is with it, of rows with expiries; nothing of a table. It may be outgrown.
    #[must_use]
    pub fn as_packed(&self) -> Option<(&Listpack, bool)> {
        match self.shape() {
            HashShape::Packed(list, stride) => Some((list, stride == TRIPLE)),
            HashShape::Table(_) | HashShape::Paged(_) => None,
        }
    }
}
