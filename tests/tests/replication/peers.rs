//! Real servers as primary and as replica, with every data type, generated commands, and links cut at random bytes.

use super::group::{Peer, rounds};
use super::proxy::CuttingProxy;
use simurgh_tests::everything::{Abilities, contents, fill, same};
use simurgh_tests::grammar::{CLIENTS, Dialect, GeneratedOperation, stream};
use simurgh_tests::kit::{connect, wait_until};
use std::sync::atomic::Ordering::SeqCst;

/// Whether a generated command would give a difference that real servers of different versions also have.
fn is_skipped(arguments: &[Vec<u8>], other: &str) -> bool {
    let words: Vec<_> = arguments.iter().map(|word| word.to_ascii_uppercase()).collect();
    words.windows(2).any(|pair| match (&pair[0][..], &pair[1][..]) {
        // The test reads these counters.
        (b"CONFIG", b"RESETSTAT") => true,
        // An older oracle's refusal of these does not show inside MULTI or a script.
        (_, b"XDELEX" | b"XACKDEL" | b"KEEPREF" | b"DELREF" | b"ACKED") => !answers_alike(other),
        (_, b"FIELDS") => other == "redis-7.0",
        (b"BITOP", b"DIFF" | b"DIFF1" | b"ANDOR" | b"ONE") => !answers_alike(other),
        // Redis 8 caps a count above the entries ever added, but replicates it uncapped.
        (b"ENTRIESREAD", count) => other.starts_with("redis-8") && !matches!(count, b"0" | b"-1"),
        // See `replicate`.
        (b"FLUSHDB", b"SYNC") => other.starts_with("redis-8"),
        // Redis selects nothing for a negative offset, and Valkey does in a large sorted set.
        (b"LIMIT", [b'-', ..]) => other.starts_with("valkey"),
        _ => false,
    })
}

/// Redis 7.0 and Valkey compute a group's lag in another way than Redis 8, and keep the sign of a zero score in other cases.
fn answers_alike(other: &str) -> bool {
    other == "ours" || other.starts_with("redis-8")
}

/// Sends generated commands to the primary: those that `oracle` accepts, because a replica cannot know newer ones.
fn write_generated(primary: &Peer, oracle: &Peer, other: &str, seed: u64) {
    let mut clients: Vec<_> = (0..CLIENTS).map(|_| (connect(&primary.server), connect(&oracle.server))).collect();
    for operation in stream(seed, 1500, Dialect::Redis82) {
        let GeneratedOperation::Command { client, arguments, .. } = operation else { continue };
        let (primary, oracle) = &mut clients[client];
        let is = |name: &&str| arguments[0].eq_ignore_ascii_case(name.as_bytes());
        let is_transaction = ["MULTI", "EXEC", "DISCARD"].iter().any(is);
        let may_wait = ["BL", "BR", "BZ", "WAIT"]
            .iter()
            .any(|start| arguments[0].to_ascii_uppercase().starts_with(start.as_bytes()));
        if may_wait || is_skipped(&arguments, other) {
            continue;
        }
        if is_transaction || simurgh_tests::everything::ask(oracle, &arguments).is_ok() {
            primary.ask(&arguments).expect("a reply");
        }
    }
}

fn assert_same_stored(expected: &mut Peer, found: &mut Peer, other: &str, seed: u64) {
    let [expected, found] = [expected, found].map(|peer| {
        let mut keys = contents(&mut peer.client, Abilities::of(other)).unwrap();
        keys.values_mut().filter(|_| !answers_alike(other)).for_each(|words| {
            let mut is_lag = false;
            words.retain(|word| !std::mem::replace(&mut is_lag, word == "lag"));
            words
                .iter_mut()
                .filter(|word| word.ends_with(" -0.0"))
                .for_each(|word| *word = word.replace(" -0.0", " 0.0"));
        });
        keys
    });
    for key in expected.keys().chain(found.keys()) {
        assert_eq!(expected.get(key), found.get(key), "seed {seed}, key {key}");
    }
}

fn replicate(primary_name: &str, replica_name: &str, cuts: u64) {
    let other = if primary_name == "ours" { replica_name } else { primary_name };
    let mut primary = Peer::of(primary_name, "--repl-backlog-size 64mb");
    // A Redis 8 replica forgets its offset if the link breaks during a synchronous flush, also behind a Redis primary.
    let mut replica = Peer::of(replica_name, "--lazyfree-lazy-user-flush yes");
    let (oracle, abilities) = (Peer::of(if primary_name == "ours" { other } else { "ours" }, ""), Abilities::of(other));
    fill(&mut primary.client, abilities).unwrap();
    let proxy = CuttingProxy::start(primary.server.address, 300);
    replica.follow(proxy.port);
    replica.catch_up(&mut primary);
    same(&mut primary.client, &mut replica.client, abilities).unwrap();
    assert_eq!(replica.ask("FUNCTION LIST").contains("everything"), abilities.functions);

    primary.ask("FLUSHALL");
    // Redis does not replicate every change of a consumer group, so a replica of its own shows what ours must hold.
    let mut control = (primary_name != "ours").then(|| Peer::of(primary_name, ""));
    if let Some(control) = &mut control {
        control.follow(primary.port());
        control.catch_up(&mut primary);
    }
    proxy.cuts.store(cuts, SeqCst);
    for seed in (0..).take_while(|&seed| seed == 0 || proxy.cuts.load(SeqCst) > 0) {
        write_generated(&primary, &oracle, other, seed);
        primary.ask("SET not empty");
        replica.catch_up(&mut primary);
        control.iter_mut().for_each(|control| control.catch_up(&mut primary));
        assert_same_stored(control.as_mut().unwrap_or(&mut primary), &mut replica, other, seed);
    }
    let log = std::fs::read(replica.server.folder().join("server.log")).unwrap();
    let log = String::from_utf8_lossy(&log);
    assert_eq!(
        replica.info("unexpected_error_replies"),
        control.as_mut().map_or("0".to_owned(), |control| control.info("unexpected_error_replies")),
        "{:?}",
        log.lines().find(|line| line.contains("CRITICAL"))
    );
    assert_eq!(primary.info("sync_full"), if control.is_some() { "2" } else { "1" });
    assert!(primary.info("sync_partial_ok").parse::<u64>().unwrap() >= cuts);
}

