//! What TS.CREATE sets for a series, besides its labels.

use crate::sample::Sample;
use simurgh_protocol::CommandError;
use simurgh_protocol::config::CompactionRule;
use std::sync::Arc;

const BLOCKED: CommandError =
    CommandError::Text("ERR TSDB: Error at upsert, update is not supported when DUPLICATE_POLICY is set to BLOCK mode");
const MIXED_NAN: CommandError = CommandError::Text(
    "ERR TSDB: Error at upsert, NaN and a number cannot be combined when DUPLICATE_POLICY is MIN, MAX or SUM",
);

/// What the directives `ts-*` give a new series.
#[derive(Clone, Debug, Default)]
pub struct Defaults {
    /// Its settings.
    pub settings: Settings,
    /// Its rules, if its first sample creates it.
    pub rules: Arc<[CompactionRule]>,
}

/// The settings of a series.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Settings {
    /// Samples that are more milliseconds older than the last one are dropped. 0 keeps all.
    pub retention: u64,
    /// The most bytes of a chunk.
    pub chunk_bytes: usize,
    /// How chunks hold their samples.
    pub encoding: Encoding,
    /// What a second sample with the same time does.
    pub policy: DuplicatePolicy,
    /// With the policy `Last`, a sample is ignored if both its time and its value are this near to the last one's.
    pub ignored_time: u64,
    /// See `ignored_time`.
    pub ignored_value: f64,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            retention: 0,
            chunk_bytes: 4096,
            encoding: Encoding::Compressed,
            policy: DuplicatePolicy::Block,
            ignored_time: 0,
            ignored_value: 0.0,
        }
    }
}

impl Settings {
    pub(crate) const CHUNK_BYTES_MIN: usize = 48;
    pub(crate) const CHUNK_BYTES_MAX: usize = 1 << 20;

    /// Whether IGNORE covers a sample that follows `last`, and is written under `policy`.
    pub(crate) fn ignores(&self, last: Sample, sample: Sample, policy: DuplicatePolicy) -> bool {
        policy == DuplicatePolicy::Last
            && sample.time.checked_sub(last.time).is_some_and(|distance| distance <= self.ignored_time)
            && (sample.value - last.value).abs() <= self.ignored_value
    }
}

/// How a chunk holds its samples.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    /// Gorilla's differences, from 2 bits a sample.
    Compressed,
    /// 16 bytes a sample.
    Uncompressed,
}

impl Encoding {
    /// The encoding of this name, in any letter case.
    pub fn named(word: &[u8]) -> Option<Self> {
        [Self::Compressed, Self::Uncompressed].into_iter().find(|it| word.eq_ignore_ascii_case(it.name().as_bytes()))
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Compressed => "compressed",
            Self::Uncompressed => "uncompressed",
        }
    }
}

/// What a second sample with the same time does. The numbers are those of the stored form.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DuplicatePolicy {
    /// Redis 7 has stored no policy. Loading [replaces this](crate::Series::settle_policy) with the server's default.
    Unset,
    /// It is refused.
    Block,
    /// It replaces the value.
    Last,
    /// The old value stays.
    First,
    /// The lower value stays.
    Min,
    /// The higher value stays.
    Max,
    /// The values are added.
    Sum,
}

impl DuplicatePolicy {
    pub(crate) const ALL: [Self; 6] = [Self::Block, Self::Last, Self::First, Self::Min, Self::Max, Self::Sum];

    /// The policy of this name, in any letter case.
    pub fn named(word: &[u8]) -> Option<Self> {
        Self::ALL.into_iter().find(|policy| word.eq_ignore_ascii_case(policy.name().as_bytes()))
    }

    pub(crate) fn name(self) -> &'static str {
        ["block", "block", "last", "first", "min", "max", "sum"][self as usize]
    }

    /// The value that stays.
    pub(crate) fn resolve(self, old: f64, new: f64) -> Result<f64, CommandError> {
        match self {
            Self::Unset | Self::Block => Err(BLOCKED),
            Self::Last => Ok(new),
            Self::First => Ok(old),
            Self::Min | Self::Max | Self::Sum if old.is_nan() != new.is_nan() => Err(MIXED_NAN),
            Self::Min => Ok(if old < new { old } else { new }),
            Self::Max => Ok(if old > new { old } else { new }),
            Self::Sum => Ok(old + new),
        }
    }
}
