//! The documents that have one term, in ascending order, each with a few bytes of payload.
//!
//! Postings lie in chunks of about 250 bytes, so a change or a jump reads one chunk. A posting begins with a varint: its distance
//! from the posting before it, and in the two lowest bits the payload's length. 3 means that the length follows.

use super::{Bytes, Doc, END, Tree, varint};
use simurgh_extension::size_class;
use std::ops::Range;
use triomphe::Arc;

/// With its header, it fills a size class. Only a chunk of a single posting is longer.
const CHUNK_MAX: usize = 248;
/// A shorter chunk is joined to the next.
const CHUNK_MIN: usize = CHUNK_MAX / 4;
const SHORT_LENGTHS: [usize; 3] = [0, 2, 3];

#[derive(Clone, Debug, Default)]
pub(crate) struct Postings {
    /// The chunk after all sealed ones. Most terms have no other.
    tail: Bytes,
    /// The last document of the tail, if it has any.
    last: Doc,
    count: u32,
    sealed: Option<Arc<Sealed>>,
}

#[derive(Clone, Debug, Default)]
struct Sealed {
    /// By fence: a number that is at least the chunk's last, and less than the next chunk's first.
    chunks: Tree<Doc, Bytes>,
    chunk_bytes: usize,
}

impl Postings {
    pub fn len(&self) -> usize {
        self.count as usize
    }

    pub fn heap_bytes(&self) -> usize {
        self.bytes_with(|sealed| sealed.chunks.bytes() + sealed.chunk_bytes)
    }

    pub fn recount(&self) -> usize {
        let chunk_bytes = |sealed: &Sealed| sealed.chunks.iter().map(|(_, chunk)| chunk.heap_bytes()).sum::<usize>();
        self.bytes_with(|sealed| sealed.chunks.recount() + chunk_bytes(sealed))
    }

    fn bytes_with(&self, inner: impl Fn(&Sealed) -> usize) -> usize {
        let own = size_class(size_of::<usize>() + size_of::<Sealed>());
        self.tail.heap_bytes() + self.sealed.as_ref().map_or(0, |sealed| own + inner(sealed))
    }

