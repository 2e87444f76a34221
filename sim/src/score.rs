//! The score of a campaign: tables of the injected faults and of the code points reached.

use std::fmt::Write;
use std::ops::Range;

use anyhow::Context;

use crate::campaign::{CampaignPlan, CampaignProgress, Enough, ending_of, report, tally_of};
use crate::coverage::Coverage;
use crate::runner::TimelineResult;
use crate::tally::{CLASSES, marks_of};

const FOLDER: &str = "target/sim";
const PAGE: &str = "target/sim/score.md";

#[derive(Debug, Default)]
struct Score {
    failed: u64,
    coverage: Coverage,
}

impl Score {
    fn page(&self, plan: &CampaignPlan, seeds: &Range<u64>, per_minute: f64) -> String {
        let mut text = String::new();
        let (sum, timelines) = (&self.coverage.sum, self.coverage.timelines);
        let per = |number: u64| number / timelines.max(1);
        let _ = writeln!(
            text,
            "{} timelines of `{}` (seeds {}..{}), {} failed; {per_minute:.0} a minute with {} at once. \
             {} operations were answered, {} a timeline, {} of them judged for linearizability and {} left \
             undecided, {} steps of transactions for strict serializability; a timeline lasted {} simulated seconds.\n",
            timelines,
            plan.scenario,
            seeds.start,
            seeds.end,
            self.failed,
            plan.jobs,
            sum.operations,
            per(sum.operations),
            sum.linearized,
            sum.undecided,
            sum.serialized,
            per(sum.lasted_ms) / 1000
        );
        for (name, timelines) in &sum.open {
            let _ = writeln!(text, "{timelines} timelines met the open fault `{name}` of the server.\n");
        }
        text += "| fault | what | timelines that it struck | strikes |\n| --- | --- | --- | --- |\n";
        for (class, what) in CLASSES {
            let timelines = self.coverage.class(class);
            let strikes = sum.fired.get(class).copied().unwrap_or(0);
            let _ = writeln!(text, "| {class} | {what} | {timelines} | {strikes} |");
        }
        let _ = writeln!(text, "\n{}\n", self.coverage.missed());
        text += "| point | timelines that reached it |\n| --- | --- |\n";
        for point in marks_of(plan.scenario) {
            let _ = writeln!(text, "| {point} | {} |", self.coverage.point(point));
        }
        text
    }
}

/// Runs seeds and prints and saves the score.
#[allow(clippy::disallowed_methods, reason = "the page is outside of every simulation")]
pub fn write(seeds: Range<u64>, plan: &CampaignPlan) -> anyhow::Result<TimelineResult> {
    let mut score = Score::default();
    let mut progress = CampaignProgress::new(seeds.end.saturating_sub(seeds.start));
    plan.each(seeds.clone(), |seed, output| {
        let ending = ending_of(output);
        let has_failed = ending.is_failure();
        if has_failed {
            report(seed, plan, ending, output);
        }
        progress.step(has_failed);
        score.failed += u64::from(has_failed);
        score.coverage.note(tally_of(output).as_ref());
        Enough::No
    })?;
    let table = score.page(plan, &seeds, progress.per_minute());
    println!("{table}");
    std::fs::create_dir_all(FOLDER).with_context(|| format!("create {FOLDER}"))?;
    std::fs::write(PAGE, table).with_context(|| format!("write {PAGE}"))?;
    println!("The score is saved in {PAGE}.");
    Ok(if score.failed == 0 { TimelineResult::Passed } else { TimelineResult::Broken })
}
