//! The definitions of indexes reach replicas and files, also from Redis. Each node builds its own indexes from them.

use super::group::Peer;
use simurgh_tests::kit::{ask_ok, run_background_job};
use simurgh_tests::resp::RespValue;

const REDIS: &str = "redis-stack";

fn run(peer: &mut Peer, requests: &str) {
    requests.split("; ").for_each(|request| drop(ask_ok(&mut peer.client, request)));
}

fn define(peer: &mut Peer) {
    run(
        peer,
        "FT.CREATE books PREFIX 1 b: SCHEMA title TEXT; FT.ALIASADD shelf books; FT.SYNUPDATE books 1 bird fowl; \
         FT.CREATE gone PREFIX 1 g: SCHEMA t TAG; FT.DICTADD words hoopoe; HSET b:1 title fowl year 1177; HSET g:1 t a",
    );
}

fn redefine(peer: &mut Peer) {
    run(
        peer,
        "FT.ALTER books SCHEMA ADD year NUMERIC; FT.DROPINDEX gone DD; FT.CREATE notes ON JSON SCHEMA $.n AS n NUMERIC; \
         JSON.SET n:1 $ 0; JSON.SET n:1 $ {}; JSON.SET n:1 $.n 7; HSET b:2 title bird year 1",
    );
}

#[track_caller]
fn assert_redefined(peer: &mut Peer) {
    assert_eq!(peer.ask("FT.SEARCH shelf bird NOCONTENT SORTBY year"), "2 b:2 b:1");
    assert_eq!(ask_ok(&mut peer.client, &["FT.SEARCH", "notes", "@n:[7 7]", "NOCONTENT"]), "1 n:1");
    assert_eq!(
        [peer.ask("FT._LIST"), peer.ask("FT.DICTDUMP words"), peer.ask("EXISTS g:1")],
        ["books notes", "hoopoe", "0"]
    );
}

#[test]
#[ignore = "needs the oracles"]
fn definitions_arrive_by_a_full_sync_and_by_the_stream() {
    for program in ["ours", REDIS] {
        let (mut primary, mut replica) = (Peer::of(program, ""), Peer::ours(""));
        run(&mut replica, "FT.CREATE earlier SCHEMA t TAG");
        define(&mut primary);
        replica.follow(primary.port());
        redefine(&mut primary);
        replica.catch_up(&mut primary);
        assert_redefined(&mut replica);
        run(&mut primary, "FLUSHALL");
        replica.catch_up(&mut primary);
        assert_eq!(replica.ask("FT._LIST"), "");
    }
}

#[test]
#[ignore = "needs the oracles"]
fn a_replica_of_redis_takes_the_definitions_in_our_stream() {
    let (mut primary, mut replica) = (Peer::ours(""), Peer::of(REDIS, ""));
    replica.follow(primary.port());
    replica.catch_up(&mut primary);
    define(&mut primary);
    redefine(&mut primary);
    replica.catch_up(&mut primary);
    assert_eq!([replica.ask("FT.SEARCH shelf @title:bird LIMIT 0 0"), replica.ask("EXISTS g:1")], ["2", "0"]);
}

#[test]
fn definitions_survive_a_replay_and_each_kind_of_base() {
    let mut peer = Peer::ours("--appendonly yes --appendfsync always");
    run(&mut peer, "FT.CREATE flushed SCHEMA t TAG; FLUSHALL");
    define(&mut peer);
    redefine(&mut peer);
    for base in [None, Some("yes"), Some("no")] {
        if let Some(is_rdb) = base {
            run(&mut peer, &format!("CONFIG SET aof-use-rdb-preamble {is_rdb}"));
            run_background_job(&mut peer.client, "BGREWRITEAOF");
        }
        peer.server.kill();
        peer.launch();
        assert_redefined(&mut peer);
    }
}

#[test]
#[ignore = "needs the oracles"]
fn suggestions_travel_by_restore() {
    for (from, to) in [("ours", REDIS), (REDIS, "ours")] {
        let (mut source, mut target) = (Peer::of(from, ""), Peer::of(to, ""));
        run(&mut source, "FT.SUGADD k hello 2 PAYLOAD p; FT.SUGADD k help 1");
        let RespValue::Bulk(payload) = source.client.ask(&["DUMP", "k"]).unwrap() else { panic!("no key") };
        ask_ok(&mut target.client, &[b"RESTORE".as_slice(), b"k", b"0", &payload]);
        let request = "FT.SUGGET k he WITHSCORES WITHPAYLOADS";
        assert_eq!(target.ask(request), source.ask(request));
    }
}
