//! Runs many seeds, each in a fresh process, because a simulation leaves state that would change the next.

use std::collections::BTreeMap;
use std::io::{IsTerminal, Write};
use std::ops::Range;
use std::path::PathBuf;
use std::process::{Command, Output};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use anyhow::Context;

use crate::coverage::Coverage;
use crate::features::FeaturePairs;
use crate::group::{MENDED_FAULTS, OPEN_FAULTS, OpenFault, orders};
use crate::options::{LastingChoice, LastingFault, Scenario, TimelineOptions};
use crate::runner::{TALLY, TimelineResult};
use crate::subprocess;
use crate::swarm::reach;
use crate::tally::{STOCK, TimelineTally};

/// Where each campaign leaves a line.
const LEDGER: &str = "target/sim/ledger.txt";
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
    /// Which timelines get a lasting fault.
    pub lasting: LastingChoice,
    /// Where the processes run, if not here.
    pub directory: Option<PathBuf>,
    /// Whether the campaign fails unless it uses every command and directive.
    pub must_reach_all: bool,
    /// Further arguments for each seed's process.
    pub passed_on: Vec<String>,
}

impl CampaignPlan {
    /// The line that replays a seed.
    pub fn replay_line(&self, seed: u64) -> String {
        let mut line = format!("cargo sim -- replay {seed} --scenario {}", self.scenario);
        if !self.without.is_empty() {
            line += &format!(" --without {}", self.without.join(","));
        }
        if let Some(argument) = self.lasting.argument() {
            line += &format!(" {argument}");
        }
        line
    }

    /// The options of a seed, without the removed parts.
    pub fn options(&self, seed: u64) -> anyhow::Result<TimelineOptions> {
        let mut options = TimelineOptions::draw_with(seed, self.scenario, self.lasting);
        for part in &self.without {
            options.without(part)?;
        }
        Ok(options)
    }

    /// Runs one seed to its end, in a process of its own.
    pub fn one(&self, seed: u64) -> anyhow::Result<Output> {
        let program = std::env::current_exe().context("find this program")?;
        let mut command = Command::new(program);
        command.args(["replay", &seed.to_string(), "--scenario", &self.scenario.to_string()]);
        command.args(&self.passed_on);
        if !self.without.is_empty() {
            command.args(["--without", &self.without.join(",")]);
        }
        command.args(self.lasting.argument());
        if let Some(directory) = &self.directory {
            command.current_dir(directory);
        }
        subprocess::output_within(command, SEED_TIME_MAX).context("run a process for a seed")
    }

