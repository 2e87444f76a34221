//! The client workloads. Each has an invariant that is easy to check:
//!
//! | workload | what it does | what must hold |
//! | --- | --- | --- |
//! | [`ledger`] | pipelined writes of a client to its own keys, numbered | after a crash a prefix is there, at least what was promised |
//! | [`register`] | SET, GET, GETSET, SETNX and DEL of shared keys | one order explains all that was seen |
//! | [`scripts`] | transfers by scripts and functions, some of them long, and killed | the sum never changes, promised libraries are there |
//! | [`expiry`] | keys with a time to live | none gone early, none there late, the moment never moves, what died stays dead |
//! | [`queue`] | items pushed to lists, waited for and taken or moved | each taken once, in order, by the longest waiter; none lost |
//! | [`append`] | transactions and scripts that append to lists and read them | one order of all of them explains every reply |
//! | [`rewriter`] | snapshots and rewrites of the log | what the others find |
//! | [`groups`] | entries of a stream, shared out among the consumers of a group | each delivered and acknowledged once, none lost, ids rise |
//! | [`tracking`] | cached reads of keys that others write | every stale value is invalidated |
//! | [`pubsub`] | numbered messages, and keyspace events | heard in order, once, none invented, none missed between others |
//! | [`witness`] | subscribers and readers that learn of other clients' writes | no crash undoes what they have learned |
//! | [`detours`] | keys that expire, are renamed or come from another database | WATCH and blocked clients notice it |
//! | [`search`] | queries of hashes and JSON documents that transactions change | each answer equals a scan at one moment |
//! | [`series`] | samples of time series with rules | each destination equals the aggregation of its source; no sample is lost |
//! | [`stock`] | changes of keys of every type and form | each is found as it was, wherever it has been copied to |
//! | `stories` | any data command, on fresh keys | replies and data equal those of the [reference](crate::reference) |
//! | `commands` | any data command, on shared keys | what the audits find |
//! | [`echo`] | pipelines of every size, on short-lived connections | as many replies as requests, in order, each to its own client |
//! | [`doomed`] | connections whose task panics | they end, and nothing behind the panic happens |
//! | [`slow`] | replies of megabytes to a slow reader | all of it, and the server holds no more than its limit |
//!
//! In cluster mode the hash tags `{a}` and `{b}` put the keys of a workload into a slot that moves. Elsewhere they mean nothing.
//!
//! To add one: a file here, a row in [`ALL`], and its history in [`Histories`] if it is judged in the end.

pub mod append;
mod commands;
pub mod detours;
pub mod doomed;
pub mod echo;
pub mod expiry;
pub mod groups;
pub mod ledger;
pub mod pubsub;
pub mod queue;
pub mod register;
pub mod rewriter;
pub mod scripts;
pub mod search;
pub mod series;
mod session;
pub mod slow;
pub mod stock;
pub mod tracking;
pub mod witness;
mod worker;

use std::collections::BTreeMap;
use std::pin::Pin;
use std::time::Duration;

use simurgh_kernel::time;

use crate::habits;
use crate::options::{Course, TimelineOptions};
use crate::random::SeededRandom;
use crate::workload::pubsub::Topic::{Events, News};
use crate::world::SimWorld;

/// The histories that are checked across clients.
#[derive(Debug, Default)]
pub struct Histories {
    /// Of [`register`].
    pub registers: register::RegisterHistory,
    /// Of [`queue`].
    pub queues: queue::QueueRecorder,
    /// Of [`pubsub`].
    pub voices: pubsub::Voices,
    /// Of [`pubsub`] where keyspace events are the messages.
    pub events: pubsub::Voices,
    /// Of [`groups`].
    pub crew: groups::GroupRecorder,
    /// Of [`append`].
    pub appends: append::AppendRecorder,
    /// Of [`tracking`].
    pub written: tracking::LastWrites,
    /// Of [`witness`].
    pub latest: witness::Latest,
    /// Of [`search`].
    pub searches: search::SearchRecorder,
    /// Of [`series`].
    pub series: series::SeriesRecorder,
    /// Of [`stock`].
    pub stock: stock::StockRecorder,
}

