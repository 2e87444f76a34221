//! What a query promises on one node: one committed moment, in transactions too, for those who may see it, and beside other clients.

use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{
    ask, ask_ok, assert_has, connect, info_number, is_silent, read, send, send_pipeline, start, wait_for_reply,
    wait_until,
};
use simurgh_tests::server::Server;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

const CREATE: &str = "FT.CREATE i PREFIX 1 d: SCHEMA t TAG n NUMERIC";

fn with_index() -> (Server, TestClient) {
    let server = start(&["--threads", "2", "--enable-debug-command", "yes", "--appendonly", "no"]);
    let mut client = connect(&server);
    ask_ok(&mut client, CREATE);
    (server, client)
}

fn fill(client: &mut TestClient, count: usize) {
    let script = format!("for i = 1, {count} do redis.call('HSET', 'd:' .. i, 't', 'a', 'n', i) end return 1");
    ask_ok(client, &["EVAL", &script, "0"]);
}

#[test]
fn every_way_to_change_a_key_reaches_the_index() {
    let (_server, mut client) = with_index();
    for (requests, found) in [
        ("HSET d:1 t a; HSET d:2 t a; HSET x t a", "2 d:1 d:2"),
        ("RENAME x d:3; RENAME d:1 y", "2 d:2 d:3"),
        ("COPY y d:4; MOVE d:2 1", "2 d:3 d:4"),
        ("SADD s m; SUNIONSTORE d:3 s; SET d:4 text", "0"),
        ("COPY y d:5; COPY y d:6; PEXPIREAT d:5 1; HPEXPIREAT d:6 1 FIELDS 1 t", "0"),
        ("SWAPDB 0 1", "1 d:2"),
        ("DEBUG RELOAD; SELECT 1; HSET d:7 t a; FLUSHDB; SELECT 0", "1 d:2"),
    ] {
        requests.split("; ").for_each(|request| drop(ask_ok(&mut client, request)));
        assert_eq!(ask(&mut client, "FT.SEARCH i @t:{a} NOCONTENT"), found, "{requests}");
        ask_ok(&mut client, "DEBUG AUDIT");
    }
    ask_ok(&mut client, "FLUSHDB");
    assert_eq!(ask(&mut client, "FT._LIST"), "");
}

#[test]
fn a_key_that_has_expired_is_no_hit_although_it_is_still_stored() {
    let (_server, mut client) = with_index();
    for request in [
        "DEBUG SET-ACTIVE-EXPIRE 0",
        "HSET d:1 t a",
        "HSET d:2 t a n 1",
        "PEXPIRE d:1 30",
        "HPEXPIRE d:2 30 FIELDS 1 t",
    ] {
        ask_ok(&mut client, request);
    }
    wait_for_reply(&mut client, "FT.SEARCH i @t:{a} NOCONTENT", "0");
    assert_eq!(ask(&mut client, "FT.SEARCH i *"), "1 d:2 n 1");
    assert_eq!(ask(&mut client, "DBSIZE"), "2");
}

#[test]
fn a_pipeline_a_transaction_and_a_script_see_their_own_changes() {
    let (_server, mut client) = with_index();
    let search: &[&str] = &["FT.SEARCH", "i", "@t:{a}", "NOCONTENT"];
    send_pipeline(&mut client, &[&["HSET", "d:1", "t", "a"], search, &["DEL", "d:1"], search]);
    assert_eq!([(); 4].map(|()| read(&mut client)), ["1", "1 d:1", "1", "0"]);

    for request in ["MULTI", "FLUSHALL", "HSET d:2 t a", CREATE, "FT.SEARCH i @t:{a}", "DEL d:2", "FT.SEARCH i @t:{a}"]
    {
        ask_ok(&mut client, request);
    }
    assert_eq!(ask(&mut client, "EXEC"), "OK 1 OK 1 d:2 t a 1 0");
    let script = "redis.call('HSET', KEYS[1], 't', 'a') return redis.call('FT.SEARCH', 'i', '@t:{a}')";
    assert_eq!(ask(&mut client, &["EVAL", script, "1", "d:3"]), "1 d:3 t a");
}

