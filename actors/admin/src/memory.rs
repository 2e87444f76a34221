//! MEMORY: the memory use of keys and of the server (<https://redis.io/docs/latest/commands/memory-usage/>).

use simurgh_node::Node;
use simurgh_node::client::Client;
use simurgh_node::replies::{double_field, number_field};
use simurgh_protocol::command::replies::help as write_help;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use simurgh_store::memory::reading::{MemoryCounters, MemoryReading};
use simurgh_store::stats::allocator::AllocatorFigures;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;

const HELP: &[&str] = &[
    "DOCTOR",
    "    Return memory problems reports.",
    "MALLOC-STATS",
    "    Return internal statistics report from the memory allocator.",
    "PURGE",
    "    Attempt to purge dirty pages for reclamation by the allocator.",
    "STATS",
    "    Return information about the memory usage of the server.",
    "USAGE <key> [SAMPLES <count>]",
    "    Return memory in bytes used by <key> and its value. Nested values are",
    "    sampled up to <count> times (default: 5, 0 means sample all).",
];
const NO_ALLOCATOR: &str = "Stats not supported for the current allocator";
/// Ratios are meaningless below this many bytes.
const LITTLE: usize = 5 << 20;
/// Bytes of a bucket of seven keys, shared by those it holds on the average.
const TABLE_BYTES_PER_KEY: usize = 12;

/// MEMORY HELP.
pub fn help(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    write_help("MEMORY", HELP, &mut client.reply);
    Ok(())
}

/// MEMORY USAGE key \[SAMPLES count\]: the allocation of the entry, everything that belongs to it, and its share of
/// the table. All elements are counted at all times, so no sample is taken.
pub fn usage(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    for index in (3..args.len()).step_by(2) {
        let samples = args.get(index + 1).filter(|_| args.is(index, "SAMPLES")).ok_or(CommandError::Syntax)?;
        if parse_i64(samples).ok_or(CommandError::NotAnInteger)? < 0 {
            return Err(CommandError::Syntax);
        }
    }
    client.with_context(shards, None, |cx| {
        let key = cx.key(args.at(2));
        match cx.inspect_untold(&key).map(|entry| entry.memory() + TABLE_BYTES_PER_KEY) {
            Some(bytes) => cx.reply.count(bytes),
            None => cx.reply.null(),
        }
    });
    Ok(())
}

/// MEMORY MALLOC-STATS.
pub fn malloc_stats(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    match client.node.store().memory().allocator {
        Some(allocator) => client.reply.verbatim("txt", (allocator.report)().as_bytes()),
        None => client.reply.bulk(NO_ALLOCATOR.as_bytes()),
    }
    Ok(())
}

/// MEMORY PURGE.
pub fn purge(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    client.node.store().memory().purge();
    client.reply.ok();
    Ok(())
}

/// The memory of the process, whose keys, values and search indexes take `dataset` bytes.
pub(super) fn process_memory(node: &Node, dataset: u64) -> MemoryReading {
    let scripts = node.scripting().figures();
    let exempt = node.store().exempt_memory();
    node.store().memory().reading(MemoryCounters {
        bytes: [
            dataset,
            node.clients().memory.load(Relaxed).cast_unsigned(),
            (exempt.buffer_bytes + exempt.histogram_bytes) as u64,
            scripts.script_engine + scripts.function_engine + scripts.scripts + scripts.libraries,
        ],
        lazy_frees: [node.stats().lazyfree_pending.load(Relaxed), node.stats().lazyfreed_objects.get()],
    })
}

/// The figures behind MEMORY STATS and MEMORY DOCTOR.
struct Picture {
    used: usize,
    peak: usize,
    startup: usize,
    clients: usize,
    client_count: usize,
    log: usize,
    tables: usize,
    keys: usize,
    databases: Vec<(usize, usize)>,
    allocator: AllocatorFigures,
    resident: usize,
}

impl Picture {
    fn overhead(&self) -> usize {
        self.startup + self.clients + self.log + self.tables
    }

    fn dataset(&self) -> usize {
        self.used.saturating_sub(self.overhead())
    }
}

fn look(client: &Client, shards: &mut dyn Shards) -> Picture {
    let node = &client.node;
    let mut databases = BTreeMap::<usize, usize>::new();
    let mut entries = node.store().memory().index_bytes();
    for index in 0..node.store().layout().shards {
        let shard = shards.shard(index);
        entries += shard.bytes();
        for (number, database) in shard.used_databases() {
            *databases.entry(number).or_default() += database.len();
        }
    }
    let keys: usize = databases.values().sum();
    let MemoryReading { allocator: figures, resident_bytes, .. } = process_memory(node, entries as u64);
    let used = figures.map_or(entries, |figures| node.stats().used_memory(figures.allocated));
    Picture {
        used,
        peak: node.store().memory().peak(used),
        startup: node.store().memory().startup_bytes(),
        clients: usize::try_from(node.clients().memory.load(Relaxed)).unwrap_or(0),
        client_count: node.clients().len(),
        log: node.store().log().memory().buffers,
        tables: keys * TABLE_BYTES_PER_KEY,
        keys,
        databases: databases.into_iter().collect(),
        allocator: figures.unwrap_or_default(),
        resident: usize::try_from(resident_bytes).unwrap_or(usize::MAX),
    }
}

