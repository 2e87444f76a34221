//! The samples of a series that pass FILTER_BY_TS and FILTER_BY_VALUE.

use crate::sample::{Sample, TIME_MAX};
use crate::samples::Samples;

#[derive(Clone, Debug, Default)]
pub(super) struct SampleFilter {
    /// Sorted. Empty for any time.
    pub times: Vec<u64>,
    /// The lowest and the highest value.
    pub values: Option<(f64, f64)>,
}

impl SampleFilter {
    pub fn passes_all(&self) -> bool {
        self.times.is_empty() && self.values.is_none()
    }

    #[inline]
    fn passes(&self, sample: &Sample) -> bool {
        self.values.is_none_or(|(min, max)| (min..=max).contains(&sample.value))
            && (self.times.is_empty() || self.times.binary_search(&sample.time).is_ok())
    }

    pub fn narrow(&self, from: u64, to: u64) -> (u64, u64) {
        (from.max(self.times.first().copied().unwrap_or(0)), to.min(self.times.last().copied().unwrap_or(TIME_MAX)))
    }
}

#[derive(Clone, Copy)]
pub(super) struct Scan<'a> {
    pub samples: &'a Samples,
    pub filter: &'a SampleFilter,
}

impl<'a> Scan<'a> {
    pub fn forward(self, from: u64, to: u64) -> impl Iterator<Item = Sample> + 'a {
        let (from, to) = self.filter.narrow(from, to);
        self.samples.forward(from, to).filter(move |sample| self.filter.passes(sample))
    }

    pub fn backward(self, from: u64, to: u64) -> impl Iterator<Item = Sample> + 'a {
        let (from, to) = self.filter.narrow(from, to);
        self.samples.backward(from, to).filter(move |sample| self.filter.passes(sample))
    }
}
