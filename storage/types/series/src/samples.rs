//! The samples of a series: a list of chunks that copies share until one of them changes.
//!
//! With a storage engine, a long series has only its *recent* chunks in that list, mostly one. The others are its history.

use crate::chunk::{Chunk, repack, samples_of};
use crate::history::{History, VALUE_BYTES};
use crate::sample::{Sample, TIME_MAX};
use crate::settings::{Encoding, Settings};
use simurgh_extension::size_class;
use simurgh_protocol::CommandError;
use std::collections::VecDeque;
use std::ops::Range;
use triomphe::Arc;

#[derive(Clone, Debug, Default)]
pub(crate) struct Samples {
    /// Empty only if the history is.
    chunks: VecDeque<Arc<Chunk>>,
    history: Option<Box<History>>,
    /// Earlier samples have passed their retention, and are *hidden*. Of the recent chunks only the first has such samples. At least the
    /// latest is kept, which tells whether Redis would show some again.
    floor: u64,
    /// The samples in the recent chunks, including those.
    stored: usize,
    chunk_bytes: usize,
}

impl Samples {
    pub fn recent_chunks(&self) -> &VecDeque<Arc<Chunk>> {
        &self.chunks
    }

    #[inline]
    pub fn history(&self) -> Option<&History> {
        self.history.as_deref()
    }

    pub fn history_mut(&mut self) -> Option<&mut History> {
        self.history.as_deref_mut()
    }

    /// Gives samples that have no history one.
    pub fn set_history(&mut self, history: History) {
        self.history = Some(Box::new(history));
    }

    /// The history, if it may have samples from this time on.
    #[inline]
    fn history_from(&self, time: u64) -> Option<&History> {
        let is_before_recent = || self.chunks.front().is_none_or(|first| time < first.first().time);
        self.history().filter(|history| is_before_recent() && history.tree.elements() > 0)
    }

    /// Runs reads that may need chunks from the disk, and reports one that cannot be read.
    pub fn checked<R>(&self, reads: impl FnOnce() -> Result<R, CommandError>) -> Result<R, CommandError> {
        let (mut reads, mut outcome) = (Some(reads), None);
        let run: &mut dyn FnMut() = &mut || outcome = reads.take().map(|reads| reads());
        match self.history() {
            Some(history) => history.checked(run)?,
            None => run(),
        }
        outcome.expect("the reads have run")
    }

    /// The most values in a reply. A series beyond memory could otherwise fill it with one.
    pub fn values_max(&self) -> usize {
        let bytes_max = self.history().map_or(u64::MAX, |history| history.tree.result_bytes_max());
        usize::try_from(bytes_max / VALUE_BYTES).unwrap_or(usize::MAX / 2)
    }

    pub fn floor(&self) -> u64 {
        self.floor
    }

    pub fn recent_count(&self) -> usize {
        self.stored
    }

    pub fn chunk_count(&self) -> usize {
        self.chunks.len() + self.history().map_or(0, |history| history.tree.chunks())
    }

    /// The average number of samples in a chunk.
    pub fn per_chunk(&self) -> usize {
        (self.stored + self.history().map_or(0, |history| history.tree.elements())).div_ceil(self.chunk_count().max(1))
    }

    /// About how many chunks have samples from `from` to `to`. This reads nothing.
    pub fn chunks_near(&self, from: u64, to: u64) -> usize {
        let earlier = self.history_from(from).map(|it| it.tree.ranks_near(from, to).len().div_ceil(self.per_chunk()));
        self.overlapping(from, to).len() + earlier.unwrap_or(0)
    }

    /// At most the time of the first sample. This reads nothing.
    pub fn start(&self) -> u64 {
        self.chunks.front().filter(|_| self.history_from(0).is_none()).map_or(self.floor, |first| first.first().time)
    }

    pub fn bytes(&self) -> usize {
        let history = self.history().map_or(0, |history| size_class(size_of::<History>()) + history.tree.memory());
        history + self.chunk_bytes + size_class(self.chunks.capacity() * size_of::<Arc<Chunk>>())
    }

