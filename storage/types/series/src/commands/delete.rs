//! TS.DEL, which also corrects the destinations of its series.

use crate::context::SeriesContext;
use crate::links::{Links, deliver};
use crate::needs::{Span, load_change};
use crate::range::parse_bounds;
use crate::redis_rules::{self, Change, revived, revives_by_removal};
use crate::rule::Output;
use crate::series::Series;
use simurgh_protocol::{Args, CommandError};

const BEYOND_RETENTION: CommandError = CommandError::Text(
    "ERR TSDB: When a series has compactions, deleting samples or compaction buckets beyond the series retention period is not \
     possible",
);

/// `TS.DEL key from to`: the number of removed samples. Destinations follow.
pub fn del(cx: &mut dyn SeriesContext, args: &Args<'_>) -> Result<(), CommandError> {
    let (key, (from, to)) = (args.at(1), parse_bounds(args, 2)?);
    let has_rules = cx.peek(key, |series| !series.rules.is_empty()) == Some(true);
    let links = has_rules.then(|| Links::of(cx, key)).transpose()?;
    load_change(cx, key, links.as_ref(), Span::Removal(from, to))?;
    let is_marked = cx.first_run_by().is_some();
    let is_from_redis = is_marked && links.as_ref().is_some_and(|it| !it.destinations.is_empty());
    let doubt = if is_marked { doubt(cx, key, (from, to), links.as_ref())? } else { None };
    let doubt = cx.defer(doubt)?;
    let (count, deliveries) = cx.change(key, |series| {
        if let Some(links) = &links {
            check_retention(series, links, from)?;
            if is_from_redis || series.samples.forward(from, to).next().is_some() {
                links.prune(series);
            }
        }
        Ok(if is_from_redis { redis_rules::remove(series, from, to) } else { series.remove(from, to) })
    })?;
    if count > 0 || is_from_redis {
        deliver(cx, deliveries)?;
        cx.changed(key);
        cx.notify("ts.del", key);
    }
    doubt.map_or(Ok(()), Err)?;
    cx.reply().count(count);
    Ok(())
}

/// The error of a removal that Redis has made first, if its result is in doubt.
fn doubt(
    cx: &mut dyn SeriesContext,
    key: &[u8],
    (from, to): (u64, u64),
    links: Option<&Links>,
) -> Result<Option<CommandError>, CommandError> {
    if cx.peek(key, |series| revives_by_removal(series, from, to)) == Some(true) {
        return Ok(Some(revived(key)));
    }
    let Some(links) = links else { return Ok(None) };
    let deliveries = cx.peek(key, |series| redis_rules::remove(&mut series.clone(), from, to).1).unwrap_or_default();
    for (destination, outputs) in deliveries.iter().filter(|(name, _)| links.has_destination(name)) {
        let Some(&Output::Remove(from, to)) = outputs.first() else { continue };
        if cx.peek(destination, |series| revives_by_removal(series, from, to)) == Some(true) {
            return Ok(Some(revived(destination)));
        }
    }
    cx.doubt(key, Change::Remove(from, to))
}

/// A bucket that has lost samples to the retention cannot be computed again.
fn check_retention(series: &Series, links: &Links, from: u64) -> Result<(), CommandError> {
    let mut rules = series.rules.iter().filter(|rule| links.has_destination(&rule.destination));
    if rules.any(|rule| rule.grid.bucket(from).start < series.samples.floor()) { Err(BEYOND_RETENTION) } else { Ok(()) }
}