    pub fn cursor(&self) -> Cursor<'_> {
        Cursor { postings: self, fence: 0, reader: Reader::new(&[]) }
    }

    pub fn iter(&self) -> impl Iterator<Item = (Doc, &[u8])> {
        let mut cursor = self.cursor();
        std::iter::from_fn(move || {
            let doc = cursor.seek(cursor.doc().checked_add(1)?);
            (doc != END).then(|| (doc, cursor.payload()))
        })
    }

    /// Adds a document that it does not have. `scratch` saves an allocation.
    pub fn insert(&mut self, doc: Doc, payload: &[u8], scratch: &mut Vec<u8>) {
        self.count += 1;
        scratch.clear();
        if !self.tail.is_empty() && doc > self.last {
            return self.append(doc, payload, scratch);
        }
        let (fence, chunk) = self.chunk_for(doc);
        let (previous, start, next) = Reader::new(chunk).find(doc);
        write_posting(scratch, doc - previous, payload);
        if next.doc != END {
            write_posting(scratch, next.doc - doc, next.payload);
        }
        let replaced = start..chunk.len() - next.rest.len();
        if fence == END && next.doc == END {
            self.last = doc;
        }
        if self.splice(fence, replaced, scratch) > CHUNK_MAX {
            self.split(fence, scratch);
        }
    }

    fn append(&mut self, doc: Doc, payload: &[u8], scratch: &mut Vec<u8>) {
        write_posting(scratch, doc - self.last, payload);
        if self.tail.len() + scratch.len() > CHUNK_MAX {
            let full = std::mem::take(&mut self.tail);
            self.seal(self.last, full);
            scratch.clear();
            write_posting(scratch, doc, payload);
        }
        self.tail.splice(self.tail.len()..self.tail.len(), scratch);
        self.last = doc;
    }

    /// Gives a document that it has another payload.
    pub fn replace(&mut self, doc: Doc, payload: &[u8], scratch: &mut Vec<u8>) {
        let (fence, chunk) = self.chunk_for(doc);
        let (previous, start, old) = Reader::new(chunk).find(doc);
        assert_eq!(old.doc, doc, "a document's record names only terms that have it");
        if old.payload == payload {
            return;
        }
        scratch.clear();
        write_posting(scratch, doc - previous, payload);
        if self.splice(fence, start..chunk.len() - old.rest.len(), scratch) > CHUNK_MAX {
            self.split(fence, scratch);
        }
    }

    /// Removes a document that it has.
    pub fn remove(&mut self, doc: Doc, scratch: &mut Vec<u8>) {
        self.count -= 1;
        scratch.clear();
        let (fence, chunk) = self.chunk_for(doc);
        let (previous, start, mut reader) = Reader::new(chunk).find(doc);
        assert_eq!(reader.doc, doc, "a document's record names only terms that have it");
        let has_next = reader.advance();
        if has_next {
            write_posting(scratch, reader.doc - previous, reader.payload);
        }
        let replaced = start..chunk.len() - reader.rest.len();
        if fence == END && !has_next {
            self.last = previous;
        }
        if self.splice(fence, replaced, scratch) < CHUNK_MIN && fence != END {
            self.join_to_next(fence, scratch);
        }
    }

    /// The tail's fence is `END`.
    fn chunk_for(&self, doc: Doc) -> (Doc, &[u8]) {
        let sealed = self.sealed.as_ref().and_then(|sealed| sealed.chunks.first_from(&doc));
        sealed.map_or((END, &self.tail), |(fence, chunk)| (*fence, chunk))
    }

    /// Returns the chunk's new length.
    fn splice(&mut self, fence: Doc, range: Range<usize>, with: &[u8]) -> usize {
        let Some(sealed) = self.sealed.as_mut().filter(|_| fence != END).map(Arc::make_mut) else {
            self.tail.splice(range, with);
            return self.tail.len();
        };
        let chunk = sealed.chunks.get_mut(&fence).expect("the fence is a chunk's");
        sealed.chunk_bytes -= chunk.heap_bytes();
        chunk.splice(range, with);
        sealed.chunk_bytes += chunk.heap_bytes();
        chunk.len()
    }

    fn seal(&mut self, fence: Doc, chunk: Bytes) {
        let sealed = Arc::make_mut(self.sealed.get_or_insert_default());
        sealed.chunk_bytes += chunk.heap_bytes();
        sealed.chunks.insert(fence, chunk);
    }

    /// Moves the first half of a chunk to a chunk of its own.
    fn split(&mut self, fence: Doc, scratch: &mut Vec<u8>) {
        let (_, chunk) = self.chunk_for(fence);
        let mut reader = Reader::new(chunk);
        reader.advance();
        let mut cut = None;
        while !reader.rest.is_empty() && cut.is_none_or(|(_, length)| length < chunk.len() / 2) {
            cut = Some((reader.doc, chunk.len() - reader.rest.len()));
            reader.advance();
        }
        let Some((new_fence, length)) = cut else { return };
        let first_half = Bytes::new(&chunk[..length]);
        scratch.clear();
        write_posting(scratch, reader.doc, reader.payload);
        self.splice(fence, 0..chunk.len() - reader.rest.len(), scratch);
        self.seal(new_fence, first_half);
    }

    fn join_to_next(&mut self, fence: Doc, scratch: &mut Vec<u8>) {
        let sealed = Arc::make_mut(self.sealed.as_mut().expect("the fence is a chunk's"));
        let short = sealed.chunks.remove(&fence).expect("the fence is a chunk's");
        sealed.chunk_bytes -= short.heap_bytes();
        if sealed.chunks.is_empty() {
            self.sealed = None;
        }
        let (last, ..) = Reader::new(&short).find(END);
        let (next_fence, next) = self.chunk_for(fence);
        let mut reader = Reader::new(next);
        scratch.clear();
        scratch.extend_from_slice(&short);
        if reader.advance() {
            write_posting(scratch, reader.doc - last, reader.payload);
        }
        let replaced = 0..next.len() - reader.rest.len();
        if replaced.is_empty() {
            self.last = last;
        }
        if self.splice(next_fence, replaced, scratch) > CHUNK_MAX {
            self.split(next_fence, scratch);
        }
    }
}

