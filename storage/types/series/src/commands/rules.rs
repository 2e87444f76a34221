//! TS.CREATERULE and TS.DELETERULE.

use crate::aggregation::{Grid, parse_duration};
use crate::context::SeriesContext;
use crate::links::{Links, edit, reach_all};
use crate::range::parse_aggregators;
use crate::rule::Rule;
use crate::sample::parse_time;
use simurgh_protocol::{Args, CommandError};

/// Each sample visits all rules of its series.
const RULES_MAX: usize = 1024;

fn refuse_if(condition: bool, text: &'static str) -> Result<(), CommandError> {
    if condition { Err(CommandError::Text(text)) } else { Ok(()) }
}

fn parse_rule(args: &Args<'_>) -> Result<Rule, CommandError> {
    if args.len() > 7 || !args.is(3, "AGGREGATION") {
        return Err(CommandError::WrongArity("ts.createrule"));
    }
    let duration = parse_duration(args.at(5))?;
    let [aggregator] = parse_aggregators(args.at(4))?[..] else {
        return Err(CommandError::Text("ERR TSDB: CREATERULE requires exactly one aggregation type"));
    };
    let alignment = args.get(6).map_or(Some(0), parse_time);
    let alignment = alignment.ok_or(CommandError::Text("ERR TSDB: Couldn't parse alignTimestamp"))?;
    Ok(Rule::new(args.at(2).into(), aggregator, Grid { duration, alignment }))
}

/// The links of a series that must exist.
fn links_of(cx: &mut dyn SeriesContext, key: &[u8]) -> Result<Links, CommandError> {
    if cx.peek(key, |_| ()).is_none() {
        cx.change(key, |_| Ok(()))?;
    }
    Links::of(cx, key)
}

/// `TS.CREATERULE source destination AGGREGATION aggregator duration [alignment]`. It applies to later samples.
pub fn createrule(cx: &mut dyn SeriesContext, args: &Args<'_>) -> Result<(), CommandError> {
    let (source, destination, rule) = (args.at(1), args.at(2), parse_rule(args)?);
    refuse_if(source == destination, "ERR TSDB: the source key and destination key should be different")?;
    refuse_if(!cx.may_link(source, destination), "CROSSSLOT Keys in request don't hash to the same slot")?;
    reach_all(cx, &mut [source, destination].into_iter())?;
    let of_source = links_of(cx, source)?;
    refuse_if(of_source.source.is_some(), "ERR TSDB: the source key already has a source rule")?;
    let of_destination = links_of(cx, destination)?;
    refuse_if(!of_destination.destinations.is_empty(), "ERR TSDB: the destination key already has a dst rule")?;
    refuse_if(of_destination.source.is_some(), "ERR TSDB: the destination key already has a src rule")?;
    let is_full = of_source.destinations.len() >= RULES_MAX && cx.client_limits().is_some();
    refuse_if(is_full, "ERR TSDB: a series has at most 1024 rules")?;
    edit(cx, source, &mut |series| {
        of_source.prune(series);
        series.rules.reserve_exact(1);
        series.rules.push(rule.clone());
    })?;
    edit(cx, destination, &mut |series| (series.source, series.rules) = (Some(source.into()), Vec::new()))?;
    cx.notify("ts.createrule:src", source);
    cx.notify("ts.createrule:dest", destination);
    cx.reply().ok();
    Ok(())
}

/// `TS.DELETERULE source destination`. The destination keeps its samples.
pub fn deleterule(cx: &mut dyn SeriesContext, args: &Args<'_>) -> Result<(), CommandError> {
    let (source, destination) = (args.at(1), args.at(2));
    let mut links = links_of(cx, source)?;
    refuse_if(!links.has_destination(destination), "ERR TSDB: compaction rule does not exist")?;
    links.destinations.retain(|name| **name != *destination);
    edit(cx, source, &mut |series| links.prune(series))?;
    edit(cx, destination, &mut |series| series.source = None)?;
    cx.notify("ts.deleterule:src", source);
    cx.notify("ts.deleterule:dest", destination);
    cx.reply().ok();
    Ok(())
}
