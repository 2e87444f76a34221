//! Reads a series from hostile input. Every chunk is decoded once, and what follows from the samples is not taken from the input.

use super::{NO_BUCKET, UNCOMPRESSED};
use crate::aggregation::{Accumulator, Aggregator, Bucket, Grid, State, Weighted};
use crate::chunk::{Chunk, SAMPLES_MAX, pack};
use crate::labels::Labels;
use crate::rule::{OpenBucket, Rule};
use crate::sample::{Sample, TIME_MAX};
use crate::samples::Samples;
use crate::series::Series;
use crate::settings::{DuplicatePolicy, Encoding, Settings};
use simurgh_extension::{Extension, LoadError, PieceReader, ValueInput};
use simurgh_protocol::planted;
use triomphe::Arc;

type Name = Box<[u8]>;

pub(super) fn load(input: &mut dyn ValueInput, _version: u16) -> Result<Box<dyn Extension>, LoadError> {
    let input = &mut PieceReader(input);
    let name = read_name(input)?;
    let (settings, source) = read_settings(input)?;
    let labels = read_labels(input)?;
    let rules = (0..input.unsigned()?).map(|_| read_rule(input)).collect::<Result<_, _>>()?;
    let samples = read_samples(input, &settings)?;
    Ok(Box::new(Series { samples, settings, rules, source, labels, name }))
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

/// Also returns the source, which stands among the settings.
fn read_settings(input: &mut PieceReader<'_>) -> Result<(Settings, Option<Name>), LoadError> {
    let [retention, chunk_bytes, flags, _last_time] = read_numbers(input)?;
    let _last_value = input.double()?;
    let [_sample_count, policy, has_source] = read_numbers(input)?;
    let source = (has_source != 0).then(|| read_name(input)).transpose()?;
    let (ignored_time, ignored_value) = (input.unsigned()?, input.double()?);
    require(retention <= TIME_MAX && ignored_time <= TIME_MAX && ignored_value >= 0.0)?;
    // Before version 8, Redis stores 0 for a series without a policy of its own. Older versions also took any chunk size.
    let policy = DuplicatePolicy::ALL.into_iter().find(|known| *known as u64 == policy.max(1));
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

fn read_rule(input: &mut PieceReader<'_>) -> Result<Rule, LoadError> {
    let destination = read_name(input)?;
    let [duration, alignment, aggregator, start] = read_numbers(input)?;
    require((1..=TIME_MAX).contains(&duration) && alignment <= TIME_MAX && (start <= TIME_MAX || start == NO_BUCKET))?;
    let (grid, aggregator) =
        (Grid { duration, alignment }, Aggregator::numbered(aggregator).ok_or(LoadError::Invalid)?);
    let bucket = grid.bucket(start.min(TIME_MAX));
    let accumulator = Accumulator { aggregator, state: read_state(input, aggregator, bucket)? };
    planted!(OpenBucketLost, let start = NO_BUCKET);
    Ok(Rule { destination, aggregator, grid, open: (start != NO_BUCKET).then_some(OpenBucket { bucket, accumulator }) })
}

fn read_state(input: &mut PieceReader<'_>, aggregator: Aggregator, bucket: Bucket) -> Result<State, LoadError> {
    let first = input.double()?;
    Ok(match Accumulator::new(aggregator, bucket, None).state {
        State::Extremes { .. } => State::Extremes { max: first, min: input.double()? },
        State::Number(_) => State::Number(first),
        State::Mean { .. } => {
            State::Mean { total: first, count: input.double()?, has_overflowed: input.unsigned()? != 0 }
        }
        State::First(_) => State::First((input.unsigned()? == 0).then_some(first)),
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
