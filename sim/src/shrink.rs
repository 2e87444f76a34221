//! Shrinks a failing timeline: removes one part at a time, and keeps the removal if the same kind of failure remains.
//! Every removal changes the schedule, so each must be run.

use std::process::Output;

use crate::campaign::{CampaignPlan, ending_of};
use crate::runner::TimelineResult;

/// Shrinks a failing seed; prints what is left and the line that replays it.
pub fn shrink(seed: u64, mut plan: CampaignPlan) -> anyhow::Result<TimelineResult> {
    let wanted = ending_of(&plan.one(seed)?);
    if wanted == TimelineResult::Passed {
        println!("seed {seed} of {} passes: there is nothing to shrink", plan.scenario);
        return Ok(TimelineResult::Passed);
    }
    let mut tries = 1;
    let still_fails = |part: &str, output: Output| {
        tries += 1;
        let is_same = ending_of(&output) == wanted;
        if is_same {
            println!("{wanted:?} without {part}");
        }
        is_same
    };
    remove_parts(seed, &mut plan, |plan| Ok(plan.options(seed)?.parts()), still_fails)?;
    let mut parts = plan.options(seed)?.parts();
    parts.retain(|part| !part.contains("-beyond-"));
    println!("{tries} timelines tried; what is left: {}", parts.join(" "));
    plan.explain(seed);
    println!("replay with `{} --trace`", plan.replay_line(seed));
    Ok(wanted)
}

/// Tries the seed without each of its parts, until no further one can be removed from `plan`.
pub(crate) fn remove_parts(
    seed: u64,
    plan: &mut CampaignPlan,
    parts: impl Fn(&CampaignPlan) -> anyhow::Result<Vec<String>>,
    mut still_fails: impl FnMut(&str, Output) -> bool,
) -> anyhow::Result<()> {
    loop {
        let before = plan.without.len();
        for part in parts(plan)? {
            if plan.without.contains(&part) || !parts(plan)?.contains(&part) {
                continue;
            }
            let smaller =
                CampaignPlan { without: plan.without.iter().cloned().chain([part.clone()]).collect(), ..plan.clone() };
            if still_fails(&part, smaller.one(seed)?) {
                *plan = smaller;
            }
        }
        if plan.without.len() == before {
            return Ok(());
        }
    }
}
