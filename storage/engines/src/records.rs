//! The result of a scan, and the one rule by which every engine fills it.

use crate::range::KeyRange;
use bytes::Bytes;

/// A key with its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The key.
    pub key: Bytes,
    /// The value.
    pub value: Bytes,
}

/// The first records of a range.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Records {
    /// The records, in key order.
    pub records: Vec<Record>,
    /// The range for the next scan if more records follow. It starts at the first of them.
    pub rest: Option<KeyRange>,
}

/// Takes the records of a range in order, until one does not fit.
pub(crate) struct Collector<'a> {
    range: &'a KeyRange,
    bytes_left: usize,
    found: Records,
}

impl<'a> Collector<'a> {
    pub(crate) fn new(range: &'a KeyRange, bytes_max: usize) -> Self {
        Self { range, bytes_left: bytes_max, found: Records::default() }
    }

    /// Copies the record if it fits. Returns false if it does not, which ends the scan.
    pub(crate) fn offer(&mut self, key: &[u8], value: &[u8]) -> bool {
        let bytes = key.len() + value.len();
        let key = Bytes::copy_from_slice(key);
        if bytes > self.bytes_left && !self.found.records.is_empty() {
            self.found.rest = Some(KeyRange::new(key, self.range.end().clone()));
            return false;
        }
        self.bytes_left = self.bytes_left.saturating_sub(bytes);
        self.found.records.push(Record { key, value: Bytes::copy_from_slice(value) });
        true
    }

    pub(crate) fn finish(self) -> Records {
        self.found
    }
}
