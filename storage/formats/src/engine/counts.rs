//! The numbers that a start needs, so that it reads no key.

use super::head::{InnerExpiry, KeyFacts};
use super::{damaged, read_number};
use simurgh_engines::Error;
use simurgh_values::codec::cursor::{Cursor, RdbFault};
use simurgh_values::codec::length::{read_length, write_length};
use std::collections::BTreeMap;

/// The slots that share a record of counts.
pub const GROUP_SLOTS: usize = 128;

/// Numbers of keys.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KeyCounts {
    pub keys: usize,
    pub expiring: usize,
    pub hashes_expiring: usize,
    pub newest_streams: usize,
}

impl KeyCounts {
    pub fn of_key(facts: &KeyFacts) -> Self {
        Self {
            keys: 1,
            expiring: facts.expires_at.is_some().into(),
            hashes_expiring: matches!(facts.inner_expiry, InnerExpiry::Field(_)).into(),
            newest_streams: matches!(facts.inner_expiry, InnerExpiry::Producer(_)).into(),
        }
    }

    fn fields(self) -> [usize; 4] {
        [self.keys, self.expiring, self.hashes_expiring, self.newest_streams]
    }

    fn combine(self, other: Self, with: fn(usize, usize) -> Option<usize>) -> Option<Self> {
        Some(Self {
            keys: with(self.keys, other.keys)?,
            expiring: with(self.expiring, other.expiring)?,
            hashes_expiring: with(self.hashes_expiring, other.hashes_expiring)?,
            newest_streams: with(self.newest_streams, other.newest_streams)?,
        })
    }

    pub fn plus(self, other: Self) -> Result<Self, Error> {
        self.combine(other, usize::checked_add).ok_or_else(wrong_counts)
    }

    pub fn minus(self, other: Self) -> Result<Self, Error> {
        self.combine(other, usize::checked_sub).ok_or_else(wrong_counts)
    }
}

pub fn wrong_counts() -> Error {
    Error::Damaged("the numbers of keys contradict the keys".to_owned())
}

/// The counts of a group's slots.
#[derive(Clone, Debug)]
pub struct GroupCounts(pub [KeyCounts; GROUP_SLOTS]);

impl GroupCounts {
    /// The record of a group whose counts are lost. No slot has this index, so earlier releases take it for damage.
    pub const UNCOUNTED: &'static [u8] = &[u8::MAX];

    /// Only slots with keys are written, each behind its index.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        for (index, counts) in self.0.iter().enumerate().filter(|(_, counts)| counts.keys > 0) {
            out.push(index as u8);
            counts.fields().into_iter().for_each(|count| write_length(&mut out, count as u64));
        }
        out
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, Error> {
        Self::read(&mut Cursor::new(bytes)).map_err(|_| damaged("a record of counts"))
    }

    fn read(cursor: &mut Cursor<'_>) -> Result<Self, RdbFault> {
        let mut slots = [KeyCounts::default(); GROUP_SLOTS];
        while cursor.remaining() > 0 {
            let slot = slots.get_mut(usize::from(cursor.byte()?)).ok_or(RdbFault::TooLong)?;
            let mut next = || read_number::<u32>(cursor).map(|count| count as usize);
            *slot = KeyCounts { keys: next()?, expiring: next()?, hashes_expiring: next()?, newest_streams: next()? };
        }
        Ok(Self(slots))
    }
}

/// The sums of a whole space.
#[derive(Clone, Debug, Default)]
pub struct Summary {
    pub data_bytes: u64,
    /// The bins of the histogram of sizes that have keys.
    pub bins: BTreeMap<(u8, u8), u64>,
}

impl Summary {
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        write_length(&mut out, self.data_bytes);
        for ((row, column), count) in self.bins.iter().filter(|(_, count)| **count > 0) {
            out.extend_from_slice(&[*row, *column]);
            write_length(&mut out, *count);
        }
        out
    }

    /// A space without the record is empty.
    pub fn decode(bytes: Option<&[u8]>) -> Result<Self, Error> {
        let read = |bytes| Self::read(&mut Cursor::new(bytes)).map_err(|_| damaged("the summary of a database"));
        bytes.map_or(Ok(Self::default()), read)
    }

    fn read(cursor: &mut Cursor<'_>) -> Result<Self, RdbFault> {
        let mut summary = Self { data_bytes: read_length(cursor)?, bins: BTreeMap::new() };
        while cursor.remaining() > 0 {
            summary.bins.insert(cursor.array::<2>()?.into(), read_length(cursor)?);
        }
        Ok(summary)
    }
}
