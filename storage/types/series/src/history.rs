//! With a storage engine: the closed chunks of a long series. They lie in pages, and are decoded whenever they are used.
//!
//! A command that only reads takes one chunk at a time, from memory or from the disk. A write cannot stop halfway, so its chunks are
//! brought into memory before it begins (`needs.rs`). Appending a sample needs no page.

use crate::chunk::{Chunk, repack};
use crate::sample::Sample;
use crate::settings::Settings;
use simurgh_extension::{ChunkPlace, ChunkTree, NewChunk};
use simurgh_protocol::{CommandError, sometimes};
use std::ops::Range;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use triomphe::Arc;

const UNREADABLE: CommandError = CommandError::Text("IOERR cannot read a page of the series from the disk");
pub(crate) const TOO_MANY_ROWS: CommandError = CommandError::Text(
    "OOM the value's range has more rows than fit into 'maxmemory'. Use COUNT, AGGREGATION or a shorter range",
);
/// A value with its time in a reply, about.
pub(crate) const VALUE_BYTES: u64 = 24;
const STOPS: &str = "the server stops in the middle of a command, because a page cannot be read";

#[derive(Debug)]
pub(crate) struct History {
    pub tree: Box<dyn ChunkTree>,
    /// No chunk can be freed until the floor is above this time.
    pub next_trim: u64,
    /// A read that fails is reported by [`History::checked`], and does not end the process.
    is_checked: AtomicBool,
    has_failed: AtomicBool,
}

impl Clone for History {
    fn clone(&self) -> Self {
        self.share(0..self.tree.elements())
    }
}

impl History {
    pub fn new(tree: Box<dyn ChunkTree>, next_trim: u64) -> Self {
        Self { tree, next_trim, is_checked: false.into(), has_failed: false.into() }
    }

    pub fn share(&self, ranks: Range<usize>) -> Self {
        Self::new(self.tree.share(ranks), self.next_trim)
    }

    /// Runs `reads`, which may use chunks that are not in memory. Its results are wrong if this fails.
    pub fn checked(&self, reads: &mut dyn FnMut()) -> Result<(), CommandError> {
        self.is_checked.store(true, Relaxed);
        reads();
        self.is_checked.store(false, Relaxed);
        if self.has_failed.swap(false, Relaxed) { Err(UNREADABLE) } else { Ok(()) }
    }

    /// A chunk with the ranks of its samples.
    fn read(&self, place: ChunkPlace) -> Option<(Range<usize>, Arc<Chunk>)> {
        let mut found = None;
        self.tree.read(place, &mut |span, bytes| {
            found = Some(span.ranks.clone()).zip(Chunk::of_page(span.ranks.len(), bytes))
        });
        if found.is_none() && self.tree.elements() > 0 && !self.tree.is_planning() {
            assert!(self.is_checked.load(Relaxed), "{STOPS}");
            self.has_failed.store(true, Relaxed);
        }
        found.map(|(ranks, chunk)| (ranks, Arc::new(chunk)))
    }

