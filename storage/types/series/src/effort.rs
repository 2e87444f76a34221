//! Estimates the work of a request on a series, in the keyspace's steps of about 30 ns.

use crate::commands::TailRead;
use crate::range::{RangeParser, parse_bounds};
use crate::sample::parse_time;
use crate::series::Series;
use simurgh_protocol::Args;
use simurgh_protocol::command::DataCommand;

/// The request has the least number of words that its row asks for.
#[expect(clippy::wildcard_enum_match_arm, reason = "the other commands are quick, or not meant for a series")]
pub(crate) fn request_steps(series: &Series, command: DataCommand, args: &Args<'_>) -> usize {
    match command {
        DataCommand::TsAdd => insertion_steps(series, args.at(2)),
        // The other series of the request are taken to be like the first.
        DataCommand::TsMadd => {
            args.from(2).step_by(3).map(|time| insertion_steps(series, time)).fold(0, usize::saturating_add)
        }
        DataCommand::TsIncrby | DataCommand::TsDecrby => {
            series.samples.last().map_or(0, |last| rule_steps(series, last.time))
        }
        DataCommand::TsDel => parse_bounds(args, 2).map_or(0, |(from, to)| removal_steps(series, from, to)),
        DataCommand::TsRange | DataCommand::TsRevrange => {
            RangeParser::parse(args, false).map_or(0, |query| query.steps(&series.samples))
        }
        // Each row of this series may become a row with a value for every key.
        DataCommand::TsNrange | DataCommand::TsNrevrange => {
            let joined = RangeParser::parse_joined(args, false);
            joined.map_or(0, |(query, lists)| query.steps(&series.samples).saturating_mul(lists.len())).max(args.len())
        }
        DataCommand::TsRead => TailRead::parse(args).map_or(0, |read| read.steps(series)),
        DataCommand::TsInfo => series.samples.chunk_count() * 8,
        _ => 0,
    }
}

/// Decoding a chunk and encoding it again takes about a step for each sample.
fn chunk_steps(series: &Series) -> usize {
    series.samples.per_chunk()
}

/// Only a sample that is not the latest takes long.
#[inline]
fn insertion_steps(series: &Series, time: &[u8]) -> usize {
    match (parse_time(time), series.samples.last()) {
        (Some(time), Some(last)) if time < last.time => chunk_steps(series) + rule_steps(series, time),
        (Some(time), Some(last)) if time == last.time => rule_steps(series, time),
        (_, _) => 0,
    }
}

/// Each rule reads the bucket of a changed sample again.
fn rule_steps(series: &Series, time: u64) -> usize {
    let buckets = series.rules.iter().map(|rule| rule.grid.bucket(time));
    let chunks: usize = buckets.map(|bucket| series.samples.chunks_near(bucket.start, bucket.end - 1)).sum();
    chunks * chunk_steps(series) / 4
}

fn removal_steps(series: &Series, from: u64, to: u64) -> usize {
    let freed = series.samples.chunks_near(from, to) * 4;
    freed + 2 * chunk_steps(series) + rule_steps(series, from) + rule_steps(series, to)
}
