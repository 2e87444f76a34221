//! The value of a key: samples, settings, labels, and the names of the series that rules link it with.

use crate::aggregation::Accumulator;
use crate::history::History;
use crate::labels::Labels;
use crate::rule::{Output, Rule};
use crate::sample::{Sample, with_one_nan};
use crate::samples::Samples;
use crate::settings::{DuplicatePolicy, Settings};
use simurgh_extension::{ChunkTree, size_class};
use simurgh_protocol::CommandError;

/// A time series.
#[derive(Clone, Debug)]
pub struct Series {
    pub(crate) samples: Samples,
    pub(crate) settings: Settings,
    pub(crate) rules: Vec<Rule>,
    /// The series whose rule writes this one.
    pub(crate) source: Option<Box<[u8]>>,
    pub(crate) labels: Labels,
    /// Its key, which Redis expects in the stored form.
    pub(crate) name: Box<[u8]>,
}

/// What the destination of one rule must get.
pub(crate) type Delivery = (Box<[u8]>, Vec<Output>);

impl Series {
    pub(crate) fn new(key: &[u8], settings: Settings, labels: Labels) -> Self {
        Self { samples: Samples::default(), settings, rules: Vec::new(), source: None, labels, name: key.into() }
    }

    /// Its labels.
    pub fn labels(&self) -> &Labels {
        &self.labels
    }

    /// Gives a series that was stored without a duplicate policy the one of this name.
    pub fn settle_policy(&mut self, name: &str) {
        if self.settings.policy == DuplicatePolicy::Unset {
            self.settings.policy = DuplicatePolicy::named(name.as_bytes()).unwrap_or(DuplicatePolicy::Block);
        }
    }

    /// Tells the series its key, when it gets another.
    pub fn set_name(&mut self, key: &[u8]) {
        self.name = key.into();
    }

    /// Whether it names another series as its source or as a destination.
    pub fn has_links(&self) -> bool {
        self.source.is_some() || !self.rules.is_empty()
    }

    /// Forgets its source and its rules.
    pub fn drop_links(&mut self) {
        (self.source, self.rules) = (None, Vec::new());
    }

    /// The key that it names as its source.
    pub fn named_source(&self) -> Option<&[u8]> {
        self.source.as_deref()
    }

    /// The keys that its rules name.
    pub fn named_destinations(&self) -> impl Iterator<Item = &[u8]> {
        self.rules.iter().map(|rule| &*rule.destination)
    }

    /// The memory of the chunks that [`Series::page`] would move.
    pub fn closed_bytes(&self) -> usize {
        self.samples.closed_bytes()
    }

    /// From here on it keeps its closed chunks in this tree, which is empty.
    pub fn page(&mut self, tree: Box<dyn ChunkTree>) {
        self.samples.set_history(History::new(tree, 0));
        self.samples.tidy();
    }

    pub(crate) fn rule_to(&self, destination: &[u8]) -> Option<&Rule> {
        self.rules.iter().find(|rule| *rule.destination == *destination)
    }

    pub(crate) fn memory(&self) -> usize {
        let destinations = self.rules.iter().map(|rule| &rule.destination);
        let names: usize = destinations.chain(&self.source).map(|name| size_class(name.len())).sum();
        let own = size_class(size_of::<Self>()) + size_class(self.name.len());
        let unplaced = self.rules.iter().filter(|rule| rule.unplaced.is_some()).count();
        let own = own + unplaced * size_class(size_of::<Accumulator>());
        own + names + size_class(self.rules.capacity() * size_of::<Rule>()) + self.labels.bytes() + self.samples.bytes()
    }

    pub(crate) fn is_append(&self, time: u64) -> bool {
        self.samples.last().is_none_or(|last| time > last.time)
    }

    /// Whether IGNORE covers the sample. That counts only if no rule writes this series.
    #[inline]
    pub(crate) fn ignores(&self, sample: Sample, policy: DuplicatePolicy) -> bool {
        self.samples.last().is_some_and(|last| self.settings.ignores(last, sample, policy))
    }

    /// Whether adding the sample depends on a linked series, or changes one.
    #[inline]
    pub(crate) fn needs_partners(&self, sample: Sample, policy: DuplicatePolicy) -> bool {
        (self.source.is_some() && self.ignores(sample, policy))
            || self.rules.iter().any(|rule| rule.reaches_destination(sample.time, self.is_append(sample.time)))
    }

    /// The sample that adding this one would store. `None` if an equal one is there, and no rule could learn of it.
    #[inline]
    pub(crate) fn resolve(&self, sample: Sample, policy: DuplicatePolicy) -> Result<Option<Sample>, CommandError> {
        if sample.time < self.samples.floor() {
            return Err(CommandError::Text("ERR TSDB: Timestamp is older than retention"));
        }
        let old = self.samples.value_at(sample.time);
        let value = with_one_nan(old.map_or(Ok(sample.value), |old| policy.resolve(old, sample.value))?);
        let has_effect = old.map(f64::to_bits) != Some(value.to_bits()) || !self.rules.is_empty();
        Ok(has_effect.then_some(Sample { value, ..sample }))
    }

    /// Stores a [resolved](Series::resolve) sample.
    #[inline]
    pub(crate) fn put(&mut self, sample: Sample) -> Vec<Delivery> {
        let is_append = self.is_append(sample.time);
        self.samples.put(sample, &self.settings);
        let follow = |rule: &mut Rule| {
            rule.follow(sample, is_append, &self.samples).map(|output| (rule.destination.clone(), vec![output]))
        };
        self.rules.iter_mut().filter_map(follow).collect()
    }

    /// Removes the samples from `from` to `to`. Also returns their number.
    pub(crate) fn remove(&mut self, from: u64, to: u64) -> (usize, Vec<Delivery>) {
        let last_time = self.samples.last().map_or(0, |last| last.time);
        let count = self.samples.remove(from, to, &self.settings);
        let follow =
            |rule: &mut Rule| (rule.destination.clone(), rule.follow_removal((from, to), last_time, &self.samples));
        (count, self.rules.iter_mut().filter(|_| count > 0).map(follow).collect())
    }

    /// Takes a change from its source's rule. Returns whether that has changed anything.
    pub(crate) fn receive(&mut self, output: Output) -> bool {
        match output {
            Output::Put(sample) if sample.time < self.samples.floor() => {
                self.samples.put(sample, &self.settings);
                false
            }
            Output::Put(sample) => {
                let resolved = self.resolve(sample, DuplicatePolicy::Last).unwrap_or(None);
                resolved.inspect(|sample| self.samples.put(*sample, &self.settings)).is_some()
            }
            Output::Remove(from, to) => self.samples.remove(from, to, &self.settings) > 0,
        }
    }

    pub(crate) fn alter(&mut self, settings: Settings) {
        if settings.retention != self.settings.retention {
            self.samples.move_floor(&settings);
        }
        self.settings = settings;
    }
}
