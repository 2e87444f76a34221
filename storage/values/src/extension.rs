//! A value of a type that the keyspace knows only through [`Extension`]. The types are in `storage/types`.

use crate::codec::string::Sink;
use crate::collection::{Collection, CollectionKind, EmptyCollection};
use crate::handover::{Handover, SnapshotPiece, StepBudget, Stepwise};
use simurgh_extension::{Extension, ExtensionType, Frozen, size_class};
use std::any::Any;
use xxhash_rust::xxh3::Xxh3;

/// An extension's value behind a thin pointer, so that it fits an entry's word.
#[derive(Debug)]
#[repr(transparent)]
pub struct ExtensionValue(Box<Box<dyn Extension>>);

impl Clone for ExtensionValue {
    fn clone(&self) -> Self {
        Self::new(self.0.duplicate())
    }
}

impl ExtensionValue {
    pub fn new(value: Box<dyn Extension>) -> Self {
        Self(Box::new(value))
    }

    pub fn get(&self) -> &dyn Extension {
        &**self.0
    }

    pub fn get_mut(&mut self) -> &mut dyn Extension {
        &mut **self.0
    }

    pub fn extension_type(&self) -> &'static ExtensionType {
        self.0.extension_type()
    }

    pub(crate) fn shown_type(&self) -> &str {
        self.0.declared_type().unwrap_or(self.extension_type().row.name)
    }

    pub fn encoding_name(&self) -> &'static str {
        self.extension_type().encoding
    }

    /// The keyspace sees the whole value as one element.
    #[expect(clippy::len_without_is_empty, reason = "callers need only the number")]
    pub fn len(&self) -> usize {
        usize::from(!self.0.is_void())
    }

    pub fn bytes(&self) -> usize {
        size_class(size_of::<Box<dyn Extension>>()) + self.0.bytes()
    }

    pub fn free_effort(&self) -> usize {
        self.0.free_effort()
    }

    /// Calls `with` once, with the value's own digest or else a hash of its stored form.
    pub fn for_each(&self, with: &mut dyn FnMut(&[&[u8]])) {
        if let Some(digest) = self.0.digest() {
            return with(&[&digest.to_le_bytes()]);
        }
        let (mut frozen, mut hash, mut part) = (self.freeze(), Xxh3::new(), Vec::new());
        let mut is_done = false;
        while !is_done {
            part.clear();
            is_done = frozen.write_some(&mut Sink::new(&mut part, false));
            hash.update(&part);
        }
        with(&[&hash.digest128().to_le_bytes()]);
    }

    pub fn freeze(&self) -> Box<dyn Frozen> {
        self.0.freeze()
    }

    /// Gives the snapshot a frozen copy, which it writes in steps without holding a shard.
    pub fn begin_handover(&self, mut record: Handover) {
        // The copy knows when it has ended, so there are no elements to count.
        record.left = 0;
        let plan = record.plan().clone();
        // The copy shares its pages with the value, so it has no memory of its own yet.
        plan.adopt(Box::new(FrozenValue { record: Some(record), frozen: self.freeze() }), 0);
    }
}

impl<T: Extension> From<T> for Collection {
    fn from(value: T) -> Self {
        Self::Extension(ExtensionValue::new(Box::new(value)))
    }
}

impl CollectionKind for ExtensionValue {
    fn of(collection: &Collection) -> Option<&Self> {
        if let Collection::Extension(value) = collection { Some(value) } else { None }
    }

    fn of_mut(collection: &mut Collection) -> Option<&mut Self> {
        if let Collection::Extension(value) = collection { Some(value) } else { None }
    }
}

impl<T: Extension> CollectionKind for T {
    fn of(collection: &Collection) -> Option<&Self> {
        let Collection::Extension(value) = collection else { return None };
        (&**value.0 as &dyn Any).downcast_ref()
    }

    fn of_mut(collection: &mut Collection) -> Option<&mut Self> {
        let Collection::Extension(value) = collection else { return None };
        (&mut **value.0 as &mut dyn Any).downcast_mut()
    }
}

impl<T: Extension + Default> EmptyCollection for T {
    fn empty() -> Collection {
        T::default().into()
    }
}

/// A large value as it was at a snapshot's cut.
struct FrozenValue {
    record: Option<Handover>,
    frozen: Box<dyn Frozen>,
}

impl Stepwise for FrozenValue {
    fn record(&self) -> Option<&Handover> {
        self.record.as_ref()
    }

    fn visit(&mut self, step: StepBudget, piece: &mut SnapshotPiece) -> bool {
        let Some(mut record) = self.record.take() else { return true };
        if record.is_cancelled() {
            return true;
        }
        record.resume(piece);
        loop {
            if self.frozen.write_some(&mut Sink::new(&mut piece.bytes, record.plan().compresses)) {
                record.end(piece);
                return true;
            }
            if piece.bytes.len() >= step.bytes {
                self.record = Some(record);
                return false;
            }
        }
    }
}
