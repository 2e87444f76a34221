//! Forms of commands in which the servers differ: what a real primary sends must apply here, and ours there.

use super::group::Peer;
use super::primary::request;
use simurgh_tests::everything;
use simurgh_tests::kit::{ask_ok, assert_has, wait_for_reply, wait_until};
use simurgh_tests::resp::RespValue;

const READS: [&str; 4] = ["HMGET h a b c", "HPEXPIRETIME h FIELDS 3 a b c", "XRANGE x - +", "MGET s t"];

/// After each of `writes`, which are separated by semicolons, our replica equals the primary. So does a start from either's file.
fn assert_applied(program: &str, writes: &str) {
    let mut primary = Peer::of(program, "--appendonly yes --appendfsync always");
    let mut replica = primary.replica("--appendonly yes");
    primary.ask("HSET h a 1 b 2 c 3");
    let state = |peer: &mut Peer| READS.map(|read| peer.ask(read));
    for write in writes.split(';') {
        assert!(!primary.ask(write).starts_with("ERR"), "{program} refuses {write}");
        replica.catch_up(&mut primary);
        assert_eq!(state(&mut replica), state(&mut primary), "{write}");
        assert_eq!(replica.info("replica_dropped_writes"), "0", "{write}");
    }
    let expected = state(&mut primary);
    assert_eq!(state(&mut primary.replica("")), expected, "after a full sync");
    primary.server.kill();
    replica.server.kill();
    replica.launch();
    assert_eq!(state(&mut replica), expected, "after a restart");
    assert_eq!(replica.ask("DEBUG RELOAD"), "OK");
    assert_eq!(state(&mut replica), expected, "from a snapshot");
    let mut heir = Peer::ours(&format!("--appendonly yes --dir {}", primary.server.folder().display()));
    assert_eq!(state(&mut heir), expected, "from the primary's file");
}

#[test]
#[ignore = "needs the oracles"]
fn what_valkey_accepts_is_applied() {
    assert_applied(
        "valkey-9.1",
        "HEXPIRE h 1000 FIELDS 1 a;HEXPIRE h 2000 XX GT FIELDS 2 a b;HEXPIRE h 1500 LT XX FIELDS 2 a b;\
         HEXPIRE h 1000 NX NX FIELDS 2 a b;HEXPIREAT h 253402300799 FIELDS 1 a;HINCRBY h a 1;HINCRBYFLOAT h a 0.5;\
         HSETEX h EX 1000 EX 2000 FIELDS 1 b 4;HSETEX h KEEPTTL KEEPTTL FIELDS 1 b 5;HSETEX h XX FXX FIELDS 1 c 6;\
         HSETEX h EXAT 253402300799 FIELDS 1 c 7;HPEXPIREAT h 9223372036854775807 FIELDS 1 b;\
         SET s 1;SET s 2 IFEQ 1;SET s 3 XX XX KEEPTTL KEEPTTL;EXPIRE s 1000;EXPIRE s 2000 XX GT;MSETEX 1 t 1 NX EX 1000",
    );
}

#[test]
#[ignore = "needs the oracles"]
fn what_redis_8_8_accepts_is_applied() {
    assert_applied(
        "redis-8.8",
        "HEXPIRE h 1000 NX NX FIELDS 1 a;HEXPIRE h 2000 FIELDS 2 a b GT;HSETEX h FIELDS 1 b 4 EX 1000;\
         HSETEX h FIELDS 2 b 5 c 6 PXAT 4000000000000 FXX;HSETEX h FIELDS 1 a 7 KEEPTTL;HGETEX h FIELDS 1 a PERSIST;\
         XADD x IDMP p i * a 1;XADD x IDMP p i * a 1;XADD x IDMPAUTO p * a 2;XADD x IDMPAUTO p * a 2;\
         XADD x NOMKSTREAM KEEPREF IDMPAUTO p MAXLEN 2 * a 3;XADD x IDMP p i MAXLEN 1 * a 1;\
         XCFGSET x IDMP-DURATION 100;XADD x 9000000000000-1 a 4;XIDMPRECORD x p j 9000000000000-1;\
         SET s 1;SET s 2 IFNE 9;SET s 3 IFDNE 0000000000000000;INCREX t BYINT 2 EX 1000",
    );
}

