//! A replica of Redis or Valkey counts only while it has every write.

use super::group::Peer;
use simurgh_tests::kit::wait_until;

/// Each write makes the key `new`. The second word is a part of the refusal.
const NEW_TYPES: [(&str, &str); 6] = [
    ("JSON.SET new $ 1", "the key 'new' has the type ReJSON-RL"),
    ("BF.ADD new a", "MBbloom--"),
    ("TS.ADD new 1 1", "TSDB-TYPE"),
    ("VADD new VALUES 2 1 0 a", "vectorset"),
    ("ARSET new 0 a", "has the type array"),
    ("FT.SUGADD new word 1", "trietype0"),
];

fn following(program: &str, options: &str, primary: &mut Peer) -> Peer {
    let mut replica = Peer::of(program, options);
    replica.follow(primary.port());
    replica.catch_up(primary);
    replica
}

/// The replica stops before the transaction, is told why, and follows again after `remedy`.
fn assert_stops_before(primary: &mut Peer, replica: &mut Peer, (write, cause): (&str, &str), remedy: &str) {
    let before = replica.ask("GET n");
    for request in ["MULTI", "INCR n", write, "EXEC"] {
        assert!(!primary.ask(request).contains("ERR"), "{request}");
    }
    let is_direct = replica.info("master_port") == primary.port().to_string();
    assert!(!is_direct || primary.ask("WAIT 1 200") == "0", "{write}");
    wait_until(cause, || replica.server.has_logged(cause));
    assert_eq!(replica.ask("GET n"), before);
    primary.ask(remedy);
    replica.catch_up(primary);
    assert_eq!(replica.ask("GET n"), primary.ask("GET n"));
    assert_eq!(replica.info("unexpected_error_replies"), "0", "{write}");
}

#[test]
#[ignore = "needs the oracles"]
fn a_replica_stops_before_each_type_that_it_lacks() {
    let mut primary = Peer::ours("");
    let mut replica = following("valkey-9.1", "", &mut primary);
    for write in NEW_TYPES {
        assert_stops_before(&mut primary, &mut replica, write, "DEL new");
    }
}

#[test]
#[ignore = "needs the oracles"]
fn a_replica_without_the_search_module_follows_and_does_not_count() {
    let mut primary = Peer::ours("");
    let mut replica = following("valkey-9.1", "", &mut primary);
    for request in ["MULTI", "SET n 1", "FT.CREATE index SCHEMA a TAG", "EXEC"] {
        primary.ask(request);
    }
    replica.catch_up(&mut primary);
    assert_eq!([replica.ask("GET n"), primary.ask("WAIT 1 200")], ["1", "0"]);
    primary.ask("FT.DROPINDEX index");
    assert_eq!(primary.ask("WAIT 1 0"), "1");
}

#[test]
#[ignore = "needs the oracles"]
fn redis_7_stops_before_newer_commands_also_behind_a_replica_of_ours() {
    let mut primary = Peer::ours("");
    let mut relay = primary.replica("");
    let mut replica = following("redis-7.0", "", &mut relay);
    let script = r#"EVAL "redis.call('JSON.SET',KEYS[1],'$','1')" 1 new"#;
    for write in [("HSETEX new EX 1000 FIELDS 1 a 1", "has expiring fields"), (script, "ReJSON-RL")] {
        assert_stops_before(&mut primary, &mut replica, write, "DEL new");
    }
}

#[test]
#[ignore = "needs the oracles"]
fn a_full_sync_gets_past_an_option_or_a_payload_that_the_replica_lacks() {
    let mut primary = Peer::ours("");
    let mut replica = following("redis-7.0", "", &mut primary);
    let copy = r#"EVAL "redis.call('RESTORE','copy',0,redis.call('DUMP','x'))" 0"#;
    for request in ["XADD x 1 a 1", "XGROUP CREATE x g 0", "XGROUP CREATECONSUMER x g c", copy] {
        primary.ask(request);
    }
    replica.catch_up(&mut primary);
    assert_eq!(primary.ask("XADD x DELREF MAXLEN 1 2 a 2"), "2-0");
    replica.catch_up(&mut primary);
    assert_eq!([replica.ask("XRANGE x - +"), replica.ask("XLEN copy")], ["2-0 a 2", "1"]);
    assert_eq!(replica.info("unexpected_error_replies"), "0");
}

#[test]
#[ignore = "needs the oracles"]
fn a_replica_with_a_module_takes_its_type_and_no_other() {
    let mut primary = Peer::ours("--appendonly yes --storage-engine fjall --maxmemory 64mb");
    primary.ask("JSON.SET early $ 1");
    let mut replica = following("redis-stack", "", &mut primary);
    primary.ask("JSON.SET late $ 2");
    assert_eq!(primary.ask("WAIT 1 0"), "1");
    assert_eq!([replica.ask("JSON.GET early"), replica.ask("JSON.GET late")], ["1", "2"]);
    assert_stops_before(&mut primary, &mut replica, ("BF.ADD new a", "lacks BF.ADD"), "DEL new");
}

