//! What a campaign prints: its failures, and what it has reached and missed.

use std::process::Output;

use crate::audit::{self, limits};
use crate::campaign::{CampaignPlan, CampaignProgress, ending_of, printed, report};
use crate::coverage::Coverage;
use crate::features::FeaturePairs;
use crate::group::orders;
use crate::options::Scenario;
use crate::runner::{TALLY, TimelineResult};
use crate::swarm::reach;
use crate::tally::{CLASSES, TimelineTally, marks_of};

pub struct CampaignReport {
    progress: CampaignProgress,
    worst: TimelineResult,
    coverage: Coverage,
    pairs: FeaturePairs,
}

impl CampaignReport {
    pub fn new(timelines: usize) -> Self {
        let progress = CampaignProgress::new(timelines as u64);
        Self { progress, worst: TimelineResult::Passed, coverage: Coverage::default(), pairs: FeaturePairs::default() }
    }

    /// Adds a timeline, and prints it if it has failed.
    pub fn note(&mut self, plan: &CampaignPlan, seed: u64, output: &Output) {
        let ending = ending_of(output);
        self.progress.step(ending.is_failure());
        let mut tally: Option<TimelineTally> = printed(output, TALLY).and_then(|line| serde_json::from_str(&line).ok());
        tally.iter_mut().for_each(|tally| self.pairs.take_from(tally));
        self.coverage.note(tally.as_ref());
        if ending.is_failure() {
            report(seed, plan, ending);
        }
        self.worst = self.worst.max(ending);
    }

    /// Prints what the campaign has reached. It fails for what it had to reach and has not.
    pub fn print_reach(&mut self, plan: &CampaignPlan) {
        let (coverage, sum) = (&self.coverage, &self.coverage.sum);
        println!("timelines that each class of faults struck: {}", coverage.classes());
        let points = marks_of(plan.scenario).into_iter().map(|point| (point, point));
        for (name, text) in CLASSES.into_iter().chain(points).filter(|_| plan.counts_points) {
            println!("{:>6} timelines: {text}", coverage.count(name));
        }
        println!("marks that never came: {:?}", coverage.missing_marks(plan.scenario));
        let mut has_missed = plan.with.is_empty() && plan.without.is_empty() && coverage.fails_on_marks(plan.scenario);
        let unreached = limits::names().filter(|name| !sum.used.contains_key(&format!("limit:{name}")));
        println!("limits that were never reached: {:?}", unreached.collect::<Vec<_>>());
        let copies = audit::CopyTable::of(sum);
        print!("timelines in which a kind of value was compared with its copy:\n{copies}");
        let mut missing = reach::missing(&sum.used);
        if plan.scenario == Scenario::Mixed {
            print!("timelines in which two features met:\n{}", self.pairs);
            missing.extend([self.pairs.missing(), orders::missing(sum), copies.missing()].concat());
        }
        if plan.must_reach_all {
            println!("never reached, and without an excuse: {missing:?}");
            has_missed |= !missing.is_empty();
        }
        if has_missed {
            println!("The campaign fails for what it has not reached.");
            self.worst = self.worst.max(TimelineResult::Broken);
        }
    }

    /// Prints the sums, and returns the gravest ending.
    pub fn finish(self) -> TimelineResult {
        let TimelineTally { operations, linearized, serialized, searched, stories, referenced, .. } = self.coverage.sum;
        println!("{stories} stories told, {referenced} commands compared with the reference");
        println!(
            "{operations} operations answered, {linearized} judged for linearizability, {serialized} steps of transactions \
             judged for serializability, {searched} answers of queries judged; {:.0} timelines a minute",
            self.progress.per_minute()
        );
        println!("{} passed, {} failed", self.progress.done - self.progress.failed, self.progress.failed);
        self.worst
    }
}
