//! The changes that a running command has made to one value, before the keyspace gets them.

use simurgh_protocol::resp::WordBuffer;
use simurgh_storage::commands::plugin::KEEP_EXPIRY;
use std::ops::Range;

/// Looking at one write takes as long as copying this many bytes.
const WRITE_COST_BYTES: usize = 64;

/// A value as the stored bytes up to `kept`, zeros up to `length`, and then the writes in their order.
#[derive(Debug)]
pub(super) struct Patch {
    type_name: Vec<u8>,
    kept: usize,
    length: usize,
    pub expiry: i64,
    /// Each write's offset in the value, and its part of `written`.
    writes: Vec<(usize, Range<usize>)>,
    written: Vec<u8>,
}

impl Patch {
    /// Changes nothing in a value of `length` bytes.
    pub fn new(type_name: &[u8], length: usize) -> Self {
        let (writes, written) = (Vec::new(), Vec::new());
        Self { type_name: type_name.to_vec(), kept: length, length, expiry: KEEP_EXPIRY, writes, written }
    }

    pub fn has_type(&self, name: &[u8]) -> bool {
        self.type_name == name
    }

    pub fn length(&self) -> usize {
        self.length
    }

    pub fn resize(&mut self, length: usize) {
        if length < self.length {
            self.kept = self.kept.min(length);
            self.writes.retain_mut(|(offset, part)| {
                part.end = part.end.min(part.start + length.saturating_sub(*offset));
                part.end > part.start
            });
        }
        self.length = length;
    }

    /// The value must be long enough.
    pub fn write(&mut self, offset: usize, bytes: &[u8]) {
        let start = self.written.len();
        self.written.extend_from_slice(bytes);
        self.writes.push((offset, start..self.written.len()));
    }

    /// Reads as if the patch were applied to `stored`. Returns the number of bytes.
    pub fn read(&self, stored: &[u8], offset: usize, into: &mut [u8]) -> usize {
        let count = self.length.saturating_sub(offset).min(into.len());
        let into = &mut into[..count];
        into.fill(0);
        overlay(into, offset, &stored[..self.kept.min(stored.len())], 0);
        for (at, part) in &self.writes {
            overlay(into, offset, &self.written[part.clone()], *at);
        }
        count
    }

    /// The work that earlier writes cause for a read of `count` bytes, in bytes that are copied.
    pub fn read_cost(&self, count: usize) -> usize {
        self.writes.len() * WRITE_COST_BYTES + self.written.len().min(self.writes.len().saturating_mul(count))
    }

    /// Appends the words of the PLUGIN.PATCH that has this effect.
    pub fn encode(&self, key: &[u8], words: &mut WordBuffer) {
        let mut digits = itoa::Buffer::new();
        [b"PLUGIN.PATCH", key, &self.type_name].into_iter().for_each(|word: &[u8]| words.push(word));
        for number in [self.kept as i64, self.length as i64, self.expiry] {
            words.push(digits.format(number).as_bytes());
        }
        for (offset, part) in &self.writes {
            words.push(digits.format(*offset).as_bytes());
            words.push(&self.written[part.clone()]);
        }
    }
}

/// Copies where the two overlap. Each is a part of the value that begins at its offset.
pub(super) fn overlay(target: &mut [u8], target_offset: usize, source: &[u8], source_offset: usize) -> usize {
    let start = target_offset.max(source_offset);
    let end = target_offset.saturating_add(target.len()).min(source_offset + source.len());
    let count = end.saturating_sub(start);
    if count > 0 {
        target[start - target_offset..][..count].copy_from_slice(&source[start - source_offset..][..count]);
    }
    count
}

#[cfg(test)]
mod tests {
    use super::*;
    use simurgh_storage::Random;

    #[test]
    fn reads_and_the_record_agree_with_a_vector() {
        let mut random = Random::new(7);
        let mut below = |bound: u64| (random.next_u64() % bound) as usize;
        for _ in 0..2000 {
            let stored = vec![9; below(12)];
            let (mut model, mut patch) = (stored.clone(), Patch::new(b"t", stored.len()));
            for step in 1..=below(8) {
                let (offset, bytes) = (below(16), vec![step as u8; below(5)]);
                let length = if bytes.is_empty() { offset } else { model.len().max(offset + bytes.len()) };
                model.resize(length, 0);
                patch.resize(length);
                if !bytes.is_empty() {
                    model[offset..][..bytes.len()].copy_from_slice(&bytes);
                    patch.write(offset, &bytes);
                }
            }
            let (offset, mut seen) = (below(20), [7; 10]);
            let count = patch.read(&stored, offset, &mut seen);
            assert_eq!(seen[..count], model.iter().copied().skip(offset).take(10).collect::<Vec<_>>());
            let mut applied = stored[..patch.kept].to_vec();
            applied.resize(patch.length, 0);
            for (offset, part) in &patch.writes {
                applied[*offset..][..part.len()].copy_from_slice(&patch.written[part.clone()]);
            }
            assert_eq!(applied, model);
        }
    }
}
