//! TS.ADD, TS.MADD, TS.INCRBY and TS.DECRBY. Their records have the time that `*` stood for.

use super::compaction::create_with_sample;
use super::options::Options;
use crate::context::{SeriesContext, with_code};
use crate::links::{Links, deliver, reach_all};
use crate::needs::{Span, load_change};
use crate::redis_rules::{self, Change, RedisRelease};
use crate::sample::{Sample, parse_time, parse_value};
use crate::series::{Delivery, Series};
use crate::settings::DuplicatePolicy;
use simurgh_protocol::number::{parse_f64, parse_i64};
use simurgh_protocol::{Args, CommandError};

const NO_SERIES: CommandError = CommandError::Text("ERR TSDB: the key is not a TSDB key");
const INVALID_TIME: CommandError = CommandError::Text("ERR TSDB: invalid timestamp");
const TIME_UNKNOWN: CommandError = CommandError::Text("ERR TSDB: Redis has not recorded the time of this sample");

/// A sample that a request adds.
#[derive(Clone, Copy)]
struct Write {
    sample: Sample,
    /// The value is to be added to that of the last sample.
    is_increment: bool,
    /// In place of the series' own.
    policy: Option<DuplicatePolicy>,
    redis: Option<RedisRelease>,
}

/// What a write has done.
#[derive(Clone, Copy)]
struct Written {
    /// The reply. For a sample that IGNORE covers it is the time of the last one.
    time: u64,
    is_stored: bool,
}

enum Attempt {
    Done(Written, Vec<Delivery>),
    /// Nothing has changed.
    NeedsLinks,
    NeedsPages,
}

impl Write {
    #[inline]
    fn sample_for(&self, series: &Series) -> Result<Sample, CommandError> {
        let Some(last) = series.samples.last().filter(|_| self.is_increment) else { return Ok(self.sample) };
        if self.sample.time < last.time {
            let text = "TSDB: timestamp must be equal to or higher than the maximum existing timestamp";
            return Err(CommandError::Text(text));
        }
        if last.value.is_nan() && self.redis != Some(RedisRelease::Stack) {
            return Err(CommandError::Text("ERR TSDB: cannot increment/decrement NaN value"));
        }
        let value = last.value + self.sample.value;
        // Redis Stack replaces no sample with a NaN.
        let is_skipped = value.is_nan() && self.sample.time == last.time && self.redis == Some(RedisRelease::Stack);
        Ok(if is_skipped { last } else { Sample { value, ..self.sample } })
    }

    #[inline]
    fn attempt(&self, series: &mut Series, links: Option<&Links>, has_pages: bool) -> Result<Attempt, CommandError> {
        let (sample, policy) = (self.sample_for(series)?, self.policy.unwrap_or(series.settings.policy));
        if links.is_none() && series.needs_partners(sample, policy) {
            return Ok(Attempt::NeedsLinks);
        }
        if !has_pages && !series.takes_without_pages(sample.time) {
            return Ok(Attempt::NeedsPages);
        }
        let unchanged = |time| Ok(Attempt::Done(Written { time, is_stored: false }, Vec::new()));
        if series.ignores(sample, policy) && links.is_none_or(|links| links.source.is_none()) {
            return unchanged(series.samples.last().unwrap_or(sample).time);
        }
        let Some(resolved) = series.resolve(sample, policy)? else {
            return unchanged(sample.time);
        };
        links.into_iter().for_each(|links| links.prune(series));
        let deliveries = match self.redis {
            Some(release) => redis_rules::put(series, resolved, release),
            None => series.put(resolved),
        };
        Ok(Attempt::Done(Written { time: sample.time, is_stored: true }, deliveries))
    }

    fn check_doubt(
        &self,
        cx: &mut dyn SeriesContext,
        key: &[u8],
        release: RedisRelease,
    ) -> Result<Option<CommandError>, CommandError> {
        load_change(cx, key, None, Span::Sample(self.sample.time))?;
        let Some(Ok(sample)) = cx.peek(key, |series| self.sample_for(series)) else { return Ok(None) };
        let doubt = cx.doubt(key, Change::Put(sample, release))?;
        cx.defer(doubt)
    }

