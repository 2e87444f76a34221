//! The swarm against the command table: it reaches every data command, and keeps what it promises about each request.

use simurgh_grammar::{RequestWords, SwarmGenerator};
use simurgh_protocol::command::{self, Command, CommandSpec};
use simurgh_protocol::resp::{Args, Range};
use std::collections::BTreeSet;

const NOW_MS: i64 = 1_700_000_000_000;

/// The groups of the command table whose rows the swarm makes.
const GROUPS: &[&str] = &[
    "array",
    "bitmap",
    "generic",
    "geo",
    "hash",
    "hyperloglog",
    "list",
    "set",
    "sorted-set",
    "stream",
    "string",
    "transactions",
    "scripting",
    "bf",
    "cf",
    "cms",
    "topk",
    "tdigest",
    "vectorset",
    "json",
    "timeseries",
    "search",
    "suggestion",
];

/// Rows of those groups that the simulator sends by itself, with the reason.
const EXCUSED: &[(&str, &str)] = &[
    ("migrate", "needs the address of another node"),
    ("wait", "makes a promise that the simulator records"),
    ("waitaof", "makes a promise that the simulator records"),
    ("script|debug", "changes the connection's mode"),
    ("script|kill", "needs a slow script of another client"),
    ("function|kill", "needs a slow function of another client"),
    ("ft.config|get", "is about directives"),
    ("ft.config|help", "is about directives"),
    ("ft.config|set", "is about directives"),
    ("ft._setcatalog", "comes from another node"),
    ("ft._catalog", "comes from another node"),
    ("ft._part", "comes from another node"),
    ("ft._dropdocs", "comes from another node"),
    ("ts._part", "comes from another node"),
];

/// Rows of other groups that the swarm makes too.
const FURTHER: &[&str] = &["dbsize", "flushall", "flushdb", "swapdb", "memory|usage", "publish", "spublish"];

/// Calls `check` with each request of many seeds that has a row and the right arity.
fn each_request(check: impl FnMut(&SwarmGenerator, &'static CommandSpec, &Args<'_>)) {
    each_request_of(0..300, check);
}

fn each_request_of(
    seeds: std::ops::Range<u64>,
    mut check: impl FnMut(&SwarmGenerator, &'static CommandSpec, &Args<'_>),
) {
    for seed in seeds {
        let mut swarm = SwarmGenerator::new(seed);
        for _ in 0..300 {
            for request in swarm.requests(NOW_MS) {
                let (buffer, ranges) = (request.concat(), ranges(&request));
                let args = Args::new(&buffer, &ranges);
                if let Ok(command) = command::resolve(&args) {
                    check(&swarm, command.spec(), &args);
                }
            }
        }
    }
}

fn ranges(request: &RequestWords) -> Vec<Range> {
    let mut end = 0;
    let range = |word: &Vec<u8>| {
        let start = end;
        end += word.len() as u32;
        Range { start, length: end - start }
    };
    request.iter().map(range).collect()
}

#[test]
fn every_data_command_is_made_and_no_other() {
    let rows: Vec<_> = (0..Command::COUNT).filter_map(Command::spec_at).collect();
    let mut expected: BTreeSet<&str> = FURTHER.iter().copied().collect();
    for group in GROUPS {
        let names: Vec<_> = rows.iter().filter(|row| row.docs.group == *group).map(|row| row.name).collect();
        assert!(!names.is_empty(), "the table has no group {group}");
        expected.extend(names);
    }
    for (name, reason) in EXCUSED {
        assert!(expected.remove(name), "{name} ({reason}) is no row of these groups");
    }
    let mut made = BTreeSet::new();
    each_request(|_, row, _| {
        made.insert(row.name);
    });
    // PFSELFTEST is so rare that the first seeds may miss it.
    for seed in 300..3000 {
        if expected.is_subset(&made) {
            break;
        }
        each_request_of(seed..seed + 1, |_, row, _| _ = made.insert(row.name));
    }
    assert_eq!(Vec::from_iter(expected.difference(&made)), [&""; 0], "add a rule for these rows");
    assert_eq!(Vec::from_iter(made.difference(&expected)), [&""; 0], "these are not the swarm's to send");
}

#[test]
fn requests_name_only_the_shared_keys() {
    each_request(|swarm, row, args| {
        let positions = command::keys(row, args).unwrap_or_default();
        let stranger = positions.iter().find(|key| !swarm.keys().iter().any(|shared| shared == args.at(key.index)));
        let request = || args.from(0).map(String::from_utf8_lossy).collect::<Vec<_>>();
        assert!(stranger.is_none(), "{:?}", request());
    });
}

#[test]
fn a_unit_leaves_no_transaction_open() {
    let mut transactions = 0;
    for seed in 0..50 {
        let mut swarm = SwarmGenerator::new(seed);
        for unit in (0..100).map(|_| swarm.requests(NOW_MS)) {
            let count = |name: &str| unit.iter().filter(|request| request[0] == name.as_bytes()).count();
            if count("WATCH") + count("MULTI") == 0 {
                let (_, preparation) = unit.split_last().expect("a unit has a request");
                assert!(preparation.iter().all(|request| matches!(request[0].as_slice(), b"XGROUP" | b"PEXPIRE")));
                continue;
            }
            transactions += 1;
            assert_eq!((count("MULTI"), count("EXEC") + count("DISCARD")), (1, 1));
            assert!(matches!(unit[unit.len() - 1][0].as_slice(), b"EXEC" | b"DISCARD"));
        }
    }
    assert!(transactions > 100);
}

#[test]
fn a_fork_has_the_same_keys_and_its_own_requests() {
    let requests = |mut swarm: SwarmGenerator| (0..50).map(|_| swarm.requests(NOW_MS)).collect::<Vec<_>>();
    for seed in 0..20 {
        let swarm = SwarmGenerator::new(seed);
        assert!((3..=8).contains(&swarm.keys().len()));
        assert_eq!(swarm.fork(1).keys(), swarm.keys());
        assert_eq!(requests(swarm.fork(1)), requests(SwarmGenerator::new(seed).fork(1)));
        assert_ne!(requests(swarm.fork(1)), requests(swarm.fork(2)));
    }
}
