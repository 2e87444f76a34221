//! A timeline's counts of operations, reached points, and faults that struck during an operation. A campaign sums them
//! to reveal faults that never strike.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use simurgh_protocol::marks::Mark;

use crate::options::Scenario;
use crate::world::promises::PromiseKind;

/// The classes of faults of one node, by the names of the project's reliability notes.
pub const CLASSES: [(&str, &str); 24] = [
    ("N2", "a packet was delayed or carried slowly"),
    ("N5", "server and clients were cut off from each other"),
    ("N6", "one direction was cut"),
    ("N8", "a cut came and went again and again"),
    ("N9-reset", "a connection was reset"),
    ("N9-silence", "a connection fell silent"),
    ("N9-hang", "a connect was never answered"),
    ("N9-end", "one direction of a connection ended before the other"),
    ("N10", "a pipe was full: back-pressure"),
    ("P1", "the server was killed"),
    ("P2", "it was killed again while it was starting"),
    ("P3", "it was stopped and went on"),
    ("P4", "the power went"),
    ("P5", "the task of a connection panicked"),
    ("T1", "its wall clock was off"),
    ("T2", "its wall clock drifted"),
    ("T3", "its wall clock stepped"),
    ("S1", "unsynced sectors or names were lost"),
    ("S2", "a write was torn"),
    ("S3", "a sync, a write or a read failed"),
    ("S3-short", "a read or write moved less than asked, or was interrupted"),
    ("S4", "the disk was full"),
    ("S5", "bits rotted, sectors failed, writes were lost, misplaced or lied about, the disk was wiped"),
    ("S6", "the disk stalled"),
];

/// The first step of several nodes waits for this point.
pub const STOCKED: &str = "the stock was complete";

/// The coverage points in the simulator's own code.
pub const POINTS: [&str; 31] = [
    STOCKED,
    "a drill has passed",
    "a crash inside recovery",
    "a crash inside recovery inside recovery",
    "the power went during a sync",
    "the power undid a change of names",
    "the disk stalled for over a second",
    "a failed sync ended the server",
    "damage was refused and undone",
    "damage was survived",
    "a lying disk was found out",
    "a wiped disk was started from",
    "an expired key was looked at after the clock stepped back",
    "a wait ended with nothing",
    "a script was killed",
    "a reader waited for output of over a megabyte",
    "a witness looked again after a crash",
    "the folder of another server was started from",
    "a life ended soon after appendonly yes",
    "a restore was judged",
    "a restore was refused",
    "a crash came right behind a promise",
    "a failover was aborted",
    "keys were evicted",
    "two nodes were compared at one offset",
    "the promise of a reply was judged",
    "the promise of CLIENT DURABILITY was judged",
    "the promise of WAIT was judged",
    "the promise of WAITAOF was judged",
    "the promise of a token was judged",
    "the promise of an exit code was judged",
];

/// The points that only the director of a group reaches.
pub const GROUP_POINTS: [&str; 10] = [
    "a group was judged under a lasting fault",
    "the promises of an asynchronous group were judged",
    "a full primary was judged",
    "the growth of a group at rest was judged",
    "a member of a group refused its damaged files",
    "a member's log was cut while all nodes were down",
    "a primary was struck at the start of its epoch",
    "a member of a group made a full sync",
    "a node has joined its group again under a new id",
    "the trips and syncs of a request were counted",
];

/// The points that only the director of a cluster reaches.
pub const CLUSTER_POINTS: [&str; 6] = [
    "a migration has succeeded",
    "the keys of a migration were compared at its change of owner",
    "a migration was struck while it ran",
    "a migration was struck behind its fence",
    "a migration was struck at its change of owner",
    "a slot has moved key by key",
];

/// The points of the scenario `mishaps`.
pub const MISHAP_POINTS: [&str; 5] = [
    "a command was refused because it would erase keys",
    "a cluster started from copies of its folders",
    "a cluster formed from the files of Redis",
    "an operator recovered a cluster without its majority",
    "a removed node was brought back with its keys",
];

/// The points that only nodes with a storage engine reach.
pub const ENGINE_POINTS: [&str; 4] = [
    "keys were dropped from memory",
    "an engine kept a batch that failed",
    "an engine lost a batch",
    "a read of an engine failed",
];

/// The points of the scenario `search`.
const SERIES_POINTS: [&str; 5] = [
    "the rules of a series were judged at its primary",
    "the rules of a series were judged at any node",
    "the rules of a series were judged in a query by labels",
    "the rules of a series were judged in the end",
    "a lost series was replaced",
];

/// The points of the scenario `stories`.
const STORY_POINTS: [&str; 8] = [
    "a transaction met a changed watch",
    "a waiting command of a story was served",
    "a key of a story was evicted",
    "a story lost a write that was not promised",
    "a story went on at another primary",
    "a story was read at a replica",
    "stories were compared with a disk after a power loss",
    "stories were compared with a snapshot",
];

/// The points that only added features reach.
const MIXED_POINTS: [&str; 2] = ["a group has changed its secret", "a procedure met faults"];