/// Each transaction moves one unit between two documents, so the sum is the same at every committed moment.
#[test]
#[ignore = "needs the release build"]
fn a_long_query_sees_one_moment_while_its_hits_change() {
    const DOCUMENTS: usize = 3000;
    let (server, mut client) = with_index();
    fill(&mut client, DOCUMENTS);
    let is_done = AtomicBool::new(false);
    let sums: Vec<String> = std::thread::scope(|scope| {
        scope.spawn(|| {
            let mut writer = connect(&server);
            for turn in (0..).take_while(|_| !is_done.load(Relaxed)) {
                let [from, to] = [7, 11].map(|stride| format!("d:{}", 1 + turn * stride % DOCUMENTS));
                send_pipeline(
                    &mut writer,
                    &[&["MULTI"], &["HINCRBY", &from, "n", "-1"], &["HINCRBY", &to, "n", "1"], &["EXEC"]],
                );
                (0..4).for_each(|_| drop(read(&mut writer)));
            }
        });
        let sums =
            (0..20).map(|_| ask(&mut client, "FT.AGGREGATE i * LOAD * GROUPBY 0 REDUCE SUM 1 n AS sum")).collect();
        is_done.store(true, Relaxed);
        sums
    });
    assert_eq!(sums, vec![format!("1 sum {}", DOCUMENTS * (DOCUMENTS + 1) / 2); 20]);
    ask_ok(&mut client, "DEBUG AUDIT");
}

#[test]
#[ignore = "needs the release build"]
fn a_query_waits_for_a_build_but_a_transaction_cannot() {
    let (server, mut client) = with_index();
    fill(&mut client, 12_000);
    for request in ["MULTI", "FT.DROPINDEX i", CREATE, "FT.SEARCH i * LIMIT 0 0"] {
        ask_ok(&mut client, request);
    }
    assert_has(&ask(&mut client, "EXEC"), "OK LOADING The index is being built");
    assert_eq!(ask(&mut connect(&server), "FT.SEARCH i * LIMIT 0 0"), "12000");
}

#[test]
fn a_query_that_waits_for_a_busy_shard_ends_at_its_limit() {
    let (mut server, mut client) = with_index();
    fill(&mut client, 1);
    let mut busy = connect(&server);
    ask_ok(&mut client, "CONFIG SET busy-reply-threshold 600000");
    ask_ok(&mut client, "FT.SEARCH i *");
    send(&mut busy, ["EVAL", "redis.call('EXISTS', KEYS[1]) while true do end", "1", "d:1"]);
    wait_for_reply(&mut client, "FT.SEARCH i * TIMEOUT 20", "Timeout limit was reached");
    assert_eq!(ask(&mut client, "FT.SEARCH i * NOCONTENT"), "1 d:1");
    server.kill();
}

#[test]
fn a_user_needs_all_prefixes_of_an_index_also_behind_an_alias_or_a_cursor() {
    let (server, mut admin) = with_index();
    fill(&mut admin, 3);
    ask_ok(&mut admin, "FT.ALIASADD other i");
    ask_ok(&mut admin, "ACL SETUSER reader on nopass +@all %R~d:* ~own:*");
    let mut reader = connect(&server);
    ask_ok(&mut reader, "AUTH reader any");
    let first = ask_ok(&mut reader, "FT.AGGREGATE other * WITHCURSOR COUNT 1");
    let cursor = first.rsplit(' ').next().unwrap();
    assert_has(&ask(&mut reader, "FT.DROPINDEX i DD"), "NOPERM");
    assert_has(&ask(&mut reader, "FT.CREATE all SCHEMA t TAG"), "NOPERM");
    assert_has(&ask(&mut reader, "FT.CREATE brief TEMPORARY 1 PREFIX 1 d: SCHEMA t TAG"), "NOPERM");

    ask_ok(&mut admin, "ACL SETUSER reader resetkeys ~d:1*");
    ask_ok(&mut reader, "FT.CREATE own PREFIX 1 d:1 SCHEMA t TAG");
    for request in [
        "FT.SEARCH other *",
        "FT.SEARCH i @n:{wrong}(",
        "FT.INFO i",
        "FT.ALIASUPDATE other own",
        "FT.CREATE other PREFIX 1 d:1 SCHEMA t TAG",
        &format!("FT.CURSOR READ i {cursor}"),
        "FT.DROPINDEX i",
    ] {
        assert_has(&ask(&mut reader, request), "NOPERM");
    }
    assert_has(&ask(&mut admin, "ACL LOG 1"), "object i");
    assert_eq!(ask(&mut admin, &format!("FT.CURSOR DEL i {cursor}")), "OK");
    assert_eq!(ask(&mut admin, "DBSIZE"), "3");
}

