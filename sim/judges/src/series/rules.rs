//! What a rule's destination must hold, computed from all samples of its source.

/// Times and values, the earliest first.
pub type Samples = Vec<(u64, f64)>;

/// A reply may round an average by this much.
const ROUNDING: f64 = 1e-9;

/// What a rule makes of the values in a bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Aggregator {
    /// Their mean.
    Avg,
    /// Their sum.
    Sum,
    /// The least.
    Min,
    /// The greatest.
    Max,
    /// The distance between those two.
    Range,
    /// Their number.
    Count,
    /// The earliest.
    First,
    /// The latest.
    Last,
}

impl Aggregator {
    fn of(self, values: &[f64]) -> f64 {
        match self {
            Self::Avg => Self::Sum.of(values) / Self::Count.of(values),
            Self::Sum => values.iter().sum(),
            Self::Min => values.iter().copied().fold(f64::INFINITY, f64::min),
            Self::Max => values.iter().copied().fold(f64::NEG_INFINITY, f64::max),
            Self::Range => Self::Max.of(values) - Self::Min.of(values),
            Self::Count => values.len() as f64,
            Self::First => values[0],
            Self::Last => values[values.len() - 1],
        }
    }
}

/// A rule that is as old as its source.
#[derive(Debug, Clone, Copy)]
pub struct Rule {
    /// What it computes.
    pub aggregator: Aggregator,
    /// The length of a bucket.
    pub duration: u64,
    /// A time at which a bucket begins.
    pub alignment: u64,
}

impl Rule {
    /// The first bucket is cut off at 0.
    fn bucket_of(&self, time: u64) -> u64 {
        let into_bucket = (time + self.duration - self.alignment % self.duration) % self.duration;
        time.saturating_sub(into_bucket)
    }

    /// One sample for each bucket that has any. The last is the open bucket.
    fn aggregate(&self, source: &Samples) -> Samples {
        let buckets = source.chunk_by(|one, next| self.bucket_of(one.0) == self.bucket_of(next.0));
        let values = |bucket: &[(u64, f64)]| bucket.iter().map(|(_, value)| *value).collect::<Vec<_>>();
        buckets.map(|bucket| (self.bucket_of(bucket[0].0), self.aggregator.of(&values(bucket)))).collect()
    }
}

/// What a range has shown of a destination.
#[derive(Debug, Clone)]
pub struct Destination {
    /// The rule that writes it.
    pub rule: Rule,
    /// Whether the range had `LATEST`, and so must show the open bucket too.
    pub is_latest: bool,
    /// All its samples.
    pub samples: Samples,
}

impl Destination {
    fn judge(&self, source: &Samples) -> Option<String> {
        let mut expected = self.rule.aggregate(source);
        if !self.is_latest {
            expected.pop();
        }
        let agree = |(one, other): (&(u64, f64), &(u64, f64))| one.0 == other.0 && (one.1 - other.1).abs() <= ROUNDING;
        let is_right = expected.len() == self.samples.len() && expected.iter().zip(&self.samples).all(agree);
        (!is_right).then(|| format!("{self:?}\n        must have: {expected:?}\n        source: {source:?}"))
    }
}

/// A source and its destinations at one moment.
#[derive(Debug, Clone)]
pub struct Reading {
    /// All samples of the source.
    pub source: Samples,
    /// A destination may be here twice: with and without `LATEST`.
    pub destinations: Vec<Destination>,
}

impl Reading {
    /// Describes the first destination that differs from the aggregation of the source. No loss excuses that.
    pub fn judge_rules(&self) -> Option<String> {
        if !self.source.is_sorted_by(|one, next| one.0 < next.0) {
            return Some(format!("the source is out of order: {:?}", self.source));
        }
        self.destinations.iter().find_map(|destination| destination.judge(&self.source))
    }
}
