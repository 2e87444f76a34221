//! Carries out a plan by CLUSTER MIGRATESLOTS, one migration at a time, through failures and failovers.

use super::chart::{Chart, ChartGroup, promptly};
use super::figures::{counted, ranges_text};
use super::migrations::ListedMigration;
use super::progress::Progress;
use super::survey::SurveyedGroup;
use crate::group::access::GroupAccess;
use crate::remote::RemoteServer;
use anyhow::{Context as _, Result, anyhow, bail, ensure};
use simurgh_kernel::interruption::unless;
use simurgh_kernel::signal::Signals;
use simurgh_kernel::time;
use simurgh_protocol::SlotSet;
use std::time::Duration;

const ATTEMPTS_MAX: u32 = 5;
/// It doubles after each failure. All pauses together outlast a failover with Redis's default timeout.
const RETRY_PAUSE: Duration = Duration::from_millis(1500);
const POLL_PAUSE: Duration = Duration::from_millis(25);
const RESUME_ADVICE: &str = "Each key is at one owner. Run the command again to go on";

/// The slots of one migration.
pub struct Portion<'a> {
    pub source: &'a SurveyedGroup,
    pub target: &'a SurveyedGroup,
    pub slots: SlotSet,
    pub keys: u64,
}

impl Portion<'_> {
    /// Its part of the bar. An empty slot also takes time.
    fn work(&self) -> f64 {
        self.keys as f64 + self.slots.len() as f64
    }
}

impl std::fmt::Display for Portion<'_> {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "{} from {} to {}", ranges_text(&self.slots), self.source.name(), self.target.name())
    }
}

/// How an attempt has ended, unless it has failed in a way that another attempt may mend.
enum Attempt {
    Moved,
    Interrupted,
    Hopeless(&'static str),
}

pub struct SlotMover<'a> {
    access: &'a GroupAccess,
    chart: Chart,
    progress: Progress<'a>,
    signals: Signals,
    work_done: f64,
    work_total: f64,
}

impl<'a> SlotMover<'a> {
    pub fn new(access: &'a GroupAccess, chart: Chart, progress: Progress<'a>) -> Result<Self> {
        Ok(Self { access, chart, progress, signals: Signals::catch()?, work_done: 0.0, work_total: 0.0 })
    }

