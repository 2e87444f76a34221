//! Reads the range and the options that TS.RANGE and TS.MRANGE share.

use super::scan::SampleFilter;
use super::{Aggregation, RangeQuery};
use crate::aggregation::{self, Aggregator, Grid, parse_duration};
use crate::sample::{TIME_MAX, parse_time};
use simurgh_protocol::number::{parse_f64, parse_i64};
use simurgh_protocol::{Args, CommandError};

const AGGREGATORS_MAX: usize = 16;
const KEYWORDS: [&str; 8] =
    ["LATEST", "FILTER_BY_TS", "FILTER_BY_VALUE", "COUNT", "ALIGN", "AGGREGATION", "BUCKETTIMESTAMP", "EMPTY"];

/// Reads the two times at `at`, where `-` and `+` stand for the ends.
pub(crate) fn parse_bounds(args: &Args<'_>, at: usize) -> Result<(u64, u64), CommandError> {
    let from = if args.at(at) == b"-" { Some(0) } else { parse_time(args.at(at)) };
    let to = if args.at(at + 1) == b"+" { Some(TIME_MAX) } else { parse_time(args.at(at + 1)) };
    let from = from.ok_or(CommandError::Text("ERR TSDB: wrong fromTimestamp"))?;
    Ok((from, to.ok_or(CommandError::Text("ERR TSDB: wrong toTimestamp"))?))
}

/// Reads names with commas between them.
pub(crate) fn parse_aggregators(names: &[u8]) -> Result<Vec<Aggregator>, CommandError> {
    let parse = |name: &[u8]| match name {
        [] => Err(CommandError::Text("ERR TSDB: Empty aggregation type in list")),
        name => Aggregator::named(name).ok_or(aggregation::UNKNOWN),
    };
    let names = names.split(|byte| *byte == b',').take(AGGREGATORS_MAX + 1);
    let aggregators = names.map(parse).collect::<Result<Vec<_>, _>>()?;
    if aggregators.len() > AGGREGATORS_MAX {
        return Err(CommandError::Text("ERR TSDB: Too many aggregation types"));
    }
    Ok(aggregators)
}

fn is_any(word: &[u8], names: [&str; 2]) -> bool {
    names.iter().any(|name| word.eq_ignore_ascii_case(name.as_bytes()))
}

/// A query whose options are being read.
pub(crate) struct RangeParser<'a> {
    args: Args<'a>,
    /// The command's name, for the error of a missing word.
    command: &'static str,
    /// The index of the first time.
    bounds_at: usize,
    query: RangeQuery,
    alignment: Option<&'a [u8]>,
    /// BUCKETTIMESTAMP, in halves of a bucket.
    shown_halves: u64,
    shows_empty: bool,
}

impl<'a> RangeParser<'a> {
    pub fn new(
        args: &Args<'a>,
        command: &'static str,
        bounds_at: usize,
        is_reverse: bool,
    ) -> Result<Self, CommandError> {
        let ((from, to), filter) = (parse_bounds(args, bounds_at)?, SampleFilter::default());
        let query =
            RangeQuery { from, to, is_reverse, shows_open_bucket: false, count: usize::MAX, filter, aggregation: None };
        Ok(Self { args: *args, command, bounds_at, query, alignment: None, shown_halves: 0, shows_empty: false })
    }

    /// Reads a whole TS.RANGE or TS.REVRANGE.
    pub fn parse(args: &Args<'a>, is_reverse: bool) -> Result<RangeQuery, CommandError> {
        let mut parser = Self::new(args, if is_reverse { "ts.revrange" } else { "ts.range" }, 2, is_reverse)?;
        let mut at = 4;
        while at < args.len() {
            at += parser.option(at)?;
        }
        parser.finish()
    }

    /// Reads a whole TS.NRANGE or TS.NREVRANGE. Also returns the aggregators of each key.
    pub fn parse_joined(args: &Args<'a>, is_reverse: bool) -> Result<(RangeQuery, Vec<Vec<Aggregator>>), CommandError> {
        let command = if is_reverse { "ts.nrevrange" } else { "ts.nrange" };
        let keys = parse_time(args.at(1)).filter(|count| *count > 0);
        let keys = keys.ok_or(CommandError::Text("ERR TSDB: numkeys must be a positive integer"))? as usize;
        let mut at = keys + 4;
        if at > args.len() {
            return Err(CommandError::WrongArity(command));
        }
        let mut parser = Self::new(args, command, keys + 2, is_reverse)?;
        let mut lists = vec![Vec::new(); keys];
        while at < args.len() {
            at += if args.is(at, "AGGREGATION") { parser.aggregations(at, &mut lists)? } else { parser.option(at)? };
        }
        Ok((parser.finish()?, lists))
    }

    /// Reads the AGGREGATION at `at` into one list for each key, and returns the number of its words.
    fn aggregations(&mut self, at: usize, lists: &mut [Vec<Aggregator>]) -> Result<usize, CommandError> {
        const MISCOUNTED: CommandError =
            CommandError::Text("ERR TSDB: the number of AGGREGATION arguments must be equal to numkeys");
        for (list, at) in lists.iter_mut().zip(at + 1..) {
            *list = parse_aggregators(self.args.get(at).filter(|word| parse_i64(word).is_none()).ok_or(MISCOUNTED)?)?;
        }
        let duration = self.args.get(at + 1 + lists.len());
        if lists.len() > 1 && duration.is_some_and(|word| parse_aggregators(word).is_ok()) {
            return Err(MISCOUNTED);
        }
        self.aggregation(self.args.get(at + 1).zip(duration))?;
        Ok(lists.len() + 2)
    }