    /// The chunks that may have samples from `from` to `to`.
    pub fn chunks(&self, from: u64, to: u64, is_reverse: bool) -> Box<dyn Iterator<Item = Arc<Chunk>> + '_> {
        let mut next = (from <= to).then_some(ChunkPlace::Key(if is_reverse { to } else { from }));
        let mut passed = 0;
        Box::new(std::iter::from_fn(move || {
            let place = next.take()?;
            let Some((ranks, chunk)) = self.read(place) else {
                // A plan asks for as much again as it has passed, so that a long search takes few rounds.
                if let (ChunkPlace::Rank(rank), true) = (place, self.tree.is_planning()) {
                    self.tree.touch(if is_reverse { rank.saturating_sub(passed)..rank } else { rank..rank + passed });
                }
                return None;
            };
            passed += ranks.len();
            let rank = if is_reverse {
                ranks.start.checked_sub(1).filter(|_| chunk.first().time > from)
            } else {
                Some(ranks.end).filter(|end| *end < self.tree.elements() && chunk.last().time < to)
            };
            next = rank.map(ChunkPlace::Rank);
            Some(chunk)
        }))
    }

    /// The number of samples from `from` on.
    pub fn count_from(&self, from: u64) -> usize {
        let earlier = (from > 0).then(|| self.read(ChunkPlace::Key(from))).flatten();
        let count = |(ranks, chunk): (Range<usize>, Arc<Chunk>)| ranks.start + chunk.count_before(from);
        self.tree.elements() - earlier.map_or(0, count)
    }

    /// The ranks of the chunks from one time to another. Within a plan, `None` while a branch is missing.
    pub fn ranks(&self, from: u64, to: u64) -> Option<Range<usize>> {
        let [first, last] = [from, to].map(|time| self.tree.locate(ChunkPlace::Key(time)));
        Some(first?.ranks.start..last?.ranks.end)
    }

    /// Within a plan, asks for those chunks and for their two neighbours.
    pub fn touch(&self, from: u64, to: u64) {
        self.ranks(from, to).into_iter().for_each(|it| self.tree.touch(it.start.saturating_sub(1)..it.end + 1));
    }

    /// Adds a chunk behind the last. Returns false if a page cannot be read.
    pub fn push(&mut self, chunk: &Chunk) -> bool {
        let end = self.tree.elements();
        self.tree.replace(end..end, vec![stored(chunk)])
    }

    pub fn pop(&mut self) -> Option<Arc<Chunk>> {
        let (ranks, chunk) = self.read(ChunkPlace::Rank(usize::MAX))?;
        self.replace(ranks, &[]);
        Some(chunk)
    }

    fn replace(&mut self, ranks: Range<usize>, chunks: &[Chunk]) {
        assert!(self.tree.replace(ranks, chunks.iter().map(stored).collect()), "{STOPS}");
        sometimes!(HistoryChanged);
        self.next_trim = 0;
    }

    /// Adds a sample, or replaces the one with its time. There must be a chunk.
    pub fn put(&mut self, sample: Sample, settings: &Settings) {
        let (ranks, chunk) = self.read(ChunkPlace::Key(sample.time)).expect(STOPS);
        self.replace(ranks, &repack(&chunk.samples_with(sample), settings));
    }

    /// Removes the samples from `from` to `to`. It reads only the chunks at the two ends. There must be a chunk.
    pub fn cut_out(&mut self, from: u64, to: u64, settings: &Settings) {
        let [(first_ranks, first), (last_ranks, last)] =
            [from, to].map(|time| self.read(ChunkPlace::Key(time)).expect(STOPS));
        let earlier = first.iter().take_while(|sample| sample.time < from);
        let later = last.iter().skip_while(|sample| sample.time <= to);
        self.replace(first_ranks.start..last_ranks.end, &repack(&Vec::from_iter(earlier.chain(later)), settings));
    }

    /// Frees the chunks before the last one with a sample below `floor`. The chunk behind the history begins at `end`. If a page cannot
    /// be read, the chunks stay until the next try.
    pub fn trim(&mut self, floor: u64, end: u64) -> Option<()> {
        let count = self.tree.elements();
        if floor <= self.next_trim || count == 0 {
            return None;
        }
        let kept = if end < floor { count..count } else { self.tree.locate(ChunkPlace::Key(floor - 1))?.ranks };
        let next_trim = if kept.end < count { self.tree.locate(ChunkPlace::Rank(kept.end))?.key } else { end };
        (kept.start == 0 || self.tree.replace(0..kept.start, Vec::new())).then(|| self.next_trim = next_trim)
    }
}

fn stored(chunk: &Chunk) -> NewChunk {
    NewChunk { key: chunk.first().time, count: chunk.count() as u32, bytes: chunk.to_page() }
}
