//! Time series with rules. A *gauge* is a source and two destinations. Its *meter* writes the source, while an *inspector* reads all
//! three at one moment. [`crate::judge::series`] has the rule.
//!
//! Outside cluster mode there is one gauge, whose keys lie in any shards. In cluster mode each of three has a slot that moves.
//! A meter replaces its gauge once it is old or lost. So each rule is as old as its source, and readings stay short.
//!
//! | file | subject |
//! | --- | --- |
//! | `gauge` | the keys and the rules, and the commands that create them |
//! | `changes` | draws changes of a source, as commands and as their effect |
//! | `readings` | reads a gauge, and judges or records what it shows |
//! | `meter`, `inspector` | the clients |

mod changes;
mod gauge;
mod inspector;
mod meter;
mod readings;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use simurgh_kernel::time;

use crate::judge::series::SeriesHistory;
use crate::request::{self, Request};
use crate::tally;
use gauge::Gauge;
pub use inspector::{look, run as inspect};
pub use meter::run as measure;

/// The longest pause between two turns of a client.
const PAUSE_MS_MAX: u64 = 800;

type Session = super::session::Session<SeriesRecorder>;

/// Records what all clients do and see.
#[derive(Debug, Clone, Default)]
pub struct SeriesRecorder(Arc<Mutex<Records>>);

#[derive(Debug, Default)]
struct Records {
    /// The gauges in use, by the number of their meter.
    gauges: BTreeMap<usize, Gauge>,
    /// By the key of the source.
    histories: BTreeMap<String, SeriesHistory>,
}

impl Records {
    fn history(&mut self, gauge: &Gauge) -> &mut SeriesHistory {
        self.histories.get_mut(&gauge.source()).expect("a gauge is used only once it is created")
    }
}

impl SeriesRecorder {
    fn records(&self) -> MutexGuard<'_, Records> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes a reply which says that the gauge is not as it was created. That is right if its meter has deleted it meanwhile.
    fn lose(&self, gauge: &Gauge, invoked_ns: u64, reply: String) {
        let mut records = self.records();
        if records.gauges.get(&gauge.meter).is_some_and(|in_use| in_use.name == gauge.name) {
            records.gauges.remove(&gauge.meter);
            records.history(gauge).see(invoked_ns, time::monotonic_ns(), Err(reply));
            tally::reach("a lost series was replaced");
        }
    }

    /// The first anomaly among the requests that lie inside a period without permitted loss.
    pub fn judge(&self, is_inside: &dyn Fn(u64, u64) -> bool) -> Option<String> {
        let records = self.records();
        records
            .histories
            .iter()
            .find_map(|(source, history)| Some(format!("`{source}`: {}", history.judge(is_inside)?)))
    }
}

/// As [`Session::pause`], but longer with every turn, so that a long timeline costs little more than a short one.
async fn pause(session: &mut Session, ms_max: u64) -> bool {
    time::sleep(Duration::from_millis(session.random.between(0, ms_max.min(PAUSE_MS_MAX)))).await;
    session.pause().await
}

fn transaction(commands: &[Request]) -> Vec<Request> {
    [&[request::parse("MULTI")], commands, &[request::parse("EXEC")]].concat()
}
