//! The runner's command line.

use std::ops::Range;
use std::path::PathBuf;

use anyhow::{Context, bail};

use crate::options::Scenario;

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
    /// `score A..B`: a run that also prints how often it reached each point.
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
    /// `--counts`: a replay prints what a campaign reads, and no report.
    pub prints_counts: bool,
    /// `--list`: a campaign prints the arguments of each timeline.
    pub lists: bool,
    /// `--with PART,PART` and `--lasting[=NAME]`: the parts to add.
    pub with: Vec<String>,
    /// `--without PART,PART`: the parts to remove.
    pub without: Vec<String>,
}

/// What `--help` prints.
pub const USAGE: &str = "run --seeds A..B [--reach-all] [--list] | replay SEED [--trace] [--html FILE] | shrink SEED
    | check-replay A..B | mutants A..B | score A..B | regressions
    [--workload FILE.lua [--topology node | replicas:2 | group:3 | cluster:3x2] [--config FILE]]
    [--scenario mixed | stories | swarm | replication | group | cluster | mishaps | engine | search | a planted mistake]
    [--jobs N] [--with PART,PART] [--without PART,PART] [--lasting[=NAME]]";

/// The words that start the simulator, for the lines that a person shall type.
pub fn program() -> String {
    let is_under_cargo = std::env::var_os("CARGO_MANIFEST_DIR").is_some();
    std::env::args().next().filter(|_| !is_under_cargo).map_or("cargo sim --".to_owned(), |path| quoted(&path))
}

/// A word as a shell needs it.
pub fn quoted(word: &str) -> String {
    let is_plain = word.chars().all(|letter| letter.is_alphanumeric() || "-_./:,+".contains(letter));
    if is_plain { word.to_owned() } else { format!("'{}'", word.replace('\'', r"'\''")) }
}

/// Reads the words after the program's name.
pub fn parse(mut words: impl Iterator<Item = String>) -> anyhow::Result<SimArguments> {
    let (mut positional, mut seeds, mut without) = (Vec::new(), None, Vec::new());
    let (mut scenario, mut jobs, mut trace) = (Scenario::Mixed, 2, false);
    let (mut html, mut must_reach_all) = (None, false);
    let (mut lists, mut with, mut prints_counts) = (false, Vec::new(), false);
    while let Some(word) = words.next() {
        let mut value = || words.next().with_context(|| format!("{word} needs a value"));
        match word.as_str() {
            "--seeds" => seeds = Some(range(&value()?)?),
            "--scenario" => scenario = value()?.parse()?,
            "--jobs" => jobs = value()?.parse().context("--jobs needs a number")?,
            "--without" => without.extend(value()?.split(',').map(str::to_owned)),
            "--html" => html = Some(PathBuf::from(value()?)),
            "--reach-all" => must_reach_all = true,
            "--with" => with.extend(value()?.split(',').map(str::to_owned)),
            "--counts" => prints_counts = true,
            "--list" => lists = true,
            "--trace" => trace = true,
            // The alias in .cargo/config.toml already ends cargo's own options, and people end them again.
            "--" => {}
            _ if word.split('=').next() == Some("--lasting") => with.push(word[2..].to_owned()),
            _ => positional.push(word),
        }
    }
    let task = match positional.iter().map(String::as_str).collect::<Vec<_>>().as_slice() {
        ["run"] => SimTask::Run(seeds.context("run needs --seeds A..B")?),
        ["replay", seed] => SimTask::Replay(seed.parse().context("replay needs a seed")?),
        ["shrink", seed] => SimTask::Shrink(seed.parse().context("shrink needs a seed")?),
        ["check-replay", seeds] => SimTask::CheckReplay(range(seeds)?),
        ["regressions"] => SimTask::Regressions,
        ["mutants", seeds] => SimTask::Mutants(range(seeds)?),
        ["score", seeds] => SimTask::Score(range(seeds)?),
        _ => bail!("{} {USAGE}", program()),
    };
    if html.is_some() && !matches!(task, SimTask::Replay(_)) {
        bail!("--html needs `replay SEED`");
    }
    if (must_reach_all || lists) && !matches!(task, SimTask::Run(_)) {
        bail!("--reach-all and --list need `run --seeds A..B`");
    }
    if !with.is_empty() && task == SimTask::Regressions {
        bail!("each regression names its own parts");
    }
    Ok(SimArguments { task, scenario, jobs, trace, html, must_reach_all, prints_counts, lists, with, without })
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
    fn tasks_and_options_in_any_order() {
        let arguments = read("run --jobs 3 --seeds 5..9").unwrap();
        assert_eq!(arguments.task, SimTask::Run(5..9));
        assert_eq!(arguments.jobs, 3);
        assert_eq!(read("-- --trace replay 7").unwrap().task, SimTask::Replay(7));
        assert_eq!(read("replay 7 --without cuts,ledger").unwrap().without, ["cuts", "ledger"]);
        assert_eq!(read("replay 7 --with ledger --lasting=deaf").unwrap().with, ["ledger", "lasting=deaf"]);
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
