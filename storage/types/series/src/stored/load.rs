//! Reads a series from hostile input. Every chunk is decoded once, and what follows from the samples is not taken from the input.

use super::{NO_BUCKET, SERIES, UNCOMPRESSED};
use crate::aggregation::{Accumulator, Aggregator, Bucket, Grid, State, Weighted};
use crate::chunk::{Chunk, SAMPLES_MAX, pack};
use crate::history::History;
use crate::labels::Labels;
use crate::rule::{OpenBucket, Rule};
use crate::sample::{Sample, TIME_MAX};
use crate::samples::Samples;
use crate::series::Series;
use crate::settings::{DuplicatePolicy, Encoding, Settings};
use simurgh_extension::{ChunkTree, LoadError, PieceReader, ValueInput};
use simurgh_protocol::planted;
use std::ops::RangeInclusive;
use triomphe::Arc;

type Name = Box<[u8]>;

impl Series {
    /// The versions of the stored form in which the description is followed by a count and by that many chunks.
    pub const VERSIONS_WITH_CHUNKS: RangeInclusive<u16> = 2..=9;

    /// Reads all that stands before the samples.
    pub fn of_description(input: &mut dyn ValueInput, version: u16) -> Result<Self, LoadError> {
        let input = &mut PieceReader(input);
        let name = read_name(input)?;
        let (settings, source) = read_settings(input, version)?;
        let labels = read_labels(input)?;
        let rules = (0..input.unsigned()?).map(|_| read_rule(input, version)).collect::<Result<_, _>>()?;
        Ok(Self { samples: Samples::default(), settings, rules, source, labels, name })
    }

    /// Adds the chunks of the next slice of a file. Returns false if they are out of order.
    pub fn append_slice(&mut self, slice: &Self) -> bool {
        let chunks = slice.samples.recent_chunks();
        if !chunks.front().is_none_or(|first| self.is_append(first.first().time)) {
            return false;
        }
        chunks.iter().for_each(|chunk| self.samples.push_chunk(chunk.clone()));
        self.samples.apply_retention(self.settings.retention);
        self.samples.tidy();
        true
    }

    /// The series that has written this annex, and whose closed chunks are in `tree`.
    pub fn of_annex(input: &mut dyn ValueInput, tree: Box<dyn ChunkTree>) -> Result<Self, LoadError> {
        let next_trim = input.length()?;
        let mut series = load(input, SERIES.form.written_version())?;
        require(tree.elements() == 0 || series.samples.last().is_some())?;
        series.samples.set_history(History::new(tree, next_trim));
        Ok(series)
    }
}

pub(super) fn load(input: &mut dyn ValueInput, version: u16) -> Result<Series, LoadError> {
    let mut series = Series::of_description(input, version)?;
    let read = if Series::VERSIONS_WITH_CHUNKS.contains(&version) { read_samples } else { read_plain_samples };
    series.samples = read(&mut PieceReader(input), &series.settings)?;
    Ok(series)
}

fn require(holds: bool) -> Result<(), LoadError> {
    if holds { Ok(()) } else { Err(LoadError::Invalid) }
}

fn read_name(input: &mut PieceReader<'_>) -> Result<Name, LoadError> {
    Ok(input.string()?.into())
}

fn read_numbers<const COUNT: usize>(input: &mut PieceReader<'_>) -> Result<[u64; COUNT], LoadError> {
    let mut numbers = [0; COUNT];
    numbers.iter_mut().try_for_each(|number| input.unsigned().map(|read| *number = read))?;
    Ok(numbers)
}

/// A number that only some versions store. It is 0 in the others.
fn read_if(input: &mut PieceReader<'_>, is_stored: bool) -> Result<u64, LoadError> {
    if is_stored { input.unsigned() } else { Ok(0) }
}

/// Also returns the source, which stands among the settings.
fn read_settings(input: &mut PieceReader<'_>, version: u16) -> Result<(Settings, Option<Name>), LoadError> {
    let [retention, chunk_size] = read_numbers(input)?;
    let flags = if version >= 1 { input.unsigned()? } else { UNCOMPRESSED };
    if version >= 2 {
        let _last = Sample { time: input.unsigned()?, value: input.double()? };
        let _sample_count = input.unsigned()?;
    }
    let policy = read_if(input, version >= 3)?;
    let source = (read_if(input, version >= 2)? != 0).then(|| read_name(input)).transpose()?;
    let ignored_time = read_if(input, version >= 8)?;
    let ignored_value = if version >= 8 { input.double()? } else { 0.0 };
    require(retention <= TIME_MAX && ignored_time <= TIME_MAX && ignored_value >= 0.0)?;
    let policy = DuplicatePolicy::ALL.into_iter().chain([DuplicatePolicy::Unset]).find(|known| *known as u64 == policy);
    let chunk_bytes = if version >= 2 { chunk_size } else { chunk_size.saturating_mul(size_of::<Sample>() as u64) };
    // Older versions took any chunk size.
    let chunk_bytes = (chunk_bytes as usize).clamp(Settings::CHUNK_BYTES_MIN, Settings::CHUNK_BYTES_MAX) / 8 * 8;
    let encoding = if flags & UNCOMPRESSED == 0 { Encoding::Compressed } else { Encoding::Uncompressed };
    let policy = policy.ok_or(LoadError::Invalid)?;
    Ok((Settings { retention, chunk_bytes, encoding, policy, ignored_time, ignored_value }, source))
}

