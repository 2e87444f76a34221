//! Reads all series of a gauge at one moment, and judges or records what they show.

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::gauge::Gauge;
use super::{Session, transaction};
use crate::client::is_refusal;
use crate::client::{number, text};
use crate::judge::series::{Destination, Reading, Samples};
use crate::request;
use crate::tally;

/// How the series are read together.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Method {
    Transaction,
    /// TS.MRANGE, with or without `LATEST`.
    Labels {
        is_latest: bool,
    },
}

/// A reading, or the reply that shows no whole gauge.
type Shown = Result<Reading, String>;

/// Reads a gauge at its primary. Returns `None` if the node has not answered.
pub async fn read_newest(session: &mut Session, gauge: &Gauge, method: Method) -> Option<()> {
    let invoked_ns = time::monotonic_ns();
    match read(session, gauge, method).await? {
        Ok(Reading { source, .. }) => {
            tally::reach("the rules of a series were judged at its primary");
            session.recorder.records().history(gauge).see(invoked_ns, time::monotonic_ns(), Ok(source));
        }
        Err(reply) => session.recorder.lose(gauge, invoked_ns, reply),
    }
    Some(())
}

/// Reads a gauge at a node that may lag by any amount, and so may lack it.
pub async fn read_copy(session: &mut Session, gauge: &Gauge, method: Method) -> Option<()> {
    let reading = read(session, gauge, method).await?.ok()?;
    tally::reach("the rules of a series were judged at any node");
    let finding = session.recorder.records().history(gauge).judge_copy(&reading.source);
    finding.into_iter().for_each(|what| session.find(format!("X7: a copy of `{}` {what}", gauge.source())));
    Some(())
}

async fn read(session: &mut Session, gauge: &Gauge, method: Method) -> Option<Shown> {
    let shown = match method {
        Method::Transaction => read_in_transaction(session, gauge).await?,
        Method::Labels { is_latest } => read_by_labels(session, gauge, is_latest).await?,
    };
    if let Some(what) = shown.as_ref().ok().and_then(Reading::judge_rules) {
        session.find(format!("X7: a rule of `{}` has written {what}", gauge.source()));
    }
    Some(shown)
}

async fn read_in_transaction(session: &mut Session, gauge: &Gauge) -> Option<Shown> {
    let mut ranges = vec![request::parse(&format!("TS.RANGE {} - +", gauge.source()))];
    for key in gauge.destinations() {
        ranges.extend(["", "LATEST"].map(|option| request::parse(&format!("TS.RANGE {key} - + {option}"))));
    }
    let Value::Array(replies) = session.exchange(&transaction(&ranges)).await?.pop()? else { return None };
    if replies.iter().any(is_refusal) {
        return None;
    }
    let views = gauge.rules.iter().flat_map(|rule| [(*rule, false), (*rule, true)]).zip(&replies[1..]);
    let destinations =
        views.map(|((rule, is_latest), reply)| Some(Destination { rule, is_latest, samples: samples_in(reply)? }));
    let reading = samples_in(&replies[0]).zip(destinations.collect());
    Some(reading.map(|(source, destinations)| Reading { source, destinations }).ok_or_else(|| format!("{replies:?}")))
}

async fn read_by_labels(session: &mut Session, gauge: &Gauge, is_latest: bool) -> Option<Shown> {
    let (option, invoked_ns) = (if is_latest { "LATEST" } else { "" }, time::monotonic_ns());
    let reply = session.ask(&format!("TS.MRANGE - + {option} FILTER gauge={}", gauge.name)).await?;
    // A slot that moves key by key is read in two groups, and so at two moments.
    if is_refusal(&reply) || session.world.has_open_slot_since(invoked_ns) {
        return None;
    }
    let Value::Array(series) = &reply else {
        session.find(format!("X7: TS.MRANGE is answered with {reply:?}"));
        return None;
    };
    let reading = reading_among(series, gauge, is_latest);
    reading.iter().for_each(|_| tally::reach("the rules of a series were judged in a query by labels"));
    Some(reading.ok_or_else(|| format!("{reply:?}")))
}

/// Each series has its key, its labels and its samples.
fn reading_among(series: &[Value], gauge: &Gauge, is_latest: bool) -> Option<Reading> {
    let samples_of = |series: &Value, key: &str| match series {
        Value::Array(parts) if text(parts.first()?) == key => samples_in(parts.last()?),
        _ => None,
    };
    let ([_, _, source], keys) = (series, gauge.destinations()) else { return None };
    let destination = |at: usize| {
        Some(Destination { rule: gauge.rules[at], is_latest, samples: samples_of(&series[at], &keys[at])? })
    };
    Some(Reading { source: samples_of(source, &gauge.source())?, destinations: vec![destination(0)?, destination(1)?] })
}

fn samples_in(reply: &Value) -> Option<Samples> {
    let sample = |row: &Value| match row {
        Value::Array(pair) => Some((u64::try_from(number(pair.first()?)?).ok()?, text(pair.get(1)?).parse().ok()?)),
        _ => None,
    };
    if let Value::Array(rows) = reply { rows.iter().map(sample).collect() } else { None }
}
