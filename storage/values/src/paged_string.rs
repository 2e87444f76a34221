//! A long string in pages: a map from the number of a *chunk* to its bytes. Zeros at a chunk's end are left out, and so is a chunk
//! of zeros. So a sparse bitmap takes room only for the chunks with a set bit.
//!
//! ```text
//! record: the number (4 bytes, the highest first)  ->  the bytes
//! annex:  the string's length, and that of a chunk
//! ```
//!
//! An entry holds it as a collection, and [`EntryRef::string`](crate::entry::EntryRef::string) shows it as a string.

use crate::codec::cursor::Cursor;
use crate::codec::length::{read_length, write_length};
use crate::entry::LENGTH_MAX;
use crate::paged::{PageRecord, PageSizes, PageSource, PageTree, TreeKind};
use simurgh_extension::{ChunkTree, Extension, ExtensionType, Frozen, StoredForm};
use simurgh_protocol::CommandError;
use simurgh_protocol::data_types::STRING;
use simurgh_protocol::shared_bytes::SharedBytes;
use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError, Weak};

/// A chunk fills a leaf.
const CHUNK_BYTES: usize = 4000;
/// With the small pages of tests, a string has about so many chunks at first, of at least so many bytes.
const CHUNKS_IN_TESTS: usize = 8;
static ZEROS: [u8; CHUNK_BYTES] = [0; CHUNK_BYTES];

const IS_A_STRING: &str = "a snapshot writes a string in pages as any other string";
const UNREADABLE: CommandError = CommandError::Text("IOERR cannot read a page of the string from the disk");

static TYPE: ExtensionType = ExtensionType {
    row: STRING,
    encoding: "raw",
    form: StoredForm::module(0),
    load: |_, _| unreachable!("{IS_A_STRING}"),
};

#[derive(Debug)]
pub struct PagedString {
    pub(crate) tree: PageTree,
    length: usize,
    chunk_bytes: usize,
    /// The present text in one piece, for as long as some reply has it. So many readers make one copy.
    whole: Mutex<Weak<Vec<u8>>>,
}

/// Two are the same value only if they are one.
impl PartialEq for PagedString {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self, other)
    }
}

impl Eq for PagedString {}

fn key_of(number: usize) -> [u8; 4] {
    u32::try_from(number).unwrap_or(u32::MAX).to_be_bytes()
}

/// Where a record's bytes begin in a string with such chunks, and those bytes.
#[must_use]
pub fn chunk_in(record: PageRecord<'_>, chunk_bytes: usize) -> (usize, &[u8]) {
    let number = record.key.try_into().map_or(u32::MAX, u32::from_be_bytes);
    ((number as usize).saturating_mul(chunk_bytes), &record.value[..record.value.len().min(chunk_bytes)])
}

impl PagedString {
    /// The text, with zeros behind it up to `length`.
    #[must_use]
    pub fn new(text: &[u8], length: usize, source: &Arc<dyn PageSource>) -> Self {
        let small = || (length / CHUNKS_IN_TESTS).clamp(CHUNKS_IN_TESTS, CHUNK_BYTES);
        let chunk_bytes = if source.sizes() == PageSizes::USUAL { CHUNK_BYTES } else { small() };
        let mut string =
            Self { tree: PageTree::new(TreeKind::Map, source), length, chunk_bytes, whole: Mutex::default() };
        text.chunks(chunk_bytes).enumerate().for_each(|(number, chunk)| string.set_chunk(number, chunk));
        string
    }

    /// Returns `None` if the annex is malformed.
    pub(crate) fn of_stored(tree: PageTree, annex: &[u8]) -> Option<Self> {
        let cursor = &mut Cursor::new(annex);
        let mut up_to = |max| usize::try_from(read_length(cursor).ok()?).ok().filter(|it| (1..=max).contains(it));
        Some(Self { tree, length: up_to(LENGTH_MAX)?, chunk_bytes: up_to(CHUNK_BYTES)?, whole: Mutex::default() })
    }

    pub(crate) fn annex(&self) -> Vec<u8> {
        let mut annex = Vec::new();
        [self.length, self.chunk_bytes].into_iter().for_each(|number| write_length(&mut annex, number as u64));
        annex
    }

    #[must_use]
    pub fn text_length(&self) -> usize {
        self.length
    }

    #[must_use]
    pub fn chunk_bytes(&self) -> usize {
        self.chunk_bytes
    }

