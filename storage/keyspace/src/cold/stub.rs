//! A stub stands in a table for a large value that stays on the disk. EXISTS, TTL, DEL and RENAME need no more.

use crate::key_sizes::Bin;
use simurgh_extension::{Extension, ExtensionType, Frozen, StoredForm};
use simurgh_formats::engine::head::{Form, Head, InnerExpiry, Parts, TYPE_NAMES};
use simurgh_protocol::data_types::{DataType, HASH, LIST, SET, SORTED_SET, STREAM, STRING};
use simurgh_values::collection::{Collection, CollectionKind};
use simurgh_values::entry::EntryRef;

const NEVER_WRITTEN: &str = "a snapshot takes a stub's value from the engine";

/// One for each of [`TYPE_NAMES`].
static TYPES: [ExtensionType; TYPE_NAMES.len()] = {
    const fn of(row: &'static DataType) -> ExtensionType {
        let form = StoredForm::module(0);
        ExtensionType { row, encoding: "stub", form, load: |_, _| unreachable!("{NEVER_WRITTEN}") }
    }
    [of(STRING), of(LIST), of(SET), of(SORTED_SET), of(HASH), of(STREAM)]
};

/// Parts that no engine has. They stand for a damaged value, so that its key can be deleted, replaced or given an expiry.
pub(super) fn lost_parts(bytes: u64) -> Parts {
    Parts { id: 0, base_count: 1, count: 1, base_bytes: bytes, bytes, memory_bytes: 0, live_bytes: bytes }
}

/// What a head says of its value.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Stub {
    type_index: usize,
    pub(super) rdb_type: u8,
    pub(super) form: Form,
    pub(super) parts: Parts,
    pub bin: Option<Bin>,
}

impl Stub {
    /// `None` for a small value. The timer must see the inside of a value whose parts expire, and a plug-in that of its own.
    pub(super) fn for_head(head: &Head<'_>) -> Option<Self> {
        let parts = head.parts.filter(|_| head.facts.inner_expiry == InnerExpiry::None)?;
        let type_index = TYPES.iter().position(|stub| stub.row.name == head.type_name)?;
        Some(Self { type_index, rdb_type: head.rdb_type, form: head.form, parts, bin: head.facts.bin })
    }

    /// Stands for a string whose head is damaged.
    pub(super) fn for_lost_key() -> Self {
        Self { type_index: 0, rdb_type: 0, form: Form::Plain, parts: lost_parts(1), bin: None }
    }

    #[inline]
    pub fn of(entry: EntryRef<'_>) -> Option<Self> {
        Self::in_collection(&*entry.collection()?)
    }

    pub fn in_collection(collection: &Collection) -> Option<Self> {
        <Self as CollectionKind>::of(collection).copied()
    }

    pub(super) fn type_name(&self) -> &'static str {
        TYPES[self.type_index].row.name
    }
}

impl Extension for Stub {
    fn extension_type(&self) -> &'static ExtensionType {
        &TYPES[self.type_index]
    }

    fn bytes(&self) -> usize {
        size_of::<Self>()
    }

    fn free_effort(&self) -> usize {
        1
    }

    fn duplicate(&self) -> Box<dyn Extension> {
        unreachable!("COPY loads its source, because two keys cannot share parts")
    }

    fn freeze(&self) -> Box<dyn Frozen> {
        unreachable!("{NEVER_WRITTEN}")
    }
}
