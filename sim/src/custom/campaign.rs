//! Runs a workload's seeds until one fails, and shrinks that one.

use std::ops::Range;
use std::process::Output;

use anyhow::ensure;

use super::CustomArguments;
use super::plan::CustomPlan;
use super::report::{self, Counts, FailureKind};
use crate::campaign::{CampaignPlan, CampaignProgress, Enough};
use crate::runner::TimelineResult;
use crate::shrink;

const SEEDS_MAX: u64 = 10_000_000;

/// Returns the exit code.
pub fn run(seeds: Range<u64>, custom: &CustomArguments, campaign: &CampaignPlan) -> anyhow::Result<u8> {
    let total = seeds.end.saturating_sub(seeds.start);
    ensure!(total <= SEEDS_MAX, "a run has at most {SEEDS_MAX} seeds");
    let mut progress = CampaignProgress::new(total);
    let mut counts = Counts::default();
    let mut failed = None;
    campaign.each(seeds.clone(), |seed, output| {
        progress.step(!output.status.success());
        counts.add_printed(&String::from_utf8_lossy(&output.stdout));
        failed = (!output.status.success()).then(|| (seed, output.clone()));
        if failed.is_some() { Enough::Yes } else { Enough::No }
    })?;
    if let Some((seed, output)) = failed {
        println!("\nSeed {seed} fails.");
        let code = tell_failure(&output);
        println!("Make it smaller:  {}", custom.line("shrink", seed, &campaign.without));
        tell_replay(seed, custom, campaign);
        println!("{} passed, 1 failed", seed - seeds.start);
        return Ok(code);
    }
    print!("{counts}");
    counts.never_true().for_each(|name| println!("Never true in these seeds: {name}"));
    let missed = counts.never_true().count();
    println!("{total} passed, {missed} failed");
    Ok(if missed == 0 { 0 } else { FailureKind::Stuck.code() })
}

/// Returns the exit code.
pub fn shrink(plan: &CustomPlan, custom: &CustomArguments, mut campaign: CampaignPlan) -> anyhow::Result<u8> {
    let seed = plan.seed;
    let mut output = campaign.one(seed)?;
    if output.status.success() {
        println!("Seed {seed} passes: there is nothing to shrink.");
        return Ok(0);
    }
    let rest = |campaign: &CampaignPlan| {
        let mut rest = plan.clone();
        campaign.without.iter().try_for_each(|part| rest.remove(part)).map(|()| rest)
    };
    let still_fails = |_: &str, smaller: Output| {
        let is_same = smaller.status == output.status && kind_and_place(&smaller) == kind_and_place(&output);
        if is_same {
            output = smaller;
        }
        is_same
    };
    shrink::remove_parts(seed, &mut campaign, |campaign| Ok(rest(campaign)?.parts()), still_fails)?;
    println!("Seed {seed} still fails with {} of its {} faults.", rest(&campaign)?.faults.len(), plan.faults.len());
    let code = tell_failure(&output);
    tell_replay(seed, custom, &campaign);
    Ok(code)
}

/// The start of a failure's first line. The rest has values, which change with the timeline.
fn kind_and_place(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).lines().next().unwrap_or_default().split(": ").take(2).collect()
}

/// Prints what a seed's process has found, and returns the exit code for it.
fn tell_failure(output: &Output) -> u8 {
    let text = String::from_utf8_lossy(&output.stdout);
    let (story, _) = report::split(&text);
    if story.is_empty() {
        println!("The timeline did not reach its end: {}", String::from_utf8_lossy(&output.stderr));
    } else {
        println!("{story}");
    }
    output.status.code().and_then(|code| u8::try_from(code).ok()).unwrap_or(TimelineResult::Crashed.code())
}

fn tell_replay(seed: u64, custom: &CustomArguments, campaign: &CampaignPlan) {
    println!("See all of it:    {} --html timeline.html", custom.line("replay", seed, &campaign.without));
}