fn ratio(part: usize, whole: usize) -> f64 {
    if whole == 0 { 0.0 } else { part as f64 / whole as f64 }
}

/// MEMORY STATS.
pub fn stats(client: &mut Client, _args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    let picture = look(client, shards);
    let figures = picture.allocator;
    let scripts = client.node.scripting().figures();
    let bytes = |count: u64| usize::try_from(count).unwrap_or(usize::MAX);
    let numbers = [
        ("peak.allocated", picture.peak),
        ("total.allocated", picture.used),
        ("startup.allocated", picture.startup),
        ("replication.backlog", client.node.store().log().memory().backlog),
        ("replica.fullsync.buffer", 0),
        ("clients.slaves", 0),
        ("clients.normal", picture.clients),
        ("cluster.links", 0),
        ("aof.buffer", picture.log),
        ("lua.caches", bytes(scripts.scripts)),
        ("functions.caches", bytes(scripts.libraries)),
        ("script.VMs", bytes(scripts.script_engine + scripts.function_engine)),
    ];
    let more = [
        ("overhead.db.hashtable.lut", picture.tables),
        ("overhead.db.hashtable.rehashing", 0),
        ("overhead.total", picture.overhead()),
        ("db.dict.rehashing.count", 0),
        ("keys.count", picture.keys),
        ("keys.bytes-per-key", picture.used.saturating_sub(picture.startup).checked_div(picture.keys).unwrap_or(0)),
        ("dataset.bytes", picture.dataset()),
    ];
    let allocator = [
        ("allocator.allocated", figures.handed_out()),
        ("allocator.active", figures.active),
        ("allocator.resident", figures.resident),
        ("allocator.muzzy", figures.muzzy),
    ];
    // By how much one figure exceeds another that it includes.
    let excesses = [
        ("allocator-fragmentation.ratio", "allocator-fragmentation.bytes", figures.active, figures.handed_out()),
        ("allocator-rss.ratio", "allocator-rss.bytes", figures.resident, figures.active),
        ("rss-overhead.ratio", "rss-overhead.bytes", picture.resident, figures.resident),
        ("fragmentation", "fragmentation.bytes", picture.resident, picture.used),
    ];
    let net = picture.used.saturating_sub(picture.startup);
    let reply = &mut client.reply;
    reply.map(numbers.len() + picture.databases.len() + more.len() + 2 + allocator.len() + 2 * excesses.len());
    numbers.into_iter().for_each(|(name, value)| number_field(reply, name, value));
    for (database, keys) in &picture.databases {
        reply.bulk(format!("db.{database}").as_bytes());
        reply.map(2);
        number_field(reply, "overhead.hashtable.main", keys * TABLE_BYTES_PER_KEY);
        number_field(reply, "overhead.hashtable.expires", 0);
    }
    more.into_iter().for_each(|(name, value)| number_field(reply, name, value));
    double_field(reply, "dataset.percentage", 100.0 * ratio(picture.dataset(), net));
    double_field(reply, "peak.percentage", 100.0 * ratio(picture.used, picture.peak));
    allocator.into_iter().for_each(|(name, value)| number_field(reply, name, value));
    for (ratio_name, bytes_name, whole, part) in excesses {
        double_field(reply, ratio_name, ratio(whole, part));
        number_field(reply, bytes_name, whole.saturating_sub(part));
    }
    Ok(())
}

/// MEMORY DOCTOR: explains unusual memory figures.
pub fn doctor(client: &mut Client, _args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    let picture = look(client, shards);
    let text = diagnose(&picture);
    client.reply.verbatim("txt", text.as_bytes());
    Ok(())
}

fn diagnose(picture: &Picture) -> String {
    if picture.used < LITTLE {
        return "Very little memory is in use: there is nothing to find in so little. Fill in some data and ask again."
            .to_owned();
    }
    let mut found = Vec::new();
    if ratio(picture.peak, picture.used) > 1.5 {
        found.push(
            "Peak memory: the server has used more than 1.5 times what it uses now. The allocator keeps what was freed for \
             later use; MEMORY PURGE gives it back to the system.",
        );
    }
    if ratio(picture.allocator.active, picture.allocator.handed_out()) > 1.4 {
        found.push(
            "Fragmentation: the pages in use hold more than 1.4 times what is allocated in them, as after many keys were \
             removed or have changed their size.",
        );
    }
    if picture.client_count > 0 && picture.clients / picture.client_count > 200 * 1024 {
        found.push(
            "Client buffers: the clients take more than 200 kB each on the average. CLIENT LIST shows which, by tot-mem; \
             client-output-buffer-limit and maxmemory-clients cut them.",
        );
    }
    if found.is_empty() {
        return "Nothing unusual was found in the use of memory.".to_owned();
    }
    found.join("\n\n")
}
