//! The runner's command line.

use std::ops::Range;
use std::path::PathBuf;

use anyhow::{Context, bail};

use crate::options::{Course, LastingChoice, Scenario};

/// What to do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SimTask {
    /// `run --seeds A..B`.
    Run(Range<u64>),
    /// `replay SEED`.
    Replay(u64),
    /// `shrink SEED`.
    Shrink(u64),
    /// `check-replay A..B`.
    CheckReplay(Range<u64>),
    /// `mutants A..B`.
    Mutants(Range<u64>),
    /// `canaries A..B`: the toy's mistakes alone.
    Canaries(Range<u64>),
    /// `score A..B`.
    Score(Range<u64>),
    /// `regressions`: the seeds of `sim/seeds.txt`.
    Regressions,
}

/// Everything that was asked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SimArguments {
    /// What to do.
    pub task: SimTask,
    /// `--scenario NAME`.
    pub scenario: Scenario,
    /// `--jobs N`.
    pub jobs: usize,
    /// `--trace`.
    pub trace: bool,
    /// `--html FILE`: where the picture of a replay goes.
    pub html: Option<PathBuf>,
    /// `--reach-all`: a campaign must use every command and directive.
    pub must_reach_all: bool,
    /// `--lasting[=NAME]`.
    pub lasting: LastingChoice,
    /// `--without PART,PART`: the parts to remove.
    pub without: Vec<String>,
}

/// How to call it.
pub const USAGE: &str =
    "cargo sim -- run --seeds A..B [--reach-all] | replay SEED [--trace] [--html FILE] | shrink SEED
    | check-replay A..B | mutants A..B | canaries A..B | score A..B | regressions
    [--workload FILE.lua [--topology node | replicas:2 | group:3 | cluster:3x2] [--config FILE]]
    [--scenario node | mixed | swarm | toy | replication | replication-NAME | group | group-NAME | cluster | cluster-NAME |
     mishaps | engine | engine-NAME | search | search-NAME | excess-NAME |
                mutant-NAME | flawed-NAME | canary-NAME] [--jobs N] [--without PART,PART] [--lasting[=NAME]]";

/// Reads the words after the program's name.
pub fn parse(mut words: impl Iterator<Item = String>) -> anyhow::Result<SimArguments> {
    let (mut positional, mut seeds, mut without) = (Vec::new(), None, Vec::new());
    let (mut scenario, mut jobs, mut trace) = (Scenario::Node, 2, false);
    let (mut html, mut must_reach_all) = (None, false);
    let mut lasting = LastingChoice::Share;
    while let Some(word) = words.next() {
        let mut value = || words.next().with_context(|| format!("{word} needs a value"));
        match word.as_str() {
            "--seeds" => seeds = Some(range(&value()?)?),
            "--scenario" => scenario = value()?.parse()?,
            "--jobs" => jobs = value()?.parse().context("--jobs needs a number")?,
            "--without" => without.extend(value()?.split(',').map(str::to_owned)),
            "--html" => html = Some(PathBuf::from(value()?)),
            "--reach-all" => must_reach_all = true,
            "--lasting" => lasting = LastingChoice::All,
            "--trace" => trace = true,
            // The alias in .cargo/config.toml already ends cargo's own options, and people end them again.
            "--" => {}
            _ => match word.strip_prefix("--lasting=") {
                Some(name) => lasting = LastingChoice::Only(name.parse()?),
                None => positional.push(word),
            },
        }
    }
    let task = match positional.iter().map(String::as_str).collect::<Vec<_>>().as_slice() {
        ["run"] => SimTask::Run(seeds.context("run needs --seeds A..B")?),
        ["replay", seed] => SimTask::Replay(seed.parse().context("replay needs a seed")?),
        ["shrink", seed] => SimTask::Shrink(seed.parse().context("shrink needs a seed")?),
        ["check-replay", seeds] => SimTask::CheckReplay(range(seeds)?),
        ["regressions"] => SimTask::Regressions,
        ["mutants", seeds] => SimTask::Mutants(range(seeds)?),
        ["canaries", seeds] => SimTask::Canaries(range(seeds)?),
        ["score", seeds] => SimTask::Score(range(seeds)?),
        _ => bail!("{USAGE}"),
    };
    if html.is_some() && !matches!(task, SimTask::Replay(_)) {
        bail!("--html needs `replay SEED`");
    }
    if must_reach_all && !matches!(task, SimTask::Run(_)) {
        bail!("--reach-all needs `run --seeds A..B`");
    }
    if lasting != LastingChoice::Share {
        check_lasting(&task, scenario, lasting)?;
    }
    Ok(SimArguments { task, scenario, jobs, trace, html, must_reach_all, lasting, without })
}

fn check_lasting(task: &SimTask, scenario: Scenario, choice: LastingChoice) -> anyhow::Result<()> {
    if matches!(task, SimTask::Regressions | SimTask::Mutants(_) | SimTask::Canaries(_)) {
        bail!("--lasting needs run, replay, shrink, check-replay or score");
    }
    match (scenario, choice) {
        (Scenario::Replication(_), LastingChoice::Only(fault)) if !fault.fits(Course::Replication) => {
            bail!("the lasting fault {fault} needs a group")
        }
        (Scenario::Node | Scenario::Mixed | Scenario::Engine(_) | Scenario::Search(None), _) => Ok(()),
        (Scenario::Replication(_) | Scenario::Group(_) | Scenario::Cluster(_), _) => Ok(()),
        _ => bail!("--lasting needs the scenario node, mixed, replication, group, cluster, engine or search"),
    }
}

fn range(text: &str) -> anyhow::Result<Range<u64>> {
    let (start, end) = text.split_once("..").context("seeds are given as A..B")?;
    Ok(start.parse().context("A of A..B is a number")?..end.parse().context("B of A..B is a number")?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> anyhow::Result<SimArguments> {
        parse(line.split_whitespace().map(str::to_owned))
    }

    #[test]
    fn a_lasting_fault_is_taken_only_where_it_has_an_effect() {
        for word in ["--lasting", "--lasting=cut-bus"] {
            assert_eq!(read(&format!("replay 7 {word}")).unwrap().lasting.argument().unwrap(), word);
        }
        for wrong in ["replay 7 --lasting=", "replay 7 --lasting --scenario toy", "regressions --lasting"] {
            assert!(read(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn tasks_and_options_in_any_order() {
        let arguments = read("run --jobs 3 --seeds 5..9").unwrap();
        assert_eq!(arguments.task, SimTask::Run(5..9));
        assert_eq!(arguments.jobs, 3);
        assert_eq!(read("-- --trace replay 7").unwrap().task, SimTask::Replay(7));
        assert_eq!(read("replay 7 --without cuts,bank").unwrap().without, ["cuts", "bank"]);
        assert_eq!(read("shrink 7").unwrap().task, SimTask::Shrink(7));
        assert_eq!(read("check-replay 0..2").unwrap().task, SimTask::CheckReplay(0..2));
        assert_eq!(read("mutants 0..2").unwrap().task, SimTask::Mutants(0..2));
        assert_eq!(read("score 0..2").unwrap().task, SimTask::Score(0..2));
        assert_eq!(read("regressions").unwrap().task, SimTask::Regressions);
        for wrong in
            ["", "run", "run --seeds 5", "replay", "replay x", "shrink 1 --html a", "run --seeds 1..2 --scenario no"]
        {
            assert!(read(wrong).is_err(), "{wrong}");
        }
    }
}
