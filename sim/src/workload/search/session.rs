//! The connection of one client, its pace, and the errors that it accepts.

use std::sync::Arc;
use std::time::Duration;

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::queries::Question;
use super::{SearchRecorder, answers};
use crate::client::{REFUSED_EXEC, SimClient, number, text};
use crate::features::Feature;
use crate::judge::search::{Clocks, Search, Seen};
use crate::random::SeededRandom;
use crate::request::{self, Request};
use crate::workload::think;
use crate::world::{Finding, Moment, SimWorld};

/// Outside a group, a reply that takes this long is a finding.
const PATIENCE: Duration = Duration::from_secs(100);
/// The node of a group may be frozen or cut off, so its clients give up.
const GROUP_PATIENCE: Duration = Duration::from_millis(2500);
/// The longest pause of a group's clients while the other workloads rest. Elections and migrations happen then.
const RESTING_MS_MAX: u64 = 200;

/// How the errors begin with which a node may refuse any request.
const REFUSALS: [&str; 13] = [
    "ASK",
    "BUSY",
    "CLUSTERDOWN",
    "LOADING",
    "MASTERDOWN",
    "MISCONF",
    "MOVED",
    "NOREPLICAS",
    "OOM",
    "READONLY",
    "REDIRECT",
    "TRYAGAIN",
    "Timeout limit",
];

/// Whether the reply says that the request has not run, for a reason that faults explain.
pub fn is_refusal(reply: &Value) -> bool {
    let Value::Error(_) = reply else { return false };
    let error = text(reply);
    let cause = error.strip_prefix(REFUSED_EXEC).unwrap_or(&error);
    cause.starts_with("EXECABORT") || REFUSALS.iter().any(|code| cause.starts_with(code))
}

/// Whether the reply says that the index does not exist.
pub fn lacks_index(reply: &Value) -> bool {
    let error = text(reply).to_lowercase();
    matches!(reply, Value::Error(_)) && (error.contains("no such index") || error.contains("unknown index"))
}

/// When a request was sent.
pub struct Start {
    pub ns: u64,
    clocks: Vec<Moment>,
}

/// One client.
pub struct Session {
    pub world: SimWorld,
    pub recorder: SearchRecorder,
    pub name: String,
    pub random: SeededRandom,
    pub client: SimClient,
}

impl Session {
    /// A client of the primary. Only database 0 has indexes.
    pub fn new(world: &SimWorld, recorder: &SearchRecorder, name: String) -> Self {
        let random = SeededRandom::of(world.options.seed, &name);
        Self { world: world.clone(), recorder: recorder.clone(), name, random, client: world.client_in(0) }
    }

    /// Waits for the next turn. Returns false once the client must end.
    pub async fn pause(&mut self) -> bool {
        think(&mut self.random).await;
        if self.world.options.has_groups() && self.world.is_resting() {
            time::sleep(Duration::from_millis(self.random.below(RESTING_MS_MAX))).await;
        }
        if !self.world.options.has_groups() {
            self.world.rest().await;
        }
        let is_over = self.world.options.has_groups() && self.world.is_healed();
        !(is_over || self.world.is_stopping())
    }

    /// Tries once to connect, if that is necessary.
    pub async fn connect(&mut self) -> Option<()> {
        if !self.client.is_connected() && self.client.try_pipeline(&[], self.patience()).await.is_none() {
            time::sleep(Duration::from_millis(20)).await;
        }
        self.client.is_connected().then_some(())
    }

    fn patience(&self) -> Duration {
        if self.world.options.has_groups() { GROUP_PATIENCE } else { PATIENCE }
    }

    /// Sends a pipeline on the open connection, and returns its replies.
    pub async fn exchange(&mut self, requests: &[Request]) -> Option<Vec<Value>> {
        self.client.is_connected().then_some(())?;
        let (trace, began_ns) = (self.world.trace.clone(), time::monotonic_ns());
        trace.note_lazily(&self.name, || requests.iter().map(|it| request::text(it)).collect::<Vec<_>>().join("; "));
        let replies = self.client.try_pipeline(requests, self.patience()).await;
        trace.note(&self.name, format_args!("{replies:?}"));
        if !self.world.options.has_groups() && Duration::from_nanos(time::monotonic_ns() - began_ns) >= PATIENCE {
            self.world.find(Finding::Stuck, format!("{} waited in vain", self.name));
        }
        replies
    }

    /// The same for one line.
    pub async fn ask(&mut self, line: &str) -> Option<Value> {
        self.exchange(&[request::parse(line)]).await?.pop()
    }

    pub fn find(&self, what: String) {
        self.world.find(Finding::Broken, format!("{}: {what}", self.name));
    }

    pub fn start(&self) -> Start {
        Start { ns: time::monotonic_ns(), clocks: self.world.nodes.iter().map(|node| node.clock()).collect() }
    }

    /// A clock that was stepped during the request may have shown any earlier time.
    fn clocks_since(&self, start: &Start) -> Clocks {
        let mut clocks = Clocks { earliest_ms: i64::MAX, latest_ms: i64::MIN };
        for (before, now) in start.clocks.iter().zip(self.start().clocks) {
            clocks.earliest_ms = clocks.earliest_ms.min(if before.steps == now.steps { before.ms } else { i64::MIN });
            clocks.latest_ms = clocks.latest_ms.max(now.latest_ms);
        }
        clocks
    }

    /// The state that the reply to a GET of the shelf's head names.
    pub fn state_in(&self, shelf: usize, reply: &Value) -> Option<usize> {
        let state = match reply {
            Value::Null => 0,
            Value::Error(_) => return None,
            _ => number(reply).and_then(|state| usize::try_from(state).ok()).unwrap_or(usize::MAX),
        };
        if self.recorder.records().shelves[shelf].shelf(state).is_none() {
            self.find(format!("the head of shelf {shelf} is {reply:?}, which no transaction has written"));
            return None;
        }
        Some(state)
    }

    /// What the reply to a question shows. Returns `None` for a refusal, and for an absence that proves nothing.
    pub fn seen_in(&self, question: &Question, start: &Start, reply: &Value) -> Option<Seen> {
        if lacks_index(reply) {
            // In cluster mode a node learns of an index from the map, and may lag.
            let must_exist = super::layout::LASTING.contains(&question.index) && !self.world.options.has_cluster_mode();
            return must_exist.then_some(Seen::NoIndex);
        }
        let Some(answer) = answers::read(question, reply) else {
            if !is_refusal(reply) {
                self.find(format!("{} is answered with {reply:?}", request::text(&question.request)));
            }
            return None;
        };
        Feature::Search.note();
        Some(Seen::Search(Arc::new(Search { query: question.query.clone(), answer, clocks: self.clocks_since(start) })))
    }

    /// Lets the node compare its indexes with fresh builds. Returns whether it has found them equal.
    pub async fn audit(&mut self) -> bool {
        let Some(reply) = self.ask("DEBUG AUDIT").await else { return false };
        if matches!(reply, Value::Error(_)) && !is_refusal(&reply) {
            self.find(format!("X1: DEBUG AUDIT answers {reply:?}"));
        }
        matches!(reply, Value::Simple(_))
    }
}