    /// Writes to the key's series and to its destinations. Returns `None` if the key does not exist.
    #[inline]
    fn apply(
        &self,
        cx: &mut dyn SeriesContext,
        key: &[u8],
        event: &'static str,
    ) -> Result<Option<Written>, CommandError> {
        let doubt = self.redis.map_or(Ok(None), |release| self.check_doubt(cx, key, release))?;
        let (mut links, mut has_pages) = (None, false);
        loop {
            let attempt =
                |series: Option<&mut Series>| series.map(|it| self.attempt(it, links.as_ref(), has_pages)).transpose();
            match cx.family().edit(key, |series, _| attempt(series))? {
                None => return Ok(None),
                Some(need @ (Attempt::NeedsLinks | Attempt::NeedsPages)) => {
                    links = matches!(need, Attempt::NeedsLinks).then(|| Links::of(cx, key)).transpose()?;
                    load_change(cx, key, links.as_ref(), Span::Sample(self.sample.time))?;
                    has_pages = true;
                }
                Some(Attempt::Done(written, deliveries)) => {
                    if written.is_stored {
                        deliver(cx, deliveries)?;
                        cx.changed(key);
                        cx.notify(event, key);
                    }
                    return doubt.filter(|_| written.is_stored).map_or(Ok(Some(written)), Err);
                }
            }
        }
    }

    /// As [`Write::apply`], but creates a missing series, and replies. `record` is the request without its options.
    fn apply_or_create(
        &self,
        cx: &mut dyn SeriesContext,
        options: Options<'_>,
        event: &'static str,
        (record, is_rewritten): (&[&[u8]], bool),
    ) -> Result<(), CommandError> {
        let (key, mut time) = (options.args.at(1), self.sample.time);
        if let Some(written) = self.apply(cx, key, event)? {
            time = written.time;
            if written.is_stored && is_rewritten {
                cx.log_instead(record);
            }
        } else {
            create_with_sample(cx, options, self.sample, record)?;
            cx.notify(event, key);
        }
        cx.reply().integer(time.cast_signed());
        Ok(())
    }
}

#[inline]
fn time_of(cx: &dyn SeriesContext, word: &[u8]) -> Result<u64, CommandError> {
    let time = if word == b"*" { cx.now_ms().max(0) } else { parse_i64(word).ok_or(INVALID_TIME)? };
    u64::try_from(time).map_err(|_| CommandError::Text("ERR TSDB: invalid timestamp, must be a nonnegative integer"))
}

/// Reads the time and the value after the key at `at`.
#[inline]
fn sample_at(cx: &dyn SeriesContext, args: &Args<'_>, at: usize) -> Result<Sample, CommandError> {
    let value = parse_value(args.at(at + 2)).ok_or(CommandError::Text("ERR TSDB: invalid value"))?;
    Ok(Sample { time: time_of(cx, args.at(at + 1))?, value })
}

/// A write of Redis's keeps its spelling, so that a replay follows the same rules.
fn recorded_name<'a>(cx: &dyn SeriesContext, args: &Args<'a>, usual: &'a str) -> &'a [u8] {
    if cx.first_run_by().is_some() { args.at(0) } else { usual.as_bytes() }
}

fn in_own_words(error: CommandError) -> CommandError {
    if matches!(error, CommandError::WrongType) { NO_SERIES } else { error }
}

/// `TS.ADD key time value [ON_DUPLICATE policy]`, with the options of TS.CREATE for a new series.
pub fn add(cx: &mut dyn SeriesContext, args: &Args<'_>) -> Result<(), CommandError> {
    let (sample, options) = (sample_at(cx, args, 1)?, Options { args: *args, first: 4 });
    let redis = cx.first_run_by();
    let write = Write { sample, is_increment: false, policy: options.policy("ON_DUPLICATE")?, redis };
    let (mut digits, is_now) = (itoa::Buffer::new(), args.at(2) == b"*");
    let time = if is_now { digits.format(sample.time).as_bytes() } else { args.at(2) };
    let policy = write.policy.map_or("", DuplicatePolicy::name).as_bytes();
    let words = [recorded_name(cx, args, "TS.ADD"), args.at(1), time, args.at(3), b"ON_DUPLICATE", policy];
    let record = &words[..if write.policy.is_some() { 6 } else { 4 }];
    write.apply_or_create(cx, options, "ts.add", (record, is_now)).map_err(in_own_words)
}

