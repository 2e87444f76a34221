//! The server's lives under the operator: start, judge what was loaded, work, stop in one of many ways.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use simurgh_kernel::{core, time};

use super::foreign::ForeignFolder;
use super::promises::{Promises, Snapshot};
use super::restore;
use super::session::OperatorSession;
use crate::director::{Steps, direct};
use crate::disk::{DiskFaults, Platter};
use crate::judge::journal::JournalFate;
use crate::lives::is_excusable;
use crate::options::Crash;
use crate::random::SeededRandom;
use crate::settings::{PersistenceSettings, persistence_settings};
use crate::tally;
use crate::world::process::{PATIENCE, Process};
use crate::world::{Finding, SimWorld};

const SNAPSHOT: &str = "dump.rdb";
/// How many folders of other servers are tried before the lives begin.
const MIGRATIONS: u32 = 3;

struct Operator {
    world: SimWorld,
    platter: Platter,
    random: SeededRandom,
    session: OperatorSession,
}

/// Runs all lives, then tells the other clients to end. The last life goes on serving them.
pub async fn run(world: SimWorld) {
    world.allow_outdated_logs();
    let seed = world.options.seed;
    let (platter, random) = (world.primary().platter.clone(), SeededRandom::of(seed, "operator's lives"));
    platter.set_faults(DiskFaults::default());
    let operator = Operator { session: OperatorSession::new(&world), world: world.clone(), platter, random };
    direct(world, operator).await;
}

impl Steps for Operator {
    async fn begin(&mut self) {
        core::spawn(repair_now_and_then(self.platter.clone()));
        for _ in 0..MIGRATIONS {
            self.migrate().await;
        }
        if self.random.chance(2) {
            self.inherit();
        }
        self.session.promises.settings = PersistenceSettings::draw(&mut self.random);
    }

    async fn take_step(&mut self, number: usize) {
        self.live(self.world.options.crashes[number]).await;
    }

    async fn end_faults(&mut self) {
        self.platter.set_faults(DiskFaults::default());
    }

    async fn finish(&mut self) {
        self.start().await;
    }
}

/// Starts a server process on a disk.
pub(super) fn spawn(world: &SimWorld, platter: &Platter, persistence: PersistenceSettings) -> Process {
    world.trace.note("operator", format_args!("starts the server with {persistence:?}"));
    let settings = persistence_settings(world.options.threads, world.options.shards, persistence);
    world.start_on(world.primary(), Arc::new(platter.mount()), settings)
}

/// Replies may wait for as long as the disk is full, so its faults end after a while. The next life has them again.
async fn repair_now_and_then(platter: Platter) {
    loop {
        time::sleep(PATIENCE).await;
        platter.set_faults(DiskFaults::default());
    }
}

impl Operator {
    /// Starts twice on the folder of another server, with no rewrite in between. Leaves an empty disk.
    async fn migrate(&mut self) {
        self.inherit();
        for crash in [Crash::Power, Crash::Kill] {
            self.start().await;
            self.crash(crash);
        }
        self.platter.wipe();
        self.session = OperatorSession::new(&self.world);
    }

    /// Begins with the folder of another server.
    fn inherit(&mut self) {
        let folder = ForeignFolder::draw(&mut self.random);
        for (path, bytes) in &folder.files {
            self.world.trace.note("disk", format_args!("has {path}: {}", bytes.escape_ascii()));
            self.platter.put(path, bytes);
        }
        let last = (0..folder.writes).fold(None, |_, _| Some(self.session.journal.add(JournalFate::InOrder)));
        self.session.promises = Promises::inherited(last, folder.is_snapshot);
        tally::reach("the folder of another server was started from");
    }

    async fn live(&mut self, crash: Crash) {
        self.platter.set_faults(self.world.options.faults.clone());
        let injected = self.platter.injected();
        let Some(mut process) = self.start().await else { return };
        let worked = match self.session.work().await {
            Ok(()) => self.end(crash, &mut process).await,
            failed => failed,
        };
        if let Err(error) = worked
            && (self.platter.injected() == injected || error.kind() == io::ErrorKind::TimedOut)
        {
            self.world.find(Finding::Broken, format!("the server fails on a disk that works: {error}"));
        }
        // What an orderly stop has promised must survive a power loss as well.
        let is_power = crash == Crash::Power || crash == Crash::Shutdown && self.random.chance(2);
        self.crash(if is_power { Crash::Power } else { Crash::Kill });
        if self.random.chance(4)
            && let Err(error) = restore::check(&self.world, &self.platter, &mut self.session, &mut self.random).await
        {
            self.world.find(Finding::Broken, format!("restore: {error}"));
        }
        if self.random.chance(3) {
            self.session.promises.settings = PersistenceSettings::draw(&mut self.random);
        }
    }

