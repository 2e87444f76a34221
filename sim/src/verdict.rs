//! Hands the workloads' histories to their judges, one period without permitted loss at a time.

use crate::judge::append::ListTransaction;
use crate::judge::linear::{InitialValue, Linearizability, RegisterOperation};
use crate::judge::queue::{FinalQueues, QueuePeriod};
use crate::judge::{self, consumer_group, linear};
use crate::tally;
use crate::workload::{Histories, append};
use crate::world::{Finding, SimWorld};

/// The error says which rule is broken.
pub type Verdict = Result<(), String>;

/// Fails with a text unless a rule holds.
pub fn require(holds: bool, otherwise: impl FnOnce() -> String) -> Verdict {
    if holds { Ok(()) } else { Err(otherwise()) }
}

/// The data at the end of the timeline.
pub struct LastLook {
    /// The queues.
    pub queues: FinalQueues,
    /// The stream of the consumer group.
    pub crew: consumer_group::FinalStream,
}

/// A part of the timeline in which nothing may be lost.
struct LosslessPeriod {
    from_ns: u64,
    to_ns: u64,
    before: InitialValue,
    /// Whether a request may outlive the period that it was sent in. A crash ends all requests, but a promotion does not.
    has_stragglers: bool,
}

impl LosslessPeriod {
    /// Whether an operation ran in this period, if it ran at all.
    fn contains(&self, invoked_ns: u64, completed_ns: Option<u64>) -> bool {
        let is_late = self.has_stragglers && completed_ns.is_some_and(|ns| ns >= self.to_ns);
        (self.from_ns..self.to_ns).contains(&invoked_ns) && !is_late
    }

    /// The operation as this period sees it. One that may have run in another period has no known result here.
    fn view(&self, operation: RegisterOperation) -> Option<RegisterOperation> {
        let RegisterOperation { invoked_ns, completed_ns, .. } = operation;
        if self.contains(invoked_ns, completed_ns) {
            return Some(operation);
        }
        let overlaps = invoked_ns < self.to_ns && completed_ns.is_none_or(|ns| ns >= self.from_ns);
        (self.has_stragglers && overlaps).then_some(RegisterOperation { completed_ns: None, ..operation })
    }
}

/// The whole timeline if nothing in it permits a loss; otherwise the periods between the events that do.
fn periods(world: &SimWorld) -> Vec<LosslessPeriod> {
    let is_group = world.nodes.len() > 1;
    let mut starts = vec![0];
    if is_group {
        starts.extend(world.losses_ns());
    } else if !world.options.nothing_may_be_lost() {
        starts.extend(world.crashes().iter().map(|crash| crash.ns));
    }
    let ends = starts.iter().skip(1).copied().chain([u64::MAX]);
    let period = |(&from_ns, to_ns): (&u64, u64)| {
        let before = if from_ns == 0 { InitialValue::Known(None) } else { InitialValue::Unknown };
        LosslessPeriod { from_ns, to_ns, before, has_stragglers: is_group }
    };
    starts.iter().zip(ends).map(period).collect()
}

/// Judges all histories, and the final data if there is any.
pub fn judge(world: &SimWorld, histories: &Histories, end: Option<&LastLook>) {
    let periods = periods(world);
    let is_lossless = periods.len() == 1;
    for period in periods {
        judge_queues(world, histories, &period);
        judge_registers(world, histories, &period);
        judge_appends(world, histories, &period);
        if let Some(what) = histories.searches.judge(&|from_ns, to_ns| period.contains(from_ns, Some(to_ns))) {
            world.find(Finding::Broken, format!("X2: {what}"));
        }
        if let Some(what) = histories.series.judge(&|from_ns, to_ns| period.contains(from_ns, Some(to_ns))) {
            world.find(Finding::Broken, format!("X7: {what}"));
        }
        if let Some(what) = histories.stock.judge(&|from_ns, to_ns| period.contains(from_ns, Some(to_ns))) {
            world.find(Finding::Broken, what);
        }
    }
    if let Some(end) = end.filter(|_| is_lossless && (world.nodes.len() > 1 || world.options.nothing_may_be_lost())) {
        judge_end(world, histories, end);
    }
    for voices in [&histories.voices, &histories.events] {
        if let Some(what) = voices.judge() {
            world.find(Finding::Broken, what);
        }
    }
    judge_origins(world, histories);
}

