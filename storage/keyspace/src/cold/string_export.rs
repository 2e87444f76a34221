//! Writes a string in pages to a snapshot, leaf by leaf.

use simurgh_protocol::resp::encode_command;
use simurgh_values::paged::Leaf;
use simurgh_values::paged_string::{PagedString, chunk_in};
use std::collections::VecDeque;

pub(super) struct StringExport {
    /// The key, if the snapshot consists of commands.
    key: Option<Box<[u8]>>,
    length: usize,
    chunk_bytes: usize,
    /// The bytes of the string that a file has so far.
    written: usize,
    /// The chunks of the last leaf that are still to be written, each with its offset.
    ahead: VecDeque<(usize, Vec<u8>)>,
    has_all_leaves: bool,
}

impl StringExport {
    pub fn begin(string: &PagedString, key: Option<Box<[u8]>>, out: &mut Vec<u8>) -> Self {
        let (length, chunk_bytes) = (string.text_length(), string.chunk_bytes());
        key.iter().for_each(|key| write_range(out, key, length - 1, &[0]));
        Self { key, length, chunk_bytes, written: 0, ahead: VecDeque::new(), has_all_leaves: false }
    }

    /// Takes the next leaf, or `None` behind the last.
    pub fn add(&mut self, leaf: Option<&Leaf>) {
        let chunks = leaf.iter().flat_map(|leaf| leaf.records().iter()).map(|it| chunk_in(it, self.chunk_bytes));
        self.ahead.extend(chunks.map(|(offset, bytes)| (offset, bytes.to_vec())));
        self.has_all_leaves = leaf.is_none();
        self.ahead.extend(self.has_all_leaves.then(|| (self.length, Vec::new())));
    }

    pub fn is_done(&self) -> bool {
        self.has_all_leaves && self.ahead.is_empty()
    }

    /// Writes until `out` has about `bytes_max`. Returns whether all that it has taken is written.
    pub fn write(&mut self, bytes_max: usize, out: &mut Vec<u8>) -> bool {
        while let Some((offset, bytes)) = self.ahead.front() {
            // The file has the length already, so a chunk that is out of place must not shift what follows it.
            let offset = (*offset).clamp(self.written, self.length);
            let bytes = &bytes[..bytes.len().min(self.length - offset)];
            match &self.key {
                Some(key) => write_range(out, key, offset, bytes),
                None if offset - self.written > bytes_max => {
                    out.resize(out.len() + bytes_max.max(1), 0);
                    self.written += bytes_max.max(1);
                    return false;
                }
                None => {
                    out.resize(out.len() + offset - self.written, 0);
                    out.extend_from_slice(bytes);
                }
            }
            self.written = offset + bytes.len();
            self.ahead.pop_front();
            if out.len() >= bytes_max {
                return self.ahead.is_empty();
            }
        }
        true
    }
}

fn write_range(out: &mut Vec<u8>, key: &[u8], offset: usize, bytes: &[u8]) {
    if !bytes.is_empty() {
        encode_command(out, [&b"SETRANGE"[..], key, offset.to_string().as_bytes(), bytes].into_iter());
    }
}