    /// Runs every seed, `jobs` at a time, and hands each one's output to `judge` in order, until `judge` ends the campaign.
    pub fn each(
        &self,
        seeds: impl Iterator<Item = u64>,
        mut judge: impl FnMut(u64, &Output) -> Enough,
    ) -> anyhow::Result<()> {
        let seeds: Vec<u64> = seeds.collect();
        anyhow::ensure!(!seeds.is_empty(), "there is no seed to run");
        let next = AtomicUsize::new(0);
        std::thread::scope(|scope| {
            // Dropping the receiver ends the workers.
            let (sender, outputs) = mpsc::channel();
            for _ in 0..self.jobs.max(1) {
                let (sender, seeds, next) = (sender.clone(), &seeds, &next);
                scope.spawn(move || {
                    loop {
                        let index = next.fetch_add(1, Ordering::Relaxed);
                        let Some(seed) = seeds.get(index) else { return };
                        if sender.send((index, self.one(*seed))).is_err() {
                            return;
                        }
                    }
                });
            }
            let mut early = BTreeMap::new();
            for (index, seed) in seeds.iter().enumerate() {
                let output = loop {
                    if let Some(output) = early.remove(&index) {
                        break output;
                    }
                    early.extend([outputs.recv()?]);
                };
                if judge(*seed, &output?) == Enough::Yes {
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

/// The tally that a seed's process printed, if any.
pub fn tally_of(output: &Output) -> Option<TimelineTally> {
    let text = String::from_utf8_lossy(&output.stdout);
    text.lines().find_map(|line| line.strip_prefix(TALLY)?.parse().ok())
}

/// A bar on the terminal, and nothing elsewhere.
pub struct CampaignProgress {
    began: Instant,
    total: u64,
    done: u64,
    failed: u64,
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

/// Runs seeds, reports those that found something and what no seed reached. Returns the gravest ending.
pub fn run(seeds: impl Iterator<Item = u64>, plan: &CampaignPlan) -> anyhow::Result<TimelineResult> {
    let seeds: Vec<u64> = seeds.collect();
    let mut progress = CampaignProgress::new(seeds.len() as u64);
    let (mut worst, mut coverage) = (TimelineResult::Passed, Coverage::default());
    let mut open = 0;
    let mut pairs = FeaturePairs::default();
    plan.each(seeds.iter().copied(), |seed, output| {
        let ending = ending_of(output);
        progress.step(ending.is_failure());
        open += u64::from(ending == TimelineResult::Open);
        let mut tally = tally_of(output);
        if let Some(tally) = &mut tally {
            pairs.take_from(tally);
        }
        coverage.note(tally.as_ref());
        if ending.is_failure() {
            report(seed, plan, ending, output);
            worst = if worst.code() > ending.code() { worst } else { ending };
        }
        Enough::No
    })?;
    let sum = &coverage.sum;
    let counts: Vec<String> = sum.fired.iter().map(|(class, times)| format!("{class} {times}")).collect();
    println!("faults while an operation was under way: {}", counts.join(", "));
    println!("timelines that each class struck: {}", coverage.classes());
    if plan.scenario == Scenario::Node {
        println!("{}", coverage.missed());
    }
    let cells = sum.reached.iter().filter_map(|(point, times)| Some(format!("{} {times}", point.strip_prefix(STOCK)?)));
    println!("items of the stock that were compared: {}", cells.collect::<Vec<_>>().join(", "));
    println!("marks that never came: {:?}", coverage.missing_marks(plan.scenario));
    let is_whole_mix = plan.without.is_empty() && plan.lasting == LastingChoice::Share;
    if is_whole_mix && coverage.fails_on_marks(plan.scenario) && worst == TimelineResult::Passed {
        println!("The campaign fails, because one of this length must reach every mark.");
        worst = TimelineResult::Broken;
    }
    if plan.must_reach_all {
        let missing = reach::missing(&sum.used);
        println!("{} commands and directives used; never used and without an excuse: {missing:?}", sum.used.len());
        if !missing.is_empty() && worst == TimelineResult::Passed {
            worst = TimelineResult::Broken;
        }
    }
    if plan.scenario == Scenario::Mixed {
        let missing = [pairs.missing(), orders::missing(sum)].concat();
        println!("timelines in which two features met:\n{pairs}pairs and orders that never came: {missing:?}");
        if plan.must_reach_all && !missing.is_empty() && worst == TimelineResult::Passed {
            worst = TimelineResult::Broken;
        }
    }
    let TimelineTally { operations, linearized, undecided, serialized, searched, .. } = sum;
    println!(
        "{operations} operations answered, {linearized} judged for linearizability, {undecided} undecided, {serialized} steps of \
         transactions judged for serializability, {searched} answers of queries judged"
    );
    for OpenFault { name, story, .. } in OPEN_FAULTS {
        if let Some(timelines) = sum.open.get(*name) {
            println!("open fault {name} in {timelines} timelines: {story}");
        }
    }
    let summary = format!(
        "{} seeds of {}, {} failed, {open} met an open fault of the server, {:.0} a minute",
        progress.done,
        plan.scenario,
        progress.failed,
        progress.per_minute()
    );
    println!("{summary}");
    note_in_ledger(&format!("{}: {summary}; {sum}; timelines: {}", seeds_line(&seeds), coverage.classes()));
    println!("{} passed, {} failed", progress.done - progress.failed - open, progress.failed);
    Ok(worst)
}

fn seeds_line(seeds: &[u64]) -> String {
    match seeds {
        [first, .., last] => format!("{first}..{}", last + 1),
        [one] => format!("{one}"),
        [] => "none".into(),
    }
}

/// Leaves a line about a campaign, with the commit that it ran on. Where there is no such place, nothing is lost but the line.
#[allow(clippy::disallowed_methods, reason = "a file of the campaign's, outside of every simulation")]
pub fn note_in_ledger(what: &str) {
    let commit = Command::new("git").args(["rev-parse", "--short", "HEAD"]).output();
    let commit = commit.map(|output| String::from_utf8_lossy(&output.stdout).trim().to_owned()).unwrap_or_default();
    let opened = std::fs::OpenOptions::new().create(true).append(true).open(LEDGER);
    if let Ok(mut ledger) = opened {
        let _ = writeln!(ledger, "{commit} {what}");
    }
}

/// The seed of each open fault must still show it, and those of mended faults and of `sim/seeds.txt` must pass.
pub fn regressions(plan: &CampaignPlan) -> anyhow::Result<TimelineResult> {
    let mut is_as_listed = true;
    for fault in OPEN_FAULTS {
        is_as_listed &= is_still_open(fault, plan)?;
    }
    for &(seed, lasting) in MENDED_FAULTS {
        let plan = plan_under(lasting, plan);
        let output = plan.one(seed)?;
        if ending_of(&output).is_failure() {
            report(seed, &plan, ending_of(&output), &output);
            is_as_listed = false;
        }
    }
    let mishaps = CampaignPlan { scenario: Scenario::Mishaps, ..plan.clone() };
    is_as_listed &= !run(crate::focus::mishap_regressions(), &mishaps)?.is_failure();
    let ending = run(crate::focus::regressions().map(|(seed, _)| seed), plan)?;
    Ok(if is_as_listed || ending.is_failure() { ending } else { TimelineResult::Broken })
}

fn plan_under(lasting: LastingFault, plan: &CampaignPlan) -> CampaignPlan {
    CampaignPlan { scenario: Scenario::Group(None), lasting: LastingChoice::Only(lasting), ..plan.clone() }
}

fn is_still_open(fault: &OpenFault, plan: &CampaignPlan) -> anyhow::Result<bool> {
    let (seed, lasting) = fault.shown_by;
    let plan = plan_under(lasting, plan);
    let output = plan.one(seed)?;
    let ending = ending_of(&output);
    let is_shown =
        ending == TimelineResult::Open && tally_of(&output).is_some_and(|tally| tally.open.contains_key(fault.name));
    if is_shown {
        println!("open fault {}: `{}`", fault.name, plan.replay_line(seed));
    } else {
        println!("The seed of the open fault {} ends otherwise. If the fault is mended, remove its entry.", fault.name);
        report(seed, &plan, ending, &output);
    }
    Ok(is_shown)
}

/// Prints a seed's result, its output, and the command that replays it.
pub fn report(seed: u64, plan: &CampaignPlan, ending: TimelineResult, output: &Output) {
    println!("{ending:?}: replay with `{} --trace`", plan.replay_line(seed));
    for text in [&output.stdout, &output.stderr] {
        for line in String::from_utf8_lossy(text).lines() {
            println!("    {}", line.chars().take(500).collect::<String>());
        }
    }
}

/// Tests the simulator: how many seeds it takes to find each planted mistake. All must be found, each by a timeline that
/// passes without the mistake.
pub fn mutants(
    seeds: &Range<u64>,
    scenarios: impl Iterator<Item = Scenario>,
    plan: &CampaignPlan,
) -> anyhow::Result<TimelineResult> {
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
                report(seed, &control, ending_of(&output), &output);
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
    let summary = format!("{} planted mistakes, {missed} not found, median {median} timelines", counts.len());
    println!("{summary}");
    note_in_ledger(&format!("mutants {}..{}: {summary}", seeds.start, seeds.end));
    println!("{} passed, {missed} failed", counts.len() - missed as usize);
    Ok(if missed == 0 { TimelineResult::Passed } else { TimelineResult::Broken })
}