#[test]
#[ignore = "needs the oracles"]
fn a_dropped_write_shows_until_the_next_full_sync_which_a_restart_makes() {
    for options in ["--appendonly yes", "--save 1000 1"] {
        let mut primary = Peer::of("redis-8.2", "--rename-command SETNX unknown-here");
        let mut replica = primary.replica(options);
        primary.ask("unknown-here k v");
        replica.wait_for("replica_dropped_writes", "1");
        replica.wait_for("master_link_status", "down");
        replica.wait_for_refusal("UNKNOWN-HERE");
        assert_eq!(primary.ask("WAIT 1 1"), "0");
        replica.ask("CONFIG SET accept-loss yes");
        replica.ask("CONFIG RESETSTAT");
        replica.catch_up(&mut primary);
        assert_eq!([replica.info("replica_dropped_writes"), primary.info("sync_full")], ["1", "1"]);
        assert!(replica.server.terminate().unwrap().success());
        replica.launch();
        replica.catch_up(&mut primary);
        assert_eq!([replica.info("replica_dropped_writes"), replica.ask("GET k")], ["0", "v"], "{options}");
    }
}

fn restored_fields_and_sorted_ties_are_the_same_on_real_replicas(program: &str) {
    let (mut primary, mut replica) = (Peer::ours(""), Peer::of(program, ""));
    replica.follow(primary.port());
    replica.catch_up(&mut primary);
    for write in ["HSETEX from EX 1000 FIELDS 2 a 1 b 2", "HSET from c 3", "SET h old", "RPUSH l c a b d"] {
        primary.ask(write);
    }
    let restore = "return redis.call('RESTORE','h',5000000,redis.call('DUMP','from'),'REPLACE')";
    everything::ask(&mut primary.client, &["EVAL", restore, "0"]).unwrap();
    primary.ask("MSET w_a x w_b x w_c x w_d x");
    assert_eq!(primary.ask("SORT l BY w_* ALPHA LIMIT 0 2 STORE d"), "2");
    replica.catch_up(&mut primary);
    for read in [READS[0], READS[1], "PEXPIRETIME h", "LRANGE d 0 -1"] {
        assert_eq!(replica.ask(read), primary.ask(read), "{program}: {read}");
    }
}
test_ours_and!(["valkey-9.1", "redis-8.2"], restored_fields_and_sorted_ties_are_the_same_on_real_replicas);

#[test]
#[ignore = "needs the oracles"]
fn a_real_replica_gets_renamed_commands_by_their_new_names() {
    let renames = "--rename-command FLUSHDB wipe --rename-command INCR more";
    let mut primary = Peer::ours(&format!("--appendonly yes {renames}"));
    let (mut own, mut real) = (primary.replica(renames), Peer::of("redis-8.2", renames));
    real.follow(primary.port());
    real.catch_up(&mut primary);
    for write in ["SET a 1", "MULTI", "wipe", "more n", "SET b FLUSHDB", "EXEC"] {
        primary.ask(write);
    }
    real.catch_up(&mut primary);
    own.assert_copy_of(&mut primary);
    assert_eq!(real.ask("MGET a n b"), "Nil 1 FLUSHDB");
    // The restarted primary does not know yet which names its replicas need.
    real.follow(real.port());
    primary.server.kill();
    primary.launch();
    assert_eq!(primary.ask("more n"), "2");
    real.follow(primary.port());
    wait_for_reply(&mut real.client, "MGET a n b", "Nil 2 FLUSHDB");
    primary.server.kill();
    let mut plain = Peer::ours(&format!("--appendonly yes --dir {}", primary.server.folder().display()));
    assert_eq!(plain.ask("MGET a n b"), "Nil 2 FLUSHDB");
}

