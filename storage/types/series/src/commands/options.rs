//! The options of the commands that create or alter a series.
//!
//! As in Redis, a keyword counts wherever it first stands, even among the labels, and other words are skipped. Clients rely on
//! that: redis-py sends IGNORE and ON_DUPLICATE after LABELS.

use crate::context::SeriesContext;
use crate::labels::Labels;
use crate::redis_rules::RedisRelease;
use crate::sample::parse_time;
use crate::series::Series;
use crate::settings::{Defaults, DuplicatePolicy, Encoding, Settings};
use simurgh_protocol::number::{format_f64, parse_f64, parse_i64};
use simurgh_protocol::{Args, CommandError};

/// A filter reads all labels of each candidate.
const LABELS_MAX: usize = 1024;
/// The options of a new series. Redis looks for them in its key too.
const KEYWORDS: [&str; 7] =
    ["RETENTION", "CHUNK_SIZE", "ENCODING", "UNCOMPRESSED", "DUPLICATE_POLICY", "IGNORE", "LABELS"];

/// The words of a request after its fixed arguments.
#[derive(Clone, Copy)]
pub(super) struct Options<'a> {
    pub args: Args<'a>,
    pub first: usize,
}

impl<'a> Options<'a> {
    /// The index of the word after a keyword.
    #[inline]
    fn find(&self, keyword: &str) -> Option<usize> {
        (self.first..self.args.len()).find(|at| self.args.is(*at, keyword)).map(|at| at + 1)
    }

    /// The word after a keyword, which is empty if the request ends there.
    #[inline]
    pub fn value(&self, keyword: &str) -> Option<&'a [u8]> {
        self.find(keyword).map(|at| self.args.get(at).unwrap_or_default())
    }

    #[inline]
    pub fn policy(&self, keyword: &str) -> Result<Option<DuplicatePolicy>, CommandError> {
        let Some(at) = self.find(keyword) else { return Ok(None) };
        let word = self.args.get(at).ok_or(CommandError::Text("ERR TSDB: Couldn't parse DUPLICATE_POLICY"))?;
        DuplicatePolicy::named(word).map(Some).ok_or(CommandError::Text("ERR TSDB: Unknown DUPLICATE_POLICY"))
    }

    /// The settings that the options make of `base`.
    pub fn settings(&self, base: Settings) -> Result<Settings, CommandError> {
        let retention = self.value("RETENTION").map_or(Some(base.retention), parse_time);
        let retention = retention.ok_or(CommandError::Text("ERR TSDB: Couldn't parse RETENTION"))?;
        let chunk_bytes = self.value("CHUNK_SIZE").map_or(Ok(base.chunk_bytes), parse_chunk_size)?;
        let encoding = self.encoding()?.unwrap_or(base.encoding);
        let policy = self.policy("DUPLICATE_POLICY")?.unwrap_or(base.policy);
        let (ignored_time, ignored_value) = self.ignored()?.unwrap_or((base.ignored_time, base.ignored_value));
        Ok(Settings { retention, chunk_bytes, encoding, policy, ignored_time, ignored_value })
    }

    fn encoding(&self) -> Result<Option<Encoding>, CommandError> {
        let Some(word) = self.value("ENCODING") else {
            return Ok(self.find("UNCOMPRESSED").map(|_| Encoding::Uncompressed));
        };
        Encoding::named(word).map(Some).ok_or(CommandError::Text("ERR TSDB: unknown ENCODING parameter"))
    }

    fn ignored(&self) -> Result<Option<(u64, f64)>, CommandError> {
        let Some(at) = self.find("IGNORE") else { return Ok(None) };
        let numbers = self.args.get(at).and_then(parse_i64).zip(self.args.get(at + 1).and_then(parse_f64));
        let (time, value) = numbers.ok_or(CommandError::Text("ERR TSDB: Couldn't parse IGNORE"))?;
        if time < 0 || value < 0.0 {
            return Err(CommandError::Text("ERR TSDB: IGNORE arguments cannot be negative"));
        }
        Ok(Some((time.cast_unsigned(), value)))
    }

    /// All pairs after LABELS. A last word without a value is skipped.
    pub fn labels(&self, cx: &dyn SeriesContext) -> Result<Option<Labels>, CommandError> {
        let Some(first) = self.find("LABELS") else { return Ok(None) };
        // Redis 8.10 records an increment with its time appended, which is no label.
        let is_increment = self.args.is(0, "TS.INCRBY") || self.args.is(0, "TS.DECRBY");
        let ends_with_time = is_increment && self.find("TIMESTAMP") == Some(self.args.len() - 1);
        let appended = usize::from(ends_with_time && cx.first_run_by() == Some(RedisRelease::Unknown));
        let count = ((self.args.len() - first) / 2).saturating_sub(appended);
        if count > LABELS_MAX && cx.client_limits().is_some() {
            return Err(CommandError::Text("ERR TSDB: a series has at most 1024 labels"));
        }
        let mut words = (first..first + 2 * count).map(|at| self.args.at(at));
        let has_filter_syntax = |value: &[u8]| value.iter().any(|byte| b"(),".contains(byte));
        if words.clone().any(<[u8]>::is_empty) || words.clone().skip(1).step_by(2).any(has_filter_syntax) {
            return Err(CommandError::Text("ERR TSDB: Couldn't parse LABELS"));
        }
        Ok(Some(Labels::of_words(&mut words)))
    }

    /// An empty series for the key in argument 1.
    pub fn new_series(&self, cx: &dyn SeriesContext) -> Result<Series, CommandError> {
        if cx.first_run_by().is_some() && KEYWORDS.iter().any(|keyword| self.args.is(1, keyword)) {
            return Err(CommandError::Text("ERR TSDB: Redis may have taken this key for an option"));
        }
        let labels = self.labels(cx)?.unwrap_or_default();
        let Defaults { mut settings, rules } = cx.defaults();
        // In Redis `ts-encoding` is only for the destinations of a policy.
        if !rules.is_empty() || cx.client_limits().is_none() {
            settings.encoding = Encoding::Compressed;
        }
        Ok(Series::new(self.args.at(1), self.settings(settings)?, labels))
    }

    /// Whether they have exactly the words that [`store_new`] records for these settings.
    pub fn are_as_recorded(&self, settings: Settings) -> bool {
        let Some(at) = self.find("RETENTION") else { return false };
        spell_out(settings).split(' ').zip(at - 1..).all(|(word, at)| self.args.get(at) == Some(word.as_bytes()))
    }
}

