//! Looks for faults between the threads of the real binary. `docs/contributors/stress.md` describes the workloads and their checks.
//!
//! ```text
//! stress [--seconds N] [--seed N] [--findings N] [--only WORKLOAD] [--patience SECONDS] [--think-us N]
//! ```
//!
//! Each round starts a fresh server and uses the next seed. The seed fixes the server's options and the clients' random
//! choices, but not how threads interleave.

mod connection;
mod crash;
mod round;
mod trouble;
mod workload;
mod world;

use anyhow::{Context, Result, bail};
use simurgh_tests::outcome::report;
use simurgh_tests::random::SEED;
use std::process::ExitCode;
use std::time::{Duration, Instant};
use world::{StressOptions, StressTally};

fn main() -> ExitCode {
    report(options().and_then(|options| run(&options)))
}

fn options() -> Result<StressOptions> {
    let patience = Duration::from_secs(60);
    let mut options = StressOptions { seconds: 60, seed: SEED, findings_max: 1, only: None, patience, think_us: 1000 };
    let mut arguments = std::env::args().skip(1);
    while let Some(name) = arguments.next() {
        let value = arguments.next().with_context(|| format!("{name} needs a value"))?;
        let number = || value.parse::<u64>().with_context(|| format!("{name} needs a number"));
        match name.as_str() {
            "--seconds" => options.seconds = number()?,
            "--seed" => options.seed = number()?,
            "--findings" => options.findings_max = usize::try_from(number()?)?.max(1),
            "--patience" => options.patience = Duration::from_secs(number()?),
            "--think-us" => options.think_us = number()?,
            "--only" if workload::ALL.iter().any(|(known, _)| *known == value) => options.only = Some(value),
            "--only" => bail!("--only needs one of {:?}", workload::ALL.map(|(name, _)| name)),
            _ => bail!("unknown option {name}"),
        }
    }
    Ok(options)
}

/// Returns how many rounds passed and failed.
fn run(options: &StressOptions) -> Result<(usize, usize)> {
    let (began, tally) = (Instant::now(), StressTally::default());
    let (mut passed, mut failed, mut minutes, mut seed) = (0, 0, 0, options.seed);
    loop {
        let finding = round::run(options, seed, &tally)?;
        let seconds = began.elapsed().as_secs();
        if let Some(finding) = finding {
            println!("FAILED after {seconds} s, --seed {seed}: {finding}");
            failed += 1;
        } else {
            passed += 1;
        }
        if seconds >= options.seconds || failed >= options.findings_max {
            println!("{seconds} s: {tally}");
            return Ok((passed, failed));
        }
        if std::mem::replace(&mut minutes, seconds / 60) < minutes {
            println!("{seconds} s, {} rounds, {failed} findings: {tally}", passed + failed);
        }
        seed = seed.wrapping_add(1);
    }
}
