//! Sets: unordered, unique members.
//!
//! Three representations: an intset while all members are integers and few, a listpack while they are few and short, a
//! table of leaves beyond (`leaves/hashed.rs`). A set converts to the next when it outgrows one (`insert`), and back only where a command builds
//! a new set, as in Redis. A small set with a long member stays packed, as an outgrown listpack (`packed/listpack/outgrown.rs`).
//! Packed sets are iterated in stored order. With a storage engine, a large table goes over to pages
//! (`paged.rs`).

pub(crate) mod members;
pub mod packed;
mod paged;

pub use members::Members;

use crate::handover::{Handover, Stepwise};
use crate::leaves::{HashedMembers, Member};
use crate::packed::intset::Intset;
use crate::packed::listpack::{Item, Listpack, OUTGROWN_BYTES_MAX};
use crate::packed::packed_or::{PackedForm, PackedOr};
use crate::paged::{PageTree, hashed};
use crate::primitives::key_hash::KeyHasher;
use crate::primitives::random::Random;
use crate::relocation::Relocation;
use packed::{PackedSet, PackedSetForm};
use simurgh_protocol::config::Packing;

/// A value that holds members.
#[derive(Clone, Debug, Default)]
#[repr(transparent)]
pub struct Set(PackedOr<PackedSet, HashedMembers>);