#[test]
fn a_temporary_index_ends_with_its_documents_and_an_idle_cursor_ends_too() {
    let (_server, mut client) = with_index();
    fill(&mut client, 3);
    let first = ask_ok(&mut client, "FT.AGGREGATE i * WITHCURSOR COUNT 1 MAXIDLE 1");
    for request in ["HSET t:1 t a", "FT.CREATE brief TEMPORARY 1 PREFIX 1 t: SCHEMA t TAG"] {
        ask_ok(&mut client, request);
    }
    wait_for_reply(&mut client, "EXISTS t:1", "0");
    assert_eq!(ask(&mut client, "FT._LIST"), "i");
    assert_has(
        &ask(&mut client, &format!("FT.CURSOR READ i {}", first.rsplit(' ').next().unwrap())),
        "Cursor not found",
    );
}

#[test]
fn a_path_that_takes_too_much_work_is_a_failure_of_indexing() {
    let (_server, mut client) = with_index();
    let indexes =
        [("field", "SCHEMA $..*..*..*..*..z AS z TAG"), ("score", "SCORE_FIELD $..*..*..*..*..z SCHEMA $.b TAG")];
    for (name, definition) in indexes {
        ask_ok(&mut client, &format!("FT.CREATE {name} ON JSON {definition}"));
        // A build that is still running would try the document once more.
        ask_ok(&mut client, &format!("FT.SEARCH {name} *"));
    }
    let document = format!(r#"{}{{"z":"a"}}{}"#, r#"{"a":"#.repeat(100), "}".repeat(100));
    ask_ok(&mut client, &["JSON.SET", "j", "$", &document]);
    for (name, _) in indexes {
        let info = ask(&mut client, &format!("FT.INFO {name}"));
        assert_has(&info, "hash_indexing_failures 1");
        assert_has(&info, "takes too much work");
    }
}

#[test]
#[ignore = "needs the release build"]
fn a_long_query_is_not_idle_and_ends_when_its_client_has_gone() {
    let (server, mut client) = with_index();
    fill(&mut client, 200_000);
    ask_ok(&mut client, "CONFIG SET timeout 1");
    let steps = format!("APPLY {}@n AS x ", "sqrt(@n)+".repeat(60)).repeat(250);
    let (mut impatient, began) = (connect(&server), Instant::now());
    send(
        &mut impatient,
        format!("FT.AGGREGATE i * TIMEOUT 0 LOAD 1 n {steps}GROUPBY 0").split(' ').collect::<Vec<_>>(),
    );
    while began.elapsed() < Duration::from_millis(2500) {
        ask_ok(&mut client, "PING");
        assert!(is_silent(&mut impatient));
    }
    drop(impatient);
    wait_until("the client is gone", || info_number(&mut client, "connected_clients") == 1);
}

#[test]
fn a_document_is_deleted_only_by_an_index_that_exists() {
    let (_server, mut client) = with_index();
    ask_ok(&mut client, "HSET d:1 t a");
    assert_eq!(ask(&mut client, "FT.DEL other d:1"), "Unknown Index name");
    ask_ok(&mut client, "FT.ALIASADD other i");
    assert_eq!(ask(&mut client, "FT.DEL other d:1"), "1");
}

#[test]
fn a_key_that_is_refused_during_a_build_is_one_failure() {
    let (_server, mut client) = with_index();
    let requests = "MULTI; FT.CREATE j PREFIX 1 e: SCHEMA n NUMERIC; HSET e:1 n word; EXEC; FT.SEARCH j *";
    requests.split("; ").for_each(|request| drop(ask_ok(&mut client, request)));
    assert_has(&ask(&mut client, "FT.INFO j"), "hash_indexing_failures 1 ");
}

/// RediSearch 8.4 does so. Redis Stack keeps the key, and answers a null without it.
#[test]
fn an_emptied_dictionary_of_suggestions_loses_its_key() {
    let mut server = start(&[]);
    let mut client = connect(&server);
    ask_ok(&mut client, "FT.SUGADD k help 1");
    assert_eq!(["FT.SUGDEL k help", "EXISTS k", "FT.SUGGET k h"].map(|it| ask(&mut client, it)), ["1", "0", ""]);
    server.kill();
    server.launch().unwrap();
    assert_eq!(ask(&mut connect(&server), "EXISTS k"), "0");
}