/// Everything counted.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct TimelineTally {
    /// How often each class of faults struck while an operation was under way.
    pub fired: BTreeMap<String, u64>,
    /// How often each point was reached.
    pub reached: BTreeMap<String, u64>,
    /// What [`used`] has noted.
    pub used: BTreeMap<String, u64>,
    /// Operations that clients had answers to, and that the judges have seen.
    pub operations: u64,
    /// Operations checked for linearizability.
    pub linearized: u64,
    /// Steps of transactions that were judged for strict serializability.
    pub serialized: u64,
    /// Answers of queries that were judged against a scan.
    pub searched: u64,
    /// Stories that were told.
    pub stories: u64,
    /// Commands that the reference has run too.
    pub referenced: u64,
    /// Milliseconds of virtual time.
    pub lasted_ms: u64,
}

impl TimelineTally {
    /// Adds what one timeline has counted.
    pub fn add(&mut self, tally: &Self) {
        self.operations += tally.operations;
        self.linearized += tally.linearized;
        self.serialized += tally.serialized;
        self.searched += tally.searched;
        self.stories += tally.stories;
        self.referenced += tally.referenced;
        let counts = [&mut self.fired, &mut self.reached, &mut self.used];
        for (into, from) in counts.into_iter().zip([&tally.fired, &tally.reached, &tally.used]) {
            from.iter().for_each(|(name, count)| *into.entry(name.clone()).or_default() += count);
        }
    }
}

thread_local! {
    static TALLY: RefCell<TimelineTally> = RefCell::default();
    static IN_FLIGHT: Cell<u64> = const { Cell::new(0) };
}

/// Requests were sent.
pub fn sent(requests: u64) {
    IN_FLIGHT.set(IN_FLIGHT.get() + requests);
}

/// Requests were answered.
pub fn answered(requests: u64) {
    given_up(requests);
    TALLY.with_borrow_mut(|tally| tally.operations += requests);
}

/// Requests will not be answered any more.
pub fn given_up(requests: u64) {
    IN_FLIGHT.set(IN_FLIGHT.get().saturating_sub(requests));
}

/// Operations answered so far.
pub fn operations() -> u64 {
    TALLY.with_borrow(|tally| tally.operations)
}

/// A fault struck.
pub fn fired(class: &'static str) {
    fired_times(class, 1);
}

/// A fault struck so many times.
pub fn fired_times(class: &'static str, times: u64) {
    debug_assert!(CLASSES.iter().any(|(known, _)| *known == class), "{class} is a class");
    if IN_FLIGHT.get() > 0 && times > 0 {
        TALLY.with_borrow_mut(|tally| *tally.fired.entry(class.into()).or_default() += times);
    }
}

/// A point was reached.
pub fn reach(point: &'static str) {
    debug_assert!(
        [
            &POINTS[..],
            &GROUP_POINTS,
            &CLUSTER_POINTS,
            &ENGINE_POINTS,
            &MIXED_POINTS,
            &MISHAP_POINTS,
            &SERIES_POINTS,
            &STORY_POINTS
        ]
        .iter()
        .any(|list| list.contains(&point)),
        "{point} is a point"
    );
    TALLY.with_borrow_mut(|tally| *tally.reached.entry(point.into()).or_default() += 1);
}

/// A promise was compared with the data.
pub fn promise_judged(kind: PromiseKind) {
    reach(match kind {
        PromiseKind::Reply => "the promise of a reply was judged",
        PromiseKind::Durability => "the promise of CLIENT DURABILITY was judged",
        PromiseKind::Wait => "the promise of WAIT was judged",
        PromiseKind::WaitAof => "the promise of WAITAOF was judged",
        PromiseKind::Token => "the promise of a token was judged",
        PromiseKind::ExitCode => "the promise of an exit code was judged",
    });
}

/// The timeline has used a command, a directive or a feature, or has reached a limit or a kind of copy.
pub fn used(name: &str) {
    TALLY.with_borrow_mut(|tally| tally.used.insert(name.into(), 1));
}

/// Operations were judged for linearizability.
pub fn linearized(operations: usize) {
    TALLY.with_borrow_mut(|tally| tally.linearized += operations as u64);
}

/// Steps of a transaction are judged for strict serializability.
pub fn serialized(steps: usize) {
    TALLY.with_borrow_mut(|tally| tally.serialized += steps as u64);
}

/// The answer to a query is judged.
pub fn searched() {
    TALLY.with_borrow_mut(|tally| tally.searched += 1);
}

/// A story begins.
pub fn story() {
    TALLY.with_borrow_mut(|tally| tally.stories += 1);
}

/// The reference runs a command.
pub fn referenced() {
    TALLY.with_borrow_mut(|tally| tally.referenced += 1);
}

/// Everything so far.
pub fn tally() -> TimelineTally {
    TALLY.with_borrow(Clone::clone)
}

/// The marks of the server, or the points of the simulator, that a campaign of this scenario must reach.
pub fn marks_of(scenario: Scenario) -> Vec<&'static str> {
    match scenario {
        Scenario::Mixed => [Mark::ALL, &POINTS, &MIXED_POINTS].concat(),
        Scenario::Stories => STORY_POINTS.into(),
        Scenario::Group => GROUP_POINTS.into(),
        Scenario::Cluster => CLUSTER_POINTS.into(),
        Scenario::Mishaps => MISHAP_POINTS.into(),
        Scenario::Engine => ENGINE_POINTS.into(),
        Scenario::Search => SERIES_POINTS.into(),
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_counts_only_while_an_operation_is_under_way() {
        fired("P1");
        sent(2);
        fired("P1");
        answered(1);
        fired("P1");
        given_up(1);
        fired("P1");
        assert_eq!(tally().fired, BTreeMap::from([("P1".to_owned(), 2)]));
        assert_eq!(operations(), 1);
    }
}
