//! What the reader finds in a file.

use super::{ReadError, refused};
use crate::rdb::missing::MissingKey;
use crate::rdb::module::ModuleData;
use crate::rdb::slice::ValueSlice;
use crate::rdb::value::{LoadOptions, LoadedValue, ValueRefusal, read_value};
use crate::rdb::write::Access;
use simurgh_values::codec::cursor::{Cursor, RdbFault};
use std::borrow::Cow;

/// One entry of a file.
#[derive(Debug, Clone)]
pub enum RdbItem<'a> {
    /// An auxiliary field.
    Aux {
        /// Its name.
        name: Cow<'a, [u8]>,
        /// Its value.
        value: Cow<'a, [u8]>,
    },
    /// How many keys follow in this database: a hint for sizing, not to be trusted.
    Resize {
        /// The database.
        database: u32,
        /// Keys.
        keys: u64,
        /// Keys that expire.
        expires: u64,
    },
    /// A library of functions.
    Library {
        /// Its text.
        source: Cow<'a, [u8]>,
    },
    /// A key with its value.
    Key {
        /// The database.
        database: u32,
        /// The key.
        key: Cow<'a, [u8]>,
        /// The value.
        value: LoadedValue<'a>,
        /// When it expires, in ms since 1970; may have passed.
        expire_at_ms: Option<i64>,
        /// The key's idle time or frequency.
        access: Access,
    },
    /// Data that a module keeps beside the keys.
    ModuleAux(ModuleData<'a>),
    /// The end; the sum fits.
    End,
}

/// One entry of a file, a key's value not yet looked at.
#[derive(Debug, Clone)]
pub enum RawItem<'a> {
    /// A key.
    Key(RawKey<'a>),
    /// A key of a type that this server does not have. Reading can go on behind it.
    Missing {
        /// The database.
        database: u32,
        /// The key and its type.
        key: MissingKey,
        /// When it expires, in ms since 1970; may have passed.
        expire_at_ms: Option<i64>,
        /// Where the entry begins in the file.
        offset: u64,
    },
    /// Anything else.
    Other(RdbItem<'a>),
}

/// A key whose value is still as it stands in the file.
#[derive(Debug, Clone)]
pub struct RawKey<'a> {
    /// The database.
    pub database: u32,
    /// The key.
    pub key: Cow<'a, [u8]>,
    /// The value's type byte.
    pub kind: u8,
    /// The bytes behind key.
    pub value: &'a [u8],
    /// Their length without compression.
    pub unpacked_bytes: usize,
    /// When it expires, in ms since 1970; may have passed.
    pub expire_at_ms: Option<i64>,
    /// The key's idle time or frequency.
    pub access: Access,
    /// Where the entry begins in the file.
    pub offset: u64,
    /// Set if `value` is only a slice. See [`slice_values`](super::RdbReader::slice_values).
    pub slice: Option<ValueSlice>,
}

/// Builds the value that [`next_raw`](super::RdbReader::next_raw) found: `bytes` behind the type byte `kind`, of the entry at `offset`.
pub fn build_value<'a>(
    kind: u8,
    bytes: &'a [u8],
    offset: u64,
    loading: &LoadOptions<'_>,
) -> Result<LoadedValue<'a>, ReadError> {
    let mut cursor = Cursor::new(bytes);
    match read_value(kind, &mut cursor, loading) {
        Ok(value) if cursor.consumed() == bytes.len() => Ok(value),
        // The value does not end where its lengths say.
        Ok(_) | Err(ValueRefusal::Fault(RdbFault::Short)) => {
            Err(ReadError::Damaged { offset, fault: RdbFault::Packed })
        }
        Err(refusal) => Err(refused(refusal, offset)),
    }
}

impl<'a> RawKey<'a> {
    /// Builds the value.
    pub fn build(self, loading: &LoadOptions<'_>) -> Result<RdbItem<'a>, ReadError> {
        let value = build_value(self.kind, self.value, self.offset, loading)?;
        let Self { database, key, expire_at_ms, access, .. } = self;
        Ok(RdbItem::Key { database, key, value, expire_at_ms, access })
    }
}
