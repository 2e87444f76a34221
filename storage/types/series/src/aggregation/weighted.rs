//! The time-weighted average: the area under the straight lines between samples, divided by the time that they cover.

use super::Bucket;
use crate::sample::Sample;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Weighted {
    pub area: f64,
    /// The latest sample. While `count` is 0, the one before the bucket.
    pub previous: Sample,
    pub bucket: Bucket,
    /// Where the area begins.
    pub first_time: u64,
    /// A sample precedes the bucket, so the area begins with the bucket.
    pub has_before: bool,
    pub count: u64,
}

fn distance(from: u64, to: u64) -> f64 {
    (i128::from(to) - i128::from(from)) as f64
}

/// The point at `time` on the line through two samples.
fn interpolate(left: Sample, right: Sample, time: u64) -> Sample {
    let rise = distance(left.time, time) * (right.value - left.value);
    Sample { time, value: left.value + rise / distance(left.time, right.time) }
}

fn area(left: Sample, right: Sample) -> f64 {
    (left.value + right.value) * distance(left.time, right.time) / 2.0
}

/// The average of an empty bucket between two samples.
pub(crate) fn mean_between(before: Sample, after: Sample, bucket: Bucket) -> f64 {
    (interpolate(before, after, bucket.start).value + interpolate(before, after, bucket.end).value) / 2.0
}

impl Weighted {
    pub fn new(bucket: Bucket, before: Option<Sample>) -> Self {
        let previous = before.unwrap_or_default();
        Self { area: 0.0, previous, bucket, first_time: bucket.start, has_before: before.is_some(), count: 0 }
    }

    pub fn add(&mut self, sample: Sample) {
        if self.count > 0 {
            self.area += area(self.previous, sample);
        } else if self.has_before {
            self.area += area(interpolate(self.previous, sample, self.bucket.start), sample);
        } else {
            self.first_time = sample.time;
        }
        (self.previous, self.count) = (sample, self.count.saturating_add(1));
    }

    /// With a sample `after` the bucket, the area reaches to the bucket's end.
    pub fn mean(&self, after: Option<Sample>) -> f64 {
        let end = after.map(|after| interpolate(self.previous, after, self.bucket.end));
        let last_time = end.unwrap_or(self.previous).time;
        if last_time == self.first_time {
            return self.previous.value;
        }
        (self.area + end.map_or(0.0, |end| area(self.previous, end))) / distance(self.first_time, last_time)
    }
}