fn judge_queues(world: &SimWorld, histories: &Histories, period: &LosslessPeriod) {
    let options = &world.options;
    let crashes_ns: Vec<u64> = world.crashes().iter().map(|crash| crash.ns).collect();
    // Among several nodes no time is known to be calm, so only the rules without a time are judged.
    let troubles = if world.nodes.len() > 1 { vec![(0, u64::MAX)] } else { world.troubles() };
    let mut history = histories.queues.history();
    history.pops.retain(|pop| period.contains(pop.invoked_ns, Some(pop.ended_ns)));
    let part = QueuePeriod {
        from_ns: period.from_ns,
        to_ns: period.to_ns,
        crashes_ns: &crashes_ns,
        slack_ns: options.slack_ns(),
        travel_ns: options.travel_ns(),
        grace_ns: options.grace_ns(),
        troubles: &troubles,
        late_ns: (!options.faults.may_hold_up()).then(|| options.disk_ns()),
    };
    if let Some(what) = judge::queue::judge(&history, &part) {
        world.find(Finding::Broken, format!("queues: {what}"));
    }
}

fn judge_registers(world: &SimWorld, histories: &Histories, period: &LosslessPeriod) {
    for (key, operations) in histories.registers.keys().into_iter().enumerate() {
        let operations: Vec<_> = operations.into_iter().filter_map(|operation| period.view(operation)).collect();
        tally::linearized(operations.len());
        match linear::judge(&operations, period.before) {
            Linearizability::Linearizable => {}
            Linearizability::Impossible => {
                world.find(
                    Finding::Broken,
                    format!("no order of the requests on `register:{key}` explains their replies"),
                );
            }
            Linearizability::Undecided => world.find(Finding::Broken, format!("`register:{key}` could not be judged")),
        }
    }
}

/// Checks the transactions of this period. Elements from other periods may be present.
fn judge_appends(world: &SimWorld, histories: &Histories, period: &LosslessPeriod) {
    let is_inside = |one: &ListTransaction| period.contains(one.invoked_ns, one.completed_ns);
    let (inside, others): (Vec<_>, Vec<_>) = histories.appends.history().into_iter().partition(is_inside);
    if let Some(what) = judge::append::judge(&inside, &others) {
        world.find(Finding::Broken, format!("appends to {}: {what}", lists_in(&what).join(" ")));
    }
}

/// The keys of the lists that the judge of appends mentions, each between backticks.
fn lists_in(finding: &str) -> Vec<String> {
    let after = |marker| finding.split(marker).skip(1);
    let number = |rest: &str| rest.split(|letter: char| !letter.is_ascii_digit()).next()?.parse::<u64>().ok();
    let lists: std::collections::BTreeSet<u64> = after("key: ").chain(after("list ")).filter_map(number).collect();
    lists.into_iter().map(|list| format!("`{}`", append::name_of(list))).collect()
}

fn judge_end(world: &SimWorld, histories: &Histories, end: &LastLook) {
    if let Some(what) = consumer_group::judge(&histories.crew.history(), &end.crew) {
        world.find(Finding::Broken, format!("the consumer group: {what}"));
    }
    if let Some(what) = judge::queue::judge_end(&histories.queues.history(), &end.queues, world.options.slack_ns()) {
        world.find(Finding::Broken, format!("queues in the end: {what}"));
    }
}

/// Checks that every value read from a register was written.
fn judge_origins(world: &SimWorld, histories: &Histories) {
    for (key, operations) in histories.registers.keys().into_iter().enumerate() {
        for read in operations.iter().filter(|operation| operation.completed_ns.is_some()) {
            let Some(value) = read.kind.read() else { continue };
            if !operations.iter().any(|other| other.kind.written() == Some(value)) {
                world.find(Finding::Broken, format!("`register:{key}` held {value}, which was never written"));
            }
        }
    }
}