    /// The memory of the recent chunks before the last.
    pub fn closed_bytes(&self) -> usize {
        self.chunk_bytes - self.chunks.back().map_or(0, |last| last.bytes())
    }

    pub fn count(&self) -> usize {
        let earlier = self.history_from(self.floor).map_or(0, |history| history.count_from(self.floor));
        earlier + self.stored - self.chunks.front().map_or(0, |first| first.count_before(self.floor))
    }

    /// The number of samples from `from` on, up to `most`. Only one chunk is decoded.
    pub fn count_from(&self, from: u64, most: usize) -> usize {
        let from = from.max(self.floor);
        let mut count = self.history_from(from).map_or(0, |history| history.count_from(from));
        for chunk in self.chunks.range(self.overlapping(from, TIME_MAX)) {
            count += chunk.count() - chunk.count_before(from);
            if count >= most {
                return most;
            }
        }
        count.min(most)
    }

    pub fn first(&self) -> Option<Sample> {
        self.forward(0, TIME_MAX).next()
    }

    #[inline]
    pub fn last(&self) -> Option<Sample> {
        self.chunks.back().map(|chunk| chunk.last())
    }

    pub fn value_at(&self, time: u64) -> Option<f64> {
        let last = self.last().filter(|last| time <= last.time)?;
        if last.time == time { Some(last.value) } else { self.forward(time, time).next().map(|sample| sample.value) }
    }

    /// The indexes of the recent chunks that may have samples from `from` to `to`.
    fn overlapping(&self, from: u64, to: u64) -> Range<usize> {
        let start = self.chunks.partition_point(|chunk| chunk.last().time < from);
        start..self.chunks.partition_point(|chunk| chunk.first().time <= to).max(start)
    }