/// A client's whole life.
pub type ClientFuture = Pin<Box<dyn Future<Output = ()> + Send>>;

/// What the judge of a workload relies on. The workload runs in every timeline in which that holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Need {
    /// No other client erases its keys, no directive refuses its requests, and the promises of the nodes stay the same.
    Promises,
    /// A key with an expiry is not evicted.
    Expiries,
    /// One primary has all slots.
    OnePrimary,
    /// A request may use any keys, named or not.
    NoSlots,
    /// It judges times or files that only a single node makes certain.
    OneNode,
}

impl Need {
    fn holds(self, options: &TimelineOptions) -> bool {
        match self {
            Self::Promises => !matches!(options.course, Course::Swarm | Course::Mishaps | Course::Operator),
            Self::Expiries => !options.may_evict(),
            Self::OnePrimary => options.groups == 1,
            Self::NoSlots => !options.has_cluster_mode(),
            Self::OneNode => options.nodes == 1,
        }
    }
}

/// A workload.
pub struct Workload {
    /// The name on the command line.
    pub name: &'static str,
    /// Workloads of one family draw the same place of their `counts`, so they come together.
    family: &'static str,
    /// The numbers of clients that a timeline draws from.
    pub counts: &'static [u64],
    needs: &'static [Need],
    /// Runs client number so and so.
    pub run: fn(SimWorld, &Histories, u64) -> ClientFuture,
}

/// Declares [`ALL`]. Each row has a name, a family, counts, needs, and the client's future.
macro_rules! workloads {
    (|$world:ident, $book:ident, $index:ident| $($name:literal, $family:literal, $counts:expr, [$($need:ident),*] => $run:expr;)*) => {
        /// Every workload.
        #[allow(unused_variables, reason = "not every client has a history or a number")]
        pub const ALL: &[Workload] = &[$(Workload {
            name: $name,
            family: $family,
            counts: &$counts,
            needs: &[$(Need::$need),*],
            run: |$world, $book, $index| Box::pin($run),
        },)*];
    };
}

