//! A cluster answers a query as one node would, also while slots move. The key `b` is in slot 3300, which node 1 has.

use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{
    ask, ask_ok, assert_has, connect, info_number, is_silent, read, send, start, wait_for_reply, wait_until,
};
use simurgh_tests::nodes::{LocalCluster, Stopped};
use std::time::{Duration, Instant};

const CREATE: &str = "FT.CREATE i SCHEMA text TEXT n NUMERIC";
const QUERIES: [&str; 6] = [
    "FT.SEARCH i w1|w2 WITHSCORES LIMIT 3 9",
    "FT.SEARCH i * SORTBY n DESC RETURN 1 text",
    "FT.AGGREGATE i * LOAD 1 text GROUPBY 1 @text REDUCE SUM 1 n AS sum SORTBY 2 @sum DESC",
    "FT.SEARCH i * LIMIT 0 0",
    "FT.AGGREGATE i * LOAD 1 n FILTER @n>40 LIMIT 2 5",
    "FT.AGGREGATE i * LOAD 2 n text APPLY @n/7 AS x GROUPBY 1 @text REDUCE STDDEV 1 x REDUCE TOLIST 1 n",
];
const EXPORT: &str = "FT.AGGREGATE i * LOAD 2 __key n FILTER @n>11 WITHCURSOR COUNT 2";

/// The rows of a cursor's batch. `request` becomes that for the next, or empty.
fn read_batch(client: &mut TestClient, request: &mut String) -> String {
    let reply = ask_ok(client, &*request);
    let (rows, id) = reply.rsplit_once(' ').unwrap();
    *request = if id == "0" { String::new() } else { format!("FT.CURSOR READ i {id}") };
    rows.to_owned()
}

#[test]
fn each_node_answers_as_one_server_while_a_slot_moves_key_by_key() {
    let (cluster, single) = (LocalCluster::start_with(2, 2, ""), start(&[]));
    let (mut router, mut alone) = (cluster.router(), connect(&single));
    for number in 0..60 {
        let key = if number < 20 { format!("{{b}}{number}") } else { format!("d:{number}") };
        let request = format!("HSET {key} text w{},w{} n {number}", number % 3, number % 7);
        assert_eq!(router.ask(&request), ask(&mut alone, &request));
    }
    assert_eq!(cluster.ask(2, CREATE), ask(&mut alone, CREATE));
    assert_has(&ask(&mut cluster.client(1), CREATE), "Index already exists");
    let (mut reader, mut cursors) = (cluster.client(1), [String::new(), String::new()]);
    let mut assert_same = || {
        // Each stage reads on from where the last has left the cursors.
        for _ in 0..4 {
            cursors.iter_mut().filter(|request| request.is_empty()).for_each(|request| request.push_str(EXPORT));
            assert_eq!(read_batch(&mut reader, &mut cursors[0]), read_batch(&mut alone, &mut cursors[1]));
        }
        for query in QUERIES {
            assert_eq!(cluster.ask_all(query), vec![ask_ok(&mut alone, query); 2], "{query}");
        }
    };
    assert_same();

    let [source, target] = [1, 2].map(|node| cluster.ask(node, "CLUSTER MYID"));
    cluster.ask(2, &format!("CLUSTER SETSLOT 3300 IMPORTING {source}"));
    cluster.ask(1, &format!("CLUSTER SETSLOT 3300 MIGRATING {target}"));
    // After COPY both groups have the keys, as they do when a key moves between their two answers.
    for (keys, option) in [(0..8, "COPY"), (0..8, "REPLACE"), (8..20, "REPLACE")] {
        let keys: Vec<_> = keys.map(|number| format!("{{b}}{number}")).collect();
        let address = cluster.address(2).replace(':', " ");
        let request = format!("MIGRATE {address} - 0 9000 {option} KEYS {}", keys.join(" "));
        let words: Vec<&str> = request.split(' ').map(|word| if word == "-" { "" } else { word }).collect();
        ask_ok(&mut cluster.client(1), &words);
        assert_same();
    }
    cluster.ask(2, &format!("CLUSTER SETSLOT 3300 NODE {target}"));
    assert_same();
    cluster.ask(2, &format!("CLUSTER MIGRATESLOTS SLOTSRANGE 3300 3300 NODE {source}"));
    while !cluster.ask(2, "CLUSTER GETSLOTMIGRATIONS").contains("success") {
        assert_same();
    }
    assert_same();

    cluster.ask(1, "FT.DROPINDEX i DD");
    assert_eq!(cluster.ask_all("FT._LIST"), ["", ""]);
    (1..=2).for_each(|node| wait_for_reply(&mut cluster.client(node), "DBSIZE", "0"));
}

