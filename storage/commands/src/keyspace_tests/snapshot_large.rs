//! Tests that a snapshot holds large collections as they were at the cut, and that a command hands over only the
//! elements near those it changes.

use super::snapshot::{KeyspaceContent, RunningSnapshot, content, load, pass, run};
use crate::fixture::Fixture;
use proptest::prelude::*;
use simurgh_values::handover::{SnapshotFormat, StepBudget};

/// Command templates: K is a key, N is an element out of some dozens, P an entry of a stream.
const COMMANDS: &[&str] = &[
    "HSET K N N",
    "HSET K N N N N N N N N N N",
    "HDEL K N N N",
    "HINCRBYFLOAT K N 1.5",
    "HPEXPIRE K 25 FIELDS 2 N N",
    "HPERSIST K FIELDS 1 N",
    "HGETDEL K FIELDS 1 N",
    "SADD K N",
    "SADD K N N N N N N N N",
    "SREM K N N N",
    "SPOP K",
    "SPOP K 12",
    "SPOP K 1000",
    "SMOVE K K N",
    "SUNIONSTORE K K K",
    "SDIFFSTORE K K K",
    "ZADD K 1 N",
    "ZADD K 1 N 2 N 3 N 4 N 5 N 2 N 7 N",
    "ZINCRBY K 3 N",
    "ZREM K N N N",
    "ZPOPMIN K 3",
    "ZPOPMAX K 3",
    "ZREMRANGEBYRANK K 2 9",
    "ZUNIONSTORE K 2 K K",
    "RPUSH K N",
    "RPUSH K N N N N N N N N N N",
    "LPUSH K N N N N",
    "LPOP K 3",
    "RPOP K 3",
    "LSET K 7 N",
    "LSET K -5 N",
    "LINSERT K BEFORE N N",
    "LINSERT K AFTER N N",
    "LREM K 0 N",
    "LREM K -2 N",
    "LTRIM K 2 -3",
    "LTRIM K 9 20",
    "LMOVE K K LEFT RIGHT",
    "XADD K * N N",
    "XADD K * N N N N",
    "XADD K MAXLEN 9 * N N",
    "XTRIM K MAXLEN 12",
    "XTRIM K MINID 1000003",
    "XDEL K 1000000-0 1000001-0 1000002-1",
    "XSETID K 99999999-5",
    "XGROUP CREATE K g 0",
    "XGROUP CREATE K i 0",
    "XGROUP DESTROY K g",
    "XGROUP SETID K g 0",
    "XGROUP CREATECONSUMER K g e",
    "XGROUP DELCONSUMER K g c",
    "XGROUP DELCONSUMER K h d",
    "XREADGROUP GROUP g c COUNT 3 STREAMS K >",
    "XREADGROUP GROUP g d COUNT 5 STREAMS K >",
    "XREADGROUP GROUP h d COUNT 30 STREAMS K >",
    "XACK K g 1000000-0 1000001-0",
    "XACK K h P P P",
    "XACKDEL K h IDS 2 P P",
    "XDELEX K DELREF IDS 2 P P",
    "XCLAIM K g e 0 P P P",
    "XCLAIM K h c 0 P P FORCE JUSTID",
    "XAUTOCLAIM K g d 0 P COUNT 4",
    "XNACK K g FAIL IDS 4 P P P P",
    "XNACK K h SILENT IDS 3 P P P FORCE",
    "XREADGROUP GROUP g e CLAIM 5 COUNT 2 STREAMS K >",
    "XADD K IDMP N N * a b",
    "XADD K IDMPAUTO p * N N",
    "XCFGSET K IDMP-MAXSIZE 2",
    "DEL K",
    "UNLINK K K",
    "SET K N",
    "SET K N KEEPTTL",
    "RENAME K K",
    "RENAME K K",
    "RENAME K K",
    "COPY K K REPLACE",
    "MOVE K 1",
    "MOVE K 0",
    "SWAPDB 0 1",
    "PEXPIRE K 20",
    "PERSIST K",
    "GETDEL K",
    "SORT K ALPHA STORE K",
    "FLUSHDB",
];

/// One step of a test.
#[derive(Debug, Clone)]
enum CollectionAction {
    Command { line: String, database: usize, is_freed: bool },
    Time(i64),
    Step,
}

