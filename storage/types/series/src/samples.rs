//! The samples of a series: a list of chunks that copies share until one of them changes.

use crate::chunk::{Chunk, SAMPLES_MAX, pack};
use crate::sample::{Sample, TIME_MAX};
use crate::settings::{Encoding, Settings};
use simurgh_extension::size_class;
use std::collections::VecDeque;
use std::ops::Range;
use triomphe::Arc;

#[derive(Clone, Debug, Default)]
pub(crate) struct Samples {
    chunks: VecDeque<Arc<Chunk>>,
    /// Earlier samples have passed their retention, and are *hidden*. Only the first chunk has such samples. It keeps at least the
    /// latest, which tells whether Redis would show some again.
    floor: u64,
    /// The samples in the chunks, including those.
    stored: usize,
    chunk_bytes: usize,
}

impl Samples {
    pub fn chunks(&self) -> &VecDeque<Arc<Chunk>> {
        &self.chunks
    }

    pub fn floor(&self) -> u64 {
        self.floor
    }

    pub fn stored(&self) -> usize {
        self.stored
    }

    pub fn bytes(&self) -> usize {
        self.chunk_bytes + size_class(self.chunks.capacity() * size_of::<Arc<Chunk>>())
    }

    pub fn count(&self) -> usize {
        let hidden = |first: &Arc<Chunk>| first.iter().take_while(|sample| sample.time < self.floor).count();
        self.stored - self.chunks.front().map_or(0, hidden)
    }

    /// The number of samples from `from` on, up to `most`. Only one chunk is decoded.
    pub fn count_from(&self, from: u64, most: usize) -> usize {
        let from = from.max(self.floor);
        let mut count = 0;
        for chunk in self.chunks.range(self.overlapping(from, TIME_MAX)) {
            count += chunk.count() - chunk.iter().take_while(|sample| sample.time < from).count();
            if count >= most {
                return most;
            }
        }
        count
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

    /// The indexes of the chunks that may have samples from `from` to `to`.
    pub fn overlapping(&self, from: u64, to: u64) -> Range<usize> {
        let start = self.chunks.partition_point(|chunk| chunk.last().time < from);
        start..self.chunks.partition_point(|chunk| chunk.first().time <= to).max(start)
    }

    /// The samples from `from` to `to`, the earliest first.
    pub fn forward(&self, from: u64, to: u64) -> impl Iterator<Item = Sample> + '_ {
        let from = from.max(self.floor);
        let samples = self.chunks.range(self.overlapping(from, to)).flat_map(|chunk| chunk.iter());
        samples.skip_while(move |sample| sample.time < from).take_while(move |sample| sample.time <= to)
    }

    /// The samples from `from` to `to`, the latest first.
    pub fn backward(&self, from: u64, to: u64) -> impl Iterator<Item = Sample> + '_ {
        let from = from.max(self.floor);
        let decode = move |chunk: &Arc<Chunk>| Vec::from_iter(chunk.iter().take_while(|sample| sample.time <= to));
        let chunks = self.chunks.range(self.overlapping(from, to)).rev();
        chunks.flat_map(move |chunk| decode(chunk).into_iter().rev()).take_while(move |sample| sample.time >= from)
    }

    /// A copy that has at least the samples from `from` to `to`.
    pub fn share(&self, from: u64, to: u64) -> Self {
        let mut copy = Self { floor: self.floor, ..Self::default() };
        self.chunks.range(self.overlapping(from, to)).for_each(|chunk| copy.push_chunk(chunk.clone()));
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
        let index = self.chunks.partition_point(|chunk| chunk.last().time < sample.time);
        let mut samples = Vec::from_iter(self.chunks[index].iter());
        match samples.binary_search_by_key(&sample.time, |old| old.time) {
            Ok(place) => samples[place] = sample,
            Err(place) => samples.insert(place, sample),
        }
        self.replace_chunks(index..index + 1, &samples, settings);
    }

    /// A chunk that overflows is split evenly. Otherwise each further insertion would split off a tiny one.
    fn replace_chunks(&mut self, indexes: Range<usize>, samples: &[Sample], settings: &Settings) {
        let mut chunks = pack(&mut samples.iter().copied(), SAMPLES_MAX, settings);
        if chunks.len() == 2 {
            chunks = pack(&mut samples.iter().copied(), samples.len().div_ceil(2), settings);
        }
        self.remove_chunks(indexes.clone());
        for (index, chunk) in (indexes.start..).zip(chunks) {
            self.insert_chunk(index, Arc::new(chunk));
        }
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
        let indexes = self.overlapping(from, to);
        let earlier = self.chunks[indexes.start].iter().take_while(|sample| sample.time < from);
        let later = self.chunks[indexes.end - 1].iter().skip_while(|sample| sample.time <= to);
        self.replace_chunks(indexes, &Vec::from_iter(earlier.chain(later)), settings);
    }

    fn last_hidden(&self) -> Option<Sample> {
        self.chunks.front()?.iter().take_while(|sample| sample.time < self.floor).last()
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
    }

    /// Raises the floor to what the last sample allows.
    #[inline]
    pub fn apply_retention(&mut self, retention: u64) {
        let Some(last) = self.last().filter(|_| retention > 0) else { return };
        self.floor = last.time.saturating_sub(retention);
        self.apply_floor();
    }

    /// Frees the chunks before the last one with a hidden sample.
    #[inline]
    fn apply_floor(&mut self) {
        let expired = self.chunks.iter().skip(1).take_while(|chunk| chunk.first().time < self.floor).count();
        if expired > 0 {
            self.remove_chunks(0..expired);
        }
    }
}
