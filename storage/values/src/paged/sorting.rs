//! Sorts the elements of a hash, a set or a sorted set that is larger than memory, so that each page of its tree is written once.
//!
//! A file has the elements in any order. They are gathered as the records of a tree, and sorted into *runs* that fit into memory.
//! The caller stores each run in pieces of any size, and the merge reads one piece of each run at a time.

use super::hashed::{joined, prefix};
use super::leaf::PageRecord;
use super::tree::PageTree;
use crate::codec::cursor::Cursor;
use crate::collection::Collection;
use crate::primitives::key_hash::KeyHasher;
use crate::sorted_set::paged::with_record;
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// The record at the front of `bytes` and its length, if all of it is there.
fn first_record(bytes: &[u8]) -> Option<(PageRecord<'_>, usize)> {
    let mut cursor = Cursor::new(bytes);
    Some((PageRecord::read(&mut cursor).ok()?, cursor.consumed()))
}

/// The records of the next run.
#[derive(Debug, Default)]
pub struct UnsortedRecords {
    bytes: Vec<u8>,
    starts: Vec<usize>,
}

impl UnsortedRecords {
    /// Adds the elements of a hash, a set or a sorted set.
    pub fn add(&mut self, elements: &Collection, hasher: &KeyHasher) {
        match elements {
            Collection::Hash(hash) => hash.each_row(|row| {
                row.field.with_text(|field| {
                    row.value.with_text(|value| self.add_named(hasher, field, value, row.expires_at))
                });
            }),
            Collection::Set(set) => set.iter().for_each(|it| it.with_text(|it| self.add_named(hasher, it, b"", None))),
            Collection::SortedSet(set) => {
                for (member, score) in set.members(0..set.len()) {
                    member.with_text(|member| {
                        with_record(member, score, |record| self.add_record(record));
                        self.add_named(hasher, member, &score.to_le_bytes(), None);
                    });
                }
            }
            Collection::List(_) | Collection::Stream(_) | Collection::Extension(_) => {
                unreachable!("it has its own order")
            }
        }
    }

    fn add_named(&mut self, hasher: &KeyHasher, name: &[u8], value: &[u8], expires_at: Option<i64>) {
        joined(&prefix(hasher, name), name, |key| self.add_record(PageRecord { key, value, expires_at }));
    }

    fn add_record(&mut self, record: PageRecord<'_>) {
        self.starts.push(self.bytes.len());
        record.write(&mut self.bytes);
    }

    #[must_use]
    pub fn memory(&self) -> usize {
        self.bytes.len() + size_of_val(&self.starts[..])
    }

    /// The records in the order of their keys.
    #[must_use]
    pub fn into_run(self) -> Vec<u8> {
        let Self { bytes, mut starts } = self;
        let at = |start: usize| first_record(&bytes[start..]).expect("it was written here");
        starts.sort_unstable_by_key(|start| at(*start).0.key);
        let mut run = Vec::with_capacity(bytes.len());
        starts.into_iter().for_each(|start| run.extend_from_slice(&bytes[start..start + at(start).1]));
        run
    }
}

/// Some records in the order of their keys, which are all different.
#[derive(Debug, Default)]
pub struct SortedRecords(Vec<u8>);

impl SortedRecords {
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.0.len()
    }
}

