//! A leaf: records in their order, one node of a stream, or one chunk. Memory and the disk have the same bytes.
//!
//! ```text
//! a record: twice the key's length, plus one if it expires; the value's length; [expiry, 8 bytes]; key; value
//! a chunk:  the number of its elements (4 bytes); what its extension has written
//! ```

use super::PageSizes;
use super::child::Summary;
use crate::codec::cursor::{Cursor, RdbFault};
use crate::codec::length::{read_length, write_length};
use crate::packed::listpack::Listpack;
use crate::stream::node;
use std::ops::Range;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PageRecord<'a> {
    pub key: &'a [u8],
    pub value: &'a [u8],
    pub expires_at: Option<i64>,
}

impl<'a> PageRecord<'a> {
    pub(crate) fn new(key: &'a [u8], value: &'a [u8]) -> Self {
        Self { key, value, expires_at: None }
    }

    #[inline]
    pub(super) fn read(cursor: &mut Cursor<'a>) -> Result<Self, RdbFault> {
        let mut length = || usize::try_from(read_length(cursor)?).map_err(|_| RdbFault::TooLong);
        let (marked, value_length) = (length()?, length()?);
        let expires_at = (marked % 2 == 1).then(|| cursor.array().map(i64::from_le_bytes)).transpose()?;
        Ok(Self { key: cursor.take(marked / 2)?, value: cursor.take(value_length)?, expires_at })
    }

    pub(super) fn write(&self, out: &mut Vec<u8>) {
        write_length(out, self.key.len() as u64 * 2 + u64::from(self.expires_at.is_some()));
        write_length(out, self.value.len() as u64);
        self.expires_at.into_iter().for_each(|at| out.extend_from_slice(&at.to_le_bytes()));
        out.extend_from_slice(self.key);
        out.extend_from_slice(self.value);
    }
}

/// The most bytes of a record beside its key and its value.
const FRAME_BYTES_MAX: usize = 26;

#[derive(Clone, Debug, Default)]
pub struct RecordPage {
    bytes: Vec<u8>,
    starts: Vec<u32>,
    /// Some record may have an expiry.
    may_expire: bool,
    /// Where the last record was inserted.
    last_insertion: usize,
}

impl RecordPage {
    pub(super) fn decode(bytes: Vec<u8>) -> Option<Self> {
        let (mut cursor, mut starts, mut may_expire) = (Cursor::new(&bytes), Vec::new(), false);
        while cursor.remaining() > 0 {
            starts.push(u32::try_from(cursor.consumed()).ok()?);
            may_expire |= PageRecord::read(&mut cursor).ok()?.expires_at.is_some();
        }
        starts.shrink_to_fit();
        Some(Self { bytes, starts, may_expire, last_insertion: 0 })
    }

    pub(crate) fn len(&self) -> usize {
        self.starts.len()
    }

    fn start_of(&self, index: usize) -> usize {
        self.starts.get(index).map_or(self.bytes.len(), |start| *start as usize)
    }