    fn chunks_of(&self, range: &Range<usize>) -> Range<usize> {
        if range.is_empty() { 0..0 } else { range.start / self.chunk_bytes..range.end.div_ceil(self.chunk_bytes) }
    }

    /// Uses the pages that reading or writing these bytes needs.
    pub fn touch(&self, range: Range<usize>) {
        self.chunks_of(&range).for_each(|number| _ = self.tree.get(&key_of(number)));
    }

    /// Calls `with` for the pieces of a range within the string, each with its offset, until it returns false. A page that is not in
    /// memory is read at once, and is not kept.
    pub fn each_piece(
        &self,
        range: Range<usize>,
        with: &mut dyn FnMut(usize, &[u8]) -> bool,
    ) -> Result<(), CommandError> {
        let (chunks, mut at) = (self.chunks_of(&range), range.start);
        let mut pass = |start: usize, bytes: &[u8]| {
            let (start, end) = (start.min(range.end), start.saturating_add(bytes.len()).min(range.end));
            while at < end {
                let piece =
                    if at < start { &ZEROS[..(start - at).min(CHUNK_BYTES)] } else { &bytes[at - start..end - start] };
                at = if with(at, piece) { at + piece.len() } else { usize::MAX };
            }
            at < range.end
        };
        let mut pass_record = |record: PageRecord<'_>| {
            let (start, bytes) = chunk_in(record, self.chunk_bytes);
            pass(start, bytes)
        };
        if !chunks.is_empty() {
            self.tree
                .read_through(&key_of(chunks.start), &key_of(chunks.end - 1), &mut pass_record)
                .ok_or(UNREADABLE)?;
            pass(range.end, &[]);
        }
        Ok(())
    }

    /// A copy of a range within the string. The caller has made sure that its pages can be read.
    #[must_use]
    pub fn part(&self, range: Range<usize>) -> Vec<u8> {
        let mut part = Vec::with_capacity(range.len());
        let read = self.each_piece(range, &mut |_, piece| {
            part.extend_from_slice(piece);
            true
        });
        read.unwrap_or_else(|_| self.tree.note_failed_read());
        part
    }

    /// The whole text for a reply. The caller has made sure that its pages can be read.
    #[must_use]
    pub fn to_shared(&self) -> SharedBytes {
        let mut whole = self.whole.lock().unwrap_or_else(PoisonError::into_inner);
        let text = whole.upgrade().unwrap_or_else(|| Arc::new(self.part(0..self.length)));
        *whole = Arc::downgrade(&text);
        text.into()
    }

    /// Adds zeros up to `length`.
    pub fn grow(&mut self, length: usize) {
        self.whole = Mutex::default();
        self.length = self.length.max(length);
    }

    /// Replaces bytes within the string.
    pub fn write(&mut self, offset: usize, bytes: &[u8]) {
        self.whole = Mutex::default();
        let (range, mut chunk) = (offset..offset + bytes.len(), Vec::with_capacity(self.chunk_bytes));
        for number in self.chunks_of(&range) {
            let start = number * self.chunk_bytes;
            let (first, end) = (range.start.max(start), range.end.min(start + self.chunk_bytes));
            chunk.clear();
            chunk.extend_from_slice(self.tree.get(&key_of(number)).map_or(&[], |record| record.value));
            chunk.resize(chunk.len().max(end - start), 0);
            chunk[first - start..end - start].copy_from_slice(&bytes[first - offset..end - offset]);
            self.set_chunk(number, &chunk);
        }
    }

    fn set_chunk(&mut self, number: usize, bytes: &[u8]) {
        match bytes.iter().rposition(|byte| *byte != 0) {
            Some(last) => self.tree.insert(PageRecord::new(&key_of(number), &bytes[..=last])),
            None => self.tree.remove(&key_of(number)),
        };
    }
}

impl Extension for PagedString {
    fn extension_type(&self) -> &'static ExtensionType {
        &TYPE
    }

    fn bytes(&self) -> usize {
        self.tree.bytes()
    }

    fn free_effort(&self) -> usize {
        self.tree.free_effort()
    }

    fn chunk_tree(&self) -> Option<&dyn ChunkTree> {
        Some(&self.tree)
    }

    fn chunk_tree_mut(&mut self) -> Option<&mut dyn ChunkTree> {
        Some(&mut self.tree)
    }

    fn duplicate(&self) -> Box<dyn Extension> {
        Box::new(Self { tree: self.tree.clone(), whole: Mutex::default(), ..*self })
    }

    fn freeze(&self) -> Box<dyn Frozen> {
        unreachable!("{IS_A_STRING}")
    }
}
