//! The links that rules make between keys.
//!
//! A source names its destinations, and a destination its source. A link is *alive* while both keys have series that name each
//! other. So DEL, expiry, eviction and SET need not know of rules: they leave a dead name in the partner. Readers skip dead
//! names. A write that has looked at its partners drops them, but only if it is recorded, so that every replay does the same.

use crate::context::SeriesContext;
use crate::rule::Output;
use crate::sample::Sample;
use crate::series::{Delivery, Series};
use simurgh_protocol::CommandError;

/// The partners of a series whose links are alive.
#[derive(Debug, Default)]
pub struct Links {
    pub(crate) source: Option<Box<[u8]>>,
    /// Sorted.
    pub(crate) destinations: Vec<Box<[u8]>>,
}

impl Links {
    /// Reaches the partners of a key, and checks them. A key without a series has none.
    pub fn of(cx: &mut dyn SeriesContext, key: &[u8]) -> Result<Self, CommandError> {
        let mut links = Self::named_by(cx, key);
        cx.reach(&links.partners())?;
        links.source.take_if(|source| cx.peek(source, |series| series.rule_to(key).is_some()) != Some(true));
        links.destinations.retain(|name| cx.peek(name, |series| series.source.as_deref() == Some(key)) == Some(true));
        links.destinations.sort_unstable();
        Ok(links)
    }

    fn named_by(cx: &mut dyn SeriesContext, key: &[u8]) -> Self {
        let destinations = |series: &Series| series.rules.iter().map(|rule| rule.destination.clone()).collect();
        let named = cx.peek(key, |series| Self { source: series.source.clone(), destinations: destinations(series) });
        let mut links = named.unwrap_or_default();
        let is_possible = |partner: &[u8]| partner != key && cx.may_link(key, partner);
        links.source.take_if(|source| !is_possible(source));
        links.destinations.retain(|destination| is_possible(destination));
        links
    }

    fn partners(&self) -> Vec<Box<[u8]>> {
        self.destinations.iter().chain(&self.source).cloned().collect()
    }

    pub(crate) fn has_destination(&self, name: &[u8]) -> bool {
        self.destinations.binary_search_by(|known| (**known).cmp(name)).is_ok()
    }

    /// Drops the dead names from the series that these are the links of.
    pub(crate) fn prune(&self, series: &mut Series) {
        series.source.take_if(|_| self.source.is_none());
        series.rules.retain(|rule| self.has_destination(&rule.destination));
    }

    /// Tells the partners of the series `from` that RENAME has just made it `to`. A partner that had that key is gone.
    pub fn follow_rename(mut self, cx: &mut dyn SeriesContext, from: &[u8], to: &[u8]) -> Result<(), CommandError> {
        self.source.take_if(|source| **source == *to);
        self.destinations.retain(|destination| **destination != *to);
        edit(cx, to, &mut |series| self.prune(series))?;
        for destination in &self.destinations {
            edit(cx, destination, &mut |series| series.source = Some(to.into()))?;
        }
        let Some(source) = &self.source else { return Ok(()) };
        edit(cx, source, &mut |series| {
            series.rules.retain(|rule| *rule.destination != *to);
            let renamed = series.rules.iter_mut().filter(|rule| *rule.destination == *from);
            renamed.for_each(|rule| rule.destination = to.into());
        })
    }
}

/// Changes a series, and notes that.
pub(crate) fn edit(
    cx: &mut dyn SeriesContext,
    key: &[u8],
    change: &mut dyn FnMut(&mut Series),
) -> Result<(), CommandError> {
    cx.change(key, |series| {
        change(series);
        Ok(())
    })?;
    cx.changed(key);
    Ok(())
}

/// Reaches the partners of all these keys, for a command that makes several changes.
pub(crate) fn reach_all(cx: &mut dyn SeriesContext, keys: &mut dyn Iterator<Item = &[u8]>) -> Result<(), CommandError> {
    let mut linked = Vec::from_iter(keys.filter(|key| cx.peek(key, Series::has_links) == Some(true)));
    linked.sort_unstable();
    linked.dedup();
    let partners = Vec::from_iter(linked.into_iter().flat_map(|key| Links::named_by(cx, key).partners()));
    if partners.is_empty() { Ok(()) } else { cx.reach(&partners) }
}

/// Applies the outputs of rules whose links have been checked.
pub(crate) fn deliver(cx: &mut dyn SeriesContext, deliveries: Vec<Delivery>) -> Result<(), CommandError> {
    for (key, outputs) in deliveries {
        let receive = |series: &mut Series| outputs.iter().filter(|output| series.receive(**output)).count();
        if cx.change(&key, |series| Ok(receive(series)))? > 0 {
            cx.changed(&key);
            cx.notify(if matches!(outputs[..], [Output::Put(_)]) { "ts.add:dest" } else { "ts.del" }, &key);
        }
    }
    Ok(())
}

/// What LATEST adds to a destination: the open bucket of its source's rule.
pub fn open_sample(cx: &mut dyn SeriesContext, key: &[u8]) -> Result<Option<Sample>, CommandError> {
    let Some(source) = Links::named_by(cx, key).source else { return Ok(None) };
    cx.reach(std::slice::from_ref(&source))?;
    let open = cx.peek(&source, |series| series.rule_to(key)?.open_sample(&series.samples)).flatten();
    let last = cx.peek(key, |series| series.samples.last()).flatten();
    Ok(open.filter(|open| last.is_none_or(|last| open.time > last.time)))
}
