//! With a storage engine: the pages that a request needs of a series' history.
//!
//! The `touch` functions run within a plan, where a lookup notes a missing page and finds nothing. They run again when it has arrived.

use crate::aggregation::Aggregator;
use crate::commands::TailRead;
use crate::context::SeriesContext;
use crate::links::Links;
use crate::range::{RangeParser, parse_bounds};
use crate::rule::Rule;
use crate::sample::{Sample, TIME_MAX, parse_time};
use crate::series::Series;
use simurgh_protocol::command::DataCommand;
use simurgh_protocol::{Args, CommandError};

/// The times that a write changes.
#[derive(Clone, Copy)]
pub(crate) enum Span {
    Sample(u64),
    Removal(u64, u64),
}

impl Series {
    /// Whether a sample at this time needs no page, here or for a rule.
    #[inline]
    pub(crate) fn takes_without_pages(&self, time: u64) -> bool {
        self.samples.history().is_none() || self.is_in_order(time)
    }

    /// Whether the sample is the latest, so that rules need no other.
    fn is_in_order(&self, time: u64) -> bool {
        self.is_append(time) && self.rules.iter().all(|rule| rule.open.is_none_or(|open| time >= open.bucket.start))
    }

    /// A time in each bucket that the rule may compute again, or change in its destination.
    fn times_for(&self, rule: &Rule, span: Span) -> Vec<u64> {
        let (open, last) = (rule.open.map(|open| open.bucket.start), self.samples.last().map(|last| last.time));
        let (from, to) = match span {
            Span::Sample(time) if self.is_in_order(time) => return Vec::from_iter(open),
            Span::Sample(time) => (time, time),
            Span::Removal(from, to) => (from, to),
        };
        let mut times = vec![from, to];
        if open.into_iter().chain(last).any(|latest| rule.grid.bucket(latest).start <= to) {
            let end = from.checked_sub(1).filter(|_| matches!(span, Span::Removal(..)));
            let before = end.and_then(|end| self.samples.backward(0, end).next());
            times.extend([open, last, before.map(|before| before.time)].into_iter().flatten());
        }
        times
    }

    pub(crate) fn touch_change(&self, span: Span) {
        let samples = &self.samples;
        match span {
            Span::Sample(time) if self.takes_without_pages(time) => return,
            Span::Sample(time) => samples.touch(time, time),
            Span::Removal(from, to) => samples.touch_removal(from, to),
        }
        for rule in &self.rules {
            for bucket in self.times_for(rule, span).into_iter().map(|time| rule.grid.bucket(time)) {
                samples.touch(bucket.start, bucket.end - 1);
                if rule.aggregator == Aggregator::Twa {
                    let is_number = |sample: Sample| !sample.value.is_nan();
                    samples.backward(0, bucket.start.saturating_sub(1)).any(is_number);
                    samples.forward(bucket.end, TIME_MAX).any(is_number);
                }
            }
        }
    }

    /// Within a plan, asks for the pages that a request will use of this series, which is its argument `word`. That only spares the
    /// handler the wait for the disk. The request may be invalid.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the other commands use few pages or none")]
    pub fn touch_request(&self, command: DataCommand, args: &Args<'_>, word: usize) -> Option<()> {
        match command {
            DataCommand::TsAdd | DataCommand::TsMadd => {
                self.touch_change(Span::Sample(parse_time(args.get(word + 1)?)?))
            }
            DataCommand::TsDel => {
                self.touch_change(parse_bounds(args, 2).map(|(from, to)| Span::Removal(from, to)).ok()?)
            }
            DataCommand::TsRange | DataCommand::TsRevrange => {
                RangeParser::parse(args, command == DataCommand::TsRevrange).ok()?.touch(&self.samples, 1);
            }
            DataCommand::TsNrange | DataCommand::TsNrevrange => {
                let (query, lists) = RangeParser::parse_joined(args, command == DataCommand::TsNrevrange).ok()?;
                query.touch(&self.samples, lists.len());
            }
            DataCommand::TsRead => TailRead::parse(args).ok()?.touch(self),
            _ => {}
        }
        Some(())
    }
}

/// Brings the pages into memory that a write needs of its series, and of the destinations among its `links`.
pub(crate) fn load_change(
    cx: &mut dyn SeriesContext,
    key: &[u8],
    links: Option<&Links>,
    span: Span,
) -> Result<(), CommandError> {
    if !cx.has_pages() {
        return Ok(());
    }
    cx.load_pages(key, &|series| series.touch_change(span))?;
    for destination in links.iter().flat_map(|links| &links.destinations) {
        let changes = cx.peek(key, |series| {
            let rule = series.rule_to(destination)?;
            let starts = series.times_for(rule, span).into_iter().map(|time| rule.grid.bucket(time).start);
            let only_closes = matches!(span, Span::Sample(time) if series.is_in_order(time));
            Some(Vec::from_iter(starts.map(|at| if only_closes { Span::Sample(at) } else { Span::Removal(at, at) })))
        });
        let changes = changes.flatten().unwrap_or_default();
        cx.load_pages(destination, &|series| changes.iter().for_each(|change| series.touch_change(*change)))?;
    }
    Ok(())
}