fn parse_chunk_size(word: &[u8]) -> Result<usize, CommandError> {
    let bytes = parse_i64(word).ok_or(CommandError::Text("ERR TSDB: Couldn't parse CHUNK_SIZE"))?;
    let is_valid = |bytes: &usize| {
        (Settings::CHUNK_BYTES_MIN..=Settings::CHUNK_BYTES_MAX).contains(bytes) && bytes.is_multiple_of(8)
    };
    let error = "ERR TSDB: CHUNK_SIZE value must be a multiple of 8 in the range [48 .. 1048576]";
    usize::try_from(bytes).ok().filter(is_valid).ok_or(CommandError::Text(error))
}

fn spell_out(settings: Settings) -> String {
    let Settings { retention, chunk_bytes, encoding, policy, ignored_time, ignored_value } = settings;
    format!(
        "RETENTION {retention} ENCODING {} CHUNK_SIZE {chunk_bytes} DUPLICATE_POLICY {} IGNORE {ignored_time} {}",
        encoding.name(),
        policy.name(),
        format_f64(ignored_value)
    )
}

/// Stores a new series. Its record is `front` with every setting spelled out, because a replay may have other defaults.
pub(super) fn store_new(cx: &mut dyn SeriesContext, front: &[&[u8]], series: Series) {
    let options = spell_out(series.settings);
    let labels = series.labels.clone();
    let mut words = Vec::from_iter(front.iter().copied().chain(options.split(' ').map(str::as_bytes)));
    if !labels.is_empty() {
        words.push(b"LABELS");
        words.extend(labels.iter().flat_map(|(name, value)| [name, value]));
    }
    cx.store(front[1], Box::new(series));
    cx.log_instead(&words);
}
