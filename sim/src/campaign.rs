//! Runs many seeds, each in a fresh process, because a simulation leaves state that would change the next.

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::io::{IsTerminal, Write};
use std::ops::Range;
use std::path::PathBuf;
use std::process::{Command, Output};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use anyhow::Context;

use crate::arguments::{self, SimArguments, SimTask, program};
use crate::options::{Scenario, TimelineOptions};
use crate::report::CampaignReport;
use crate::runner::{MOMENTS, TimelineResult};
use crate::steering::RareMoments;
use crate::subprocess;

/// After so many seeds, a campaign runs a third as many branches.
const ROUND: usize = 36;
/// A task that spins stops the simulated clock, so only real time can end it. The longest timelines take 15 seconds of CPU, and beside
/// other stages of the gate they get a tenth of a processor.
const SEED_TIME_MAX: Duration = Duration::from_secs(600);

/// The settings of a campaign.
#[derive(Debug, Clone)]
pub struct CampaignPlan {
    /// The server under test.
    pub scenario: Scenario,
    /// How many processes run at once.
    pub jobs: usize,
    /// The parts removed from each timeline.
    pub without: Vec<String>,
    /// The parts added to each timeline.
    pub with: Vec<String>,
    /// Where the processes run, if not here.
    pub directory: Option<PathBuf>,
    /// Whether the campaign fails unless it uses every command and directive.
    pub must_reach_all: bool,
    /// Whether it prints the arguments of each timeline.
    pub lists: bool,
    /// Whether it prints how often it has reached each point.
    pub counts_points: bool,
    /// Further arguments for each seed's process.
    pub passed_on: Vec<String>,
}

impl CampaignPlan {
    /// The plan that the command line asks for.
    pub fn of(arguments: &SimArguments) -> Self {
        let SimArguments { task, scenario, jobs, must_reach_all, lists, with, without, .. } = arguments.clone();
        let (counts_points, directory, passed_on) = (matches!(task, SimTask::Score(_)), None, Vec::new());
        Self { scenario, jobs, without, with, directory, must_reach_all, lists, counts_points, passed_on }
    }

    /// The arguments that replay a seed.
    fn arguments(&self, seed: u64) -> Vec<String> {
        let mut words = vec!["replay".into(), seed.to_string(), "--scenario".into(), self.scenario.to_string()];
        for (option, parts) in [("--with", &self.with), ("--without", &self.without)] {
            if !parts.is_empty() {
                words.extend([option.to_owned(), parts.join(",")]);
            }
        }
        words
    }

    /// The line that replays a seed.
    pub fn replay_line(&self, seed: u64) -> String {
        format!("{} {}", program(), self.arguments(seed).join(" "))
    }

    /// The options of a seed, with the added parts and without the removed ones.
    pub fn options(&self, seed: u64) -> anyhow::Result<TimelineOptions> {
        let with: Vec<&str> = self.with.iter().map(String::as_str).collect();
        let mut options = TimelineOptions::draw_with(seed, self.scenario, &with)?;
        self.without.iter().try_for_each(|part| options.without(part))?;
        Ok(options)
    }

    /// Runs one seed to its end, in a process of its own.
    pub fn one(&self, seed: u64) -> anyhow::Result<Output> {
        // A user's workload has a report of its own.
        self.one_with(seed, if self.scenario == Scenario::Custom { &[] } else { &["--counts"] })
    }

    /// Runs a failing seed again, and prints its report. Only that run pays for the record of all requests.
    pub fn explain(&self, seed: u64) {
        match self.one_with(seed, &[]) {
            Ok(output) => {
                let text = [output.stdout, output.stderr].concat();
                String::from_utf8_lossy(&text).lines().for_each(|line| println!("    {line:.2000}"));
            }
            Err(error) => println!("    {error:#}"),
        }
    }

    fn one_with(&self, seed: u64, words: &[&str]) -> anyhow::Result<Output> {
        let mut command = Command::new(std::env::current_exe().context("find this program")?);
        command.args(self.arguments(seed)).args(&self.passed_on).args(words);
        if let Some(directory) = &self.directory {
            command.current_dir(directory);
        }
        subprocess::output_within(command, SEED_TIME_MAX).context("run a process for a seed")
    }

