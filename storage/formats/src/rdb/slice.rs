//! Reads a huge collection in slices, so that it is never in memory twice, and can go to a storage engine piece by piece.
//!
//! A slice has some of the value's items. A stream ends with a slice that has its counters and groups. The items of
//! a series are its chunks, and those of a string its bytes.

use super::TYPE_STRING;
use super::module::{ModuleType, skip_piece};
use super::skip::{has_items, is_stream, skip_item, skip_stream_tail, take_front};
use super::value::extension::CursorInput;
use super::value::stream::{read_nodes, read_tail};
use super::value::{LoadOptions, LoadedValue, ValueRefusal, kind, read_value};
use simurgh_extension::tag;
use simurgh_protocol::config::Packing;
use simurgh_series::{SERIES, Series};
use simurgh_values::codec::cursor::{Cursor, RdbFault};
use simurgh_values::codec::length::{Length, read_length, read_length_or_encoding, write_length};
use simurgh_values::codec::string::{Sink, bounded};
use simurgh_values::collection::Collection;
use simurgh_values::stream::Stream;

/// Slices have this share of the bytes at which slicing begins.
const SLICE_SHARE: usize = 8;
/// A shorter string may have an encoding of its own, which adding to it would change.
const STRING_BYTES_MIN: u64 = 1024;

/// Which values come in slices.
#[derive(Clone, Copy, Debug)]
pub struct Slicing {
    /// A value with more bytes does.
    pub whole_bytes_max: usize,
    /// Strings and series do too. That helps only if they can go over to pages.
    pub has_strings_and_series: bool,
}

/// How some bytes of a file belong to their value.
#[derive(Clone, Debug)]
pub struct ValueSlice {
    /// It begins the value.
    pub is_first: bool,
    pub is_last: bool,
    /// Its bytes without compression.
    pub unpacked_bytes: usize,
    /// What makes a value of its items. `None` for the tail of a stream.
    head: Option<Vec<u8>>,
}

/// A value that is being read in slices.
#[derive(Debug)]
pub(super) struct Slicer {
    kind: u8,
    front: Vec<u8>,
    items_left: u64,
    is_first: bool,
    lacks_tail: bool,
}

impl Slicer {
    /// Reads what stands before the items, if the value at the cursor comes in slices. It has at least `known_bytes`.
    pub fn begin(
        kind: u8,
        cursor: &mut Cursor<'_>,
        slicing: Slicing,
        (known_bytes, string_bytes_max): (usize, usize),
    ) -> Result<Option<Self>, RdbFault> {
        let is_huge = known_bytes > slicing.whole_bytes_max;
        let front_bytes = match kind {
            TYPE_STRING if slicing.has_strings_and_series => match read_length_or_encoding(&mut cursor.clone())? {
                Length::Plain(length) if length > STRING_BYTES_MIN.max(slicing.whole_bytes_max as u64) => {
                    Some(bounded(length, string_bytes_max).map(|_| 0)?)
                }
                Length::Plain(_) | Length::Encoding(_) => None,
            },
            kind::MODULE_2 if slicing.has_strings_and_series && is_huge => series_front(cursor, string_bytes_max)?,
            _ if is_huge && has_items(kind) => Some(take_front(kind, &mut cursor.clone())?.len()),
            _ => None,
        };
        let Some(front_bytes) = front_bytes else { return Ok(None) };
        let front = cursor.take(front_bytes)?.to_vec();
        Ok(Some(Self { kind, front, items_left: read_length(cursor)?, is_first: true, lacks_tail: is_stream(kind) }))
    }

    pub fn is_done(&self) -> bool {
        self.items_left == 0 && !self.lacks_tail
    }

