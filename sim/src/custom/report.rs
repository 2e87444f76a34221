//! What a timeline tells its user: the failure, the events that led to it, and counts. A campaign reads these back.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt;

use simurgh_judges::picture::Picture;

use super::connection::ASK_FOR_REDIRECTS;
use crate::explanation::{self, in_plain_words};
use crate::runner::TimelineResult;
use crate::world::{Finding, SimWorld};

/// Begins the label that counts the clients' calls with one outcome.
pub const CALLS: &str = "calls: ";
/// Begins the label that counts the faults of one kind.
pub const FAULTS: &str = "faults: ";
/// Begins the label that counts how often a `sim.sometimes` was true.
pub const SOMETIMES: &str = "sometimes: ";
const COUNTS_HEADING: &str = "\nCounts:\n";

thread_local! {
    static COUNTS: RefCell<Counts> = RefCell::default();
    /// Whether the world's first finding is a mistake in the user's files.
    static IS_MISTAKE: Cell<bool> = const { Cell::new(false) };
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FailureKind {
    /// An invariant does not hold.
    Broken,
    /// There is no progress.
    Stuck,
    /// The user's files are wrong.
    Mistake,
}

impl FailureKind {
    pub fn code(self) -> u8 {
        match self {
            Self::Broken => TimelineResult::Broken.code(),
            Self::Stuck => TimelineResult::Stuck.code(),
            Self::Mistake => 1,
        }
    }
}

#[derive(Debug)]
pub struct Failure {
    pub kind: FailureKind,
    /// Begins with `file:line: ` if it has a place.
    pub text: String,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}: {:.2000}", self.kind, self.text)
    }
}

/// Ends the timeline with this failure, unless it has one.
pub fn fail(world: &SimWorld, failure: Failure) {
    if world.findings().is_empty() {
        IS_MISTAKE.set(failure.kind == FailureKind::Mistake);
        world.find(if failure.kind == FailureKind::Stuck { Finding::Stuck } else { Finding::Broken }, failure.text);
    }
}

pub fn first_failure(world: &SimWorld) -> Option<Failure> {
    let (finding, text) = world.findings().into_iter().next()?;
    let kind = match finding {
        Finding::Stuck => FailureKind::Stuck,
        _ if IS_MISTAKE.get() => FailureKind::Mistake,
        _ => FailureKind::Broken,
    };
    Some(Failure { kind, text })
}

/// How often each thing has happened, by its label.
#[derive(Default)]
pub struct Counts(BTreeMap<String, u64>);

impl Counts {
    fn add(&mut self, label: String, times: u64) {
        *self.0.entry(label).or_default() += times;
    }

    /// Adds the counts that a timeline has printed.
    pub fn add_printed(&mut self, output: &str) {
        for (times, label) in split(output).1.lines().filter_map(|line| line.trim_start().split_once("  ")) {
            self.add(label.to_owned(), times.parse().unwrap_or_default());
        }
    }

    /// The names of `sim.sometimes` that were never true.
    pub fn never_true(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter(|(_, times)| **times == 0).filter_map(|(label, _)| label.strip_prefix(SOMETIMES))
    }
}

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|(label, times)| writeln!(f, "{times:>9}  {label}"))
    }
}

pub fn count(label: String, times: u64) {
    COUNTS.with_borrow_mut(|counts| counts.add(label, times));
}

/// Whether anything has been counted under a label that begins with `start`.
pub fn has_counted(start: &str) -> bool {
    COUNTS.with_borrow(|counts| counts.0.keys().any(|label| label.starts_with(start)))
}

/// Splits a timeline's output into its story and its counts.
pub fn split(output: &str) -> (&str, &str) {
    output.rsplit_once(COUNTS_HEADING).unwrap_or((output, ""))
}

/// Removes the requests that the user did not write, and words the faults for a reader who does not know the simulator.
pub fn simplify(picture: &mut Picture) {
    picture.operations.retain(|operation| operation.client != "director-0" && operation.request != ASK_FOR_REDIRECTS);
    for fault in &mut picture.faults {
        fault.what = in_plain_words(&fault.what);
    }
}

pub fn print(failure: Option<&Failure>, picture: &Picture) {
    match failure {
        Some(failure) => {
            println!("{failure}");
            explanation::print(&failure.text, picture);
        }
        None => println!("Passed."),
    }
    COUNTS.with_borrow(|counts| print!("{COUNTS_HEADING}{counts}"));
}