    #[inline]
    fn at(&self, start: u32) -> PageRecord<'_> {
        PageRecord::read(&mut Cursor::new(&self.bytes[start as usize..])).expect("the page was checked or written here")
    }

    #[inline]
    pub(crate) fn get(&self, index: usize) -> PageRecord<'_> {
        self.at(self.starts[index])
    }

    pub fn iter(&self) -> impl Iterator<Item = PageRecord<'_>> {
        self.starts.iter().map(|start| self.at(*start))
    }

    /// How many records `is_before` holds for.
    pub(super) fn partition_point(&self, is_before: impl Fn(&[u8]) -> bool) -> usize {
        self.starts.partition_point(|start| is_before(self.at(*start).key))
    }

    /// The index of a key. The error is the index that it would get.
    pub(super) fn search(&self, key: &[u8]) -> Result<usize, usize> {
        self.starts.binary_search_by(|start| self.at(*start).key.cmp(key))
    }

    pub(crate) fn insert(&mut self, index: usize, record: PageRecord<'_>) {
        let (at, end) = (self.start_of(index), self.bytes.len());
        let room = record.key.len() + record.value.len() + FRAME_BYTES_MAX;
        if self.bytes.capacity() < end + room {
            // Doubling would leave a third of all pages' memory unused.
            self.bytes.reserve_exact(room + end.min(4096) / 4);
        }
        record.write(&mut self.bytes);
        let length = self.bytes.len() - end;
        self.bytes[at..].rotate_right(length);
        self.starts[index..].iter_mut().for_each(|start| *start += length as u32);
        self.starts.insert(index, at as u32);
        self.may_expire |= record.expires_at.is_some();
        self.last_insertion = index;
    }

    pub(crate) fn remove(&mut self, indexes: Range<usize>) {
        let bytes = self.start_of(indexes.start)..self.start_of(indexes.end);
        self.starts[indexes.end..].iter_mut().for_each(|start| *start -= bytes.len() as u32);
        self.starts.drain(indexes);
        self.bytes.drain(bytes);
        if self.bytes.len() < self.bytes.capacity() / 4 {
            self.bytes.shrink_to_fit();
        }
    }

    pub(super) fn is_too_large(&self, sizes: PageSizes) -> bool {
        self.len() > 1 && (self.bytes.len() > sizes.leaf_bytes || self.len() > sizes.leaf_records)
    }

    /// Whether the two together are so small that they will not be split again at once.
    pub(super) fn may_merge(&self, other: &Self, sizes: PageSizes) -> bool {
        self.bytes.len() + other.bytes.len() <= sizes.leaf_bytes / 2 && self.len() + other.len() <= sizes.leaf_records
    }

    /// Takes the later records out. A page that grows at one end keeps its old records together, so that a queue's pages are full.
    pub(super) fn split(&mut self) -> Self {
        let index = match std::mem::replace(&mut self.last_insertion, usize::MAX) {
            0 => 1,
            last if last == self.len() - 1 => last,
            _ => self.starts.partition_point(|start| (*start as usize) < self.bytes.len() / 2).clamp(1, self.len() - 1),
        };
        let at = self.starts[index];
        let (bytes, mut starts) = (self.bytes.split_off(at as usize), self.starts.split_off(index));
        starts.iter_mut().for_each(|start| *start -= at);
        self.bytes.shrink_to_fit();
        self.starts.shrink_to_fit();
        Self { bytes, starts, may_expire: self.may_expire, last_insertion: usize::MAX }
    }

    pub(super) fn append(&mut self, later: &Self) {
        let shift = self.bytes.len() as u32;
        self.starts.extend(later.starts.iter().map(|start| start + shift));
        self.bytes.extend_from_slice(&later.bytes);
        self.may_expire |= later.may_expire;
    }

    /// The shortest key that is above all of this page and not above the first of `later`.
    pub(super) fn separator(&self, later: &Self) -> Box<[u8]> {
        let (low, high) = (self.get(self.len() - 1).key, later.get(0).key);
        let shared = low.iter().zip(high).take_while(|(one, other)| one == other).count();
        high[..high.len().min(shared + 1)].into()
    }
}

#[derive(Clone, Debug)]
pub enum Leaf {
    Records(RecordPage),
    Node(Listpack),
    Chunk(Box<[u8]>),
}

impl Leaf {
    pub(super) fn as_bytes(&self) -> &[u8] {
        match self {
            Self::Records(page) => &page.bytes,
            Self::Node(node) => node.as_bytes(),
            Self::Chunk(bytes) => bytes,
        }
    }

    pub(super) fn memory(&self) -> usize {
        size_of::<Self>()
            + match self {
                Self::Records(page) => page.bytes.capacity() + page.starts.capacity() * size_of::<u32>(),
                Self::Node(node) => node.bytes(),
                Self::Chunk(bytes) => bytes.len(),
            }
    }

    pub(super) fn summary(&self) -> Summary {
        let (count, soonest) = match self {
            Self::Records(page) if page.may_expire => (page.len(), page.iter().filter_map(|it| it.expires_at).min()),
            Self::Records(page) => (page.len(), None),
            Self::Node(node) if node.is_empty() => (0, None),
            Self::Node(node) => (node::counts(node).valid as usize, None),
            Self::Chunk(_) => (self.chunk().0, None),
        };
        if count == 0 {
            Summary::default()
        } else {
            Summary { count, bytes: self.as_bytes().len() as u64, leaves: 1, soonest }
        }
    }

    pub(super) fn of_chunk(count: u32, bytes: &[u8]) -> Self {
        Self::Chunk([&count.to_le_bytes(), bytes].concat().into())
    }

    /// The number of a chunk's elements, and its bytes.
    #[must_use]
    pub fn chunk(&self) -> (usize, &[u8]) {
        self.as_bytes()
            .split_first_chunk()
            .map_or((0, &[]), |(count, rest)| (u32::from_le_bytes(*count) as usize, rest))
    }

    /// The records of a map's leaf or of a sequence's.
    #[must_use]
    pub fn records(&self) -> &RecordPage {
        let Self::Records(page) = self else { unreachable!("maps and sequences have only records") };
        page
    }

    pub(crate) fn records_mut(&mut self) -> &mut RecordPage {
        let Self::Records(page) = self else { unreachable!("maps and sequences have only records") };
        page
    }

    /// The node of a stream's leaf.
    #[must_use]
    pub fn node(&self) -> &Listpack {
        let Self::Node(node) = self else { unreachable!("a stream has only nodes") };
        node
    }

    pub(crate) fn node_mut(&mut self) -> &mut Listpack {
        let Self::Node(node) = self else { unreachable!("a stream has only nodes") };
        node
    }
}