    pub fn is_keyword(args: &Args<'_>, at: usize) -> bool {
        KEYWORDS.iter().any(|keyword| args.is(at, keyword))
    }

    /// Reads the option at `at`, and returns the number of its words.
    pub fn option(&mut self, at: usize) -> Result<usize, CommandError> {
        let (args, missing) = (self.args, CommandError::WrongArity(self.command));
        let (next, second) = (args.get(at + 1), args.get(at + 2));
        match KEYWORDS.into_iter().find(|keyword| args.is(at, keyword)) {
            Some("LATEST") => self.query.shows_open_bucket = true,
            Some("EMPTY") => self.shows_empty = true,
            Some("COUNT") => return self.count(next).map(|()| 2),
            Some("ALIGN") => {
                self.alignment = Some(next.ok_or(missing)?);
                return Ok(2);
            }
            Some("BUCKETTIMESTAMP") => return self.shown_time(next.ok_or(missing)?).map(|()| 2),
            Some("AGGREGATION") => return self.aggregation(next.zip(second)).map(|()| 3),
            Some("FILTER_BY_VALUE") => return self.values(next.zip(second)).map(|()| 3),
            Some("FILTER_BY_TS") => return self.times(at + 1).map(|count| 1 + count),
            // Redis skips an unknown word too.
            Some(_) | None => {}
        }
        Ok(1)
    }

    fn count(&mut self, word: Option<&[u8]>) -> Result<(), CommandError> {
        let word = word.ok_or(CommandError::Text("ERR TSDB: COUNT argument is missing"))?;
        let count = parse_i64(word).ok_or(CommandError::Text("ERR TSDB: Couldn't parse COUNT"))?;
        let count = usize::try_from(count).ok().filter(|count| *count > 0);
        self.query.count = count.ok_or(CommandError::Text("ERR TSDB: Invalid COUNT value"))?;
        Ok(())
    }

    fn shown_time(&mut self, word: &[u8]) -> Result<(), CommandError> {
        let halves = [["-", "start"], ["~", "mid"], ["+", "end"]].into_iter().position(|names| is_any(word, names));
        self.shown_halves = halves.ok_or(CommandError::Text("ERR TSDB: unknown BUCKETTIMESTAMP parameter"))? as u64;
        Ok(())
    }

    fn aggregation(&mut self, words: Option<(&[u8], &[u8])>) -> Result<(), CommandError> {
        let (names, duration) = words.ok_or(aggregation::MALFORMED)?;
        let grid = Grid { duration: parse_duration(duration)?, alignment: 0 };
        let aggregators = parse_aggregators(names)?;
        self.query.aggregation = Some(Aggregation { aggregators, grid, shown_offset: 0, shows_empty: false });
        Ok(())
    }

    fn values(&mut self, words: Option<(&[u8], &[u8])>) -> Result<(), CommandError> {
        let (min, max) =
            words.ok_or(CommandError::Text("ERR TSDB: FILTER_BY_VALUE one or more arguments are missing"))?;
        let min = parse_f64(min).ok_or(CommandError::Text("ERR TSDB: Couldn't parse MIN"))?;
        let max = parse_f64(max).ok_or(CommandError::Text("ERR TSDB: Couldn't parse MAX"))?;
        self.query.filter.values = Some((min, max));
        Ok(())
    }

    fn times(&mut self, first: usize) -> Result<usize, CommandError> {
        let times = &mut self.query.filter.times;
        *times = (first..).map_while(|at| parse_time(self.args.get(at)?)).collect();
        times.sort_unstable();
        if times.is_empty() {
            return Err(CommandError::Text("ERR TSDB: FILTER_BY_TS one or more arguments are missing"));
        }
        Ok(times.len())
    }

    pub fn finish(mut self) -> Result<RangeQuery, CommandError> {
        if self.alignment.is_some() && self.query.aggregation.is_none() {
            return Err(CommandError::Text("ERR TSDB: ALIGN parameter can only be used with AGGREGATION"));
        }
        let alignment = self.alignment.map_or(Ok(0), |word| self.aligned_time(word))?;
        if let Some(aggregation) = &mut self.query.aggregation {
            aggregation.grid.alignment = alignment;
            aggregation.shown_offset = aggregation.grid.duration * self.shown_halves / 2;
            aggregation.shows_empty = self.shows_empty;
        }
        Ok(self.query)
    }

    fn aligned_time(&self, word: &[u8]) -> Result<u64, CommandError> {
        let (time, error) = if is_any(word, ["-", "start"]) {
            (self.args.at(self.bounds_at), "ERR TSDB: start alignment can only be used with explicit start timestamp")
        } else if is_any(word, ["+", "end"]) {
            (self.args.at(self.bounds_at + 1), "ERR TSDB: end alignment can only be used with explicit end timestamp")
        } else {
            (word, "ERR TSDB: unknown ALIGN parameter")
        };
        parse_time(time).ok_or(CommandError::Text(error))
    }
}