    /// Starts the server, again if a crash or an injected fault stops it, and judges what it has loaded.
    async fn start(&mut self) -> Option<Process> {
        let mut snapshot = self.platter.get(SNAPSHOT);
        while self.random.chance(5) {
            spawn(&self.world, &self.platter, self.session.promises.settings);
            time::sleep(Duration::from_millis(self.random.below(40))).await;
            let crash = *self.random.pick(&[Crash::Kill, Crash::Power]);
            self.crash(crash);
            // A power loss may bring the snapshot before that one back.
            snapshot = self.platter.get(SNAPSHOT).or(snapshot);
        }
        while self.world.findings().is_empty() {
            let injected = self.platter.injected();
            let mut process = spawn(&self.world, &self.platter, self.session.promises.settings);
            let (failure, may_be_injected) = match self.world.primary().serving(&mut process).await {
                Ok(()) => match self.session.begin_life(self.fate_of(snapshot.as_deref())).await {
                    Ok(()) => return self.world.findings().is_empty().then_some(process),
                    Err(error) => (error.to_string(), error.kind() != io::ErrorKind::InvalidData),
                },
                Err(outcome) => (format!("{outcome:?}"), is_excusable(&outcome)),
            };
            if !may_be_injected || self.platter.injected() == injected {
                self.world.find(Finding::Broken, format!("the start fails: {failure}"));
            }
            self.crash(Crash::Kill);
            if self.random.chance(3) {
                self.platter.set_faults(DiskFaults::default());
            }
        }
        None
    }

    /// What a start has done with the snapshot that was there before it.
    fn fate_of(&self, snapshot: Option<&[u8]>) -> Snapshot {
        let is_copy =
            |path: &String| path.starts_with("dump.rdb.kept-") && self.platter.get(path).as_deref() == snapshot;
        match (self.platter.paths().iter().any(is_copy), self.platter.get(SNAPSHOT)) {
            (false, _) => Snapshot::Untouched,
            (true, Some(_)) => Snapshot::Copied,
            (true, None) => Snapshot::Moved,
        }
    }

    /// The last moments of a life: a pipeline may be under way, and the disk may hang.
    async fn end(&mut self, crash: Crash, process: &mut Process) -> io::Result<()> {
        if crash != Crash::Shutdown && self.random.chance(2) {
            self.platter.hang();
        }
        self.session.send_some().await?;
        let moment = Duration::from_millis(self.random.below(25));
        time::timeout(moment, self.session.receive()).await.unwrap_or(Ok(()))?;
        if self.random.chance(3) {
            time::sleep(Duration::from_millis(self.random.below(25))).await;
        }
        if self.session.promises.is_starting() {
            tally::reach("a life ended soon after appendonly yes");
        }
        if crash == Crash::Shutdown { self.stop(process).await } else { Ok(()) }
    }

    /// Asks for an orderly stop, by a signal or by SHUTDOWN.
    async fn stop(&mut self, process: &mut Process) -> io::Result<()> {
        let saves = *self.random.pick(&[None, None, None, Some(true), Some(false)]);
        self.world.trace.note("operator", format_args!("asks for a stop, with a snapshot: {saves:?}"));
        match saves {
            None if self.random.chance(2) => self.world.primary().machine.terminate(),
            None => self.session.client.send(&[&[b"SHUTDOWN"]]).await?,
            Some(true) => self.session.client.send(&[&[b"SHUTDOWN", b"SAVE"]]).await?,
            Some(false) => self.session.client.send(&[&[b"SHUTDOWN", b"NOSAVE"]]).await?,
        }
        // Now and then a crash interrupts the stop.
        let patience = if self.random.chance(6) { Duration::from_millis(self.random.below(30)) } else { PATIENCE };
        match time::timeout(patience, process.output()).await {
            Ok(Some(Ok(()))) => {
                self.world.crash(self.world.primary(), Crash::Shutdown);
                self.session.promises.stopped(saves, &self.session.unanswered);
                Ok(())
            }
            Err(_) if patience < PATIENCE => Ok(()),
            other => Err(io::Error::other(format!("the stop ends with {other:?}"))),
        }
    }

    fn crash(&mut self, crash: Crash) {
        self.world.crash(self.world.primary(), crash);
        if crash == Crash::Power {
            self.session.promises.power_lost();
        }
        // The operator's connection must end with the server, also when the power goes.
        self.world.primary().end_process();
        self.session.client.disconnect();
    }
}