#[test]
#[ignore = "needs the oracles"]
fn a_key_that_comes_while_a_replica_waits_for_its_snapshot_ends_the_transfer() {
    let mut primary = Peer::ours("--repl-diskless-sync-delay 1000");
    let mut replica = Peer::of("valkey-9.1", "");
    replica.ask("SET old 1");
    replica.follow(primary.port());
    primary.wait_for("connected_slaves", "1");
    primary.ask("JSON.SET new $ 1");
    primary.ask("CONFIG SET repl-diskless-sync-delay 0");
    wait_until("the refusal arrives", || replica.server.has_logged("ReJSON-RL"));
    assert_eq!(replica.ask("GET old"), "1");
}

#[test]
#[ignore = "needs the oracles"]
fn newer_options_reach_a_replica_by_their_effects_or_by_a_full_sync() {
    for program in ["redis-7.0", "valkey-9.1"] {
        let mut primary = Peer::ours("");
        let mut replica = following(program, "", &mut primary);
        for request in ["MSET a abc b abd", "ZADD z 5 m", "GEOADD g 1 1 x"] {
            primary.ask(request);
        }
        for write in [
            "BITOP DIFF new a b",
            "BITOP one new a b",
            "ZUNIONSTORE new 1 z AGGREGATE COUNT",
            "GEOSEARCHSTORE new g BYPOLYGON 3 0 0 0 30 30 0",
        ] {
            primary.ask("DEL new");
            primary.ask(write);
            assert_eq!([primary.ask("WAIT 1 0"), replica.ask("EXISTS new")], ["1", "1"], "{program}: {write}");
        }
        assert_eq!(replica.info("unexpected_error_replies"), "0");
    }
}

#[test]
#[ignore = "needs the oracles"]
fn a_replica_stops_before_a_database_that_it_lacks() {
    let mut primary = Peer::ours("--databases 32");
    let mut replica = following("valkey-9.1", "--databases 20", &mut primary);
    let script = r#"EVAL "redis.call('SELECT',20) redis.call('SET','n','other')" 0"#;
    for (write, number) in [(script, 20), ("COPY n n DB 21", 21), ("MOVE n 22", 22), ("SWAPDB 0 23", 23)] {
        let cause = format!("lacks database {number}");
        assert_stops_before(&mut primary, &mut replica, (write, &cause), "FLUSHALL");
    }
    let syncs = primary.info("sync_full");
    for request in ["SELECT 19", "SET n 1"] {
        primary.ask(request);
    }
    replica.ask("SELECT 19");
    assert_eq!([primary.ask("WAIT 1 0"), replica.ask("GET n"), primary.info("sync_full")], ["1", "1", &syncs]);
}

#[test]
#[ignore = "needs the oracles"]
fn a_replica_with_a_password_gets_a_high_database_only_once_it_can_be_asked() {
    for program in ["redis-8.2", "valkey-9.1"] {
        let mut primary = Peer::ours("--databases 32");
        let mut replica = following(program, "--databases 20", &mut primary);
        replica.ask("CONFIG SET requirepass secret");
        replica.ask("AUTH secret");
        let unasked = ("COPY n n DB 19", "does not tell the primary whether it has database 19");
        assert_stops_before(&mut primary, &mut replica, unasked, "CONFIG SET masterauth secret");
        assert_stops_before(&mut primary, &mut replica, ("COPY n n DB 20", "lacks database 20"), "FLUSHALL");
    }
}

#[test]
#[ignore = "needs the oracles"]
fn only_valkey_gets_a_library_that_loads_with_the_name_server() {
    let load = |body: &str| format!(r##"FUNCTION LOAD REPLACE "#!lua name=l\n{body}""##);
    let direct = load("server.register_function('f', function() return 1 end)");
    let indirect = load("local function add() server.register_function('f', function() end) end add()");
    for write in [&direct, &indirect] {
        let mut primary = Peer::ours("");
        let mut redis = following("redis-8.8", "", &mut primary);
        primary.ask(&load("local server = redis server.register_function('f', function() return 2 end)"));
        assert_eq!(primary.ask("WAIT 1 0"), "1");
        assert_stops_before(&mut primary, &mut redis, (write, "the library 'l' says `server`"), "FUNCTION FLUSH");
    }
    let mut primary = Peer::ours("");
    primary.ask(&direct);
    let mut valkey = following("valkey-9.1", "", &mut primary);
    assert!(valkey.ask("FUNCTION LIST").contains("library_name l"));
}

#[test]
#[ignore = "needs the oracles"]
fn redis_8_follows_although_its_port_cannot_be_reached() {
    let mut primary = Peer::ours("");
    // The primary finds itself at this port, as behind a tunnel.
    let mut replica = following("redis-8.8", &format!("--replica-announce-port {}", primary.port()), &mut primary);
    for request in ["XADD s 1-1 f v", "XDELEX s IDS 1 1-1", "VADD v VALUES 2 1 1 a"] {
        primary.ask(request);
    }
    replica.catch_up(&mut primary);
    assert_eq!([replica.ask("XLEN s"), replica.ask("VCARD v"), primary.info("sync_full")], ["0", "1", "1"]);
}
