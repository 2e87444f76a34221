//! Checks that the differential run generates every command, except those excluded here with a reason.

use simurgh_protocol::command::top_level;
use simurgh_tests::grammar::{Dialect, GeneratedOperation, RequestWords, stream};
use std::collections::BTreeSet;

const OWN_PROCESS: &str =
    "tells of the process, its memory, its clock or its connections, which two servers cannot have alike";
const FILES: &str = "writes files; the exchange of files and the tests of snapshots have it";
const ENDS: &str = "ends or holds the connection or the server, and with it the stream";
const PROSE: &str = "answers prose, which is ours";
const MODULES: &str = "is refused, here after it was queued";
const SWITCHED_OFF: &str = "has fixed answers without cluster mode, which the service tests compare";
const REPLICATION: &str = "needs a second server, as in the replication tests";
const NEWER_MODULE: &str = "is newer than the oracle's module; the swarm has it";
const USERS: &str = "changes who may connect; the tests of access compare it with real servers";

/// What no stream has, and why.
const LEFT_OUT: &[(&str, &str)] = &[
    ("bgrewriteaof", FILES),
    ("bgsave", FILES),
    ("compact", FILES),
    ("save", FILES),
    ("hashseed", OWN_PROCESS),
    ("lastsave", OWN_PROCESS),
    ("info", OWN_PROCESS),
    ("group", "no other server has it"),
    ("sentinel", "the oracles have it only as Sentinels"),
    ("lolwut", "paints a picture of its own"),
    ("monitor", ENDS),
    ("quit", ENDS),
    ("debug", "looks into the server's own layout; cases have what is common"),
    ("pfselftest", "takes a second"),
    ("asking", SWITCHED_OFF),
    ("cluster", SWITCHED_OFF),
    ("clusterscan", SWITCHED_OFF),
    ("failover", REPLICATION),
    ("readonly", SWITCHED_OFF),
    ("readwrite", SWITCHED_OFF),
    ("replicaof", REPLICATION),
    ("slaveof", REPLICATION),
    ("migrate", REPLICATION),
    ("client|await", REPLICATION),
    ("client|token", REPLICATION),
    ("psync", REPLICATION),
    ("replconf", REPLICATION),
    ("sync", REPLICATION),
    ("restore-asking", "shares the code of RESTORE"),
    ("acl|load", USERS),
    ("acl|save", USERS),
    ("acl|setuser", USERS),
    ("client|durability", "is ours alone"),
    ("plugin.patch", "is ours alone"),
    ("client|id", OWN_PROCESS),
    ("client|info", OWN_PROCESS),
    ("command|count", "counts what each server has"),
    ("config|rewrite", FILES),
    ("function|dump", "has a payload of the server's own version"),
    ("hotkeys|get", OWN_PROCESS),
    ("hotkeys|reset", OWN_PROCESS),
    ("hotkeys|start", OWN_PROCESS),
    ("hotkeys|stop", OWN_PROCESS),
    ("latency|doctor", PROSE),
    ("latency|histogram", OWN_PROCESS),
    ("memory|doctor", PROSE),
    ("memory|malloc-stats", OWN_PROCESS),
    ("memory|stats", OWN_PROCESS),
    ("module|load", MODULES),
    ("module|loadex", MODULES),
    ("module|unload", MODULES),
    ("object|refcount", "counts what each server shares"),
    ("ts.nrange", NEWER_MODULE),
    ("ts.nrevrange", NEWER_MODULE),
    ("ts.querylabels", NEWER_MODULE),
    ("ts.read", NEWER_MODULE),
    ("script|show", "Valkey's server that is compared has it; a case has it too"),
];

/// Streams of each dialect that are looked at: what comes rarely has to come in these.
const STREAMS: u64 = 300;

fn note(names: &mut BTreeSet<String>, words: &RequestWords) {
    let lower = |word: &Vec<u8>| String::from_utf8_lossy(word).to_ascii_lowercase();
    names.insert(lower(&words[0]));
    if let Some(second) = words.get(1) {
        names.insert(format!("{}|{}", lower(&words[0]), lower(second)));
    }
}

fn made() -> BTreeSet<String> {
    let mut names = BTreeSet::from(["dump".to_owned(), "scan".to_owned()]);
    use Dialect::{Redis82, Redis88, Redis810, RedisBloom, RedisStack, Valkey91};
    for dialect in [Redis82, Redis88, Redis810, Valkey91, RedisBloom, RedisStack] {
        for operation in (0..STREAMS).flat_map(|seed| stream(seed, 500, dialect)) {
            match operation {
                GeneratedOperation::Command { arguments, .. } => note(&mut names, &arguments),
                GeneratedOperation::Wake { waiting: first, actions, .. }
                | GeneratedOperation::Listen { listener: first, actions, .. } => {
                    first.iter().chain(&actions).for_each(|words| note(&mut names, words));
                }
                GeneratedOperation::ScanAll { .. } | GeneratedOperation::Exchange { .. } => {}
            }
        }
    }
    names
}

/// Redis orders equal hits by their age and has other scores, so search has recorded cases and a model instead. Only the nodes of
/// a cluster send `ts._part`.
fn is_of_search(name: &str) -> bool {
    name.starts_with("ft.") || name == "ts._part"
}

#[test]
fn the_differential_run_generates_every_command_that_is_not_excluded() {
    let made = made();
    let left_out: BTreeSet<&str> = LEFT_OUT.iter().map(|(name, _)| *name).collect();
    let all = top_level()
        .iter()
        .flat_map(|spec| spec.subcommands.iter().chain((spec.subcommands.is_empty()).then_some(spec)));
    // What HELP says is prose too.
    let is_left_out = |name: &str| {
        is_of_search(name)
            || left_out.contains(name)
            || left_out.contains(name.split('|').next().unwrap_or(name))
            || name.ends_with("|help")
    };
    let missing: Vec<&str> =
        all.map(|spec| spec.name).filter(|name| !made.contains(*name) && !is_left_out(name)).collect();
    assert!(missing.is_empty(), "the grammar never makes {missing:?}");
    let both: Vec<&&str> = left_out.iter().filter(|name| made.contains(**name)).collect();
    assert!(both.is_empty(), "{both:?} are made, and said to be left out");
}
