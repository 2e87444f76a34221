//! The steps of a single node under the workloads: crashes and restarts it, damages its disk, and heals it in the end.

use std::io;
use std::time::Duration;

use simurgh_kernel::net::{faults, wires};
use simurgh_kernel::simulation::Task;
use simurgh_kernel::time;

use crate::director::Steps;
use crate::disk::{DiskFaults, INJECTED};
use crate::options::Crash;
use crate::random::SeededRandom;
use crate::settings::{PersistenceSettings, persistence_settings};
use crate::steering::moments;
use crate::tally;
use crate::timeline::{CLIENTS, PATIENCE};
use crate::world::{Finding, SimNode, SimWorld};

/// How long the clients go on after the last crash, and again once everything is healed.
const QUIET: Duration = Duration::from_millis(500);

/// A life that ends at its start, or soon after, in milliseconds.
const SHORT_MS: u64 = 50;

/// How long the disk hangs before a crash: enough for a few replies, or for much to pile up.
const HANG_MS_MAX: [u64; 3] = [5, 50, 500];

/// How long the server may take to end when asked.
const SHUTDOWN: Duration = Duration::from_secs(60);

/// How long a supervisor waits before it starts a server again that ended.
const RESTART: Duration = Duration::from_millis(100);

/// The idle time before damage at rest. It lets every mode write, sync and seal.
const IDLE: Duration = Duration::from_millis(3500);

/// The server's machine and its lives.
pub struct ServerMachine {
    world: SimWorld,
    node: SimNode,
    task: Option<Task<io::Result<()>>>,
    /// How many injected failures an end was already excused with.
    excused: u64,
    /// How many crashes came before the server served again.
    crashes_in_a_row: u64,
    /// Draws the lengths of lives.
    random: SeededRandom,
    /// Draws additional crashes.
    misfortune: SeededRandom,
    /// When the power goes, because the server ended by itself.
    power_goes_ns: Option<u64>,
}

impl Steps for ServerMachine {
    async fn begin(&mut self) {
        self.start();
    }

    /// Every life but the last ends in a crash. An ambush only chooses its moment, because the judges must know its kind.
    async fn take_step(&mut self, number: usize) {
        self.random = self.world.random_from_now("crashes");
        // Now and then it has hardly started.
        let life_ms_max = if self.random.chance(4) { SHORT_MS } else { self.world.options.life_ms_max };
        let life_us = self.random.below(life_ms_max * 1000);
        let deadline_ns = time::monotonic_ns() + life_us * 1000;
        self.live(Duration::from_micros(life_us)).await;
        moments::set_open(false);
        match self.world.options.crashes[number] {
            Crash::Shutdown => self.shut_down().await,
            Crash::Rot => self.rot().await,
            crash @ (Crash::Kill | Crash::Power | Crash::Wipe) => {
                if time::monotonic_ns() >= deadline_ns {
                    self.hang().await;
                }
                self.crash(crash);
            }
        }
        time::sleep(Duration::from_micros(self.random.below(50_000))).await;
        self.start();
    }

    async fn end_faults(&mut self) {
        self.live(QUIET).await;
        self.heal().await;
    }

    async fn finish(&mut self) {
        self.live(QUIET).await;
        self.world.stop();
        // The last life continues during the final reads.
        self.live(PATIENCE).await;
    }
}

impl ServerMachine {
    /// A server that has not started.
    pub fn new(world: &SimWorld) -> Self {
        let misfortune = SeededRandom::of(world.options.seed, "misfortune");
        Self {
            world: world.clone(),
            node: world.primary().clone(),
            task: None,
            excused: 0,
            crashes_in_a_row: 0,
            random: SeededRandom::of(world.options.seed, "crashes"),
            misfortune,
            power_goes_ns: None,
        }
    }

    /// Hangs the disk before half of the crashes, so that a write acknowledged too early is certainly lost.
    async fn hang(&mut self) {
        if self.misfortune.chance(2) {
            self.node.platter.hang();
            let hang_ms_max = *self.misfortune.pick(&HANG_MS_MAX);
            let hang_ms = self.misfortune.between(1, hang_ms_max);
            self.live(Duration::from_millis(hang_ms)).await;
        }
    }

    /// Ends all faults.
    async fn heal(&mut self) {
        self.power_goes_ns = None;
        self.world.heal();
        self.node.platter.set_faults(DiskFaults::default());
        wires::heal();
        wires::set_faults(faults::Faults::default());
        self.node.machine.resume();
        // A clock that is behind is set forward, so that everything that was to expire does.
        let clock = self.world.server_clock();
        if clock.steps > 0 {
            self.world.step_clock(&self.node, (clock.latest_ms - clock.ms) * 1000);
        }
        if self.node.platter.injected() > self.excused {
            // A server may have chosen to refuse writes rather than to end: an operator starts it again.
            self.crash(Crash::Kill);
            self.start();
        }
    }

    fn start(&mut self) {
        let persistence = PersistenceSettings { mode: self.world.options.mode, ..PersistenceSettings::default() };
        let settings = persistence_settings(self.world.options.threads, self.world.options.shards, persistence);
        self.task = Some(self.world.start(&self.node, settings));
    }

