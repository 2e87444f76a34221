//! Prometheus's text format.

use simurgh_store::stats::durations::DurationHistogram;
use std::fmt::{Display, Write as _};

type Labels<'a> = &'a [(&'a str, &'a str)];

/// A page under construction. Samples belong to the metric that was begun last.
#[derive(Default)]
pub(super) struct Exposition {
    text: String,
    name: &'static str,
}

pub(super) fn seconds(nanos: u64) -> f64 {
    nanos as f64 / 1e9
}

impl Exposition {
    pub fn begin(&mut self, kind: &str, name: &'static str, help: impl Display) -> &mut Self {
        let _ = writeln!(self.text, "# HELP {name} {help}\n# TYPE {name} {kind}");
        self.name = name;
        self
    }

    pub fn gauge(&mut self, name: &'static str, help: &str) -> &mut Self {
        self.begin("gauge", name, help)
    }

    pub fn counter(&mut self, name: &'static str, help: &str) -> &mut Self {
        self.begin("counter", name, help)
    }

    pub fn histogram(&mut self, name: &'static str, help: &str) -> &mut Self {
        self.begin("histogram", name, help)
    }

    pub fn value(&mut self, value: impl Display) {
        self.line("", &[], value);
    }

    pub fn labelled(&mut self, labels: Labels<'_>, value: impl Display) {
        self.line("", labels, value);
    }

    /// One sample for each value of a label.
    pub fn by(&mut self, label: &str, samples: impl IntoIterator<Item = (impl AsRef<str>, impl Display)>) {
        samples.into_iter().for_each(|(name, value)| self.labelled(&[(label, name.as_ref())], value));
    }

    /// The last two lines of a summary or histogram.
    pub fn totals(&mut self, labels: Labels<'_>, sum: impl Display, count: u64) {
        self.line("_sum", labels, sum);
        self.line("_count", labels, count);
    }

    /// A histogram from upper bounds with cumulative counts. The last bucket has no bound.
    pub fn buckets(&mut self, labels: Labels<'_>, buckets: &[(impl Display, u64)], sum: impl Display) {
        let Some(((_, total), bounded)) = buckets.split_last() else { return };
        for (bound, count) in bounded {
            self.line("_bucket", &[labels, &[("le", &bound.to_string())]].concat(), count);
        }
        self.line("_bucket", &[labels, &[("le", "+Inf")]].concat(), total);
        self.totals(labels, sum, *total);
    }

    pub fn durations(&mut self, labels: Labels<'_>, histogram: &DurationHistogram) {
        let buckets = histogram.cumulative().map(|(bound_ns, count)| (seconds(bound_ns), count));
        self.buckets(labels, &buckets, seconds(histogram.sum_ns()));
    }

    fn line(&mut self, suffix: &str, labels: Labels<'_>, value: impl Display) {
        self.text.extend([self.name, suffix]);
        for (index, (name, text)) in labels.iter().enumerate() {
            self.text.extend([if index == 0 { "{" } else { "," }, name, "=\""]);
            text.chars().for_each(|character| match character {
                '\\' | '"' => self.text.extend(['\\', character]),
                '\n' => self.text.push_str("\\n"),
                // Prometheus refuses a NUL. No error code has a blank, so different codes stay different.
                _ if character.is_control() => self.text += &format!(" {:02x} ", u32::from(character)),
                _ => self.text.push(character),
            });
            self.text.push('"');
        }
        let _ = writeln!(self.text, "{} {value}", if labels.is_empty() { "" } else { "}" });
    }

    pub fn into_bytes(self) -> Vec<u8> {
        self.text.into_bytes()
    }
}