/// Keys by type: a command of one type finds one of its own more often than not.
fn key_for(command: &str, choice: usize) -> String {
    let own = match command.as_bytes()[0] {
        b'H' => 'h',
        b'S' if !command.starts_with("SET") && !command.starts_with("SORT") => 's',
        b'Z' => 'z',
        b'L' | b'R' if !command.starts_with("RENAME") => 'l',
        b'X' => 'x',
        _ => ['h', 's', 'z', 'l', 'x'][choice % 5],
    };
    format!("{own}{}", choice / 5 % 3)
}

fn action() -> impl Strategy<Value = CollectionAction> {
    // The last are as frequent as the others, though some of them end what the others build.
    let command = (0..COMMANDS.len(), prop::collection::vec(0..60usize, 16), 0..2usize, any::<bool>());
    let command = command.prop_map(|(index, choices, database, is_freed)| {
        let mut choices = choices.into_iter();
        let mut next = || choices.next().unwrap_or(0);
        let words = COMMANDS[index].split(' ').map(|part| match part {
            "K" => key_for(COMMANDS[index], next()),
            "P" => format!("{}-{}", 1_000_000 + next() % 20, next() % 2),
            "N" => format!("element:{}{}", next(), "x".repeat(next() % 40)),
            other => other.to_owned(),
        });
        CollectionAction::Command { line: words.collect::<Vec<_>>().join(" "), database, is_freed }
    });
    prop_oneof![20 => command, 1 => (1..20i64).prop_map(CollectionAction::Time), 6 => Just(CollectionAction::Step)]
}

fn perform(fixture: &mut Fixture, action: &CollectionAction, taking: Option<&mut RunningSnapshot>) {
    match action {
        CollectionAction::Command { line, database, is_freed } => {
            fixture.database = *database;
            run(fixture, line);
            if *is_freed {
                fixture.discarded.clear();
            }
        }
        CollectionAction::Time(ms) => pass(fixture, *ms),
        CollectionAction::Step => {
            taking.map(|taking| taking.step(fixture));
        }
    }
}

/// A keyspace whose collections become structures with their third element.
fn fixture() -> Fixture {
    let mut fixture = Fixture::new();
    let packing = &mut fixture.settings.packing;
    (packing.hash_entries, packing.set_entries, packing.set_integers, packing.sorted_set_entries) = (2, 2, 2, 2);
    (packing.list_size, packing.stream_node_entries) = (3, 3);
    fixture
}

/// Something in every key, in both databases.
fn fill(fixture: &mut Fixture) {
    for number in 0..3 {
        fixture.database = number % 2;
        for at in 0..40 {
            run(fixture, &format!("HSET h{number} element:{at} {at}"));
            run(fixture, &format!("SADD s{number} element:{at}"));
            run(fixture, &format!("ZADD z{number} {} element:{at}", at % 7));
            run(fixture, &format!("RPUSH l{number} element:{}", at % 9));
            run(fixture, &format!("XADD x{number} {}-{} element:{at} {at}", 1_000_000 + at / 2, at % 2));
        }
        for (group, consumer, count) in [("g", "c", 12), ("g", "d", 9), ("h", "c", 3), ("h", "d", 20)] {
            run(fixture, &format!("XGROUP CREATE x{number} {group} 0"));
            run(fixture, &format!("XREADGROUP GROUP {group} {consumer} COUNT {count} STREAMS x{number} >"));
        }
    }
}

fn taken(fixture: &mut Fixture, taking: RunningSnapshot) -> KeyspaceContent {
    content(&load(SnapshotFormat::Rdb, &taking.finish(fixture)))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(if cfg!(miri) { 1 } else { 100 }))]
    #[test]
    fn a_snapshot_is_the_collections_at_the_cut(
        before in prop::collection::vec(action(), 0..40),
        during in prop::collection::vec(action(), 0..120),
        later in prop::collection::vec(action(), 0..40),
        gives_up: bool,
        as_commands: bool,
    ) {
        let format = if as_commands { SnapshotFormat::Commands } else { SnapshotFormat::Rdb };
        let mut fixture = fixture();
        fill(&mut fixture);
        before.iter().for_each(|action| perform(&mut fixture, action, None));
        if gives_up {
            let mut taking = RunningSnapshot::begin_with(&mut fixture, format, 0);
            for (index, action) in later.iter().enumerate() {
                perform(&mut fixture, action, Some(&mut taking));
                if index == later.len() / 2 {
                    taking.plan.cancel();
                }
            }
            taking.plan.cancel();
            taking.finish(&mut fixture);
        }
        let expected = content(&fixture);
        let mut taking = RunningSnapshot::begin_with(&mut fixture, format, 0);
        during.iter().for_each(|action| perform(&mut fixture, action, Some(&mut taking)));
        prop_assert_eq!(content(&load(format, &taking.finish(&mut fixture))), expected);
        // Nothing of it is left for the next one.
        let expected = content(&fixture);
        let taking = RunningSnapshot::begin_with(&mut fixture, SnapshotFormat::Rdb, 0);
        prop_assert_eq!(taken(&mut fixture, taking), expected);
    }
}

