//! An owned value, and the memory that it takes.

use super::builder::Builder;
use super::change::Change;
use super::large::Large;
use super::packed::{self, Kind};
use super::view::{Container, Value};
use simurgh_extension::size_class;
use triomphe::Arc;

/// A clone shares everything.
#[derive(Clone, Debug)]
pub(crate) enum Node {
    Packed(Arc<[u8]>),
    Text(Arc<Vec<u8>>),
    Large(Arc<Large>),
}

impl Node {
    pub fn of(value: Value<'_>) -> Self {
        let mut builder = Builder::with_capacity(16);
        builder.value(value);
        builder.finish()
    }

    pub fn empty(kind: Kind) -> Self {
        let mut builder = Builder::with_capacity(packed::HEADER_BYTES);
        let open = builder.open(kind);
        builder.close(open, 0);
        builder.finish()
    }

    pub fn array_of(elements: &[Self]) -> Self {
        let mut array = Self::empty(Kind::Array);
        array.apply(&[], &Change::Insert { position: 0, values: elements });
        array
    }

    pub fn value(&self) -> Value<'_> {
        match self {
            Self::Packed(bytes) => packed::read(bytes),
            Self::Text(text) => Value::String(text),
            Self::Large(large) if large.kind() == Kind::Array => Value::Array(Container::Large(large)),
            Self::Large(large) => Value::Object(Container::Large(large)),
        }
    }

    /// The bytes of its allocations. A shared part counts wherever it stands, since a change may copy it.
    pub fn bytes(&self) -> usize {
        match self {
            Self::Packed(bytes) => shared_bytes(bytes.len()),
            Self::Text(text) => shared_bytes(size_of::<Vec<u8>>()) + size_class(text.capacity()),
            Self::Large(large) => shared_bytes(size_of::<Large>()) + large.totals().bytes,
        }
    }

    pub fn allocations(&self) -> usize {
        match self {
            Self::Packed(_) => 1,
            Self::Text(_) => 2,
            Self::Large(large) => 1 + large.totals().allocations,
        }
    }
}

impl Value<'_> {
    /// The memory that this value takes inside its document, or would take outside if it is packed among others.
    pub(crate) fn bytes(self) -> usize {
        match self.string() {
            Some(string) => shared_bytes(1 + string.len()),
            None => Node::of(self).bytes(),
        }
    }
}

/// What the allocator spends on an [`Arc`] around so many bytes.
pub(super) fn shared_bytes(size: usize) -> usize {
    size_class(size_of::<usize>() + size)
}