/// `TS.MADD key time value [key time value ...]`: a time or an error for each sample. Only the stored ones are recorded.
pub fn madd(cx: &mut dyn SeriesContext, args: &Args<'_>) -> Result<(), CommandError> {
    if args.len() % 3 != 1 {
        return Err(CommandError::WrongArity("ts.madd"));
    }
    reach_all(cx, &mut args.from(1).step_by(3))?;
    load_all(cx, args)?;
    cx.reply().array(args.len() / 3);
    let mut stored = Vec::with_capacity(args.len() / 3);
    let mut failure = None;
    for at in (1..args.len()).step_by(3) {
        let written = add_one(cx, args, at);
        // As in Redis, each key gets its event.
        if !written.as_ref().is_ok_and(|written| written.is_stored) {
            cx.notify("ts.add", args.at(at));
        }
        match written {
            Ok(written) => {
                stored.extend(written.is_stored.then_some(at));
                cx.reply().integer(written.time.cast_signed());
            }
            Err(error) => failure.insert(in_own_words(error)).clone().reply(cx.reply()),
        }
    }
    let is_as_sent = stored.len() == args.len() / 3 && args.from(2).step_by(3).all(|time| time != b"*");
    if !is_as_sent && !stored.is_empty() {
        log_stored(cx, args, &stored);
    }
    // A record has only samples that were stored, and nobody reads its reply. So the whole record reports a lost one.
    failure.filter(|_| cx.client_limits().is_none()).map_or(Ok(()), Err)
}

/// Brings the pages of all samples into memory. A record that is tried again after a failed read must not have added any.
fn load_all(cx: &mut dyn SeriesContext, args: &Args<'_>) -> Result<(), CommandError> {
    for at in (1..if cx.has_pages() { args.len() } else { 0 }).step_by(3) {
        let (key, Ok(time)) = (args.at(at), time_of(cx, args.at(at + 1))) else { continue };
        let has_rules = cx.peek(key, |series| !series.rules.is_empty()) == Some(true);
        let links = has_rules.then(|| Links::of(cx, key)).transpose()?;
        load_change(cx, key, links.as_ref(), Span::Sample(time))?;
    }
    Ok(())
}

fn add_one(cx: &mut dyn SeriesContext, args: &Args<'_>, at: usize) -> Result<Written, CommandError> {
    let redis = cx.first_run_by();
    let write = Write { sample: sample_at(cx, args, at)?, is_increment: false, policy: None, redis };
    write.apply(cx, args.at(at), "ts.add")?.ok_or(NO_SERIES)
}

fn log_stored(cx: &mut dyn SeriesContext, args: &Args<'_>, stored: &[usize]) {
    let now = cx.now_ms().max(0).to_string();
    let mut words = vec![recorded_name(cx, args, "TS.MADD")];
    for &at in stored {
        let time = if args.at(at + 1) == b"*" { now.as_bytes() } else { args.at(at + 1) };
        words.extend([args.at(at), time, args.at(at + 2)]);
    }
    cx.log_instead(&words);
}

/// `TS.INCRBY key amount [TIMESTAMP time]`, with the options of TS.CREATE for a new series.
pub fn incrby(cx: &mut dyn SeriesContext, args: &Args<'_>) -> Result<(), CommandError> {
    increment(cx, args, "ts.incrby", 1.0)
}

/// `TS.DECRBY`, as TS.INCRBY.
pub fn decrby(cx: &mut dyn SeriesContext, args: &Args<'_>) -> Result<(), CommandError> {
    increment(cx, args, "ts.decrby", -1.0)
}

fn increment(cx: &mut dyn SeriesContext, args: &Args<'_>, name: &'static str, sign: f64) -> Result<(), CommandError> {
    let amount = parse_f64(args.at(2)).ok_or(CommandError::Text("ERR TSDB: invalid increase/decrease value"))?;
    let options = Options { args: *args, first: 3 };
    let given = options.value("TIMESTAMP").filter(|word| *word != b"*");
    let time = given.map_or_else(|| time_of(cx, b"*"), |word| parse_time(word).ok_or(INVALID_TIME))?;
    // Adding to zero keeps a new series from beginning with -0.
    let sample = Sample { time, value: 0.0 + sign * amount };
    let redis = cx.first_run_by();
    let write = Write { sample, is_increment: true, policy: Some(DuplicatePolicy::Last), redis };
    let mut digits = itoa::Buffer::new();
    let record = [recorded_name(cx, args, name), args.at(1), args.at(2), b"TIMESTAMP", digits.format(time).as_bytes()];
    // A record still counts, with the present time, for an operator who accepts that.
    let lacks_time = redis.is_some() && given.is_none();
    if !lacks_time || cx.client_limits().is_none() {
        write.apply_or_create(cx, options, name, (&record, given.is_none())).map_err(with_code)?;
    }
    if lacks_time { Err(TIME_UNKNOWN) } else { Ok(()) }
}
