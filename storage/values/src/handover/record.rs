//! Large collections in a snapshot: written in steps, and handed over element by element.
//!
//! ```text
//! begin      the visit comes to it, or a command is about to change it: what stands before its elements is written down, with their
//!            number at the cut
//! visit      a bounded number of elements that were not seen; what was handed over comes first
//! hand over  unwritten elements are written just before they are changed or removed
//! end        no element is unseen
//! ```
//!
//! A [`Handover`] is stored inside the collection, so no change can bypass it. It follows the collection through RENAME
//! and MOVE. A structure that is dropped with it is not freed but given to the [`SnapshotPlan`], which has it visited to its
//! end. An RDB file has the elements of a collection in one piece: while one is being written, nothing else is.

use super::piece::{write_command, write_field_expiry};
use crate::codec::string::Sink;
use crate::collection::Collection;
use crate::handover::{SnapshotPiece, SnapshotPlan, StepBudget};
use crate::tables::element::Element;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

/// A structure's snapshot state, present while it has unwritten parts. Cloning gives an empty slot.
#[derive(Debug)]
pub(crate) struct HandoverSlot<T>(Option<Box<T>>);

impl<T> Default for HandoverSlot<T> {
    fn default() -> Self {
        Self(None)
    }
}

impl<T> Clone for HandoverSlot<T> {
    fn clone(&self) -> Self {
        Self(None)
    }
}

impl<T> HandoverSlot<T> {
    /// A slot that holds this state.
    pub fn of(unsaved: T) -> Self {
        Self(Some(Box::new(unsaved)))
    }

    pub fn take(&mut self) -> Option<Box<T>> {
        self.0.take()
    }

    pub fn put_back(&mut self, unsaved: Box<T>) {
        self.0 = Some(unsaved);
    }
}

impl<T> Deref for HandoverSlot<T> {
    type Target = Option<Box<T>>;

    fn deref(&self) -> &Option<Box<T>> {
        &self.0
    }
}

impl<T> DerefMut for HandoverSlot<T> {
    fn deref_mut(&mut self) -> &mut Option<Box<T>> {
        &mut self.0
    }
}

/// A structure that is seen in steps.
pub trait Stepwise: Send + Sync {
    /// The snapshot state, until the structure is completely written.
    fn record(&self) -> Option<&Handover>;

    /// Takes a step; whether everything has been seen.
    fn visit(&mut self, step: StepBudget, piece: &mut SnapshotPiece) -> bool;

    /// The running snapshot that still needs this structure. On drop, the structure is given to it.
    fn wanted_by(&self) -> Option<Arc<SnapshotPlan>> {
        self.record().filter(|record| !record.is_cancelled()).map(|record| record.plan().clone())
    }
}

/// Whether the file stands in the midst of its elements.
pub fn is_writing(large: &dyn Stepwise) -> bool {
    large.record().is_some_and(Handover::is_writing)
}

/// An element that is written by itself.
pub trait SnapshotElement: Element {
    /// The command that adds such elements to a key.
    const COMMAND: &'static [u8];

    /// Appends it as in an RDB file.
    fn save(view: Self::View<'_>, form: &ElementFormat, out: &mut Sink<'_>);

