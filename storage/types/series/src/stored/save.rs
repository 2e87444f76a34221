//! Writes a series, and makes its digest.

use super::{COMPRESSED, NO_BUCKET, UNCOMPRESSED};
use crate::aggregation::{Accumulator, Bucket, State, Weighted};
use crate::chunk::{Chunk, Coder};
use crate::rule::Rule;
use crate::sample::{Sample, TIME_MAX, with_one_nan};
use crate::series::Series;
use crate::settings::{Encoding, Settings};
use simurgh_extension::{Frozen, PieceWriter, ValueOutput};
use xxhash_rust::xxh3::Xxh3;

/// A series that is being written: its description, and then one chunk in each step.
pub(super) struct FrozenSeries {
    series: Series,
    /// `None` before the description.
    next_chunk: Option<usize>,
}

impl FrozenSeries {
    pub fn new(series: &Series) -> Self {
        let Series { rules, source, labels, name, .. } = series;
        let (rules, source, labels, name) = (rules.clone(), source.clone(), labels.clone(), name.clone());
        let samples = series.samples.without_history();
        Self { series: Series { samples, settings: series.settings, rules, source, labels, name }, next_chunk: None }
    }
}

impl Frozen for FrozenSeries {
    fn write_some(&mut self, out: &mut dyn ValueOutput) -> bool {
        let (series, chunks) = (&self.series, self.series.samples.recent_chunks());
        let index = *self.next_chunk.get_or_insert_with(|| {
            series.write_description(out, 0, 0);
            0
        });
        write_chunk(&mut PieceWriter(out), chunks.get(index).map(|chunk| &**chunk), series.settings.encoding);
        self.next_chunk = Some(index + 1);
        index + 1 >= chunks.len()
    }
}

impl Series {
    /// Writes all that stands before the chunks. So many samples in so many chunks will come before the recent ones.
    pub fn write_description(&self, out: &mut dyn ValueOutput, earlier_samples: u64, earlier_chunks: u64) {
        let out = &mut PieceWriter(out);
        write_description(out, self, earlier_samples + self.samples.recent_count() as u64);
        // Redis expects an empty series to have one empty chunk.
        out.unsigned(earlier_chunks + self.samples.recent_chunks().len().max(1) as u64);
    }

    /// Writes the chunk of a page, which has `count` samples. Returns `None` if it is malformed.
    pub fn write_paged_chunk(out: &mut dyn ValueOutput, count: usize, page: &[u8]) -> Option<()> {
        Chunk::of_page(count, page).map(|chunk| write_chunk(&mut PieceWriter(out), Some(&chunk), chunk.encoding()))
    }

    /// Writes the chunks that are not in pages.
    pub fn write_recent_chunks(&self, out: &mut dyn ValueOutput) {
        let chunks = self.samples.recent_chunks();
        for index in 0..chunks.len().max(1) {
            write_chunk(&mut PieceWriter(out), chunks.get(index).map(|chunk| &**chunk), self.settings.encoding);
        }
    }

    /// Writes all that a series in pages has beside those.
    pub fn write_annex(&self, out: &mut dyn ValueOutput) {
        out.length(self.samples.history().map_or(0, |history| history.next_trim));
        self.write_description(out, 0, 0);
        self.write_recent_chunks(out);
    }
}

fn write_numbers(out: &mut PieceWriter<'_>, numbers: &[u64]) {
    numbers.iter().for_each(|number| out.unsigned(*number));
}

fn write_doubles(out: &mut PieceWriter<'_>, numbers: &[f64]) {
    numbers.iter().for_each(|number| out.double(with_one_nan(*number)));
}

