//! Queries, cursors and the indexes' queue take bounded memory, and evict no more than they must.

use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, info_number, peak_megabytes, read, send, start};
use simurgh_tests::server::Server;

/// A cache with an index, and so many documents whose unindexed field `b` has so many bytes.
fn cache(max_memory: &str, count: usize, bytes: usize) -> (Server, TestClient) {
    let server = start(&["--maxmemory", max_memory, "--maxmemory-policy", "allkeys-lru", "--appendonly", "no"]);
    let mut client = connect(&server);
    ask_ok(&mut client, "FT.CREATE i SCHEMA t TEXT");
    for number in 0..count {
        ask_ok(
            &mut client,
            &["HSET", &format!("d:{number}"), "t", "a", "b", &format!("{number}{}", "x".repeat(bytes))],
        );
    }
    (server, client)
}

#[test]
fn cursors_share_the_limit_of_one_query_and_evict_no_key() {
    let (_server, mut client) = cache("24mb", 300, 10_000);
    let replies =
        [(); 20].map(|()| ask(&mut client, "FT.AGGREGATE i * LOAD 1 b SORTBY 1 @b MAX 300 WITHCURSOR COUNT 1"));
    assert_has(&replies[19], "The open cursors would take more memory");
    ask_ok(&mut client, &format!("FT.CURSOR READ i {}", replies[0].rsplit(' ').next().unwrap()));
    ask_ok(&mut client, "SET other 1");
    assert_eq!(ask(&mut client, "DBSIZE"), "301");
}

#[test]
fn many_large_queries_take_turns_with_the_memory() {
    let (server, mut client) = cache("64mb", 400, 20_000);
    let before = peak_megabytes(&mut client);
    let mut clients = [(); 24].map(|()| connect(&server));
    for client in &mut clients {
        send(client, "FT.AGGREGATE i * LOAD 1 b SORTBY 1 @b MAX 400 GROUPBY 0 REDUCE COUNT 0 AS n");
    }
    clients.iter_mut().for_each(|client| assert_has(&read(client), "n 400"));
    let growth = peak_megabytes(&mut client) - before;
    assert!(growth < 80, "{growth} MB for 24 queries of 8 MB");
    assert_eq!(ask(&mut client, "DBSIZE"), "400");
}

#[test]
fn large_hits_are_copied_a_few_at_a_time() {
    let (_server, mut client) = cache("0", 100, 1 << 20);
    ask_ok(&mut client, "CONFIG SET search-query-memory-max 4mb");
    let before = peak_megabytes(&mut client);
    let lengths = "FT.AGGREGATE i * LOAD 1 b APPLY strlen(@b) AS length GROUPBY 0 REDUCE COUNT 0 AS n";
    assert_has(&ask(&mut client, lengths), "n 100");
    assert_has(&ask(&mut client, "FT.SEARCH i * LIMIT 0 100"), "more memory than it may take");
    let growth = peak_megabytes(&mut client) - before;
    assert!(growth < 40, "{growth} MB");
}

#[test]
#[ignore = "needs the release build"]
fn a_burst_of_indexed_writes_neither_fails_nor_empties_a_cache() {
    const BURST: usize = 6000;
    let (_server, mut client) = cache("12mb", 0, 0);
    let write = |number: usize| {
        let words: Vec<String> = (0..20).map(|word| format!("w{number}x{word}")).collect();
        format!("HSET d:{number} t {}", words.join(","))
    };
    let mut paced = 0;
    while info_number(&mut client, "evicted_keys") == 0 {
        (paced..paced + 20).for_each(|number| drop(ask_ok(&mut client, &write(number))));
        ask_ok(&mut client, "FT.SEARCH i none");
        paced += 20;
    }
    (paced..paced + BURST).for_each(|number| send(&mut client, write(number).as_str()));
    (0..BURST).for_each(|_| assert_eq!(read(&mut client), "1"));
    let kept: usize = ask(&mut client, "DBSIZE").parse().unwrap();
    assert!(kept > paced / 2, "{kept} keys after the burst, and {paced} before it");
}

#[test]
#[ignore = "needs the release build"]
fn many_queries_by_labels_take_turns_and_evict_no_key() {
    let server = start(&["--threads", "2", "--maxmemory", "16mb", "--maxmemory-policy", "allkeys-lru"]);
    let mut client = connect(&server);
    let filling = "for i = 1, 10000 do redis.call('TS.ADD', KEYS[1], i, 1, 'LABELS', 'k', 'v') end return 1";
    (0..40).for_each(|number| drop(ask_ok(&mut client, &["EVAL", filling, "1", &format!("s{number}")])));
    let before = peak_megabytes(&mut client);
    let mut readers = [(); 40].map(|()| connect(&server));
    readers.iter_mut().for_each(|reader| send(reader, "TS.MRANGE - + FILTER k=v GROUPBY k REDUCE sum"));
    for reader in &mut readers {
        ask_ok(&mut client, "SET other 1");
        assert!(read(reader).ends_with("10000 40"));
    }
    let growth = peak_megabytes(&mut client) - before;
    assert!(growth < 200, "{growth} MB for 40 queries of 16 MB");
    assert_eq!(ask(&mut client, "DBSIZE"), "41");
}