/// One collection of `count` elements under the key `k`.
fn large(kind: &str, count: usize) -> Fixture {
    let mut fixture = Fixture::with_shards(1);
    for number in 0..count {
        let line = match kind {
            "hash" => format!("HSET k field:{number} {number}"),
            "set" => format!("SADD k member:{number}"),
            "zset" => format!("ZADD k {} member:{number}", number % 100),
            "list" => format!("RPUSH k element:{number}"),
            _ => format!("XADD k {}-1 field {number}", number + 1),
        };
        run(&mut fixture, &line);
    }
    if kind == "groups" {
        // The entries are deleted, and the delivered ones stay pending.
        for line in ["XGROUP CREATE k g 0", "XREADGROUP GROUP g c STREAMS k >", "XTRIM k MAXLEN 1"] {
            run(&mut fixture, line);
        }
    }
    fixture
}

/// Elements that are added, changed and removed by the thousand while they are visited: tables split and shrink.
#[test]
fn tables_that_split_and_shrink_are_seen_as_they_were() {
    for (kind, add, remove) in [
        ("hash", "HSET k field:# x", "HDEL k field:#"),
        ("set", "SADD k member:#", "SREM k member:#"),
        ("zset", "ZADD k 7 member:#", "ZREM k member:#"),
    ] {
        for grows in [true, false] {
            let mut fixture = large(kind, 4000);
            let expected = content(&fixture);
            let mut taking = RunningSnapshot::begin_with(&mut fixture, SnapshotFormat::Rdb, 1 << 16);
            for number in 0..4000usize {
                let at = if grows { 2000 + number * 2 } else { number * 7 % 4000 };
                run(&mut fixture, &if grows { add } else { remove }.replace('#', &at.to_string()));
                if number % 3 == 0 {
                    taking.step(&mut fixture);
                }
            }
            assert_eq!(taken(&mut fixture, taking), expected, "{kind}, {grows}");
        }
    }
}

/// The longest that a visit's step or a change's part in a snapshot can be: not by the collection's size, but by a group or node.
#[test]
fn a_step_and_a_change_are_bounded_whatever_the_size() {
    for (kind, change) in KINDS_AND_CHANGES {
        let mut fixture = large(kind, 20_000);
        let mut taking = RunningSnapshot::begin_with(&mut fixture, SnapshotFormat::Rdb, 1 << 16);
        taking.step = StepBudget { bytes: 2000, entries: 64 };
        let mut before = 0;
        for number in 0..300 {
            run(&mut fixture, &change.replace('#', &(number * 61 + 5).to_string()));
            let held = taking.plan.held_bytes();
            assert!(held - before < HANDED_BYTES_MAX, "{kind}: {} bytes handed over", held - before);
            taking.step(&mut fixture);
            assert!(taking.written < (12 << 10) + held as usize, "{kind}: {} bytes written at once", taking.written);
            before = taking.plan.held_bytes();
        }
        taking.finish(&mut fixture);
    }
}

/// A command that changes one element of each kind, and what it may cost: a group of a table, a node of a list or a stream.
const KINDS_AND_CHANGES: [(&str, &str); 10] = [
    ("hash", "HSET k field:# x"),
    ("set", "SREM k member:#"),
    ("zset", "ZADD k 7 member:#"),
    ("list", "LSET k # x"),
    ("list", "LPOP k"),
    ("stream", "XADD k * a b"),
    ("stream", "XDEL k #-1"),
    ("groups", "XACK k g #-1"),
    ("groups", "XCLAIM k g other 0 #-1 FORCE"),
    ("groups", "XGROUP CREATECONSUMER k g consumer:#"),
];
const HANDED_BYTES_MAX: u64 = 12 << 10;
