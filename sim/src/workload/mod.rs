//! The client workloads. Each has an invariant that is easy to check:
//!
//! | workload | what it does | what must hold |
//! | --- | --- | --- |
//! | [`ledger`] | pipelined writes of a client to its own keys, numbered | after a crash a prefix is there, at least what was promised |
//! | [`register`] | SET, GET, GETSET, SETNX and DEL of shared keys | one order explains all that was seen |
//! | [`counter`] | INCR of one key | no number twice, none lost |
//! | [`swap`] | the same by WATCH, GET and a SET in MULTI | no number twice, none lost |
//! | [`bank`] | transfers in MULTI/EXEC | the sum never changes |
//! | [`scripts`] | the same by scripts and functions, some of them long, and killed | the sum never changes, promised libraries are there |
//! | [`expiry`] | keys with a time to live | none gone early, none there late, the moment never moves, what died stays dead |
//! | [`queue`] | items pushed to lists, waited for and taken or moved | each taken once, in order, by the longest waiter; none lost |
//! | [`kinds`] | changes of a client's own keys of every type, in and out of MULTI | a prefix of the changes is there |
//! | [`append`] | transactions and scripts that append to lists and read them | one order of all of them explains every reply |
//! | [`mirror`] | one change of several types at once, by all clients | every read finds them equal |
//! | [`rewriter`] | snapshots and rewrites of the log | what the others find |
//! | [`groups`] | entries of a stream, shared out among the consumers of a group | each delivered and acknowledged once, none lost, ids rise |
//! | [`tracking`] | cached reads of keys that others write | every stale value is invalidated |
//! | [`pubsub`] | numbered messages, and keyspace events | heard in order, once, none invented, none missed between others |
//! | [`witness`] | subscribers and readers that learn of other clients' writes | no crash undoes what they have learned |
//! | [`detours`] | keys that expire, are renamed or come from another database | WATCH and blocked clients notice it |
//! | [`search`] | queries of hashes and JSON documents that transactions change | each answer equals a scan at one moment |
//! | [`series`] | samples of time series with rules | each destination equals the aggregation of its source; no sample is lost |
//! | [`stock`] | changes of keys of every type and form | each is found as it was, wherever it has been copied to |
//! | [`echo`] | pipelines of every size, on short-lived connections | as many replies as requests, in order, each to its own client |
//! | [`doomed`] | connections whose task panics | they end, and nothing behind the panic happens |
//! | [`slow`] | replies of megabytes to a slow reader | all of it, and the server holds no more than its limit |
//!
//! To add one: a file here, a row in [`ALL`], and its history in [`Histories`] if it is judged in the end.

pub mod append;
pub mod bank;
pub mod counter;
pub mod detours;
pub mod doomed;
pub mod echo;
pub mod expiry;
pub mod groups;
pub mod kinds;
pub mod ledger;
pub mod mirror;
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
pub mod swap;
pub mod tracking;
pub mod witness;
mod worker;

use std::collections::BTreeMap;
use std::pin::Pin;
use std::time::Duration;

use simurgh_kernel::time;

use crate::random::SeededRandom;
use crate::workload::pubsub::Topic;
use crate::world::SimWorld;

