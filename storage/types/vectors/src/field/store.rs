//! The vectors of a field in their places, and the documents that own them.
//!
//! Places are numbered without gaps. The nodes of the graph come first, with their own numbers, then the pending vectors, then the
//! degenerate vectors.

use super::row_table::{Row, RowTable};
use super::table::Table;
use crate::graph::require;
use crate::radix::{NumberSet, Radix};
use crate::rows::shared_bytes;
use triomphe::Arc;

/// The number of a vector. It changes when others are removed.
pub type Place = u32;

/// Whose vector a place holds.
#[derive(Clone, Copy, Debug, Default)]
pub struct Owner {
    pub document: u32,
    /// Its position among the vectors of the document.
    pub ordinal: u32,
    /// The highest layer that linking will give it.
    pub level: u8,
    /// Whether the document has no other vector.
    pub is_alone: bool,
}

/// The places of a document's vectors.
#[derive(Clone, Debug)]
enum Places {
    One(Place),
    Several(Arc<[Place]>),
}

impl Default for Places {
    fn default() -> Self {
        Self::One(0)
    }
}

impl Places {
    fn all(&self) -> &[Place] {
        match self {
            Self::One(place) => std::slice::from_ref(place),
            Self::Several(places) => places,
        }
    }

    fn set(&mut self, ordinal: u32, place: Place) {
        match self {
            Self::One(only) => *only = place,
            Self::Several(places) => {
                if !places.is_unique() {
                    *places = Arc::from(&**places);
                }
                Arc::get_mut(places).expect("nobody else has this list")[ordinal as usize] = place;
            }
        }
    }

    fn bytes(&self) -> usize {
        match self {
            Self::One(_) => 0,
            Self::Several(places) => shared_bytes(places),
        }
    }
}

#[derive(Clone, Debug)]
pub struct Store {
    rows: RowTable,
    /// `None` for a removed vector.
    owners: Radix<Option<Owner>>,
    documents: Radix<Places>,
    list_bytes: usize,
    /// The places without an owner, which wait for mending.
    removed: NumberSet,
    first_degenerate: Place,
}

impl Store {
    /// Makes a store for rows with this many bytes in their front and in their back.
    pub fn new(part_bytes: (usize, usize)) -> Self {
        Self {
            rows: RowTable::new(part_bytes),
            owners: Radix::default(),
            documents: Radix::default(),
            list_bytes: 0,
            removed: NumberSet::default(),
            first_degenerate: 0,
        }
    }

    pub fn len(&self) -> u32 {
        self.owners.len()
    }

    pub fn documents(&self) -> u32 {
        self.documents.len()
    }

    pub fn first_degenerate(&self) -> Place {
        self.first_degenerate
    }

    pub fn removed(&self) -> &NumberSet {
        &self.removed
    }

    /// The memory that the vectors of present documents need.
    pub fn bytes(&self) -> usize {
        let freed = self.removed.len() as usize * (self.rows.sum(Table::row_bytes) + size_of::<Option<Owner>>());
        self.allocated() - self.rows.sum(Table::spare_bytes) - freed
    }

    fn allocated(&self) -> usize {
        self.rows.sum(Table::bytes) + self.owners.bytes() + self.documents.bytes() + self.list_bytes
    }

    #[inline]
    pub fn row(&self, place: Place) -> Row<'_> {
        Row { front: self.front(place), back: self.back(place) }
    }

    #[inline]
    pub fn front(&self, place: Place) -> &[u8] {
        self.rows.front(place)
    }

    #[inline]
    pub fn back(&self, place: Place) -> &[u8] {
        self.rows.back(place)
    }

    #[inline]
    pub fn owner(&self, place: Place) -> Option<Owner> {
        *self.owners.item(place)
    }

    /// It is empty for an unknown document.
    pub fn places(&self, document: u32) -> &[Place] {
        self.documents.get(document).map_or(&[], Places::all)
    }

    /// Gives a document that has no vectors `count` of them, at least one. [`Store::own`] or [`Store::add`] must follow for each.
    pub fn open(&mut self, document: u32, count: usize) {
        let places = if count == 1 { Places::One(0) } else { Places::Several(vec![0; count].into()) };
        self.list_bytes += places.bytes();
        *self.documents.entry(document) = places;
    }

    /// Takes a document's vectors from it, and returns their places. They stay as removed ones.
    pub fn disown(&mut self, document: u32) -> Vec<Place> {
        let Some(places) = self.documents.remove(document) else { return Vec::new() };
        self.list_bytes -= places.bytes();
        places.all().iter().for_each(|place| self.own(*place, None));
        places.all().to_vec()
    }

    pub fn own(&mut self, place: Place, owner: Option<Owner>) {
        *self.owners.entry(place) = owner;
        if let Some(owner) = owner {
            self.removed.remove(place);
            self.documents.entry(owner.document).set(owner.ordinal, place);
        } else {
            self.removed.insert(place);
        }
    }

    /// Adds a pending or degenerate vector.
    pub fn add(&mut self, row: Row<'_>, owner: Owner, is_degenerate: bool) {
        let place = self.len();
        self.rows.push(row);
        self.own(place, Some(owner));
        if !is_degenerate {
            self.swap(place, self.first_degenerate);
            self.first_degenerate += 1;
        }
    }

    pub fn swap(&mut self, a: Place, b: Place) {
        if a != b {
            let (row, owner) = (self.row(a).copied(), self.owner(a));
            self.copy(b, a);
            self.rows.set(b, row.row());
            self.own(b, owner);
        }
    }

    /// Frees the place of a removed vector that is no node. Only later places change.
    pub fn free(&mut self, mut gap: Place) {
        if gap < self.first_degenerate {
            self.first_degenerate -= 1;
            self.copy(self.first_degenerate, gap);
            gap = self.first_degenerate;
        }
        let last = self.len() - 1;
        self.copy(last, gap);
        self.rows.pop();
        self.owners.remove(last);
        self.removed.remove(last);
    }

    /// Moves a vector over another one. Its old place must be overwritten or dropped next.
    pub fn copy(&mut self, from: Place, to: Place) {
        if from != to {
            let row = self.row(from).copied();
            self.rows.set(to, row.row());
            self.own(to, self.owner(from));
        }
    }

    pub fn audit(&self) -> Result<(), &'static str> {
        let (mut removed, mut documents, mut listed) = (0, 0, 0);
        for place in 0..self.len() {
            require(self.owner(place).is_none() == self.removed.contains(place), "a removal is not noted")?;
            let Some(owner) = self.owner(place) else {
                removed += 1;
                continue;
            };
            let places = self.places(owner.document);
            require(places.get(owner.ordinal as usize) == Some(&place), "a document has lost a vector")?;
            require(owner.is_alone == (places.len() == 1), "a vector is wrong about its document")?;
            if owner.ordinal == 0 {
                documents += 1;
                listed += places.len() as u32;
            }
        }
        require(removed == self.removed.len(), "a removal is noted for no vector")?;
        require(documents == self.documents() && listed + removed == self.len(), "a document has a foreign vector")?;
        let recount =
            self.rows.sum(Table::recount) + self.owners.recount(&|_| 0) + self.documents.recount(&Places::bytes);
        require(recount == self.allocated(), "the bytes of the vectors are wrong")
    }
}