    /// Runs every seed, and hands each one's output to `judge` in order, until `judge` ends the campaign.
    pub fn each(
        &self,
        seeds: impl Iterator<Item = u64>,
        mut judge: impl FnMut(u64, &Output) -> Enough,
    ) -> anyhow::Result<()> {
        let timelines: Vec<_> = seeds.map(|seed| (self, seed)).collect();
        anyhow::ensure!(!timelines.is_empty(), "there is no seed to run");
        self.each_of(&timelines, |_, seed, output| judge(seed, output))
    }

    /// The same for seeds that each have their own plan. `jobs` of them run at a time.
    fn each_of(
        &self,
        timelines: &[(impl Borrow<Self> + Sync, u64)],
        mut judge: impl FnMut(&Self, u64, &Output) -> Enough,
    ) -> anyhow::Result<()> {
        let next = AtomicUsize::new(0);
        std::thread::scope(|scope| {
            // Dropping the receiver ends the workers.
            let (sender, outputs) = mpsc::channel();
            for _ in 0..self.jobs.max(1) {
                let (sender, next) = (sender.clone(), &next);
                scope.spawn(move || {
                    loop {
                        let index = next.fetch_add(1, Ordering::Relaxed);
                        let Some((plan, seed)) = timelines.get(index) else { return };
                        if sender.send((index, plan.borrow().one(*seed))).is_err() {
                            return;
                        }
                    }
                });
            }
            let mut early = BTreeMap::new();
            for (index, (plan, seed)) in timelines.iter().enumerate() {
                let output = loop {
                    if let Some(output) = early.remove(&index) {
                        break output;
                    }
                    early.extend([outputs.recv()?]);
                };
                if judge(plan.borrow(), *seed, &output?) == Enough::Yes {
                    break;
                }
            }
            Ok(())
        })
    }
}

/// Whether a campaign has seen enough.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Enough {
    /// Continue the campaign.
    No,
    /// End the campaign.
    Yes,
}

/// The ending of a seed's process.
pub fn ending_of(output: &Output) -> TimelineResult {
    if subprocess::was_late(output) { TimelineResult::Stuck } else { TimelineResult::of_code(output.status.code()) }
}

/// The rest of the line with this prefix that a seed's process has printed.
pub fn printed(output: &Output, prefix: &str) -> Option<String> {
    String::from_utf8_lossy(&output.stdout).lines().find_map(|line| Some(line.strip_prefix(prefix)?.to_owned()))
}

/// A bar on the terminal, and nothing elsewhere.
pub struct CampaignProgress {
    began: Instant,
    total: u64,
    /// The timelines that have ended.
    pub done: u64,
    /// Those that have failed.
    pub failed: u64,
}

impl CampaignProgress {
    /// Begins with so many seeds to come.
    #[allow(clippy::disallowed_methods, reason = "the campaign runs in real time, outside of every simulation")]
    pub fn new(total: u64) -> Self {
        Self { began: Instant::now(), total, done: 0, failed: 0 }
    }

    /// Counts a finished seed.
    pub fn step(&mut self, has_failed: bool) {
        self.done += 1;
        self.failed += u64::from(has_failed);
        let mut stderr = std::io::stderr();
        if stderr.is_terminal() {
            let filled = usize::try_from(self.done * 30 / self.total.max(1)).unwrap_or(0).min(30);
            let bar = "#".repeat(filled) + &".".repeat(30 - filled);
            let _ = write!(
                stderr,
                "\r[{bar}] {}/{} seeds, {} failed, {:.0} a minute ",
                self.done,
                self.total,
                self.failed,
                self.per_minute()
            );
            if self.done == self.total {
                let _ = writeln!(stderr);
            }
        }
    }

    /// Timelines a minute so far.
    pub fn per_minute(&self) -> f64 {
        self.done as f64 * 60.0 / self.began.elapsed().as_secs_f64().max(0.001)
    }
}

