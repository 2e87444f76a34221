//! What the clients of search read out of their replies.

use std::sync::Arc;

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::queries::Question;
use super::{SearchRecorder, answers};
use crate::client::is_refusal;
use crate::client::{number, text};
use crate::features::Feature;
use crate::judge::search::{Clocks, Search, Seen};
use crate::request;
use crate::workload::session;
use crate::world::Moment;

/// The longest way of a key to the target of a MIGRATE.
const MIGRATE_MS_MAX: i64 = 1000;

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
pub type Session = session::Session<SearchRecorder>;

impl Session {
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
        // MIGRATE sends the time that a key has left, as in Redis. So the key lives longer by the time of its way.
        if self.world.has_open_slot_since(0) {
            clocks.earliest_ms = clocks.earliest_ms.saturating_sub(MIGRATE_MS_MAX);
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