    /// Takes the next slice, and changes nothing if its bytes are not all there.
    pub fn next<'a>(
        &mut self,
        cursor: &mut Cursor<'a>,
        whole_bytes_max: usize,
        string_bytes_max: usize,
    ) -> Result<(ValueSlice, &'a [u8]), RdbFault> {
        let (mut end, mut count) = (cursor.clone(), 0);
        let bytes = |end: &Cursor<'_>| end.consumed() - cursor.consumed() + end.saved_bytes - cursor.saved_bytes;
        if self.kind == TYPE_STRING {
            count = end.take(self.items_left.min((whole_bytes_max / SLICE_SHARE + 1) as u64) as usize)?.len();
        }
        while (count as u64) < self.items_left && bytes(&end) <= whole_bytes_max / SLICE_SHARE {
            if self.kind == kind::MODULE_2 {
                skip_chunk(&mut end, string_bytes_max)?;
            } else {
                skip_item(self.kind, &mut end, string_bytes_max)?;
            }
            count += 1;
        }
        let items_bytes = end.consumed() - cursor.consumed();
        if self.kind == kind::MODULE_2 && count as u64 == self.items_left && read_length(&mut end)? != tag::END {
            return Err(RdbFault::Module);
        }
        let is_tail = count == 0 && self.lacks_tail;
        if is_tail {
            skip_stream_tail(self.kind, &mut end, string_bytes_max)?;
        }
        let mut head = self.front.clone();
        write_length(&mut Sink::new(&mut head, false), count as u64);
        self.items_left -= count as u64;
        self.lacks_tail &= !is_tail;
        let (is_first, is_last) = (std::mem::take(&mut self.is_first), self.is_done());
        let slice = ValueSlice { is_first, is_last, unpacked_bytes: bytes(&end), head: (!is_tail).then_some(head) };
        let taken = cursor.take(end.consumed() - cursor.consumed())?;
        Ok((slice, if is_tail { taken } else { &taken[..items_bytes] }))
    }
}

/// The bytes before the number of a series' chunks. `None` for another module's value, and for a form without chunks.
fn series_front(cursor: &Cursor<'_>, string_bytes_max: usize) -> Result<Option<usize>, RdbFault> {
    let mut end = cursor.clone();
    let module = ModuleType(read_length(&mut end)?);
    if !module.is_of(SERIES.row.name, Series::VERSIONS_WITH_CHUNKS) {
        return Ok(None);
    }
    CursorInput::run(&mut end, string_bytes_max, |input| Series::of_description(input, module.version()))?;
    let is_count_next = read_length(&mut end)? == tag::UNSIGNED;
    is_count_next.then(|| Some(end.consumed() - cursor.consumed())).ok_or(RdbFault::Module)
}

/// A chunk is some numbers and one string.
fn skip_chunk(cursor: &mut Cursor<'_>, string_bytes_max: usize) -> Result<(), RdbFault> {
    loop {
        match skip_piece(cursor, string_bytes_max)? {
            tag::STRING => return Ok(()),
            tag::UNSIGNED => {}
            _ => return Err(RdbFault::Module),
        }
    }
}

/// Whether a value of this kind has its elements in the order in which pages have them.
#[must_use]
pub fn is_in_order(kind: u8) -> bool {
    is_stream(kind)
        || matches!(kind, kind::LIST | kind::LIST_QUICKLIST | kind::LIST_QUICKLIST_2 | kind::MODULE_2 | TYPE_STRING)
}

impl ValueSlice {
    /// Whether it has a stream's counters and groups, and no elements.
    #[must_use]
    pub fn is_tail(&self) -> bool {
        self.head.is_none()
    }

    /// A collection of the slice's elements. Returns `None` if it has none.
    pub fn elements(
        &self,
        kind: u8,
        bytes: &[u8],
        loading: &LoadOptions<'_>,
    ) -> Result<Option<Collection>, ValueRefusal> {
        let Some(head) = &self.head else { return Ok(Some(Collection::Stream(Box::default()))) };
        let ended = (kind == kind::MODULE_2).then(|| [bytes, &[tag::END as u8]].concat());
        let cursor = &mut Cursor::of_two(head, ended.as_deref().unwrap_or(bytes));
        if is_stream(kind) {
            let mut stream = read_nodes(cursor, loading)?;
            // An engine may store the stream before its tail comes, and reads it back only if its counters fit.
            (stream.entries.last_id, stream.entries.added) = (stream.entries.greatest_id(), stream.entries.len());
            return Ok(Some(Collection::Stream(Box::new(stream))));
        }
        // The whole is not packed, and a packed slice would lose the sign of a score of zero.
        let packing = Packing { sorted_set_entries: 0, ..loading.packing.clone() };
        match read_value(kind, cursor, &LoadOptions { packing: &packing, ..*loading }) {
            Ok(LoadedValue::Collection(collection)) => Ok(Some(collection)),
            Ok(LoadedValue::String(_)) | Err(ValueRefusal::Fault(RdbFault::Empty)) => Ok(None),
            Err(refusal) => Err(refusal),
        }
    }

    /// Gives a stream the counters and groups in its tail. Its last node is in memory.
    pub fn finish_stream(
        kind: u8,
        bytes: &[u8],
        loading: &LoadOptions<'_>,
        stream: &mut Stream,
    ) -> Result<(), ValueRefusal> {
        *stream = read_tail(kind, &mut Cursor::new(bytes), loading, std::mem::take(stream))?;
        Ok(())
    }
}
