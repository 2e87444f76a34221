//! TS.READ: the samples from a time on. Its caller does the waiting.

use crate::context::SeriesContext;
use crate::history::TOO_MANY_ROWS;
use crate::sample::{TIME_MAX, parse_time, reply_row};
use crate::samples::Samples;
use crate::series::Series;
use simurgh_protocol::{Args, CommandError, Reply};

/// The time after the latest possible sample, which `$` may stand for.
const AFTER_ALL: &[u8] = b"9223372036854775808";

/// `TS.READ key time [BLOCK milliseconds least] [MAX_COUNT most]`.
#[derive(Debug)]
pub struct TailRead<'a> {
    key: &'a [u8],
    start: Start,
    timeout_ms: u64,
    /// 0 without BLOCK.
    least: usize,
    most: usize,
}

#[derive(Clone, Copy, Debug)]
enum Start {
    At(u64),
    Last,
    AfterLast,
}

/// A read that has found too few samples.
#[derive(Debug)]
pub struct TailWait {
    /// 0 for no limit.
    pub timeout_ms: u64,
    /// The request with a fixed time. BLOCK and its two numbers stand last.
    pub words: Vec<Box<[u8]>>,
}

fn parse_count(word: &[u8], error: &'static str) -> Result<usize, CommandError> {
    parse_time(word).filter(|count| *count > 0).map(|count| count as usize).ok_or(CommandError::Text(error))
}

impl Start {
    fn parse(word: &[u8]) -> Result<Self, CommandError> {
        Ok(match word {
            b"-" => Self::At(0),
            b"+" => Self::Last,
            b"$" => Self::AfterLast,
            AFTER_ALL => Self::At(TIME_MAX + 1),
            _ => Self::At(parse_time(word).ok_or(CommandError::Text("TSDB: invalid timestamp"))?),
        })
    }

    fn time(self, samples: &Samples) -> u64 {
        match self {
            Self::At(time) => time,
            Self::Last => samples.last().map_or(0, |last| last.time),
            Self::AfterLast => samples.last().map_or(0, |last| last.time + 1),
        }
    }
}

impl<'a> TailRead<'a> {
    /// Reads a request of at least three words.
    pub fn parse(args: &Args<'a>) -> Result<Self, CommandError> {
        let mut timeout_ms = 0;
        let mut least = 0;
        let mut most = None;
        let mut at = 3;
        while at < args.len() {
            if args.is(at, "BLOCK") && least == 0 && at + 2 < args.len() {
                let error = CommandError::Text("TSDB: BLOCK milliseconds must be a non-negative integer");
                timeout_ms = parse_time(args.at(at + 1)).ok_or(error)?;
                least = parse_count(args.at(at + 2), "TSDB: BLOCK min_count must be a positive integer")?;
                at += 3;
            } else if args.is(at, "MAX_COUNT") && most.is_none() && at + 1 < args.len() {
                most = Some(parse_count(args.at(at + 1), "TSDB: MAX_COUNT must be a positive integer")?);
                at += 2;
            } else {
                return Err(CommandError::WrongArity("ts.read"));
            }
        }
        let most = most.unwrap_or(i64::MAX as usize);
        if least > most {
            return Err(CommandError::Text("TSDB: BLOCK min_count must be <= MAX_COUNT"));
        }
        Ok(Self { key: args.at(1), start: Start::parse(args.at(2))?, timeout_ms, least, most })
    }

    /// Answers, or says how to wait. A missing key is like an empty series.
    pub fn run(&self, cx: &mut dyn SeriesContext) -> Result<Option<TailWait>, CommandError> {
        let none = Samples::default();
        cx.family().look(self.key, |series: Option<&Series>, reply| {
            let samples = series.map_or(&none, |series| &series.samples);
            samples.checked(|| self.answer(samples, reply))
        })
    }

    fn answer(&self, samples: &Samples, reply: &mut Reply) -> Result<Option<TailWait>, CommandError> {
        let from = self.start.time(samples);
        let count = samples.count_from(from, self.most);
        if count < self.least {
            return Ok(Some(self.wait_from(from)));
        }
        if count > samples.values_max() {
            return Err(TOO_MANY_ROWS);
        }
        reply.array(count);
        for sample in samples.forward(from, TIME_MAX).take(count) {
            reply_row(reply, sample.time, &[sample.value]);
            if reply.is_stopped() {
                break;
            }
        }
        Ok(None)
    }

    fn wait_from(&self, from: u64) -> TailWait {
        let options = format!("{from} MAX_COUNT {} BLOCK {} {}", self.most, self.timeout_ms, self.least);
        let words = [&b"TS.READ"[..], self.key].into_iter().chain(options.split(' ').map(str::as_bytes));
        TailWait { timeout_ms: self.timeout_ms, words: words.map(Box::from).collect() }
    }

    pub(crate) fn steps(&self, series: &Series) -> usize {
        let (samples, from) = (&series.samples, self.start.time(&series.samples));
        let count = match samples.history() {
            Some(_) => (samples.chunks_near(from, TIME_MAX) * samples.per_chunk()).min(self.most),
            None => samples.count_from(from, self.most),
        };
        2 * count
    }

    /// Within a plan, asks for its pages.
    pub(crate) fn touch(&self, series: &Series) {
        series.samples.touch_read((self.start.time(&series.samples), TIME_MAX), self.most, false, 1);
    }
}