    /// Gives its words, as the command has them, to `with`.
    fn words(view: Self::View<'_>, with: &mut dyn FnMut(&[u8]));

    /// When it expires.
    fn expires_at(_view: Self::View<'_>) -> Option<i64> {
        None
    }
}

/// The parameters for encoding elements.
#[derive(Debug, Default)]
pub struct ElementFormat {
    /// The key, if elements are written as commands.
    pub key: Option<Box<[u8]>>,
    /// When the first field of a hash expired at the cut, if any did.
    pub soonest: Option<i64>,
    /// Expiring fields are written as Valkey reads them.
    pub is_for_valkey: bool,
}

/// Writes elements; how many.
pub(crate) fn save_all<E: SnapshotElement>(elements: &[E::View<'_>], form: &ElementFormat, out: &mut Sink<'_>) -> u64 {
    match &form.key {
        None => elements.iter().for_each(|element| E::save(*element, form, out)),
        Some(_) if elements.is_empty() => {}
        Some(key) => {
            let mut words = vec![E::COMMAND.to_vec(), key.to_vec()];
            elements.iter().for_each(|element| E::words(*element, &mut |word| words.push(word.to_vec())));
            write_command(out, &words);
            for (element, at) in elements.iter().filter_map(|element| Some((element, E::expires_at(*element)?))) {
                write_field_expiry(out, key, E::key(*element), at);
            }
        }
    }
    elements.len() as u64
}

/// The snapshot state of one large collection.
#[derive(Debug)]
pub struct Handover {
    plan: Arc<SnapshotPlan>,
    database: u32,
    /// The bytes before the elements, until they are written.
    front: Vec<u8>,
    /// Elements that were handed over, and are not written yet.
    early: Vec<u8>,
    /// The bytes after the elements.
    tail: Vec<u8>,
    /// Bytes that the structure keeps for the visit in places of its own.
    kept: usize,
    /// The parameters for encoding the elements.
    pub form: ElementFormat,
    /// Elements or nodes, of those at the cut, that are in neither place yet.
    pub left: u64,
    is_writing: bool,
}

impl Handover {
    pub fn new(plan: &Arc<SnapshotPlan>, database: u32, front: Vec<u8>, left: usize) -> Self {
        plan.begin_large();
        plan.hand_over_early(front.len());
        let (early, tail, form) = (Vec::new(), Vec::new(), ElementFormat::default());
        let (plan, left) = (plan.clone(), left as u64);
        Self { plan, database, front, early, tail, kept: 0, form, left, is_writing: false }
    }

    pub fn plan(&self) -> &Arc<SnapshotPlan> {
        &self.plan
    }

    pub fn is_writing(&self) -> bool {
        self.is_writing
    }

    /// Nothing is to be written any more.
    pub fn is_cancelled(&self) -> bool {
        self.plan.is_cancelled()
    }

    /// Hands elements over by `write`, which tells how many those are.
    pub fn hand_over(&mut self, write: impl FnOnce(&ElementFormat, &mut Sink<'_>) -> u64) {
        if self.is_cancelled() {
            return;
        }
        let before = self.early.len();
        self.left -= write(&self.form, &mut Sink::new(&mut self.early, self.plan.compresses));
        self.plan.hand_over_early(self.early.len() - before);
    }

    /// Counts `bytes` that the structure keeps for the snapshot.
    pub fn keep(&mut self, bytes: usize) {
        self.kept += bytes;
        self.plan.hand_over_early(bytes);
    }

    /// Stops counting kept bytes once they are written.
    pub fn release(&mut self, bytes: usize) {
        self.kept -= bytes;
        self.plan.take_early(bytes);
    }

    /// Encodes the bytes that follow the elements.
    pub fn end_with(&mut self, write: impl FnOnce(&mut Sink<'_>)) {
        write(&mut Sink::new(&mut self.tail, self.plan.compresses));
        self.plan.hand_over_early(self.tail.len());
    }

    /// Begins to write, or goes on: front and elements that were handed over come first.
    pub fn resume(&mut self, piece: &mut SnapshotPiece) {
        if !self.is_writing {
            piece.choose(self.plan.format, self.database);
            self.plan.take_early(self.front.len());
            piece.bytes.append(&mut self.front);
            self.is_writing = true;
            piece.is_open = true;
        }
        self.plan.take_early(self.early.len());
        piece.bytes.append(&mut self.early);
    }

    /// Writes elements by `write`, which tells how many those are.
    pub fn write(&mut self, piece: &mut SnapshotPiece, write: impl FnOnce(&ElementFormat, &mut Sink<'_>) -> u64) {
        self.left -= write(&self.form, &mut Sink::new(&mut piece.bytes, self.plan.compresses));
    }

    /// All of it is written.
    pub fn end(mut self, piece: &mut SnapshotPiece) {
        debug_assert!(self.left == 0 && self.early.is_empty(), "{} elements of the cut were not seen", self.left);
        if self.left != 0 {
            // Better no file than one whose counts are wrong.
            self.plan.cancel();
        }
        self.plan.take_early(self.tail.len());
        piece.bytes.append(&mut self.tail);
        piece.is_open = false;
        self.plan.count(1);
    }
}

impl Drop for Handover {
    fn drop(&mut self) {
        self.plan.take_early(self.front.len() + self.early.len() + self.tail.len() + self.kept);
        self.plan.end_large();
    }
}

impl Collection {
    /// Whether a snapshot writes the collection in steps: it is neither packed nor in pages, and has at least `bytes_min` bytes.
    pub fn is_stepwise(&self, bytes_min: usize) -> bool {
        let is_structure = match self {
            Self::Hash(hash) => hash.as_packed().is_none(),
            Self::Set(set) => matches!(set.shape(), crate::set::SetShape::Table(_)),
            Self::SortedSet(set) => set.as_packed().is_none(),
            Self::List(list) => list.is_large(),
            Self::Stream(_) | Self::Extension(_) => true,
        };
        is_structure && self.pages().is_none() && self.bytes() >= bytes_min
    }

    pub fn begin_handover(&mut self, record: Handover) {
        match self {
            Self::Hash(hash) => hash.begin_handover(record),
            Self::Set(set) => set.begin_handover(record),
            Self::SortedSet(set) => set.begin_handover(record),
            Self::List(list) => list.begin_handover(record),
            Self::Stream(stream) => stream.begin_handover(record),
            Self::Extension(value) => value.begin_handover(record),
        }
    }

    /// The structure to write in steps, while a snapshot has not finished it.
    pub fn as_stepwise(&mut self) -> Option<&mut dyn Stepwise> {
        match self {
            Self::Hash(hash) => hash.as_stepwise(),
            Self::Set(set) => set.as_stepwise(),
            Self::SortedSet(set) => set.as_stepwise(),
            Self::List(list) => list.as_stepwise(),
            Self::Stream(stream) => stream.as_stepwise(),
            // The plan has its frozen copy.
            Self::Extension(_) => None,
        }
    }
}
