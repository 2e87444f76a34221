//! The last five minutes of the plots, so that a page does not open with empty ones.
//!
//! The HTTP thread reads counters that requests keep anyway, and holds no shard. The figures are those of `page/client/rates.js`.

use crate::http::HttpServer;
use simurgh_kernel::lock::Lock;
use simurgh_kernel::{process, time};
use simurgh_log::Promise;
use simurgh_node::Node;
use simurgh_protocol::command::CommandSpec;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

const PERIOD: Duration = Duration::from_secs(2);
const POINTS_MAX: usize = 150;
/// The console's own polling would dominate the plots of a quiet server.
const POLLING: [&str; 2] = ["info", "latency|histogram"];

/// The newest points, oldest first.
#[derive(Default)]
pub(in crate::http) struct History(Lock<VecDeque<Point>>);

impl History {
    fn add(&self, point: Point) {
        let mut points = self.0.lock();
        if points.len() == POINTS_MAX {
            points.pop_front();
        }
        points.push_back(point);
    }

    /// One line for each point. A line has an age and no time, because the browser's clock may differ from the server's.
    pub(super) fn lines(&self, now_ns: u64) -> String {
        let points = self.0.lock();
        points.iter().map(|point| point.line(now_ns)).collect()
    }
}

/// Adds a point to the server's history in every period.
pub(in crate::http) async fn record_history(server: Arc<HttpServer>) {
    let mut before = Reading::take(&server.node, &Reading::default());
    loop {
        time::sleep(PERIOD).await;
        let after = Reading::take(&server.node, &before);
        if let Some(point) = Point::between(&before, &after) {
            server.history.add(point);
        }
        before = after;
    }
}

/// The totals of one command.
#[derive(Clone, Default)]
struct CommandReading {
    calls: u64,
    nanos: u64,
    /// Bounds in microseconds, each with the number of calls up to it.
    histogram: Vec<(u64, u64)>,
}

/// The server's counters at one time.
#[derive(Default)]
struct Reading {
    at_ns: u64,
    commands: BTreeMap<&'static str, CommandReading>,
    errors: u64,
    input_bytes: u64,
    output_bytes: u64,
    used_bytes: u64,
    resident_bytes: u64,
    unsynced_bytes: u64,
}

impl Reading {
    /// Adding up a histogram is the costly part, so a command that has not run keeps the one from `before`.
    fn take(node: &Node, before: &Self) -> Self {
        let (stats, store) = (node.stats(), node.store());
        let histogram = |spec: &CommandSpec, calls| match (before.commands.get(spec.name), spec.command) {
            (Some(known), _) if known.calls == calls => known.histogram.clone(),
            (_, Some(command)) => stats.commands.histogram(command).1.doublings(),
            (_, None) => Vec::new(),
        };
        let called = stats.commands.commands().into_iter().filter(|(spec, _)| !POLLING.contains(&spec.name));
        let commands = called.map(|(spec, count)| {
            let histogram = histogram(spec, count.calls);
            (spec.name, CommandReading { calls: count.calls, nanos: count.nanos, histogram })
        });
        let is_logged = node.configuration().current().config.append_only;
        Self {
            at_ns: time::monotonic_ns(),
            commands: commands.collect(),
            errors: stats.total_error_replies.get(),
            input_bytes: stats.total_net_input_bytes.get(),
            output_bytes: stats.total_net_output_bytes.get(),
            used_bytes: store.memory().allocated_bytes().unwrap_or_else(|| store.memory().used()) as u64,
            resident_bytes: process::resident_bytes(),
            unsynced_bytes: if is_logged {
                store.log().stream().end.saturating_sub(store.log().kept(Promise::Synced))
            } else {
                0
            },
        }
    }

    fn total(&self, of: fn(&CommandReading) -> u64) -> u64 {
        self.commands.values().map(of).fold(0, u64::saturating_add)
    }

    /// The histogram of all commands together.
    fn histogram(&self) -> BTreeMap<u64, u64> {
        let mut merged = BTreeMap::new();
        for &(bound, calls) in self.commands.values().flat_map(|command| &command.histogram) {
            *merged.entry(bound).or_insert(0) += calls;
        }
        merged
    }
}