fn write_posting(out: &mut Vec<u8>, distance: u32, payload: &[u8]) {
    let code = SHORT_LENGTHS.iter().position(|length| *length == payload.len());
    varint::write(out, u64::from(distance) << 2 | code.unwrap_or(3) as u64);
    if code.is_none() {
        varint::write(out, payload.len() as u64);
    }
    out.extend_from_slice(payload);
}

#[derive(Clone, Copy)]
struct Reader<'a> {
    doc: Doc,
    payload: &'a [u8],
    rest: &'a [u8],
}

impl<'a> Reader<'a> {
    fn new(chunk: &'a [u8]) -> Self {
        Self { doc: 0, payload: &[], rest: chunk }
    }

    #[inline(always)]
    fn advance(&mut self) -> bool {
        if self.rest.is_empty() {
            return false;
        }
        let head = varint::read(&mut self.rest);
        let length = SHORT_LENGTHS.get(head as usize & 3).copied();
        let length = length.unwrap_or_else(|| varint::read(&mut self.rest) as usize);
        self.doc += (head >> 2) as u32;
        (self.payload, self.rest) = self.rest.split_at(length);
        true
    }

    /// Goes to the first posting from `doc` on, or to `END`. Also returns the document before it, and where its bytes begin.
    fn find(mut self, doc: Doc) -> (Doc, usize, Self) {
        let length = self.rest.len();
        loop {
            let (previous, start) = (self.doc, length - self.rest.len());
            if !self.advance() {
                self.doc = END;
            }
            if self.doc >= doc {
                return (previous, start, self);
            }
        }
    }
}

/// Moves forward through postings.
pub(crate) struct Cursor<'a> {
    postings: &'a Postings,
    fence: Doc,
    reader: Reader<'a>,
}

impl<'a> Cursor<'a> {
    /// 0 before the first move.
    pub fn doc(&self) -> Doc {
        self.reader.doc
    }

    pub fn payload(&self) -> &'a [u8] {
        self.reader.payload
    }

    /// Goes to the first document from `target` on, unless it is further already.
    #[inline(always)]
    pub fn seek(&mut self, target: Doc) -> Doc {
        if target > self.fence {
            self.enter(target);
        }
        while self.reader.doc < target {
            if self.reader.advance() {
                continue;
            }
            match self.fence.checked_add(1) {
                Some(next) => self.enter(next),
                None => self.reader.doc = END,
            }
        }
        self.reader.doc
    }

    #[inline(never)]
    fn enter(&mut self, doc: Doc) {
        let (fence, chunk) = self.postings.chunk_for(doc);
        (self.fence, self.reader) = (fence, Reader::new(chunk));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(24))]

        #[test]
        fn postings_are_a_map(runs in prop::collection::vec((1..1500u32, 1..500u32, 1..4usize, prop_oneof![0..6usize, Just(300)]), 1..9)) {
            let (mut postings, mut model, mut clones) = (Postings::default(), BTreeMap::new(), Vec::new());
            for (first, count, step, length) in runs {
                for doc in (first..first + count).step_by(step) {
                    if let Some(payload) = model.get_mut(&doc).filter(|_| (doc + count) % 3 == 0) {
                        *payload = vec![doc as u8; length];
                        postings.replace(doc, payload, &mut Vec::new());
                    } else if model.remove(&doc).is_some() {
                        postings.remove(doc, &mut Vec::new());
                    } else {
                        postings.insert(doc, model.entry(doc).or_insert(vec![doc as u8; length]), &mut Vec::new());
                    }
                }
                prop_assert_eq!(postings.cursor().seek(count), model.range(count..).next().map_or(END, |(doc, _)| *doc));
                clones.push((postings.clone(), model.clone()));
            }
            for (postings, model) in clones {
                prop_assert!(postings.iter().eq(model.iter().map(|(doc, payload)| (*doc, &payload[..]))));
                prop_assert_eq!((postings.len(), postings.heap_bytes()), (model.len(), postings.recount()));
            }
        }
    }
}