    /// Asks the server to end, and waits for it. One that was still starting may end at once, as without the request it
    /// would have been killed.
    async fn shut_down(&mut self) {
        self.node.machine.terminate();
        let Some(task) = &mut self.task else { return };
        let mut ended = time::timeout(SHUTDOWN, task.output()).await;
        if ended.is_err() && self.world.options.faults.may_hold_up() {
            // The stop waits on a full disk, so free space and ask again.
            self.node.platter.set_faults(DiskFaults::default());
            self.node.machine.terminate();
            ended = time::timeout(SHUTDOWN, task.output()).await;
        }
        match ended {
            Ok(Some(Ok(()))) => {
                self.world.crash(&self.node, Crash::Shutdown);
                // After an orderly stop the machine may be switched off.
                if self.world.options.faults.sync_lies_one_in == 0 && self.misfortune.chance(2) {
                    self.node.platter.lose_power();
                }
                self.crashes_in_a_row = 0;
            }
            // Ended before it caught signals, or because of a fault.
            Ok(_) => self.crash(Crash::Kill),
            Err(_) => self.world.find(Finding::Stuck, "the server did not end when asked".into()),
        }
    }

    /// Lets the server live for a while. One that ends itself may do so only for an injected fault, and is started again.
    async fn live(&mut self, span: Duration) {
        let deadline_ns = time::monotonic_ns() + u64::try_from(span.as_nanos()).unwrap_or(u64::MAX);
        while let Some(task) = &mut self.task {
            let until_ns = self.power_goes_ns.map_or(deadline_ns, |ns| ns.min(deadline_ns));
            let left = Duration::from_nanos(until_ns.saturating_sub(time::monotonic_ns()));
            let Ok(ended) = moments::unless_ambushed(time::timeout(left, task.output())).await else { return };
            let Ok(outcome) = ended else {
                if self.power_goes_ns.take_if(|ns| *ns <= time::monotonic_ns()).is_none() {
                    return;
                }
                self.crash(Crash::Power);
                time::sleep(RESTART).await;
                self.start();
                continue;
            };
            if self.node.platter.is_betrayed() && matches!(outcome, Some(Err(_))) {
                // The server detected that synced data is missing, so start with an empty disk.
                self.world.trace.note("server", format_args!("found its disk lying: {outcome:?}"));
                tally::reach("a lying disk was found out");
                self.crash(Crash::Wipe);
            } else if self.node.platter.injected() == self.excused || !is_excusable(&outcome) {
                self.world.find(Finding::Broken, format!("the server ended by itself: {outcome:?}"));
                self.task = None;
                return;
            } else {
                self.world.trace.note("server", format_args!("ended by an injected fault: {outcome:?}"));
                if self.node.is_serving() {
                    tally::reach("a failed sync ended the server");
                }
                self.excused = self.node.platter.injected();
                self.crash(Crash::Kill);
                self.expect_power_loss();
            }
            time::sleep(RESTART).await;
            self.start();
            // On a quick disk a start fails before the shortest timeout.
            if time::monotonic_ns() >= deadline_ns {
                return;
            }
        }
    }

    /// Schedules a power loss soon after a disk failure, if this timeline has any. That loses the pages wrongly marked
    /// clean.
    fn expect_power_loss(&mut self) {
        if self.world.options.crashes.contains(&Crash::Power) && self.misfortune.chance(2) {
            let life_ms = self.misfortune.below(self.world.options.life_ms_max);
            self.power_goes_ns = Some(time::monotonic_ns() + life_ms * 1_000_000);
        }
    }

    fn crash(&mut self, crash: Crash) {
        self.tell_crash(crash);
        self.world.crash(&self.node, crash);
    }

    fn tell_crash(&mut self, crash: Crash) {
        if self.node.is_serving() {
            self.crashes_in_a_row = 0;
        } else {
            tally::fired("P2");
            self.crashes_in_a_row += 1;
            tally::reach(match self.crashes_in_a_row {
                1 => "a crash inside recovery",
                _ => "a crash inside recovery inside recovery",
            });
        }
        if crash == Crash::Wipe {
            tally::reach("a wiped disk was started from");
        }
    }

    /// Lets the server go idle, kills it and damages its files. It must refuse to start or serve all data. After a
    /// refusal the damage is undone.
    async fn rot(&mut self) {
        let span = IDLE + Duration::from_nanos(self.world.options.slack_ns());
        let until_ns = time::monotonic_ns() + u64::try_from(span.as_nanos()).unwrap_or(0);
        wires::cut(CLIENTS, self.node.address.ip(), until_ns);
        self.live(span).await;
        let rests = self.node.is_serving();
        self.crash(Crash::Rot);
        let Some(damage) = self.node.platter.damage(&mut self.random).filter(|_| rests) else { return };
        self.world.trace.note("disk", format_args!("{damage:?}"));
        tally::fired("S5");
        self.start();
        let refusal = self.refusal().await;
        self.world.trace.note("server", format_args!("refuses {refusal:?}"));
        tally::reach(if refusal.is_some() { "damage was refused and undone" } else { "damage was survived" });
        self.crash(Crash::Kill);
        if refusal.is_some() {
            self.node.platter.undo(damage);
        }
    }

    /// Waits until the server serves, or refuses to, and why.
    async fn refusal(&mut self) -> Option<io::Error> {
        while !self.node.is_serving() {
            let Some(task) = &mut self.task else { return None };
            match time::timeout(Duration::from_millis(10), task.output()).await {
                Ok(Some(Err(error))) => return Some(error),
                Ok(other) => {
                    self.world.find(Finding::Broken, format!("the server ended by itself on damage: {other:?}"));
                    return None;
                }
                Err(_) => {}
            }
        }
        None
    }
}

/// A failing disk excuses a stop or a failed start. The contents of the files do not.
pub fn is_excusable(outcome: &Option<io::Result<()>>) -> bool {
    match outcome {
        None => true,
        Some(Ok(())) => false,
        Some(Err(error)) => {
            let text = error.to_string();
            // An injected fault can hide an outdated append-only file from the operator, but not from the start.
            [INJECTED, "no storage space", "may hold different data", "lacks the writes since"]
                .iter()
                .any(|reason| text.contains(reason))
        }
    }
}