#[test]
fn a_silent_group_fails_a_query_unless_some_shards_will_do() {
    let cluster = LocalCluster::start_with(3, 3, "group-timeout-ms 1000");
    let mut router = cluster.router();
    for request in ["HSET b n 1", "HSET a n 2", "HSET {b}1 n 3"] {
        router.ask(request);
    }
    cluster.ask(1, CREATE);
    cluster.ask(1, "FT.CREATE near PREFIX 1 {b} SCHEMA n NUMERIC");
    let mut client = cluster.client(1);
    for request in ["MULTI", "FT.SEARCH near * NOCONTENT", "FT.SEARCH i *"] {
        ask_ok(&mut client, request);
    }
    assert_has(&ask(&mut client, "EXEC"), "1 {b}1 CROSSSLOT");

    let stopped = Stopped::new(&cluster, 3);
    assert_has(&ask(&mut client, "FT.SEARCH i *"), "CLUSTERDOWN");
    assert_eq!(ask(&mut client, "FT.SEARCH i * NOCONTENT SOMESHARDS"), "2 b {b}1");
    assert_has(&ask(&mut client, "FT.DROPINDEX i DD"), "CLUSTERDOWN");
    drop(stopped);
    wait_for_reply(&mut client, "FT.SEARCH i * LIMIT 0 0", "3");

    for node in 1..=3 {
        assert_eq!(cluster.ask(1, "FT._LIST"), "i near");
        wait_for_reply(&mut cluster.client(node), "FLUSHALL", "OK");
    }
    wait_for_reply(&mut client, CREATE, "OK");
}

#[test]
fn the_commands_between_nodes_need_a_user_with_all_keys() {
    let cluster = LocalCluster::start_with(2, 2, "");
    cluster.ask(1, CREATE);
    cluster.ask(1, "HSET b n 1");
    cluster.ask(1, "ACL SETUSER narrow on nopass +@all ~public:*");
    let mut client = cluster.client(1);
    ask_ok(&mut client, "AUTH narrow any");
    // All slots, as their owner has them. For series, database 0, no choice of durability and no limit follow.
    let share = &b"\x03\x02\x00\xfb\x00\x40\x00"[..];
    let of_series = [share, b"\x00\x00\x00"].concat();
    let requests: [&[&[u8]]; 3] = [
        &[b"FT._DROPDOCS", share, b"i"],
        &[b"FT._PART", share, b"ft.search", b"i", b"*"],
        &[b"TS._PART", &of_series, b"ts.mget", b"FILTER", b"a=b"],
    ];
    requests.into_iter().for_each(|request| assert_has(&ask(&mut client, request), "NOPERM"));
    assert_eq!(cluster.ask(1, "DBSIZE"), "1");
}

#[test]
fn with_a_secret_queries_go_on_while_the_password_changes_node_by_node() {
    let cluster = LocalCluster::start_with(2, 2, "group-secret 0123456789abcdef0123456789abcdef");
    let mut router = cluster.router();
    for request in ["HSET b n 1", "HSET a n 2", "TS.ADD {a}series 1 1 LABELS kind any"] {
        router.ask(request);
    }
    let mut clients = [1, 2].map(|node| cluster.client(node));
    ask_ok(&mut clients[0], "CONFIG SET requirepass new");
    ask_ok(&mut clients[1], "CONFIG SET requirepass old");
    ask_ok(&mut clients[0], CREATE);
    for client in &mut clients {
        assert_eq!(ask(client, "FT.SEARCH i * LIMIT 0 0"), "2");
        assert_eq!(ask(client, "TS.QUERYINDEX kind=any"), "{a}series");
        assert_eq!(ask(client, "ACL LOG"), "");
    }
    assert_has(&ask(&mut clients[0], &["AUTH", "cluster peer", "1"]), "WRONGPASS");
    ask_ok(&mut clients[0], "FT.DROPINDEX i DD");
    wait_for_reply(&mut clients[1], "EXISTS a", "0");
}