/// The figures of one period. Rates are per second, and NaN marks a figure that is not known.
#[derive(Clone, Copy, Debug)]
struct Point {
    at_ns: u64,
    commands: f64,
    errors: f64,
    mean_micros: f64,
    p99_micros: f64,
    input_bytes: f64,
    output_bytes: f64,
    used_bytes: u64,
    resident_bytes: u64,
    unsynced_bytes: u64,
}

impl Point {
    /// Returns `None` if CONFIG RESETSTAT lies between the readings.
    fn between(before: &Reading, after: &Reading) -> Option<Self> {
        let seconds = after.at_ns.checked_sub(before.at_ns).filter(|&nanos| nanos > 0)? as f64 / 1e9;
        let growth = |of: fn(&Reading) -> u64| of(after).checked_sub(of(before)).map(|amount| amount as f64);
        let calls = growth(|reading| reading.total(|command| command.calls))?;
        let nanos = growth(|reading| reading.total(|command| command.nanos))?;
        Some(Self {
            at_ns: after.at_ns,
            commands: calls / seconds,
            errors: growth(|reading| reading.errors)? / seconds,
            mean_micros: if calls > 0.0 { nanos / 1e3 / calls } else { f64::NAN },
            p99_micros: p99_micros(before, after).map_or(f64::NAN, |bound| bound as f64),
            input_bytes: growth(|reading| reading.input_bytes)? / seconds,
            output_bytes: growth(|reading| reading.output_bytes)? / seconds,
            used_bytes: after.used_bytes,
            resident_bytes: after.resident_bytes,
            unsynced_bytes: after.unsynced_bytes,
        })
    }

    fn line(&self, now_ns: u64) -> String {
        format!(
            "age_ms={},commands={:.1},errors={:.1},mean={:.2},p99={},input={:.0},output={:.0},used={},resident={},unsynced={}\n",
            now_ns.saturating_sub(self.at_ns) / 1_000_000,
            self.commands,
            self.errors,
            self.mean_micros,
            self.p99_micros,
            self.input_bytes,
            self.output_bytes,
            self.used_bytes,
            self.resident_bytes,
            self.unsynced_bytes,
        )
    }
}

/// The lowest bound that 99% of the calls between the readings kept. Returns `None` if no call was timed.
fn p99_micros(before: &Reading, after: &Reading) -> Option<u64> {
    let earlier = before.histogram();
    let since = |(bound, calls): (u64, u64)| (bound, calls.saturating_sub(earlier.get(&bound).copied().unwrap_or(0)));
    let added: Vec<_> = after.histogram().into_iter().map(since).collect();
    let total = added.last().map(|(_, calls)| *calls).filter(|&calls| calls > 0)?;
    added.into_iter().find(|(_, calls)| *calls >= total - total / 100).map(|(bound, _)| bound)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reading(seconds: u64, micros: u64, calls_by_bound: [u64; 3]) -> Reading {
        let histogram = [2, 16, 512].into_iter().zip(calls_by_bound).collect();
        let get = CommandReading { calls: calls_by_bound[2], nanos: micros * 1000, histogram };
        Reading { at_ns: seconds * 1_000_000_000, commands: BTreeMap::from([("get", get)]), ..Reading::default() }
    }

    #[test]
    fn a_point_covers_only_its_period_and_none_spans_a_reset() {
        let (before, after) = (reading(1, 9000, [0, 0, 50]), reading(3, 9600, [190, 199, 250]));
        let line = Point::between(&before, &after).map(|point| point.line(4_000_000_000)).unwrap_or_default();
        assert!(line.starts_with("age_ms=1000,commands=100.0,errors=0.0,mean=3.00,p99=16,"), "{line}");
        assert!(Point::between(&after, &reading(5, 10, [1, 1, 1])).is_none());
    }

    #[test]
    fn only_the_newest_points_are_kept() {
        let history = History::default();
        for second in 1..=1000 {
            let (before, after) = (reading(second - 1, 0, [0; 3]), reading(second, 0, [0; 3]));
            Point::between(&before, &after).into_iter().for_each(|point| history.add(point));
        }
        let lines = history.lines(1_000_000_000_000);
        assert_eq!(lines.lines().count(), POINTS_MAX);
        assert!(lines.starts_with("age_ms=149000,commands=0.0,errors=0.0,mean=NaN,p99=NaN,"), "{lines}");
    }
}