/// The histories that are checked across clients.
#[derive(Debug, Default)]
pub struct Histories {
    /// Of [`register`].
    pub registers: register::RegisterHistory,
    /// Of [`counter`].
    pub increments: counter::CounterHistory,
    /// Of [`swap`].
    pub swaps: counter::CounterHistory,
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

/// A workload.
pub struct Workload {
    /// The name on the command line.
    pub name: &'static str,
    /// Workloads of one group are there together or not at all: they draw from the same generator.
    pub group: &'static str,
    /// How many clients it has in a timeline.
    pub draw: fn(&mut SeededRandom) -> u64,
    /// The toy server can serve it.
    pub is_for_toy: bool,
    /// Runs client number so and so.
    pub run: fn(SimWorld, &Histories, u64) -> ClientFuture,
}

/// Every workload.
pub const ALL: &[Workload] = &[
    Workload {
        name: "ledger",
        group: "ledger",
        draw: |random| random.between(0, 3),
        is_for_toy: true,
        run: |world, _, index| Box::pin(ledger::run(world, index)),
    },
    Workload {
        name: "register",
        group: "register",
        draw: |random| *random.pick(&[0, 2, 4]),
        is_for_toy: true,
        run: |world, histories, index| Box::pin(register::run(world, histories.registers.clone(), index)),
    },
    Workload {
        name: "counter",
        group: "counter",
        draw: |random| random.between(0, 3),
        is_for_toy: true,
        run: |world, histories, index| Box::pin(counter::run(world, histories.increments.clone(), index)),
    },
    Workload {
        name: "swap",
        group: "swap",
        draw: |random| *random.pick(&[0, 0, 2, 4]),
        is_for_toy: false,
        run: |world, histories, index| Box::pin(swap::run(world, histories.swaps.clone(), index)),
    },
    Workload {
        name: "bank",
        group: "bank",
        draw: |random| random.between(0, 3),
        is_for_toy: true,
        run: |world, _, index| Box::pin(bank::run(world, index)),
    },
    Workload {
        name: "teller",
        group: "scripts",
        draw: |random| *random.pick(&[0, 0, 1, 2, 3]),
        is_for_toy: false,
        run: |world, _, index| Box::pin(scripts::run(world, index)),
    },
    Workload {
        name: "expiry",
        group: "expiry",
        draw: |random| random.between(0, 2),
        is_for_toy: false,
        run: |world, _, index| Box::pin(expiry::run(world, index)),
    },
    Workload {
        name: "producer",
        group: "queue",
        draw: |random| if random.chance(3) { 0 } else { random.between(1, 2) },
        is_for_toy: true,
        run: |world, histories, index| Box::pin(queue::produce(world, histories.queues.clone(), index)),
    },
    Workload {
        name: "consumer",
        group: "queue",
        draw: |random| if random.chance(3) { 0 } else { random.between(2, 5) },
        is_for_toy: true,
        run: |world, histories, index| Box::pin(queue::consume(world, histories.queues.clone(), index)),
    },
    Workload {
        name: "kinds",
        group: "kinds",
        draw: |random| random.between(0, 2),
        is_for_toy: true,
        run: |world, _, index| Box::pin(kinds::run(world, index)),
    },
    Workload {
        name: "append",
        group: "append",
        draw: |random| *random.pick(&[0, 0, 2, 4]),
        is_for_toy: false,
        run: |world, histories, index| Box::pin(append::run(world, histories.appends.clone(), index)),
    },
    Workload {
        name: "mirror",
        group: "mirror",
        draw: |random| *random.pick(&[0, 0, 2, 3]),
        is_for_toy: false,
        run: |world, _, index| Box::pin(mirror::run(world, index)),
    },
    Workload {
        name: "rewriter",
        group: "rewriter",
        draw: |random| *random.pick(&[0, 1, 1, 2]),
        is_for_toy: false,
        run: |world, _, index| Box::pin(rewriter::run(world, index)),
    },
    Workload {
        name: "publisher",
        group: "pubsub",
        draw: |random| if random.chance(3) { random.between(1, 2) } else { 0 },
        is_for_toy: false,
        run: |world, histories, index| Box::pin(pubsub::publish(world, histories.voices.clone(), Topic::News, index)),
    },
    Workload {
        name: "subscriber",
        group: "pubsub",
        draw: |random| if random.chance(3) { random.between(1, 3) } else { 0 },
        is_for_toy: false,
        run: |world, histories, index| Box::pin(pubsub::listen(world, histories.voices.clone(), Topic::News, index)),
    },
    Workload {
        name: "event-source",
        group: "events",
        draw: |random| if random.chance(4) { random.between(1, 2) } else { 0 },
        is_for_toy: false,
        run: |world, histories, index| Box::pin(pubsub::publish(world, histories.events.clone(), Topic::Events, index)),
    },
    Workload {
        name: "event-listener",
        group: "events",
        draw: |random| if random.chance(4) { random.between(1, 2) } else { 0 },
        is_for_toy: false,
        run: |world, histories, index| Box::pin(pubsub::listen(world, histories.events.clone(), Topic::Events, index)),
    },
    Workload {
        name: "adder",
        group: "groups",
        draw: |random| if random.chance(3) { random.between(1, 2) } else { 0 },
        is_for_toy: false,
        run: |world, histories, index| Box::pin(groups::add(world, histories.crew.clone(), index)),
    },
    Workload {
        name: "worker",
        group: "groups",
        draw: |random| if random.chance(3) { random.between(1, 3) } else { 0 },
        is_for_toy: false,
        run: |world, histories, index| Box::pin(groups::work(world, histories.crew.clone(), index)),
    },
    Workload {
        name: "tracked",
        group: "tracking",
        draw: |random| if random.chance(3) { random.between(1, 2) } else { 0 },
        is_for_toy: false,
        run: |world, histories, index| Box::pin(tracking::write(world, histories.written.clone(), index)),
    },
    Workload {
        name: "tracker",
        group: "tracking",
        draw: |random| if random.chance(3) { random.between(1, 3) } else { 0 },
        is_for_toy: false,
        run: |world, histories, index| Box::pin(tracking::read(world, histories.written.clone(), index)),
    },
    Workload {
        name: "author",
        group: "witness",
        draw: |random| if random.chance(2) { random.between(2, 3) } else { 0 },
        is_for_toy: false,
        run: |world, histories, index| Box::pin(witness::write(world, histories.latest.clone(), index)),
    },
    Workload {
        name: "witness",
        group: "witness",
        draw: |random| if random.chance(2) { random.between(2, 3) } else { 0 },
        is_for_toy: false,
        run: |world, histories, index| Box::pin(witness::watch(world, histories.latest.clone(), index)),
    },
    Workload {
        name: "echo",
        group: "echo",
        draw: |random| *random.pick(&[0, 1, 4]),
        is_for_toy: false,
        run: |world, _, index| Box::pin(echo::run(world, index)),
    },
    Workload {
        name: "doomed",
        group: "doomed",
        draw: |random| u64::from(random.chance(4)),
        is_for_toy: false,
        run: |world, _, index| Box::pin(doomed::run(world, index)),
    },
    Workload {
        name: "slow",
        group: "slow",
        draw: |random| u64::from(random.chance(6)),
        is_for_toy: false,
        run: |world, _, index| Box::pin(slow::run(world, index)),
    },
    Workload {
        name: "detours",
        group: "detours",
        // Only the mixed scenario adds it.
        draw: |_| 0,
        is_for_toy: false,
        run: |world, _, index| Box::pin(detours::run(world, index)),
    },
    Workload {
        name: "shelver",
        group: "search",
        // `options/search.rs` draws these two for all courses.
        draw: |_| 0,
        is_for_toy: false,
        run: |world, histories, index| Box::pin(search::shelve(world, histories.searches.clone(), index)),
    },
    Workload {
        name: "searcher",
        group: "search",
        draw: |_| 0,
        is_for_toy: false,
        run: |world, histories, index| Box::pin(search::search(world, histories.searches.clone(), index)),
    },
    Workload {
        name: "meter",
        group: "series",
        // `options/search.rs` draws these two as well.
        draw: |_| 0,
        is_for_toy: false,
        run: |world, histories, index| Box::pin(series::measure(world, histories.series.clone(), index)),
    },
    Workload {
        name: "inspector",
        group: "series",
        draw: |_| 0,
        is_for_toy: false,
        run: |world, histories, index| Box::pin(series::inspect(world, histories.series.clone(), index)),
    },
    Workload {
        name: "stock",
        group: "stock",
        // `options/course.rs` gives it to every course that can take it.
        draw: |_| 0,
        is_for_toy: false,
        run: |world, histories, _| Box::pin(stock::run(world, histories.stock.clone())),
    },
];

/// How many clients of each workload a timeline has.
pub fn draw(seed: u64, is_node: bool) -> BTreeMap<&'static str, u64> {
    let fitting = ALL.iter().filter(|workload| is_node || workload.is_for_toy);
    fitting.map(|workload| (workload.name, (workload.draw)(&mut SeededRandom::of(seed, workload.group)))).collect()
}

/// Lets some virtual time pass, so that clients meet in ever other ways.
pub async fn think(random: &mut SeededRandom) {
    let us_max = *random.pick(&[0, 2000, 20_000]);
    if us_max > 0 {
        time::sleep(Duration::from_micros(random.below(us_max))).await;
    }
}
