//! The commands that a primary inserts into the stream between its changes: SELECT, PING, GETACK and messages.
//!
//! The append-only file has the changes. Together with these insertions it gives the stream byte for byte.

use std::collections::VecDeque;
use std::ops::Range;

/// The approximate memory of an insertion besides its bytes.
const OVERHEAD_BYTES: usize = 48;

/// Every insertion from some offset on.
#[derive(Debug, Default)]
pub struct StreamInsertions {
    /// With the offsets at which they begin.
    commands: VecDeque<(u64, Box<[u8]>)>,
    start: u64,
    memory: usize,
}

impl StreamInsertions {
    /// The offset before which the stream cannot be rebuilt.
    #[must_use]
    pub fn start(&self) -> u64 {
        self.start
    }

    /// Allocated bytes, approximately.
    #[must_use]
    pub fn memory(&self) -> usize {
        self.memory
    }

    /// Gives up the stream before `offset`, which is its end.
    #[inline]
    pub fn restart_at(&mut self, offset: u64) {
        if self.memory > 0 {
            *self = Self::default();
        }
        self.start = offset;
    }

    /// Adds a command that begins at `offset`, and forgets the oldest ones beyond `memory_max`.
    pub fn push(&mut self, offset: u64, command: &[u8], memory_max: u64) {
        self.memory += command.len() + OVERHEAD_BYTES;
        self.commands.push_back((offset, command.into()));
        while let Some((at, oldest)) = self.commands.pop_front_if(|_| self.memory as u64 > memory_max) {
            self.memory -= oldest.len() + OVERHEAD_BYTES;
            self.start = at + oldest.len() as u64;
        }
    }

    /// A copy of the inserted bytes within `offsets`, unless some are forgotten.
    #[must_use]
    pub fn within(&self, Range { start, end }: Range<u64>) -> Option<Self> {
        let first = self.commands.partition_point(|(at, command)| at + command.len() as u64 <= start);
        let commands = self.commands.range(first..).take_while(|(at, _)| *at < end).map(|(at, command)| {
            let part = start.saturating_sub(*at) as usize..command.len().min((end - at) as usize);
            (start.max(*at), command[part].into())
        });
        (self.start <= start && start <= end).then(|| Self { commands: commands.collect(), start, memory: 0 })
    }

    /// The stream from [`StreamInsertions::start`] to `end`, where `changes` end too. Also returns how many bytes at the front of
    /// `changes` are older. Returns nothing if `changes` do not reach back far enough.
    #[must_use]
    pub fn merge(&self, changes: &[u8], end: u64) -> Option<(Vec<u8>, usize)> {
        let length = usize::try_from(end.checked_sub(self.start)?).ok()?;
        let inserted: usize = self.commands.iter().map(|(_, command)| command.len()).sum();
        let older = changes.len().checked_sub(length.checked_sub(inserted)?)?;
        let (mut stream, mut rest) = (Vec::with_capacity(length), &changes[older..]);
        for (at, command) in &self.commands {
            stream.extend_from_slice(rest.split_off(..(at - self.start) as usize - stream.len())?);
            stream.extend_from_slice(command);
        }
        stream.extend_from_slice(rest);
        Some((stream, older))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_part_of_the_stream_is_rebuilt_unless_an_insertion_is_forgotten() {
        let (stream, mut insertions) = (b"ABcdEFGHijkLMn", StreamInsertions::default());
        for at in [0, 4, 6, 11] {
            insertions.push(at as u64, &stream[at..at + 2], 3 * (OVERHEAD_BYTES as u64 + 2));
        }
        for (start, end) in (0..=stream.len()).flat_map(|end| (0..=end).map(move |start| (start, end))) {
            let changes: Vec<_> = stream[..end].iter().copied().filter(u8::is_ascii_lowercase).collect();
            let rebuilt = insertions.within(start as u64..end as u64).and_then(|part| part.merge(&changes, end as u64));
            assert_eq!(rebuilt.map(|(bytes, _)| bytes), (start >= 2).then(|| stream[start..end].to_vec()));
        }
        assert_eq!(insertions.within(2..9).unwrap().merge(b"di", 9), None);
    }
}
