//! Writes random histories of every type on real servers, moves them in by each way, and compares all contents.
//!
//! ```text
//! moves [--seed N] [--seeds COUNT] [--only PART_OF_A_NAME] [--oracle SERVER]
//! ```
//!
//! A move passes if the contents are equal, or if it is refused for a cause that the history has. It is then repeated with the
//! loss accepted. Redis's own files and stream omit a few things, so a value may also be as a second Redis has it from them.

mod contents;
mod corners;
mod files;
mod live;
mod source;
mod target;

use anyhow::{Context, Result, bail};
use simurgh_tests::outcome::report;
use simurgh_tests::random::SEED;
use source::Source;
use std::collections::BTreeMap;
use std::process::ExitCode;

/// How a move has passed.
enum Passed {
    Equal,
    Refused,
}

#[derive(Default)]
struct Score {
    only: String,
    equal: usize,
    refused: usize,
    failed: usize,
    /// How many values of each type the histories have left.
    types: BTreeMap<String, usize>,
}

impl Score {
    fn run(&mut self, source: &Source, name: &str, attempt: &mut dyn FnMut() -> Result<Passed>) {
        if !name.contains(&self.only) {
            return;
        }
        match attempt() {
            Ok(Passed::Equal) => self.equal += 1,
            Ok(Passed::Refused) => self.refused += 1,
            Err(error) => {
                println!("FAILED seed {} ({}), {name}\n{error:#}", source.seed, source.server.program.name());
                self.failed += 1;
            }
        }
    }
}

fn main() -> ExitCode {
    report(run())
}

fn run() -> Result<(usize, usize)> {
    let mut score = Score::default();
    let mut first = SEED;
    let mut count = source::ORACLES.len() as u64;
    let mut oracle = None;
    let mut arguments = std::env::args().skip(1);
    while let Some(name) = arguments.next() {
        let value = arguments.next().with_context(|| format!("{name} wants a value"))?;
        match name.as_str() {
            "--seed" => first = value.parse()?,
            "--seeds" => count = value.parse()?,
            "--only" => score.only = value,
            "--oracle" => oracle = Some(value),
            _ => bail!("no such option: {name}"),
        }
    }
    for seed in first..first + count {
        let mut source = Source::start(seed, oracle.as_deref())?;
        if let Err(error) = move_history(&source, &mut score) {
            // A real server's crash says nothing about ours.
            if !source.server.has_logged("BUG REPORT") && source.server.is_alive() {
                return Err(error.context(format!("seed {seed}")));
            }
            println!("seed {seed} is left out, because its history crashes the oracle: {error:#}");
        }
    }
    println!("values: {:?}\n{} moves were equal, and {} rightly refused", score.types, score.equal, score.refused);
    Ok((score.equal + score.refused, score.failed))
}

fn move_history(source: &Source, score: &mut Score) -> Result<()> {
    // With the old modules Redis cannot read all of its own logs. A replica since the log's beginning has got the same commands.
    let early_witness = (!source.has_rewrite).then(|| live::attach_witness(source)).transpose()?;
    source.write_first_half()?;
    let witness = live::attach_witness(source)?;
    let followers = live::Followers::attach(source)?;
    source.write_second_half()?;
    let original = contents::Contents::read(std::slice::from_ref(&source.server))?;
    original.types().for_each(|name| *score.types.entry(name.to_owned()).or_default() += 1);
    let of_stream = live::read_witness(source, witness)?;
    let of_log = early_witness.map(|witness| live::read_witness(source, witness)).transpose()?;
    followers.judge(source, &original, &of_stream, score);
    files::move_all(source, &original, of_log.as_ref().unwrap_or(&of_stream), score)
}