impl PageTree {
    /// Adds records whose keys are above all that it has. Its last leaf is in memory.
    pub fn push_sorted(&mut self, records: &SortedRecords) {
        let mut rest = &records.0[..];
        while let Some((record, length)) = first_record(rest) {
            self.push(record);
            rest = &rest[length..];
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
pub enum MergeError<E> {
    Read(E),
    /// Two elements have the same name.
    Repeated,
}

/// Reads a piece, given the numbers of its run and of itself. Returns `None` behind the last.
type PieceReader<'a, E> = dyn Fn(usize, u64) -> Result<Option<Vec<u8>>, E> + 'a;

#[derive(Debug, Default)]
struct RunReader {
    /// What is left of the pieces so far, from `at` on.
    bytes: Vec<u8>,
    at: usize,
    pieces: u64,
}

/// Merges runs.
#[derive(Debug)]
pub struct RunMerge {
    readers: Vec<RunReader>,
    /// The runs whose next record is not in `next_keys` yet.
    unread: Vec<usize>,
    next_keys: BinaryHeap<Reverse<(Vec<u8>, usize)>>,
    last_key: Option<Vec<u8>>,
}

impl RunMerge {
    #[must_use]
    pub fn new(runs: usize) -> Self {
        let readers = (0..runs).map(|_| RunReader::default()).collect();
        Self { readers, unread: (0..runs).collect(), next_keys: BinaryHeap::new(), last_key: None }
    }

    /// The next records, with about `bytes_max`. They are two at least, which a sorted set needs to have a member. `None` at the end.
    pub fn step<E>(
        &mut self,
        bytes_max: usize,
        read: &PieceReader<'_, E>,
    ) -> Result<Option<SortedRecords>, MergeError<E>> {
        let (mut out, mut count) = (Vec::new(), 0);
        while count < 2 || out.len() < bytes_max {
            while let Some(run) = self.unread.pop() {
                self.read_next(run, read).map_err(MergeError::Read)?;
            }
            let Some(Reverse((key, run))) = self.next_keys.pop() else { break };
            if self.last_key.as_ref() == Some(&key) {
                return Err(MergeError::Repeated);
            }
            let RunReader { bytes, at, .. } = &mut self.readers[run];
            let (_, length) = first_record(&bytes[*at..]).expect("its key was read");
            out.extend_from_slice(&bytes[*at..*at + length]);
            (*at, count, self.last_key) = (*at + length, count + 1, Some(key));
            self.unread.push(run);
        }
        Ok((count > 0).then_some(SortedRecords(out)))
    }

    fn read_next<E>(&mut self, run: usize, read: &PieceReader<'_, E>) -> Result<(), E> {
        let reader = &mut self.readers[run];
        loop {
            if let Some((record, _)) = first_record(&reader.bytes[reader.at..]) {
                self.next_keys.push(Reverse((record.key.to_vec(), run)));
                return Ok(());
            }
            let Some(piece) = read(run, reader.pieces)? else { return Ok(()) };
            if reader.at > 0 {
                // A copy, so that a long record's room is freed.
                reader.bytes = reader.bytes[reader.at..].to_vec();
            }
            reader.bytes.extend_from_slice(&piece);
            (reader.at, reader.pieces) = (0, reader.pieces + 1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeSet;

    fn merged_keys(runs: &[Vec<u8>], piece_bytes: usize) -> Result<Vec<Vec<u8>>, MergeError<()>> {
        let read = |run: usize, number: u64| Ok(runs[run].chunks(piece_bytes).nth(number as usize).map(<[u8]>::to_vec));
        let (mut merge, mut keys) = (RunMerge::new(runs.len()), Vec::new());
        while let Some(SortedRecords(bytes)) = merge.step(20, &read)? {
            let mut rest = &bytes[..];
            while let Some((record, length)) = first_record(rest) {
                assert_eq!(record.value, record.key.repeat(3));
                keys.push(record.key.to_vec());
                rest = &rest[length..];
            }
        }
        Ok(keys)
    }

    proptest! {
        #[test]
        fn runs_merge_into_order_unless_a_key_is_repeated(
            runs in prop::collection::vec(prop::collection::vec(prop::collection::vec(any::<u8>(), 1..6), 0..12), 0..5),
            piece_bytes in 1..40_usize,
        ) {
            let sort = |keys: &Vec<Vec<u8>>| {
                let mut records = UnsortedRecords::default();
                keys.iter().for_each(|key| records.add_record(PageRecord::new(key, &key.repeat(3))));
                records.into_run()
            };
            let different = Vec::from_iter(BTreeSet::from_iter(runs.concat()));
            let expected = if different.len() == runs.concat().len() { Ok(different) } else { Err(MergeError::Repeated) };
            prop_assert_eq!(merged_keys(&Vec::from_iter(runs.iter().map(sort)), piece_bytes), expected);
        }
    }
}
