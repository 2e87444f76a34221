//! What a timeline tells its user: the failure, the events that led to it, and counts. A campaign reads these back.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt;

use simurgh_judges::picture::{Operation, Picture};

use super::connection::ASK_FOR_REDIRECTS;
use crate::runner::TimelineResult;
use crate::timeline::CLIENTS;
use crate::world::{Finding, SimWorld};

/// Begins the label that counts the clients' calls with one outcome.
pub const CALLS: &str = "calls: ";
/// Begins the label that counts the faults of one kind.
pub const FAULTS: &str = "faults: ";
/// Begins the label that counts how often a `sim.sometimes` was true.
pub const SOMETIMES: &str = "sometimes: ";
const COUNTS_HEADING: &str = "\nCounts:\n";
const CALLS_SHOWN: usize = 12;
const FAULTS_SHOWN: usize = 20;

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

fn in_plain_words(fault: &str) -> String {
    const WORDS: [(&str, &str); 11] = [
        ("Kill", "goes down"),
        ("Power", "loses power"),
        ("Wipe", "loses its disk"),
        ("SIGSTOP", "freezes"),
        ("Cut from", "is cut off from"),
        ("CutIn from", "hears nothing from"),
        ("CutOut from", "cannot reach"),
        ("Flap from", "has a flapping link to"),
        ("; deaf: true, mute: true", ""),
        ("; deaf: true, mute: false", ", but can send"),
        ("; deaf: false, mute: true", ", but can receive"),
    ];
    let short = fault.split(": DiskFaults").next().unwrap_or(fault).replace(&CLIENTS.to_string(), "the clients");
    WORDS.iter().fold(short, |text, (ours, plain)| text.replace(ours, plain))
}

pub fn print(failure: Option<&Failure>, picture: &Picture) {
    match failure {
        Some(failure) => {
            println!("{failure}");
            print_story(failure, picture);
        }
        None => println!("Passed."),
    }
    COUNTS.with_borrow(|counts| print!("{COUNTS_HEADING}{counts}"));
}

/// The faults, and the last calls on the keys or values that the failure names.
fn print_story(failure: &Failure, picture: &Picture) {
    let names = subjects(failure, picture);
    let is_named = |call: &&Operation| names.is_empty() || names.iter().any(|name| mentions(call, name));
    let calls = picture.operations.iter().rev().filter(is_named).take(CALLS_SHOWN);
    let mut events: Vec<_> = calls.map(|call| (call.begin_ns, &call.client, describe(call))).collect();
    let faults = picture.faults.iter().rev().filter(|fault| fault.what != "life").take(FAULTS_SHOWN);
    events.extend(faults.map(|fault| (fault.at_ns, &fault.node, fault.what.clone())));
    events.reverse();
    events.sort_by_key(|(at_ns, ..)| *at_ns);
    if !events.is_empty() {
        let keys = if names.is_empty() { String::new() } else { format!(" on {}", names.join(", ")) };
        println!("\nThe faults, and the last calls{keys}:");
    }
    for (at_ns, who, what) in events {
        println!("{:>9} ms  {who:<10} {what}", at_ns / 1_000_000);
    }
}

/// Values come before keys, because all calls of a queue have the same key, and few have the job that was lost.
fn subjects<'a>(failure: &'a Failure, picture: &'a Picture) -> Vec<&'a str> {
    let keys: Vec<&str> = picture.keys.iter().map(String::as_str).collect();
    let mut values: Vec<&str> = failure.text.split('`').skip(1).step_by(2).collect();
    values.retain(|name| !keys.contains(name) && picture.operations.iter().any(|call| mentions(call, name)));
    if values.is_empty() { keys } else { values }
}

fn mentions(call: &Operation, name: &str) -> bool {
    call.keys.iter().any(|key| key == name)
        || call.request.split(' ').any(|word| word == name)
        || call.reply.contains(&format!("\"{name}\""))
}

fn describe(call: &Operation) -> String {
    let reply = if call.end_ns.is_some() { &call.reply } else { "no reply" };
    format!("{:.160} -> {reply:.80} ({})", call.request, call.node)
}