fn write_description(out: &mut PieceWriter<'_>, series: &Series, sample_count: u64) {
    let (settings, last) = (&series.settings, series.samples.last().unwrap_or_default());
    let encoding = if settings.encoding == Encoding::Compressed { COMPRESSED } else { UNCOMPRESSED };
    out.string(&series.name);
    write_numbers(out, &[settings.retention, settings.chunk_bytes as u64, encoding, last.time]);
    out.double(last.value);
    write_numbers(out, &[sample_count, settings.policy as u64, series.source.is_some().into()]);
    series.source.iter().for_each(|source| out.string(source));
    out.unsigned(settings.ignored_time);
    out.double(settings.ignored_value);
    out.unsigned(series.labels.iter().count() as u64);
    series.labels.iter().flat_map(|(name, value)| [name, value]).for_each(|word| out.string(word));
    out.unsigned(series.rules.len() as u64);
    series.rules.iter().for_each(|rule| write_rule(out, rule));
}

fn write_rule(out: &mut PieceWriter<'_>, rule: &Rule) {
    let start = rule.open.map_or(NO_BUCKET, |open| open.bucket.start);
    out.string(&rule.destination);
    write_numbers(out, &[rule.grid.duration, rule.grid.alignment, rule.aggregator as u64, start]);
    let empty = || Accumulator::new(rule.aggregator, Bucket { start: 0, end: 0 }, None);
    let counted = rule.open.map(|open| open.accumulator).or(rule.unplaced.as_deref().copied());
    match counted.unwrap_or_else(empty).state {
        State::Extremes { max, min } => write_doubles(out, &[max, min]),
        State::Number(number) => write_doubles(out, &[number]),
        State::Mean { total, count, has_overflowed } => {
            write_doubles(out, &[total, count]);
            out.unsigned(has_overflowed.into());
        }
        State::First(first) => {
            write_doubles(out, &[first.unwrap_or(0.0)]);
            out.unsigned(first.is_none().into());
        }
        State::Moments { sum, squares, count } => {
            write_doubles(out, &[sum, squares]);
            out.unsigned(count);
        }
        State::Weighted(weighted) => write_weighted(out, &weighted),
    }
}

/// The last number says that the samples came in ascending order.
fn write_weighted(out: &mut PieceWriter<'_>, weighted: &Weighted) {
    let Weighted { area, previous, bucket, first_time, has_before, count } = *weighted;
    write_doubles(out, &[area]);
    out.unsigned(previous.time);
    write_doubles(out, &[previous.value]);
    write_numbers(out, &[bucket.start, bucket.end, first_time, previous.time, (!has_before).into(), count, 0]);
}

/// Only the used bytes are written, not the whole `CHUNK_SIZE`. Redis takes such a chunk for full, and begins another.
fn write_chunk(out: &mut PieceWriter<'_>, chunk: Option<&Chunk>, encoding: Encoding) {
    let mut data = Vec::from_iter(chunk.iter().flat_map(|chunk| chunk.words()).flat_map(|word| word.to_le_bytes()));
    data.resize(data.len().max(Settings::CHUNK_BYTES_MIN), 0);
    let (size, count) = (data.len() as u64, chunk.map_or(0, Chunk::count) as u64);
    let first = chunk.map_or(Sample::default(), Chunk::first);
    if encoding == Encoding::Uncompressed {
        write_numbers(out, &[first.time, count, size]);
    } else {
        let end = chunk.map_or(Coder::after_first(first), |chunk| *chunk.end());
        write_numbers(out, &[size, count, end.position.into(), first.value.to_bits(), first.time]);
        write_numbers(out, &[end.time, end.step, end.value_bits, end.leading.into(), end.trailing.into()]);
    }
    out.string(&data);
}

/// A hash of the description and of the samples within the retention.
pub(super) fn digest(series: &Series) -> u128 {
    let mut hasher = Hasher(Xxh3::new());
    write_description(&mut PieceWriter(&mut hasher), series, 0);
    for sample in series.samples.forward(0, TIME_MAX) {
        hasher.raw(&(u128::from(sample.time) << 64 | u128::from(sample.value.to_bits())).to_le_bytes());
    }
    hasher.0.digest128()
}

struct Hasher(Xxh3);

impl ValueOutput for Hasher {
    fn length(&mut self, number: u64) {
        self.raw(&number.to_le_bytes());
    }

    fn string(&mut self, bytes: &[u8]) {
        self.length(bytes.len() as u64);
        self.raw(bytes);
    }

    fn raw(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }
}