#[test]
#[ignore = "needs the oracles"]
fn redis_8_without_its_rdb_channel_gets_expiring_fields() {
    let (mut primary, mut replica) = (Peer::ours(""), Peer::of("redis-8.2", "--repl-rdb-channel no"));
    primary.ask("HSETEX h PXAT 4000000000000 FIELDS 1 a 1");
    replica.ask("CONFIG SET requirepass secret");
    replica.follow(primary.port());
    replica.catch_up(&mut primary);
    assert_eq!(replica.ask("HPEXPIRETIME h FIELDS 1 a"), "4000000000000");
}

#[test]
fn client_list_shows_what_waits_for_a_lagging_replica() {
    let mut primary = Peer::ours("");
    let _link = request(&primary, "PSYNC ? -1");
    for _ in 0..8 {
        primary.client.ask(&["SET", "k", &"v".repeat(4 << 20)]).unwrap();
    }
    wait_until("omem counts the stream", || {
        let list = primary.ask("CLIENT LIST TYPE replica");
        assert_has(&list, " omem=");
        list.split(' ').find_map(|field| field.strip_prefix("omem=")).unwrap().parse::<u64>().unwrap() > 8 << 20
    });
}

#[test]
#[ignore = "needs the oracles"]
fn a_library_from_a_payload_of_valkey_reaches_a_redis_replica() {
    let (mut valkey, mut primary, mut replica) =
        (Peer::of("valkey-9.1", ""), Peer::ours(""), Peer::of("redis-8.2", ""));
    let library = "#!lua name=one\nredis.register_function{function_name='one', flags={'no-writes'}, callback=function() return 1 end}";
    ask_ok(&mut valkey.client, &["FUNCTION", "LOAD", library]);
    let RespValue::Bulk(payload) = valkey.client.ask(&["FUNCTION", "DUMP"]).unwrap() else { panic!("a payload") };
    replica.follow(primary.port());
    replica.catch_up(&mut primary);
    ask_ok(&mut primary.client, &[b"FUNCTION".as_slice(), b"RESTORE", &payload]);
    replica.catch_up(&mut primary);
    assert_eq!(replica.ask("FCALL_RO one 0"), "1");
}

#[test]
#[ignore = "needs the oracles"]
fn what_redis_8_2_refuses_by_mistake_is_answered_as_in_8_8() {
    let mut peers = ["redis-8.8", "ours"].map(|program| Peer::of(program, ""));
    let requests: [&[&str]; 6] = [
        &["ZADD", "z", "1", "a"],
        &["ZCOUNT", "z", "0x1", "5"],
        &["ZCOUNT", "z", " 1", "5"],
        &["RPUSH", "l", "0x10", "1"],
        &["SORT", "l"],
        &["COMMAND", "GETKEYSANDFLAGS", "PFMERGE", "h"],
    ];
    for request in requests {
        let [theirs, ours] = peers.each_mut().map(|peer| ask_ok(&mut peer.client, request));
        assert_eq!(ours, theirs, "{request:?}");
    }
}

#[test]
#[ignore = "needs the oracles"]
fn approximate_trims_that_look_at_groups_remove_what_redis_8_8_removes() {
    let mut peers = ["redis-8.8", "ours"].map(|program| Peer::of(program, "--stream-node-max-entries 10"));
    let mut assert_same = |request: &str| {
        let [theirs, ours] = peers.each_mut().map(|peer| (peer.ask(request), peer.ask("XRANGE x - + COUNT 1")));
        assert_eq!(ours, theirs, "{request}");
        ours.0
    };
    (1..=100).for_each(|id| _ = assert_same(&format!("XADD x {id}-1 a b")));
    assert_same("XGROUP CREATE x group 0");
    assert_same("XREADGROUP GROUP group reader COUNT 45 NOACK STREAMS x >");
    assert_ne!(assert_same("XTRIM x MAXLEN ~ 75 ACKED"), "0");
    for trim in ["MINID ~ 60 ACKED", "MAXLEN ~ 5 LIMIT 25 DELREF", "MINID ~ 84 DELREF", "MAXLEN ~ 0 DELREF"] {
        assert_same(&format!("XTRIM x {trim}"));
    }
}