macro_rules! both_ways {
    ($($module:ident: $name:literal),+) => {$(
        mod $module {
            #[test]
            #[ignore = "needs the oracles"]
            fn is_followed_over_cut_links() {
                super::replicate($name, "ours", super::rounds(25));
            }

            #[test]
            #[ignore = "needs the oracles"]
            fn follows_over_cut_links() {
                super::replicate("ours", $name, super::rounds(25));
            }

            #[test]
            #[ignore = "needs the oracles"]
            fn swaps_roles_and_restarts_without_a_full_sync() {
                super::swap_and_restart($name);
            }
        }
    )+};
}

both_ways!(redis_7_0: "redis-7.0", redis_8_2: "redis-8.2", redis_8_8: "redis-8.8", valkey_9_1: "valkey-9.1");

#[test]
#[ignore = "needs the release build"]
fn our_own_replica_follows_over_cut_links() {
    replicate("ours", "ours", rounds(25));
}

fn swap_and_restart(name: &str) {
    let (mut primary, mut replica) = (Peer::of(name, ""), Peer::ours("--appendonly yes"));
    replica.follow(primary.port());
    replica.catch_up(&mut primary);
    for count in ["1", "2"] {
        assert_eq!(primary.ask("INCR n"), count);
        assert_eq!(primary.ask("WAIT 1 0"), "1");
        for peer in [&mut primary, &mut replica] {
            peer.ask("SHUTDOWN SAVE");
            wait_until("the server stops", || !peer.server.is_alive());
        }
        primary.launch();
        replica.server.options.extend(["--replicaof".into(), "127.0.0.1".into(), primary.port().to_string()]);
        replica.launch();
        replica.server.options.truncate(replica.server.options.len() - 3);
        replica.catch_up(&mut primary);
        assert_eq!(primary.ask("FAILOVER"), "OK");
        primary.wait_for("role", "slave");
        primary.catch_up(&mut replica);
        assert_eq!([primary.info("sync_full"), replica.info("sync_full")], ["0", "0"]);
        std::mem::swap(&mut primary, &mut replica);
    }
}

#[test]
#[ignore = "needs the oracles"]
fn a_replica_that_cannot_read_expiring_fields_keeps_its_data_and_is_told_the_key() {
    let (mut primary, mut replica) = (Peer::ours(""), Peer::of("redis-7.0", ""));
    primary.ask("HSETEX session EX 1000 FIELDS 1 a b");
    replica.ask("SET old 1");
    replica.follow(primary.port());
    wait_until("the error names the key", || replica.server.has_logged("the hash 'session' in database 0"));
    assert_eq!(replica.ask("GET old"), "1");
    primary.ask("HPERSIST session FIELDS 1 a");
    replica.catch_up(&mut primary);
}

#[test]
#[ignore = "needs the oracles"]
fn redis_7_0_reads_a_large_stream_with_an_idle_consumer() {
    let (mut primary, mut replica) = (Peer::ours(""), Peer::of("redis-7.0", ""));
    primary.ask("EVAL \"for i=1,5000 do redis.call('XADD','big','*','f',string.rep('v',50)) end\" 0");
    primary.ask("XGROUP CREATE big group 0");
    primary.ask("XGROUP CREATECONSUMER big group idle");
    replica.follow(primary.port());
    replica.catch_up(&mut primary);
    assert_eq!(replica.ask("XLEN big"), "5000");
    assert!(replica.ask("XINFO CONSUMERS big group").starts_with("name idle"));
}

#[test]
#[ignore = "needs the oracles"]
fn valkey_reads_a_large_hash_with_expiring_fields() {
    let (mut primary, mut replica) = (Peer::ours(""), Peer::of("valkey-9.1", ""));
    primary.ask("EVAL \"for i=1,5000 do redis.call('HSET','big',i,string.rep('v',50)) end\" 0");
    primary.ask("HPEXPIREAT big 4000000000000 FIELDS 1 77");
    replica.follow(primary.port());
    replica.catch_up(&mut primary);
    assert_eq!([replica.ask("HLEN big"), replica.ask("HPEXPIRETIME big FIELDS 2 77 78")], ["5000", "4000000000000 -1"]);
}

#[test]
#[ignore = "needs the oracles"]
fn a_key_that_a_primary_got_by_restore_asking_reaches_our_replica() {
    let mut primary = Peer::of("redis-8.2", "");
    let mut replica = primary.replica("");
    primary.ask("SET a 1");
    assert_eq!(primary.ask("EVAL \"return redis.call('RESTORE-ASKING','b',0,redis.call('DUMP','a'))\" 0"), "OK");
    replica.catch_up(&mut primary);
    assert_eq!(replica.ask("GET b"), "1");
}