fn read_labels(input: &mut PieceReader<'_>) -> Result<Labels, LoadError> {
    let word_count = input.unsigned()?.saturating_mul(2);
    let words = (0..word_count).map(|_| read_name(input)).collect::<Result<Vec<_>, _>>()?;
    Ok(Labels::of_words(&mut words.iter().map(|word| &**word)))
}

fn read_rule(input: &mut PieceReader<'_>, version: u16) -> Result<Rule, LoadError> {
    // An older destination does not name its source, so the rule would silently be dead.
    require(version >= 2)?;
    let destination = read_name(input)?;
    let duration = input.unsigned()?;
    let alignment = read_if(input, version >= 6)?;
    let [aggregator, start] = read_numbers(input)?;
    let has_samples = version < 9 || input.unsigned()? != 0;
    require((1..=TIME_MAX).contains(&duration) && alignment <= TIME_MAX && (start <= TIME_MAX || start == NO_BUCKET))?;
    let (grid, aggregator) =
        (Grid { duration, alignment }, Aggregator::numbered(aggregator).ok_or(LoadError::Invalid)?);
    let bucket = grid.bucket(start.min(TIME_MAX));
    let accumulator = Accumulator { aggregator, state: read_state(input, version, aggregator, bucket)? };
    // An empty bucket of `twa` still has the sample before it.
    let is_kept = has_samples || matches!(accumulator.state, State::Weighted(Weighted { count: 0, .. }));
    // Before version 6 a flag, and not the numbers, said that a state is empty.
    let is_unplaced = start == NO_BUCKET && version >= 6 && accumulator.has_counted();
    planted!(OpenBucketLost, let start = NO_BUCKET);
    Ok(Rule {
        destination,
        aggregator,
        grid,
        open: (is_kept && start != NO_BUCKET).then_some(OpenBucket { bucket, accumulator }),
        unplaced: is_unplaced.then(|| Box::new(accumulator.moved_to(Bucket { start: 0, end: 0 }))),
    })
}

fn read_state(
    input: &mut PieceReader<'_>,
    version: u16,
    aggregator: Aggregator,
    bucket: Bucket,
) -> Result<State, LoadError> {
    let first = input.double()?;
    Ok(match Accumulator::new(aggregator, bucket, None).state {
        State::Extremes { .. } => {
            let min = input.double()?;
            if version < 6 {
                let _is_empty = input.string()?;
            }
            State::Extremes { max: first, min }
        }
        State::Number(_) => {
            let _is_empty = read_if(input, (3..7).contains(&version))?;
            State::Number(first)
        }
        State::Mean { .. } => {
            State::Mean { total: first, count: input.double()?, has_overflowed: read_if(input, version >= 4)? != 0 }
        }
        State::First(_) => State::First((read_if(input, version >= 3)? == 0).then_some(first)),
        State::Moments { .. } => State::Moments { sum: first, squares: input.double()?, count: input.unsigned()? },
        State::Weighted(_) => {
            let previous = Sample { time: input.unsigned()?, value: input.double()? };
            let [_start, _end, first_time, _last_time, is_first, count, _is_reverse] = read_numbers(input)?;
            State::Weighted(Weighted { area: first, previous, bucket, first_time, has_before: is_first == 0, count })
        }
    })
}

fn read_samples(input: &mut PieceReader<'_>, settings: &Settings) -> Result<Samples, LoadError> {
    let mut samples = Samples::default();
    for _ in 0..input.unsigned()? {
        let Some(chunk) = read_chunk(input, settings.encoding)? else { continue };
        require(samples.last().is_none_or(|last| last.time < chunk.first().time))?;
        if chunk.count() <= SAMPLES_MAX {
            samples.push_chunk(Arc::new(chunk));
        } else {
            let settings = Settings { chunk_bytes: Settings::CHUNK_BYTES_MAX, ..*settings };
            pack(&mut chunk.iter(), SAMPLES_MAX, &settings).into_iter().for_each(|it| samples.push_chunk(Arc::new(it)));
        }
    }
    samples.apply_retention(settings.retention);
    Ok(samples)
}

fn read_plain_samples(input: &mut PieceReader<'_>, settings: &Settings) -> Result<Samples, LoadError> {
    let mut samples = Samples::default();
    for _ in 0..input.unsigned()? {
        let sample = Sample { time: input.unsigned()?, value: input.double()? };
        require(sample.time <= TIME_MAX && samples.last().is_none_or(|last| last.time <= sample.time))?;
        samples.put(sample, settings);
    }
    Ok(samples)
}

/// `None` for an empty chunk.
fn read_chunk(input: &mut PieceReader<'_>, encoding: Encoding) -> Result<Option<Chunk>, LoadError> {
    let (count, first) = if encoding == Encoding::Compressed {
        let [_size, count, _bits, value, time, ..] = read_numbers::<10>(input)?;
        (count, Some(Sample { time, value: f64::from_bits(value) }))
    } else {
        (read_numbers::<3>(input)?[1], None)
    };
    let data = input.string()?;
    if count == 0 {
        return Ok(None);
    }
    let first = first.or_else(|| first_uncompressed(&data)).ok_or(LoadError::Invalid)?;
    Chunk::load(&data, encoding, first, count as usize).map(Some).ok_or(LoadError::Invalid)
}

fn first_uncompressed(data: &[u8]) -> Option<Sample> {
    let (time, rest) = data.split_first_chunk()?;
    Some(Sample { time: u64::from_le_bytes(*time), value: f64::from_le_bytes(*rest.first_chunk()?) })
}