    pub async fn run(mut self, portions: &[Portion<'_>]) -> Result<()> {
        self.work_total = portions.iter().map(Portion::work).sum();
        let total = portions.len();
        for (done, portion) in portions.iter().enumerate() {
            let stopped = |error| anyhow!("stopped after {done} of {total} migrations: {error:#}. {RESUME_ADVICE}");
            self.carry(portion).await.map_err(stopped)?;
            self.work_done += portion.work();
            self.progress.log(&format!("{} of {total}: moved {portion}, {}.", done + 1, counted(portion.keys, "key")));
        }
        // Whatever the operator runs next must find the new owners on every primary.
        for group in self.chart.groups.clone() {
            let knows = async || -> Result<()> {
                let chart = self.chart.fetch_again(&group, self.access).await?;
                ensure!(chart.has_same_owners(&self.chart), "{} names other owners", group.primary.address);
                Ok(())
            };
            let agreed = self.access.wait_for("all slots have moved, but the nodes have not agreed", knows);
            unless(self.signals.next(), agreed).await.transpose()?;
        }
        Ok(())
    }

    async fn carry(&mut self, portion: &Portion<'_>) -> Result<()> {
        let mut attempts = 0;
        loop {
            attempts += 1;
            let failure = match self.attempt(portion).await {
                Ok(Attempt::Moved) => return Ok(()),
                Ok(Attempt::Interrupted) => break,
                Ok(Attempt::Hopeless(reason)) => bail!("cannot move {portion}: {reason}"),
                Err(failure) => failure,
            };
            ensure!(attempts < ATTEMPTS_MAX, "cannot move {portion} in {attempts} attempts: {failure:#}");
            let pause = RETRY_PAUSE * (1 << (attempts - 1));
            self.progress
                .say(&format!("warning: moving {portion} has failed, and is tried again in {pause:?}: {failure:#}"));
            if self.is_interrupted_within(pause).await {
                break;
            }
        }
        self.progress.say("Cancelling the running migration. A second Ctrl-C leaves it running.");
        let cancelled = unless(self.signals.next(), cancel(portion, &self.chart, self.access)).await;
        cancelled.context("interrupted")?.context("interrupted, and the migration may still run")?;
        bail!("interrupted")
    }

    /// Ctrl-C counts only during pauses. So no request to begin is under way when a migration is cancelled.
    async fn is_interrupted_within(&mut self, pause: Duration) -> bool {
        unless(self.signals.next(), time::sleep(pause)).await.is_none()
    }

    /// Reads the chart again. `None` while the slots are still at their source.
    async fn outcome(&mut self, portion: &Portion<'_>) -> Result<Option<Attempt>> {
        self.chart = self.chart.fetch_again(&portion.source.charted, self.access).await?;
        let owns = |group: &SurveyedGroup| {
            self.chart.find(&group.charted).is_some_and(|group| portion.slots.without(&group.slots).is_empty())
        };
        Ok(match (owns(portion.target), owns(portion.source)) {
            (true, _) => Some(Attempt::Moved),
            (false, true) => None,
            (false, false) => Some(Attempt::Hopeless("somebody else has moved these slots meanwhile")),
        })
    }

    /// An earlier attempt may have lost only its connection. So its migration may have succeeded, or may still run.
    async fn attempt(&mut self, portion: &Portion<'_>) -> Result<Attempt> {
        if let Some(outcome) = self.outcome(portion).await? {
            return Ok(outcome);
        }
        let (Some(source), Some(target)) =
            (self.chart.find(&portion.source.charted), self.chart.find(&portion.target.charted))
        else {
            return Ok(Attempt::Hopeless("the target has left the cluster"));
        };
        let address = source.primary.address.clone();
        let mut server = promptly(&address, source.primary.connect(self.access)).await?;
        let earlier = promptly(&address, begin(&mut server, &portion.slots, target)).await?;
        let watched = self.watch(&mut server, portion, &earlier).await;
        // A source that has given away its last slot closes its clients.
        match watched {
            Err(failure) => self.outcome(portion).await.ok().flatten().ok_or(failure),
            Ok(attempt) => Ok(attempt),
        }
    }

    async fn watch(&mut self, server: &mut RemoteServer, portion: &Portion<'_>, earlier: &[String]) -> Result<Attempt> {
        let address = server.url.address.clone();
        loop {
            if self.is_interrupted_within(POLL_PAUSE).await {
                return Ok(Attempt::Interrupted);
            }
            let listed = promptly(&address, ListedMigration::all_of(server)).await?;
            let ours = listed.into_iter().find(|it| it.slots == portion.slots && !earlier.contains(&it.name));
            let ours = ours.with_context(|| format!("{address} no longer lists the migration"))?;
            match ours.state.as_str() {
                "success" => return self.outcome(portion).await?.context("the slots are still at their source"),
                "cancelled" => return Ok(Attempt::Hopeless("somebody has cancelled the migration")),
                "failed" => bail!("{}", ours.message),
                _ => self.show(portion, &ours),
            }
        }
    }

    fn show(&mut self, portion: &Portion<'_>, migration: &ListedMigration) {
        let part = (migration.keys_sent as f64 / migration.keys_total.max(1) as f64).min(1.0);
        let detail = format!("{} -> {}", portion.source.name(), portion.target.name());
        // A line that wraps could not be drawn again.
        self.progress.show((self.work_done + part * portion.work()) / self.work_total, &format!("{detail:.40}"));
    }
}

/// Begins the migration unless it runs already. Returns the names of those that had ended before.
async fn begin(server: &mut RemoteServer, slots: &SlotSet, target: &ChartGroup) -> Result<Vec<String>> {
    let (running, ended): (Vec<_>, Vec<_>) =
        ListedMigration::all_of(server).await?.into_iter().partition(ListedMigration::is_running);
    if !running.iter().any(|migration| migration.slots == *slots) {
        let mut words = ["CLUSTER", "MIGRATESLOTS", "SLOTSRANGE"].map(str::to_owned).to_vec();
        words.extend(slots.ranges().flat_map(|(first, last)| [first.to_string(), last.to_string()]));
        words.extend(["NODE".to_owned(), target.primary.id.clone()]);
        server.ask(&words).await?;
    }
    Ok(ended.into_iter().map(|migration| migration.name).collect())
}

/// Returns once the portion's migration no longer runs. It may have succeeded at the last moment.
async fn cancel(portion: &Portion<'_>, chart: &Chart, access: &GroupAccess) -> Result<()> {
    let has_ended = async || -> Result<()> {
        let chart = chart.fetch_again(&portion.source.charted, access).await?;
        let source = &chart.find(&portion.source.charted).context("the source has left the cluster")?.primary;
        let cancelled = async {
            let mut server = source.connect(access).await?;
            if ListedMigration::all_of(&mut server).await?.iter().any(|it| it.is_running() && it.slots == portion.slots)
            {
                server.ask(&["CLUSTER", "CANCELSLOTMIGRATIONS"]).await?;
                bail!("it still runs");
            }
            Ok(())
        };
        promptly(&source.address, cancelled).await
    };
    access.wait_for("it has not been cancelled", has_ended).await
}