/// Runs the seeds, and between them branches of those that have come to a rare moment. Returns the gravest ending.
pub fn run(seeds: Range<u64>, plan: &CampaignPlan) -> anyhow::Result<TimelineResult> {
    let seeds: Vec<u64> = seeds.collect();
    plan.options(*seeds.first().context("there is no seed to run")?)?;
    let mut report = CampaignReport::new(seeds.len() + seeds.len() / 3);
    let mut note = |plan: &CampaignPlan, seed, output: &Output| {
        if plan.lists {
            println!("timeline: {}", plan.arguments(seed).join(" "));
        }
        report.note(plan, seed, output);
        Enough::No
    };
    let mut moments = RareMoments::default();
    for round in seeds.chunks(ROUND) {
        plan.each(round.iter().copied(), |seed, output| {
            if let Some(names) = printed(output, MOMENTS).filter(|_| !ending_of(output).is_failure()) {
                moments.keep(seed, names.split_terminator('|'));
            }
            note(plan, seed, output)
        })?;
        let branches = (0..round.len() / 3).filter_map(|_| moments.next_branch()).map(|(seed, branch)| {
            let with = [&plan.with[..], &[format!("branch:{branch}")]].concat();
            (CampaignPlan { with, ..plan.clone() }, seed)
        });
        plan.each_of(&branches.collect::<Vec<_>>(), &mut note)?;
    }
    report.print_reach(plan);
    Ok(report.finish())
}

/// Each line of `sim/seeds.txt` that begins with a seed must pass.
pub fn regressions(plan: &CampaignPlan) -> anyhow::Result<TimelineResult> {
    let mut timelines = Vec::new();
    for line in include_str!("../seeds.txt").lines().filter(|line| line.starts_with(char::is_numeric)) {
        let arguments = arguments::parse(["replay"].into_iter().chain(line.split(' ')).map(str::to_owned))?;
        let SimTask::Replay(seed) = arguments.task else { unreachable!("the words begin with replay") };
        timelines.push((CampaignPlan::of(&arguments), seed));
    }
    let mut report = CampaignReport::new(timelines.len());
    plan.each_of(&timelines, |plan, seed, output| {
        report.note(plan, seed, output);
        Enough::No
    })?;
    Ok(report.finish())
}

/// Prints a seed's result, its report, and the command that replays it.
pub fn report(seed: u64, plan: &CampaignPlan, ending: TimelineResult) {
    println!("{ending:?}: replay with `{} --trace`", plan.replay_line(seed));
    plan.explain(seed);
}

/// Tests the simulator: how many seeds it takes to find each planted mistake. All must be found, each by a timeline that
/// passes without the mistake.
pub fn mutants(seeds: &Range<u64>, plan: &CampaignPlan) -> anyhow::Result<TimelineResult> {
    let scenarios: Vec<Scenario> =
        Scenario::planted().filter(|it| [Scenario::Mixed, *it].contains(&plan.scenario)).collect();
    anyhow::ensure!(!scenarios.is_empty(), "the scenario {} has no planted mistake", plan.scenario);
    let (mut counts, mut missed) = (Vec::new(), 0);
    for scenario in scenarios {
        let plan = CampaignPlan { scenario, ..plan.clone() };
        let (mut found, mut run) = (None, 0_u64);
        plan.each(seeds.clone(), |seed, output| {
            run += 1;
            let ending = ending_of(output);
            if ending != TimelineResult::Passed {
                found = Some((seed, ending));
                return Enough::Yes;
            }
            Enough::No
        })?;
        if let Some((seed, _)) = found {
            let control = CampaignPlan { without: [&plan.without[..], &["mistake".into()]].concat(), ..plan.clone() };
            let output = control.one(seed)?;
            if ending_of(&output) != TimelineResult::Passed {
                report(seed, &control, ending_of(&output));
                found = None;
            }
        }
        match found {
            Some((_, ending)) => println!("{scenario}: found by timeline {run} ({ending:?})"),
            None => println!("{scenario}: not found by {run} timelines"),
        }
        missed += u32::from(found.is_none());
        counts.push(if found.is_some() { run } else { u64::MAX });
    }
    counts.sort_unstable();
    let median = counts.get(counts.len() / 2).copied().unwrap_or(0);
    println!("{} planted mistakes, {missed} not found, median {median} timelines", counts.len());
    println!("{} passed, {missed} failed", counts.len() - missed as usize);
    Ok(if missed == 0 { TimelineResult::Passed } else { TimelineResult::Broken })
}