    /// The chunks that may have samples from `from` to `to`.
    pub fn chunks(&self, from: u64, to: u64, is_reverse: bool) -> Chunks<'_> {
        let earlier = self.history_from(from).map(|history| history.chunks(from, to, is_reverse));
        Chunks { earlier, recent: self.chunks.range(self.overlapping(from, to)), is_reverse }
    }

    /// The samples from `from` to `to`, the earliest first.
    pub fn forward(&self, from: u64, to: u64) -> impl Iterator<Item = Sample> + '_ {
        let from = from.max(self.floor);
        let samples = self.chunks(from, to, false).flat_map(samples_of);
        samples.skip_while(move |sample| sample.time < from).take_while(move |sample| sample.time <= to)
    }

    /// The samples from `from` to `to`, the latest first.
    pub fn backward(&self, from: u64, to: u64) -> impl Iterator<Item = Sample> + '_ {
        let from = from.max(self.floor);
        let decode = move |chunk: Arc<Chunk>| Vec::from_iter(chunk.iter().take_while(|sample| sample.time <= to));
        let chunks = self.chunks(from, to, true);
        chunks.flat_map(move |chunk| decode(chunk).into_iter().rev()).take_while(move |sample| sample.time >= from)
    }

    /// Within a plan, asks for the chunks from `from` to `to` and for their neighbours.
    pub fn touch(&self, from: u64, to: u64) {
        self.history_from(from).into_iter().for_each(|history| history.touch(from, to));
    }

    /// The same for the first `count` of those samples, or the last, unless so many of each of `keys` series are too many to keep.
    pub fn touch_read(&self, (from, to): (u64, u64), count: usize, is_reverse: bool, keys: usize) -> Option<()> {
        let (from, count) = (from.max(self.floor), count.saturating_add(self.per_chunk()));
        let history = self.history_from(from).filter(|_| from <= to)?;
        let all = history.ranks(from, to)?;
        let count = count.min(all.len());
        let ranks = if is_reverse { all.end - count..all.end } else { all.start..all.start + count };
        (!history.tree.are_too_many(count.saturating_mul(keys))).then(|| history.tree.touch(ranks))
    }

    /// The same for what [`Samples::move_floor`] reads.
    pub fn touch_floor(&self) {
        if let Some(hidden) = self.floor.checked_sub(1) {
            [0, hidden].into_iter().for_each(|time| self.touch(time, time));
        }
    }

    /// The same for what [`Samples::remove`] reads.
    pub fn touch_removal(&self, from: u64, to: u64) {
        self.touch_floor();
        if self.last().is_some_and(|last| last.time <= to) {
            self.touch(0, 0);
        }
        // The last chunk of the history takes the place of the recent ones, if those are removed.
        self.history()
            .into_iter()
            .for_each(|history| [from, to].into_iter().for_each(|time| history.touch(time, time)));
    }

    /// A copy that has at least the samples from `from` to `to`.
    pub fn share(&self, from: u64, to: u64) -> Self {
        let history = self.history_from(from).map(|history| Box::new(history.share(history.tree.ranks_near(from, to))));
        let mut copy = Self { floor: self.floor, history, ..Self::default() };
        self.chunks.range(self.overlapping(from, to)).for_each(|chunk| copy.push_chunk(chunk.clone()));
        copy
    }

    /// A copy that has all chunks in its list. Those of the history must be in memory.
    pub fn without_history(&self) -> Self {
        let mut copy = Self { floor: self.floor, ..Self::default() };
        self.chunks(0, TIME_MAX, false).for_each(|chunk| copy.push_chunk(chunk));
        copy.apply_floor();
        copy
    }

    /// Adds a later sample to a copy, without copying a chunk.
    pub fn extend_copy(&mut self, sample: Sample) {
        self.push_chunk(Arc::new(Chunk::new(sample, Encoding::Compressed)));
    }

    /// Adds a chunk that begins after the last sample.
    pub fn push_chunk(&mut self, chunk: Arc<Chunk>) {
        self.insert_chunk(self.chunks.len(), chunk);
    }

    fn insert_chunk(&mut self, index: usize, chunk: Arc<Chunk>) {
        self.stored += chunk.count();
        self.chunk_bytes += chunk.bytes();
        self.chunks.insert(index, chunk);
    }

    fn remove_chunks(&mut self, indexes: Range<usize>) {
        for chunk in self.chunks.drain(indexes) {
            self.stored -= chunk.count();
            self.chunk_bytes -= chunk.bytes();
        }
        if self.chunks.capacity() > 4 * (self.chunks.len() + 1) {
            self.chunks.shrink_to_fit();
        }
    }

    /// Adds a sample, or replaces the one with its time.
    #[inline]
    pub fn put(&mut self, sample: Sample, settings: &Settings) {
        let is_done = match self.chunks.back() {
            None => false,
            Some(last) if sample.time > last.last().time => {
                self.change_last(|chunk| chunk.push(sample, settings.chunk_bytes))
            }
            Some(last) if sample.time == last.last().time && last.can_replace_last() => {
                self.change_last(|chunk| chunk.replace_last(sample, settings))
            }
            Some(_) => {
                self.put_inside(sample, settings);
                true
            }
        };
        if !is_done {
            self.push_chunk(Arc::new(Chunk::new(sample, settings.encoding)));
        }
        self.apply_retention(settings.retention);
        if self.history.is_some() {
            self.tidy();
        }
    }

    #[inline]
    fn change_last(&mut self, change: impl FnOnce(&mut Chunk) -> bool) -> bool {
        let Some(last) = self.chunks.back_mut() else { return false };
        let (count, bytes) = (last.count(), last.bytes());
        let last = Arc::make_mut(last);
        let is_done = change(last);
        self.stored = self.stored + last.count() - count;
        self.chunk_bytes = self.chunk_bytes + last.bytes() - bytes;
        is_done
    }

    fn put_inside(&mut self, sample: Sample, settings: &Settings) {
        if self.history_from(sample.time).is_some() {
            return self.history.iter_mut().for_each(|history| history.put(sample, settings));
        }
        let index = self.chunks.partition_point(|chunk| chunk.last().time < sample.time);
        self.replace_chunks(index..index + 1, &self.chunks[index].samples_with(sample), settings);
    }

    fn replace_chunks(&mut self, indexes: Range<usize>, samples: &[Sample], settings: &Settings) {
        self.remove_chunks(indexes.clone());
        for (index, chunk) in (indexes.start..).zip(repack(samples, settings)) {
            self.insert_chunk(index, Arc::new(chunk));
        }
    }

    /// Moves the closed chunks into the history, and frees those that have passed their retention. No result depends on that, so a
    /// page that cannot be read only puts it off.
    #[inline(never)]
    pub fn tidy(&mut self) {
        let Some(mut history) = self.history.take() else { return };
        let closed = self.chunks.iter().take(self.chunks.len().saturating_sub(1));
        self.remove_chunks(0..closed.take_while(|chunk| history.push(chunk)).count());
        self.chunks.front().into_iter().for_each(|first| _ = history.trim(self.floor, first.first().time));
        self.history = Some(history);
    }

    /// Removes the samples from `from` to `to`, and returns their number.
    pub fn remove(&mut self, from: u64, to: u64, settings: &Settings) -> usize {
        if self.forward(from, to).next().is_none() {
            return 0;
        }
        let before = self.count();
        // Redis removes hidden samples too. Only a removal from the beginning is sure to have left none.
        self.cut_out(if from == 0 { 0 } else { from.max(self.floor) }, to, settings);
        self.apply_floor();
        let count = before - self.count();
        self.move_floor(settings);
        count
    }

    fn cut_out(&mut self, from: u64, to: u64, settings: &Settings) {
        if self.history_from(from).is_some() {
            self.history.iter_mut().for_each(|history| history.cut_out(from, to, settings));
        }
        let indexes = self.overlapping(from, to);
        if !indexes.is_empty() {
            let earlier = self.chunks[indexes.start].iter().take_while(|sample| sample.time < from);
            let later = self.chunks[indexes.end - 1].iter().skip_while(|sample| sample.time <= to);
            self.replace_chunks(indexes, &Vec::from_iter(earlier.chain(later)), settings);
        }
        if let Some(last) = self.history.as_mut().filter(|_| self.chunks.is_empty()).and_then(|history| history.pop()) {
            self.push_chunk(last);
        }
    }

    fn last_hidden(&self) -> Option<Sample> {
        let chunk = self.chunks(0, self.floor.checked_sub(1)?, true).next()?;
        chunk.iter().take_while(|sample| sample.time < self.floor).last()
    }

    /// Whether this retention, counted from this time, would cover a sample that is hidden.
    pub fn reaches_hidden(&self, last_time: u64, retention: u64) -> bool {
        self.last_hidden().is_some_and(|hidden| retention == 0 || hidden.time >= last_time.saturating_sub(retention))
    }

    /// Follows a new retention, or the removal of the last sample. Hidden samples go for good if some would come back, because that
    /// would depend on where chunks end.
    pub fn move_floor(&mut self, settings: &Settings) {
        if self.last().is_some_and(|last| self.reaches_hidden(last.time, settings.retention)) {
            self.cut_out(0, self.floor - 1, settings);
        }
        self.floor = 0;
        self.apply_retention(settings.retention);
        self.tidy();
    }

    /// Raises the floor to what the last sample allows.
    #[inline]
    pub fn apply_retention(&mut self, retention: u64) {
        let Some(last) = self.last().filter(|_| retention > 0) else { return };
        self.floor = last.time.saturating_sub(retention);
        self.apply_floor();
    }

    /// Frees the recent chunks before the last one with a hidden sample.
    #[inline]
    fn apply_floor(&mut self) {
        let expired = self.chunks.iter().skip(1).take_while(|chunk| chunk.first().time < self.floor).count();
        if expired > 0 {
            self.remove_chunks(0..expired);
        }
    }
}

/// Chunks of the history and recent ones, in the order of their times or against it.
pub(crate) struct Chunks<'a> {
    earlier: Option<Box<dyn Iterator<Item = Arc<Chunk>> + 'a>>,
    recent: std::collections::vec_deque::Iter<'a, Arc<Chunk>>,
    is_reverse: bool,
}

impl Iterator for Chunks<'_> {
    type Item = Arc<Chunk>;

    fn next(&mut self) -> Option<Arc<Chunk>> {
        let mut earlier = || self.earlier.as_mut()?.next();
        if self.is_reverse {
            self.recent.next_back().cloned().or_else(earlier)
        } else {
            earlier().or_else(|| self.recent.next().cloned())
        }
    }
}
