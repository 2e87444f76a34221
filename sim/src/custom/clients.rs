//! The tasks that run the user's functions, and do what those wait for.

use std::sync::Arc;
use std::time::Duration;

use simurgh_kernel::time;

use super::connection::{CallError, CallKind, Connection, Outcome};
use super::lua::{Coroutine, Role, RoleKind, Yielded};
use super::nodes::CustomNodes;
use super::report::{self, Failure, FailureKind};
use crate::random::SeededRandom;
use crate::recording;
use crate::request::{self, Request};
use crate::world::SimWorld;

/// How long a function may take to return while there are no faults.
const PATIENCE: Duration = Duration::from_secs(120);
/// How often the clients of a role may wait meanwhile. This bounds the real time of an endless loop of calls.
const LATE_WAITS_MAX: u64 = 50_000;
/// The least timeout of a call while there are no faults.
const CALM_TIMEOUT: Duration = Duration::from_secs(20);
/// Between faults, a client takes one turn in so many. That spends the real time where it finds most.
const RESTING_TURNS: u64 = 40;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    /// The function runs once, and each call must succeed.
    Calm,
    /// The function runs again and again, until the world stops.
    Faults,
}

struct CustomClient {
    world: SimWorld,
    role: Role,
    phase: Phase,
    index: u64,
    name: String,
    coroutine: Coroutine,
    connection: Connection,
    /// Since when the function should have returned.
    due_ns: Option<u64>,
    late_waits: u64,
}

/// Runs one client of a role to its end, and reports its failure.
pub async fn run(nodes: Arc<CustomNodes>, role: Role, index: u64, phase: Phase) {
    let name = format!("{}-{index}", role.name);
    let mut options = role.connection.clone();
    if phase == Phase::Calm {
        options.timeout = options.timeout.max(CALM_TIMEOUT);
    }
    let world = nodes.world.clone();
    let coroutine = Coroutine::new(&world, &name);
    let connection = Connection::new(nodes, options, &name);
    let mut client =
        CustomClient { world, role, phase, index, name, coroutine, connection, due_ns: None, late_waits: 0 };
    if let Err(failure) = recording::named(client.role.name, index, client.rounds()).await {
        report::fail(&client.world, failure);
    }
}

impl CustomClient {
    async fn rounds(&mut self) -> Result<(), Failure> {
        let mut random = SeededRandom::of(self.world.options.seed, &format!("pauses of {}", self.name));
        for round in 1.. {
            self.round(round).await?;
            self.connection.end_round();
            self.pause(&mut random).await;
            if self.phase == Phase::Calm || self.world.is_stopping() {
                break;
            }
        }
        Ok(())
    }

    async fn pause(&mut self, random: &mut SeededRandom) {
        loop {
            time::sleep(Duration::from_millis(random.between(1, 20))).await;
            if !self.world.is_resting() || self.world.is_stopping() || random.chance(RESTING_TURNS) {
                return;
            }
        }
    }

    async fn round(&mut self, round: u64) -> Result<(), Failure> {
        self.coroutine.begin(&self.role, self.index, round)?;
        let mut outcome = None;
        while self.world.findings().is_empty() {
            let began_ns = time::monotonic_ns();
            match self.coroutine.resume(outcome.take())? {
                Yielded::Done => {
                    self.count_turn(true);
                    break;
                }
                Yielded::Sleep(span) => time::sleep(span).await,
                Yielded::Call(kind, requests) => outcome = Some(self.call(kind, &requests).await),
            }
            // A loop of calls that fail at once must not stop the clock.
            if time::monotonic_ns() == began_ns {
                time::sleep(Duration::from_millis(1)).await;
            }
            if let Some(Err(CallError::Refused(reason) | CallError::Unknown(reason))) = &outcome {
                if self.phase == Phase::Calm {
                    return Err(self.stuck(&format!("is not served, although there are no faults: {reason}")));
                }
                if self.role.kind == RoleKind::Always {
                    self.count_turn(false);
                    break;
                }
            }
            self.check_patience()?;
        }
        Ok(())
    }

    /// A check whose turns are all dropped has checked nothing under the faults, so the run fails.
    fn count_turn(&self, is_complete: bool) {
        if self.role.kind == RoleKind::Always && self.phase == Phase::Faults {
            let label = format!("{}a turn of {} ends ({})", report::SOMETIMES, self.role.name, self.role.place);
            report::count(label, (is_complete && !self.world.is_stopping()).into());
        }
    }

    async fn call(&mut self, kind: CallKind, requests: &[Request]) -> Outcome {
        let outcome = self.connection.call(kind, requests).await;
        let word = outcome.as_ref().map_or_else(CallError::word, |_| "ok");
        if self.role.kind == RoleKind::Clients {
            report::count(format!("{}{word}", report::CALLS), 1);
            // One timeline may starve a kind of client, so only a whole run is judged by this.
            let served = format!("{}a call succeeds for {} ({})", report::SOMETIMES, self.role.name, self.role.place);
            report::count(served, outcome.is_ok().into());
        }
        let commands: Vec<String> = requests.iter().map(|request| request::text(request)).collect();
        let result = outcome.as_ref().map_or_else(|error| error.reason().to_owned(), |reply| format!("{reply:?}"));
        let place = &self.coroutine.place;
        self.world.trace.note(&self.name, format_args!("{place}: {} -> {word}: {result:.400}", commands.join("; ")));
        outcome
    }

    fn check_patience(&mut self) -> Result<(), Failure> {
        if self.phase == Phase::Faults && !self.world.is_stopping() {
            return Ok(());
        }
        let now_ns = time::monotonic_ns();
        let late = Duration::from_nanos(now_ns - *self.due_ns.get_or_insert(now_ns));
        self.late_waits += 1;
        if late <= PATIENCE && self.late_waits * self.role.count <= LATE_WAITS_MAX {
            return Ok(());
        }
        let hint = if self.phase == Phase::Faults { ". A loop can ask sim.running()" } else { "" };
        Err(self.stuck(&format!("has not returned after {late:.0?} without faults{hint}")))
    }

    fn stuck(&self, what: &str) -> Failure {
        Failure { kind: FailureKind::Stuck, text: format!("{}: {} {what}", self.coroutine.place, self.name) }
    }
}
