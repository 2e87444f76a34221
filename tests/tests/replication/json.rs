//! JSON documents travel between this server and Redis, and stay exact on replicas and in replay.

use super::group::Peer;
use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, run_background_job};
use simurgh_tests::resp::RespValue;
use simurgh_tests::server::our_tool;

const REDIS: &str = "redis-stack";
const KEYS: [&str; 4] = ["small", "large", "number", "emptied"];

/// Runs requests that are separated by semicolons, and whose words have no blanks.
fn run(peer: &mut Peer, requests: &str) {
    for request in requests.split(';') {
        ask_ok(&mut peer.client, &request.split_whitespace().collect::<Vec<_>>());
    }
}

fn create(peer: &mut Peer) {
    let rows: Vec<_> = (0..3000).map(|number| format!(r#"{{"id":{number},"half":{number}.5}}"#)).collect();
    let small = r#"{"n":1,"b":true,"s":"é\n\"","a":[1e30,null,-9223372036854775808],"o":{"k":[1]}}"#;
    run(peer, &format!("JSON.SET small $ {small}; JSON.MSET large $ [{}] number $ 7", rows.join(",")));
}

/// Uses every write.
fn change(peer: &mut Peer) {
    run(
        peer,
        r#"JSON.NUMINCRBY number $ 2; JSON.NUMMULTBY large $[?(@.id<9)].half 3; JSON.NUMPOWBY number . 2;
        JSON.TOGGLE small b; JSON.STRAPPEND small s "x"; JSON.ARRAPPEND small $.a 1 2; JSON.ARRINSERT large $ 900 {};
        JSON.ARRPOP large $ 5; JSON.ARRTRIM large $ 0 2900; JSON.CLEAR small $.o; JSON.MERGE small $ {"o":{"m":1}};
        JSON.DEL large $[70]; JSON.FORGET small a[3]; JSON.SET small $.new 1 NX; JSON.MSET small $.n 5 large $[0].id 6"#,
    );
}

#[track_caller]
fn assert_same(expected: &mut Peer, found: &mut Peer) {
    assert_eq!(found.ask("TYPE large"), "ReJSON-RL");
    for request in KEYS.map(|key| format!("JSON.GET {key}")) {
        assert!(expected.ask(&request) == found.ask(&request), "{request}");
    }
}

fn both_ways(transfer: fn(&mut Peer, &mut Peer)) {
    for (from, to) in [("ours", REDIS), (REDIS, "ours")] {
        let (mut source, mut target) = (Peer::of(from, ""), Peer::of(to, ""));
        create(&mut source);
        transfer(&mut source, &mut target);
        assert_same(&mut source, &mut target);
    }
}

#[test]
#[ignore = "needs the oracles"]
fn documents_travel_by_restore() {
    both_ways(|source, target| {
        for key in &KEYS[..3] {
            let RespValue::Bulk(payload) = source.client.ask(&["DUMP", key]).unwrap() else { panic!("no {key}") };
            ask_ok(&mut target.client, &[b"RESTORE", key.as_bytes(), b"0", &payload]);
        }
    });
}

#[test]
#[ignore = "needs the oracles"]
fn documents_travel_in_a_snapshot() {
    both_ways(|source, target| {
        assert_eq!(source.ask("SAVE"), "OK");
        target.server.kill();
        std::fs::copy(source.server.folder().join("dump.rdb"), target.server.folder().join("dump.rdb")).unwrap();
        target.launch();
    });
}

#[test]
#[ignore = "needs the oracles"]
fn documents_travel_in_a_full_sync_and_in_the_stream() {
    both_ways(|primary, replica| {
        replica.follow(primary.port());
        replica.catch_up(primary);
        change(primary);
        replica.catch_up(primary);
        assert_eq!(primary.info("sync_full"), "1");
    });
}

#[test]
#[ignore = "needs the oracles"]
fn replicas_and_a_replay_agree_with_their_primary() {
    for preamble in ["yes", "no"] {
        let mut primary = Peer::ours(&format!("--appendonly yes --aof-use-rdb-preamble {preamble}"));
        create(&mut primary);
        let (mut replica, mut redis) = (primary.replica(""), Peer::of(REDIS, ""));
        redis.follow(primary.port());
        redis.catch_up(&mut primary);
        run_background_job(&mut primary.client, "BGREWRITEAOF");
        change(&mut primary);
        run(&mut primary, "JSON.SET emptied $ [1]; JSON.DEL emptied $[0]");
        redis.catch_up(&mut primary);
        assert_same(&mut primary, &mut redis);
        replica.assert_copy_of(&mut primary);
        assert!(primary.server.terminate().unwrap().success());
        primary.launch();
        assert_eq!(primary.ask("DEBUG DIGEST"), replica.ask("DEBUG DIGEST"));
    }
}

#[test]
#[ignore = "needs the oracles"]
fn follow_compares_the_contents_of_documents() {
    let (mut old, mut new) = (Peer::of(REDIS, ""), Peer::ours("--replica-read-only no"));
    let addresses = [&old, &new].map(|peer| peer.server.address.to_string());
    let follow = || our_tool(&["follow", &addresses[0], &addresses[1]]).1;
    create(&mut old);
    assert_has(&follow(), "3 equal");
    // Redis moves its last member into the gap.
    run(&mut old, "JSON.DEL small n");
    assert_has(&follow(), "3 equal");
    run(&mut new, "JSON.TOGGLE small b");
    assert_has(&follow(), "the key 'small' in database 0 differs");
}

#[test]
#[ignore = "needs the oracles"]
fn the_rules_of_a_foreign_primary_hold_on_further_replicas_and_after_a_restart() {
    for options in ["--appendonly yes", "--appendonly yes --storage-engine fjall"] {
        let mut redis = Peer::of(REDIS, "");
        create(&mut redis);
        let mut replica = Peer::ours(options);
        replica.follow(redis.port());
        replica.catch_up(&mut redis);
        let mut second = replica.replica("");
        run(&mut redis, "JSON.SET large $[-5000] 0; JSON.SET emptied $ [1]; JSON.DEL emptied $[0]");
        replica.catch_up(&mut redis);
        run_background_job(&mut replica.client, "BGREWRITEAOF");
        run(&mut redis, "JSON.ARRAPPEND emptied $ 2; JSON.DEL emptied $[0]; JSON.NUMPOWBY number $ 40");
        replica.catch_up(&mut redis);
        second.catch_up(&mut redis);
        assert_same(&mut redis, &mut second);
        assert!(replica.server.terminate().unwrap().success());
        replica.launch();
        assert_same(&mut redis, &mut replica);
    }
}

#[test]
#[ignore = "needs the oracles"]
fn a_replica_waits_for_a_primary_that_does_not_tell_its_modules() {
    let mut redis = Peer::of(REDIS, "");
    let mut replica = redis.replica("");
    run(&mut redis, "CONFIG SET maxclients 2; JSON.SET emptied $ [1]; JSON.DEL emptied $[0]");
    replica.wait_for_refusal("has not told its modules");
    assert_eq!(replica.ask("DBSIZE"), "0");
    run(&mut redis, "CONFIG SET maxclients 9");
    replica.catch_up(&mut redis);
    assert_eq!(replica.ask("JSON.GET emptied"), "[]");
}

#[test]
fn a_replica_that_would_ignore_marks_is_told_how_to_upgrade() {
    let mut primary = Peer::ours("");
    let mut old = connect(&primary.server);
    // This is all that release 0.4.0 announces.
    ask_ok(&mut old, "REPLCONF capa eof capa psync2 capa simurgh capa simurgh-ancestry");
    let next = primary.info("master_repl_offset").parse::<u64>().unwrap() + 1;
    for request in ["PSYNC ? -1".to_owned(), format!("PSYNC {} {next}", primary.info("master_replid"))] {
        assert_has(&ask(&mut old, &request), "before 0.5.0. Restart it with 0.5.0");
    }
    assert_eq!(primary.info("connected_slaves"), "0");
}

#[test]
fn a_clients_spelling_chooses_no_other_servers_rules() {
    let mut primary = Peer::ours("");
    let mut replica = primary.replica("");
    let by_script = |request: &str| format!("EVAL return(redis.call(unpack(ARGV))) 0 {request}");
    let in_transaction = |request: &str| format!("MULTI; {request}; EXEC");
    let ways: [&dyn Fn(&str) -> String; 3] = [&str::to_owned, &by_script, &in_transaction];
    for way in ways {
        run(&mut primary, r#"FLUSHALL; JSON.MSET a $ {"n":1} b $ {"n":1}; TS.CREATE raw; TS.CREATE sums"#);
        run(&mut primary, "TS.ADD raw 5 1; TS.CREATERULE raw sums AGGREGATION sum 10");
        // By their marks, the documents would stay, and the other two writes would be refused.
        for request in ["jsoN.DEL a $.n", "jsoN.DEL b $.n", "Ts.mAdd raw 3 1", "Bf.rESERVE filter 0.5 100"] {
            run(&mut primary, &way(request));
        }
        replica.catch_up(&mut primary);
        for peer in [&mut primary, &mut replica] {
            assert_eq!(peer.ask("EXISTS a b"), "0");
            assert_eq!(peer.ask("TS.RANGE raw - +"), "3 1 5 1");
            assert_eq!(peer.ask("EXISTS filter"), "1");
        }
    }
}

#[test]
fn mset_and_mget_span_shards() {
    let mut ours = Peer::ours("--threads 2");
    let keys: Vec<_> = (0..40).map(|number| format!("k{number}")).collect();
    let parts = |path: &str, value: &str| keys.iter().map(|key| format!("{key} {path} {value} ")).collect::<String>();
    run(&mut ours, &format!("JSON.MSET {0}; JSON.MSET {1}; SET text x", parts("$", "[0]"), parts("$[0]", "1")));
    assert_has(&ours.ask(&format!("JSON.MSET {}text $ 2", parts("$[0]", "2"))), "wrong Redis type");
    assert_eq!(ours.ask(&format!("JSON.MGET {} text none $[0]", keys.join(" "))), "[1] ".repeat(40) + "Nil Nil");
}