#[test]
fn a_temporary_index_lasts_while_only_its_own_group_is_asked() {
    let cluster = LocalCluster::start_with(2, 2, "");
    cluster.ask(2, "HSET {a}1 n 1");
    cluster.ask(2, "FT.CREATE brief TEMPORARY 3 PREFIX 1 {a} SCHEMA n NUMERIC");
    let (mut client, began) = (cluster.client(2), Instant::now());
    while began.elapsed() < Duration::from_secs(5) {
        assert_eq!(ask(&mut client, "FT.SEARCH brief * NOCONTENT"), "1 {a}1");
        std::thread::sleep(Duration::from_millis(50));
    }
    wait_for_reply(&mut client, "DBSIZE", "0");
}

#[test]
fn a_paused_primary_answers_for_the_indexes_that_have_not_changed() {
    let cluster = LocalCluster::start_with(2, 2, "");
    cluster.ask(1, CREATE);
    cluster.ask(2, "HSET a n 1");
    cluster.ask(2, "CLIENT PAUSE 60000 WRITE");
    cluster.ask(1, "FT.DICTADD words one");
    assert_eq!(cluster.ask(1, "FT.SEARCH i * NOCONTENT"), "1 a");
    cluster.ask(2, "CLIENT UNPAUSE");
}

#[test]
fn a_client_that_has_chosen_quorum_waits_for_the_writes_of_other_groups() {
    let cluster = LocalCluster::start_with(6, 2, "group-durability async\ngroup-timeout-ms 8000");
    let mut router = cluster.router();
    cluster.ask(1, CREATE);
    router.ask("HSET a n 1");
    let nodes_with = |role: &str, keys: &str| -> Vec<u16> {
        (1..=6)
            .filter(|node| cluster.ask(*node, "ROLE").starts_with(role) && cluster.ask(*node, "DBSIZE") == keys)
            .collect()
    };
    wait_until("both replicas have the key", || nodes_with("slave", "1").len() == 2);
    let mut client = cluster.client(nodes_with("master", "0")[0]);
    let stopped: Vec<_> = nodes_with("slave", "1").into_iter().map(|node| Stopped::new(&cluster, node)).collect();

    router.ask("HSET {a}1 n 2");
    assert_eq!(ask(&mut client, "FT.SEARCH i * LIMIT 0 0"), "2");
    ask_ok(&mut client, "CLIENT DURABILITY quorum");
    send(&mut client, "FT.SEARCH i * LIMIT 0 0");
    assert!(is_silent(&mut client));
    drop(stopped);
    assert_eq!(read(&mut client), "2");
}

#[test]
fn groups_send_no_more_than_the_answer_needs_and_one_query_may_hold() {
    let cluster = LocalCluster::start_with(2, 2, "");
    let (mut router, mut client, mut other) = (cluster.router(), cluster.client(1), cluster.client(2));
    cluster.ask(1, CREATE);
    ask_ok(&mut client, "CONFIG SET search-query-memory-max 1mb");
    for number in 0..300 {
        router.ask(&format!("HSET d:{number} n {number} other {}", "x".repeat(10_000)));
    }
    for (steps, answer, bytes_max) in [
        ("GROUPBY 0 REDUCE COUNT 0 AS rows", "rows 300", 50_000),
        ("SORTBY 2 @n DESC MAX 3", "n 297", 200_000),
        ("WITHCURSOR COUNT 2", "xxx", 200_000),
    ] {
        let before = info_number(&mut other, "total_net_output_bytes");
        assert_has(&ask(&mut client, &format!("FT.AGGREGATE i * LOAD 1 other {steps}")), answer);
        let sent = info_number(&mut other, "total_net_output_bytes") - before;
        assert!(sent < bytes_max, "{steps}: {sent} bytes of a group's 1.5 MB");
    }
    assert_has(&ask(&mut client, "FT.AGGREGATE i * LOAD 1 other"), "more memory than it may take");
    let (mut request, mut rows) = ("FT.AGGREGATE i * LOAD 1 other WITHCURSOR COUNT 20".to_owned(), 0);
    while !request.is_empty() {
        rows += read_batch(&mut client, &mut request).matches("other").count();
    }
    assert_eq!(rows, 300);
}
