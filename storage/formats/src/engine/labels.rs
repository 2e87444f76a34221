//! The record of a time series that has labels. A start builds the label index from these, and reads no head for it.

use super::{damaged, read_bytes, write_bytes};
use simurgh_engines::Error;
use simurgh_series::Labels;
use simurgh_values::codec::cursor::Cursor;

pub fn encode(key: &[u8], labels: &Labels) -> Vec<u8> {
    let mut out = Vec::new();
    write_bytes(&mut out, key);
    out.extend_from_slice(labels.as_bytes());
    out
}

/// Returns the key and its labels.
pub fn decode(record: &[u8]) -> Result<(&[u8], Labels), Error> {
    let mut cursor = Cursor::new(record);
    let key = read_bytes(&mut cursor).ok();
    let labels = Labels::from_bytes(&record[record.len() - cursor.remaining()..]);
    key.zip(labels).ok_or_else(|| damaged("the labels of a time series"))
}
