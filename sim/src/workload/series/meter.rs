//! The client that creates a gauge, writes its source, and replaces it.

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::changes::{Command, Draft};
use super::gauge::Gauge;
use super::{SeriesRecorder, Session, pause, transaction};
use crate::client::is_refusal;
use crate::client::text;
use crate::judge::series::{Outcome, SeriesHistory};
use crate::request::Request;
use crate::world::SimWorld;

/// A gauge is replaced once its samples reach this time.
const TIME_MAX: u64 = 400;

struct Meter {
    session: Session,
    number: usize,
    /// How many gauges it has tried to create.
    gauges: u64,
    /// No sample of its gauge is later.
    latest: u64,
}

/// Runs one client until the world stops.
pub async fn run(world: SimWorld, recorder: SeriesRecorder, index: u64) {
    let session = Session::new(&world, &recorder, format!("meter-{index}"));
    let mut meter = Meter { session, number: index as usize, gauges: 0, latest: 0 };
    let mut turns = 0;
    while pause(&mut meter.session, 8 * turns).await {
        turns += u64::from(meter.take_turn().await.is_some());
    }
}

/// Whether an error is about a series, and not about the node.
fn is_about_series(reply: &Value) -> bool {
    match reply {
        Value::Array(parts) => parts.iter().any(is_about_series),
        Value::Error(_) => {
            ["TSDB", "time series", "no such key", "WRONGTYPE"].iter().any(|it| text(reply).contains(it))
        }
        _ => false,
    }
}

fn outcome_of(reply: &Value) -> Outcome {
    let is_done = |reply: &Value| matches!(reply, Value::Integer(_));
    match reply {
        Value::Array(parts) if parts.iter().all(is_done) => Outcome::Acknowledged(time::monotonic_ns()),
        _ if is_done(reply) => Outcome::Acknowledged(time::monotonic_ns()),
        _ if is_refusal(reply) => Outcome::Refused,
        _ => Outcome::Unknown,
    }
}

impl Meter {
    /// Returns `None` if the turn has ended without a reply.
    async fn take_turn(&mut self) -> Option<()> {
        self.session.connect().await?;
        // A write ends a rule if MIGRATE has moved only some of the keys.
        if self.session.world.has_open_slot_since(time::monotonic_ns()) {
            return None;
        }
        let gauge = self.session.recorder.records().gauges.get(&self.number).cloned();
        match gauge {
            None => self.create().await,
            Some(gauge) if self.latest >= TIME_MAX => self.delete(&gauge).await,
            Some(gauge) => self.write(&gauge).await,
        }
    }

    /// Returns a reply for each command.
    async fn transact(&mut self, commands: &[Request]) -> Option<Vec<Value>> {
        match self.session.exchange(&transaction(commands)).await?.pop()? {
            Value::Array(replies) => Some(replies),
            error => Some(vec![error; commands.len()]),
        }
    }

    async fn create(&mut self) -> Option<()> {
        (self.gauges, self.latest) = (self.gauges + 1, 0);
        let Session { world, random, .. } = &mut self.session;
        let gauge = Gauge::draw(&world.options, self.number, self.gauges, random);
        let (commands, sent_ns) = (gauge.creation(random), time::monotonic_ns());
        let replies = self.transact(&commands).await?;
        if replies.iter().any(is_about_series) {
            self.session.find(format!("X7: the creation of `{}` is answered with {replies:?}", gauge.source()));
        } else if replies.iter().all(|reply| text(reply) == "OK") {
            let mut records = self.session.recorder.records();
            records.histories.insert(gauge.source(), SeriesHistory::new(sent_ns, time::monotonic_ns()));
            records.gauges.insert(self.number, gauge);
        }
        Some(())
    }

    async fn delete(&mut self, gauge: &Gauge) -> Option<()> {
        self.session.recorder.records().gauges.remove(&self.number);
        self.session.ask(&gauge.deletion()).await.map(drop)
    }

    async fn write(&mut self, gauge: &Gauge) -> Option<()> {
        let is_transaction = self.session.random.chance(3);
        let mut draft = Draft { gauge, latest: &mut self.latest, random: &mut self.session.random };
        let commands = if is_transaction { draft.transaction() } else { draft.pipeline() };
        let sent_ns = time::monotonic_ns();
        let numbers: Vec<_> = commands.iter().map(|command| self.begin(gauge, command, sent_ns)).collect();
        let requests: Vec<_> = commands.into_iter().map(|command| command.request).collect();
        let replies =
            if is_transaction { self.transact(&requests).await? } else { self.session.exchange(&requests).await? };
        for (numbers, reply) in numbers.iter().zip(&replies) {
            let mut records = self.session.recorder.records();
            numbers.iter().for_each(|number| records.history(gauge).end(*number, outcome_of(reply)));
        }
        if replies.iter().any(is_about_series) {
            self.session.recorder.lose(gauge, sent_ns, format!("{replies:?}"));
        }
        Some(())
    }

    /// Enters a command in the history, and returns the numbers of its changes.
    fn begin(&self, gauge: &Gauge, command: &Command, sent_ns: u64) -> Vec<usize> {
        let mut records = self.session.recorder.records();
        command.changes.iter().map(|change| records.history(gauge).begin(*change, sent_ns)).collect()
    }
}