workloads! {
    |world, book, index|
    "stock", "stock", [1], [] => stock::run(world, book.stock.clone());
    "commands", "commands", [1], [Promises] => commands::run(world);
    "stories", "stories", [1], [Promises] => tell_stories(world);
    "register", "register", [0, 2, 4], [Promises, OnePrimary] => register::run(world, book.registers.clone(), index);
    "append", "append", [0, 0, 2, 4], [Promises] => append::run(world, book.appends.clone(), index);
    "ledger", "ledger", [0, 1, 2, 3], [Promises] => ledger::run(world, index);
    "teller", "teller", [0, 0, 1, 2, 3], [Promises, NoSlots] => scripts::run(world, index);
    "expiry", "expiry", [0, 1, 3], [Promises, Expiries] => expiry::run(world, index);
    "producer", "queue", [0, 1, 2, 2], [Promises] => queue::produce(world, book.queues.clone(), index);
    "consumer", "queue", [0, 4, 2, 5], [Promises] => queue::consume(world, book.queues.clone(), index);
    "rewriter", "rewriter", [0, 1, 1, 2], [Promises] => rewriter::run(world, index);
    "publisher", "news", [0, 0, 0, 1, 2], [Promises] => pubsub::publish(world, book.voices.clone(), News, index);
    "subscriber", "news", [0, 0, 0, 3, 1], [Promises] => pubsub::listen(world, book.voices.clone(), News, index);
    "event-source", "events", [0, 0, 0, 2], [Promises, OnePrimary] =>
        pubsub::publish(world, book.events.clone(), Events, index);
    "event-listener", "events", [0, 0, 0, 2], [Promises, OnePrimary] =>
        pubsub::listen(world, book.events.clone(), Events, index);
    "adder", "groups", [0, 0, 0, 1, 2], [Promises] => groups::add(world, book.crew.clone(), index);
    "worker", "groups", [0, 0, 0, 3, 2], [Promises] => groups::work(world, book.crew.clone(), index);
    "tracked", "tracking", [0, 0, 0, 1, 2], [Promises] => tracking::write(world, book.written.clone(), index);
    "tracker", "tracking", [0, 0, 0, 3, 1], [Promises] => tracking::read(world, book.written.clone(), index);
    "author", "witness", [0, 0, 2, 3], [Promises, NoSlots] => witness::write(world, book.latest.clone(), index);
    "witness", "witness", [0, 0, 3, 2], [Promises, NoSlots] => witness::watch(world, book.latest.clone(), index);
    "echo", "echo", [0, 1, 4], [Promises, NoSlots] => echo::run(world, index);
    "doomed", "doomed", [0, 0, 0, 1], [Promises, NoSlots] => doomed::run(world, index);
    "slow", "slow", [0, 0, 0, 0, 0, 1], [Promises, OneNode] => slow::run(world, index);
    "detours", "detours", [0, 1], [Promises, OneNode] => detours::run(world, index);
    "shelver", "search", [0, 0, 0, 0, 1, 2], [Promises] => search::shelve(world, book.searches.clone(), index);
    "searcher", "search", [0, 0, 0, 0, 3, 3], [Promises] => search::search(world, book.searches.clone(), index);
    "meter", "series", [0, 0, 0, 1], [Promises] => series::measure(world, book.series.clone(), index);
    "inspector", "series", [0, 0, 0, 1], [Promises] => series::inspect(world, book.series.clone(), index);
}

#[cfg(madsim)]
use crate::story::aside::run as tell_stories;

#[cfg(not(madsim))]
async fn tell_stories(_: SimWorld) {
    unreachable!("only the simulator's build runs a timeline");
}

/// The first rows are never thinned out.
const BASIC: usize = 5;

/// How many clients of each workload a timeline has. A request to several nodes costs more, so those get fewer workloads.
pub fn draw(options: &TimelineOptions) -> BTreeMap<&'static str, u64> {
    let count_of = |(row, workload): (usize, &Workload)| {
        let mut random = SeededRandom::of(options.seed, workload.family);
        let count = *random.pick(workload.counts);
        let is_kept = options.nodes == 1 || row < BASIC || random.chance(3);
        (workload.name, if is_kept { count } else { 0 }.min(if options.nodes > 1 { 3 } else { u64::MAX }))
    };
    ALL.iter().enumerate().map(count_of).collect()
}

/// Removes the workloads whose needs the timeline does not meet.
pub fn fit(options: &mut TimelineOptions) {
    for workload in ALL {
        // The clients of a story are its only ones, so that no other traffic covers a mistake.
        if options.course == Course::Stories || !workload.needs.iter().all(|need| need.holds(options)) {
            options.clients.remove(workload.name);
        } else if ["shelver", "meter"].contains(&workload.name) && options.has_workload(workload.name) {
            // In cluster mode each of the slots that move has a client of its own.
            options.clients.extend(options.has_cluster_mode().then_some((workload.name, 3)));
        }
    }
}

/// Lets some virtual time pass, so that clients meet in ever other ways.
pub async fn think(random: &mut SeededRandom) {
    let us_max = *random.pick(&[
        0,
        habits::count("short thoughts", 200, 10_000),
        habits::count("long thoughts", 10_000, 80_000),
    ]);
    if us_max > 0 {
        time::sleep(Duration::from_micros(random.below(us_max))).await;
    }
}

/// Thinks between two turns of a client, and waits while the workloads rest.
async fn pause(world: &SimWorld, random: &mut SeededRandom) {
    think(random).await;
    world.rest().await;
}