/// A set's representation, to be read.
#[derive(Debug)]
pub enum SetShape<'a> {
    /// `intset`.
    Ints(&'a Intset),
    /// `listpack`, or `hashtable` if the list is outgrown.
    Packed(&'a Listpack),
    /// `hashtable`.
    Table(&'a HashedMembers),
    /// `hashtable` too.
    Paged(&'a PageTree),
}

/// A set's representation, to be changed.
pub enum SetShapeMut<'a> {
    Ints(&'a mut Intset),
    Packed(&'a mut Listpack),
    Table(&'a mut HashedMembers),
    Paged(&'a mut PageTree),
}

/// The size limits of a packed set, and the hasher for a larger one.
#[derive(Clone, Copy)]
pub struct SetLimits<'a> {
    /// Integers of an intset.
    integers: u64,
    /// Members of a listpack.
    entries: u64,
    /// Bytes of one of them.
    value: u64,
    pub hasher: &'a KeyHasher,
}

/// More integers than this are never packed, as Redis has it.
const INTEGERS_MAX: u64 = 1 << 30;

impl<'a> SetLimits<'a> {
    /// The limits that `packing` sets.
    #[must_use]
    pub fn new(packing: &Packing, hasher: &'a KeyHasher) -> Self {
        let integers = packing.set_integers.min(INTEGERS_MAX);
        Self { integers, entries: packing.set_entries, value: packing.set_value, hasher }
    }

    /// Whether a set of `count` members is a hash table, whatever the members are.
    pub fn force_table(&self, count: usize) -> bool {
        count as u64 > self.integers.max(self.entries)
    }
}

impl Set {
    /// A step of a defragmentation. Returns the next position, 0 at the end.
    pub(crate) fn relocate(&mut self, position: u64, relocation: &mut Relocation) -> u64 {
        match self.shape_mut() {
            SetShapeMut::Ints(set) => relocation.renew(set, Intset::as_bytes),
            SetShapeMut::Packed(list) => relocation.renew(list, Listpack::as_bytes),
            SetShapeMut::Table(table) => return table.relocate(position, relocation),
            SetShapeMut::Paged(_) => {}
        }
        0
    }

    /// A set whose intset or listpack had these bytes.
    pub(crate) fn from_own_bytes(bytes: &[u8]) -> Self {
        Self(PackedOr::packed(PackedSet::from_own_bytes(bytes)))
    }

    /// A set of integers.
    #[must_use]
    pub fn of_ints(set: Intset) -> Self {
        Self(PackedOr::packed(set.into()))
    }

    /// A set of the elements of a listpack, which differ.
    #[must_use]
    pub fn of_listpack(list: Listpack) -> Self {
        Self(PackedOr::packed(list.into()))
    }

    /// A set of the elements of a table.
    #[must_use]
    pub fn of_table(table: HashedMembers) -> Self {
        Self(PackedOr::large(Box::new(table)))
    }

    /// An empty set in the representation that suits `count` members of which `first` is one.
    #[must_use]
    pub fn for_members(first: &Item<'_>, count: usize, limits: &SetLimits<'_>) -> Self {
        if first.to_i64().is_some() && count as u64 <= limits.integers {
            Self::default()
        } else if count as u64 <= limits.entries {
            Self::of_listpack(Listpack::new())
        } else {
            Self::of_table(HashedMembers::new(limits.hasher))
        }
    }

    /// How the members lie.
    #[must_use]
    #[inline]
    pub fn shape(&self) -> SetShape<'_> {
        match self.0.get() {
            PackedForm::Packed(packed) => match packed.get() {
                PackedSetForm::Ints(set) => SetShape::Ints(set),
                PackedSetForm::List(list) => SetShape::Packed(list),
            },
            PackedForm::Large(table) => SetShape::Table(table),
            PackedForm::Paged(tree) => SetShape::Paged(tree),
        }
    }

    pub fn shape_mut(&mut self) -> SetShapeMut<'_> {
        match self.0.get_mut() {
            PackedForm::Packed(packed) => match packed.get_mut() {
                PackedSetForm::Ints(set) => SetShapeMut::Ints(set),
                PackedSetForm::List(list) => SetShapeMut::Packed(list),
            },
            PackedForm::Large(table) => SetShapeMut::Table(table),
            PackedForm::Paged(tree) => SetShapeMut::Paged(tree),
        }
    }

    /// Number of members.
    #[must_use]
    pub fn len(&self) -> usize {
        match self.shape() {
            SetShape::Ints(set) => set.len(),
            SetShape::Packed(list) => list.len(),
            SetShape::Table(table) => table.len(),
            SetShape::Paged(tree) => tree.len(),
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
        match self.shape() {
            SetShape::Ints(set) => set.bytes(),
            SetShape::Packed(list) => list.bytes(),
            SetShape::Table(table) => table.bytes(),
            SetShape::Paged(tree) => tree.bytes(),
        }
    }

    /// The name of the representation.
    #[must_use]
    pub fn encoding_name(&self) -> &'static str {
        match self.shape() {
            SetShape::Ints(_) => "intset",
            SetShape::Packed(list) if !list.is_outgrown() => "listpack",
            SetShape::Packed(_) | SetShape::Table(_) | SetShape::Paged(_) => "hashtable",
        }
    }

    /// The listpack, of a set that is one in Redis too.
    #[must_use]
    pub fn as_listpack(&self) -> Option<&Listpack> {
        let SetShape::Packed(list) = self.shape() else { return None };
        (!list.is_outgrown()).then_some(list)
    }

    /// How many allocations Redis would have, about. So the same sets are freed in the background.
    #[must_use]
    pub fn free_effort(&self) -> usize {
        match self.shape() {
            SetShape::Ints(_) | SetShape::Packed(_) => 1,
            SetShape::Table(table) => table.len(),
            SetShape::Paged(tree) => tree.free_effort(),
        }
    }

    /// The members, as they lie.
    #[must_use]
    pub fn iter(&self) -> Members<'_> {
        Members::new(self.shape())
    }

    /// Calls `with` for each member.
    pub fn for_each(&self, with: &mut dyn FnMut(&[&[u8]])) {
        if let Some(tree) = self.pages() {
            return tree
                .for_each_leaf(|_, leaf| leaf.records().iter().for_each(|record| with(&[hashed::name_in(&record)])));
        }
        for member in self.iter() {
            member.with_text(|text| with(&[text]));
        }
    }

    /// Whether a member of another set is one of this set.
    #[must_use]
    pub fn has(&self, member: Member<'_>) -> bool {
        member.with_item(|item| self.contains(&item))
    }

    /// Whether `item` is a member.
    #[must_use]
    pub fn contains(&self, item: &Item<'_>) -> bool {
        match self.shape() {
            SetShape::Ints(set) => item.to_i64().is_some_and(|number| set.contains(number)),
            SetShape::Packed(list) => item.with_text(|text| list.find(text, 1)).is_some(),
            SetShape::Table(table) => table.contains(*item),
            SetShape::Paged(tree) => item.with_text(|text| tree.get_named(text).is_some()),
        }
    }

    /// Adds a member; whether it was none before. The set goes over to a representation that has room for it.
    pub fn insert(&mut self, item: Item<'_>, limits: &SetLimits<'_>) -> bool {
        match self.shape_mut() {
            SetShapeMut::Ints(set) => {
                let Some(number) = item.to_i64() else { return self.insert_text_among_ints(item, limits) };
                let is_new = set.insert(number);
                if is_new && set.len() as u64 > limits.integers {
                    self.become_table(limits);
                }
                is_new
            }
            SetShapeMut::Packed(list) => {
                if item.with_text(|text| list.find(text, 1)).is_some() {
                    return false;
                }
                // A member from a table is text even if it spells an integer.
                let item = if let Item::Bytes(text) = item { Item::from(text) } else { item };
                if item.text_length() as u64 > limits.value {
                    list.outgrow();
                }
                let is_too_large =
                    list.is_outgrown() && list.as_bytes().len() + item.packed_length() > OUTGROWN_BYTES_MAX;
                if !is_too_large && list.fits(item.packed_length()) && (list.len() as u64) < limits.entries {
                    list.push_back(item);
                    return true;
                }
                self.become_table(limits);
                self.insert(item, limits)
            }
            SetShapeMut::Table(table) => table.insert(item),
            SetShapeMut::Paged(tree) => {
                item.with_text(|text| tree.get_named(text).is_none() && tree.insert_named(text, b"", None))
            }
        }
    }

    /// Adds the first member that is no integer.
    fn insert_text_among_ints(&mut self, item: Item<'_>, limits: &SetLimits<'_>) -> bool {
        let SetShape::Ints(set) = self.shape() else { return false };
        let longest =
            [set.first(), set.last()].into_iter().flatten().map(|number| Item::Int(number).text_length()).max();
        let length = set.iter().map(|number| Item::Int(number).packed_length()).sum::<usize>() + item.packed_length();
        if (set.len() as u64) < limits.entries && Listpack::new().fits(length) {
            let mut list = Listpack::of(&set.iter().map(Item::Int).collect::<Vec<_>>());
            if longest.is_some_and(|longest| longest as u64 > limits.value) {
                list.outgrow();
            }
            *self = Self::of_listpack(list);
        } else {
            self.become_table(limits);
        }
        self.insert(item, limits)
    }

    /// Removes a member; whether it was one.
    pub fn remove(&mut self, item: &Item<'_>) -> bool {
        match self.shape_mut() {
            SetShapeMut::Ints(set) => item.to_i64().is_some_and(|number| set.remove(number)),
            SetShapeMut::Packed(list) => {
                let Some(at) = item.with_text(|text| list.find(text, 1)) else { return false };
                list.remove(at);
                true
            }
            SetShapeMut::Table(table) => table.remove(*item),
            SetShapeMut::Paged(tree) => item.with_text(|text| tree.remove_named(text)),
        }
    }

    /// A member picked at random, each as likely as any other.
    #[must_use]
    pub fn random(&self, random: &mut Random) -> Option<Member<'_>> {
        self.nth(random.below(self.len().max(1)))
    }

    /// The member that has `rank` others before it in the order of [`Set::iter`].
    #[must_use]
    pub fn nth(&self, rank: usize) -> Option<Member<'_>> {
        match self.shape() {
            SetShape::Ints(set) => set.get(rank).map(Member::Int),
            SetShape::Packed(list) => list.seek(isize::try_from(rank).ok()?).map(|at| list.get(at).into()),
            SetShape::Table(table) => table.nth(rank),
            SetShape::Paged(tree) => tree.nth(rank).map(|record| Member::Bytes(hashed::name_in(&record))),
        }
    }

    /// Makes it a hash table, if it is none, when `count` members are about to be added and would not fit what it is.
    pub fn make_room(&mut self, count: usize, limits: &SetLimits<'_>) {
        let max = match self.shape() {
            SetShape::Ints(_) => limits.integers,
            SetShape::Packed(_) => limits.entries,
            SetShape::Table(_) | SetShape::Paged(_) => return,
        };
        if count as u64 > max {
            self.become_table(limits);
        }
    }

    /// Makes it an intset, if it is a listpack of integers and not of too many.
    pub fn make_ints(&mut self, limits: &SetLimits<'_>) {
        let Some(list) = self.as_listpack() else { return };
        if list.len() as u64 > limits.integers {
            return;
        }
        let mut ints = Intset::new();
        for item in list.iter() {
            let Some(number) = item.to_i64() else { return };
            ints.insert(number);
        }
        *self = Self::of_ints(ints);
    }

    /// Starts the stepwise snapshot. The collection must not be packed.
    pub fn begin_handover(&mut self, record: Handover) {
        if let SetShapeMut::Table(table) = self.shape_mut() {
            table.begin_handover(record);
        }
    }

    /// Its table, if a snapshot has begun with it and not come to its end.
    pub fn as_stepwise(&mut self) -> Option<&mut dyn Stepwise> {
        match self.shape_mut() {
            SetShapeMut::Table(table) => table.as_stepwise(),
            SetShapeMut::Ints(_) | SetShapeMut::Packed(_) | SetShapeMut::Paged(_) => None,
        }
    }

    fn become_table(&mut self, limits: &SetLimits<'_>) {
        let mut table = HashedMembers::new(limits.hasher);
        for member in self.iter() {
            member.with_item(|item| table.insert(item));
        }
        *self = Self::of_table(table);
    }
}
