//! Data lies shrunk by default. That saves memory, and changes nothing else that a client or a file shows.

use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{
    ask, ask_ok, connect, info_field, info_number, read, run_background_job, send_pipeline, start, wait_for_info,
    wait_until,
};
use simurgh_tests::resp::RespValue;
use simurgh_tests::server::Server;
use std::ops::Range;

/// Each runs on a fresh copy of the document in `k`.
const REQUESTS: &[&str] = &[
    "GET k",
    "MGET k missing k",
    "STRLEN k",
    "GETRANGE k 10 -10",
    "OBJECT ENCODING k",
    "DIGEST k",
    "DUMP k",
    "GETEX k PXAT 99999999999999",
    "GETDEL k",
    "SET k other GET",
    "SET k other IFEQ something",
    "APPEND k more",
    "SETRANGE k 5 changed",
    "SETRANGE k 20000 far",
    "GETBIT k 77",
    "SETBIT k 77 1",
    "BITCOUNT k 3 500",
    "BITPOS k 0 100",
    "BITOP NOT other k",
    "BITFIELD k GET u8 8 INCRBY u8 16 1",
    "INCR k",
    "INCRBYFLOAT k 1",
    "INCREX k",
    "PFADD k item",
    "PFCOUNT k",
    "LPUSH k item",
    "LCS k k LEN",
    "COPY k other REPLACE",
    "RENAME k other",
    "SORT names BY nosort GET *",
    "EVAL \"return redis.sha1hex(redis.call('GET', KEYS[1]))\" 1 k",
];

fn document() -> String {
    let item = |number| format!(r#"{{"sku":"SKU-{number:06}","quantity":{},"in_stock":true}}"#, number % 7);
    format!("[{}]", (0..40).map(item).collect::<Vec<_>>().join(","))
}

/// Each changes or reads a collection of [`fill_collections`].
const COLLECTION_REQUESTS: &[&str] = &[
    "HGETALL hash",
    "HSET hash more 1",
    "HPEXPIREAT hash 99999999999999 FIELDS 1 more",
    "SUNION set numbers",
    "SINTERSTORE both set set",
    "SMOVE numbers set 7",
    "ZUNION 2 ranks set WITHSCORES",
    "ZINCRBY ranks 2 item-3",
    "LMOVE short long LEFT RIGHT",
    "LRANGE long 0 -1",
    "LSET long 150 changed",
    "LINSERT long BEFORE changed inserted",
    "LREM long 0 inserted",
    "LTRIM long 70 -70",
    "LPOP long 30",
    "SORT long ALPHA LIMIT 5 5",
    "XRANGE stream 40 60",
    "XREVRANGE stream + - COUNT 50",
    "XDEL stream 50-0",
    "XRANGE stream 48 52",
    "XREADGROUP GROUP readers first COUNT 100 STREAMS stream >",
    "XTRIM stream MAXLEN 120",
    "XRANGE stream - +",
    "JSON.NUMINCRBY document $[3].quantity 1",
    "JSON.GET document $[3]",
    "MOVE ranks 1",
    "COPY long copy",
    "RENAME set other:set",
    "SWAPDB 0 1",
    "KEYS r*",
    "SWAPDB 0 1",
    "DEBUG RELOAD",
];

fn fill_collections(client: &mut TestClient) {
    for number in 1..=300 {
        let item = format!("item-{number}");
        ask_ok(client, &["RPUSH", "long", &item.repeat(5)]);
        ask_ok(client, &["XADD", "stream", &format!("{number}-0"), "name", &item.repeat(5)]);
        if number <= 20 {
            ask_ok(client, &["HSET", "hash", &item, &item.repeat(number)]);
            ask_ok(client, &["SADD", "set", &item]);
            ask_ok(client, &["SADD", "numbers", &number.to_string()]);
            ask_ok(client, &["ZADD", "ranks", &number.to_string(), &item]);
            ask_ok(client, &["RPUSH", "short", &item]);
        }
    }
    ask_ok(client, "XGROUP CREATE stream readers 0");
    // All types have this prefix, and none may get another's table.
    ask_ok(client, &["SET", "string", &document()]);
    ask_ok(client, &["JSON.SET", "document", "$", &document()]);
}

fn start_with(mode: &str) -> (Server, TestClient) {
    let nodes = ["--list-max-listpack-size", "32", "--stream-node-max-entries", "10"];
    let server = start(&[&["--string-compression", mode, "--enable-debug-command", "yes"][..], &nodes].concat());
    let client = connect(&server);
    (server, client)
}

fn outcome_of(client: &mut TestClient, request: &str) -> [String; 3] {
    [request, "DEBUG DIGEST", "INFO keysizes"].map(|request| ask(client, request))
}

fn saved_bytes(client: &mut TestClient) -> u64 {
    let memory = ask(client, "INFO memory");
    let number = |name| info_field(&memory, name).parse::<u64>().unwrap();
    number("used_memory_dataset_plain") - number("used_memory_dataset")
}

#[test]
fn every_reply_about_a_string_is_as_without_compression() {
    let [plain, shrunk] = ["no", "eager"].map(|mode| {
        let (_server, mut client) = start_with(mode);
        ask_ok(&mut client, "RPUSH names k");
        let outcome = |request: &&str| {
            wait_until("the string shrinks", || {
                ask_ok(&mut client, "DEL k");
                ask_ok(&mut client, &["SET", "k", &document()]);
                mode == "no" || ask(&mut client, "MEMORY USAGE k").parse::<usize>().unwrap() < document().len() * 7 / 8
            });
            outcome_of(&mut client, request)
        };
        REQUESTS.iter().map(outcome).collect::<Vec<_>>()
    });
    assert_eq!(shrunk, plain);
}

#[test]
fn every_reply_about_a_collection_is_as_without_compression() {
    let [plain, shrunk] = ["no", "eager"].map(|mode| {
        let (_server, mut client) = start_with(mode);
        fill_collections(&mut client);
        wait_until("the collections shrink", || mode == "no" || saved_bytes(&mut client) > 10_000);
        let outcome = |request: &&str| {
            let [reply, digest, sizes] = outcome_of(&mut client, request);
            let mut words: Vec<&str> = reply.split([' ', ',', '[', ']']).collect();
            // The order of a union follows a hash with the server's own seed.
            if request.starts_with("SUNION") {
                words.sort_unstable();
            }
            [words.join(" "), digest, sizes]
        };
        COLLECTION_REQUESTS.iter().map(outcome).collect::<Vec<_>>()
    });
    assert_eq!(shrunk, plain);
}

const ORDERS: usize = 6000;

/// Writes about a kilobyte for each number, as a string and a hash. Returns whether the server took them all.
fn write_orders(client: &mut TestClient, numbers: Range<usize>, state: &str) -> bool {
    let note = &document()[..450];
    numbers.step_by(50).all(|first| {
        for number in first..first + 50 {
            let value = format!(r#"{{"order":{number},"state":"{state}","lines":{note}}}"#);
            let hash = format!("customer:{number}");
            send_pipeline(client, &[&["SET", &format!("order:{number}"), &value], &["HSET", &hash, "last", &value]]);
        }
        (0..100).filter(|_| read(client).contains("OOM")).count() == 0
    })
}

#[track_caller]
fn wait_for_a_third(client: &mut TestClient) {
    wait_until("the data takes a third", || 2 * info_number(client, "used_memory_dataset") < saved_bytes(client));
}

#[test]
fn data_shrinks_by_default_and_stays_so_after_a_rewrite_a_restart_and_a_sync() {
    let mut server = start(&["--enable-debug-command", "yes", "--repl-diskless-sync-delay", "0"]);
    let mut client = connect(&server);
    write_orders(&mut client, 0..ORDERS, "open");
    wait_for_a_third(&mut client);
    run_background_job(&mut client, "BGREWRITEAOF");
    write_orders(&mut client, 0..ORDERS, "paid");
    let bytes = info_number(&mut client, "used_memory_dataset");
    assert!(bytes < saved_bytes(&mut client), "no walk is needed");
    let digest = ask(&mut client, "DEBUG DIGEST");
    server.kill();
    server.launch().unwrap();
    let port = server.address.port().to_string();
    let replica = start(&["--enable-debug-command", "yes", "--replicaof", "127.0.0.1", &port]);
    wait_for_info(&mut connect(&replica), "master_link_status", "up");
    wait_for_a_third(&mut connect(&replica));
    // A restart learns from the old values and then replays the new ones, as the server did before.
    for mut client in [connect(&replica), connect(&server)] {
        wait_until("the data is as small as before", || {
            info_number(&mut client, "used_memory_dataset") < bytes + bytes / 10
        });
        assert_eq!(ask(&mut client, "DEBUG DIGEST"), digest);
    }
    let mut client = connect(&server);
    ask_ok(&mut client, "FLUSHALL SYNC");
    wait_for_info(&mut client, "compression_tables", "0");
}

#[test]
fn a_full_node_restarts_with_all_its_keys_and_within_its_limit() {
    let mut server = start(&["--maxmemory", "8mb", "--threads", "2"]);
    let mut client = connect(&server);
    assert!(!write_orders(&mut client, 0..1_000_000, "open"));
    let keys = ask(&mut client, "DBSIZE");
    assert!(info_number(&mut client, "used_memory_dataset_plain") > 10 << 20);
    server.kill();
    server.launch().unwrap();
    let mut client = connect(&server);
    assert_eq!(ask(&mut client, "DBSIZE"), keys);
    wait_until("the data fits within a tenth", || {
        info_number(&mut client, "used_memory_dataset") < (8 << 20) * 11 / 10
    });
}

/// A load meets these in another order than their writer did, and would learn worse tables from them.
#[test]
#[ignore = "needs the release build"]
fn unlike_lists_small_kinds_and_long_values_restart_in_their_former_size() {
    let text = |sort: u64, number: u64| {
        let word = |place: u64| format!("{:x}", (sort * 20 + place + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15));
        format!("{} {}", Vec::from_iter((0..20).map(word)).join(" "), number * 7919)
    };
    let long_text = |sort, number| String::from_iter((0..100).map(|part| text(sort, number * 100 + part)));
    let lists = |number| ["RPUSH".to_owned(), format!("queue:{}", number % 20), text(number % 20, number)];
    let kinds = |number| ["SET".to_owned(), format!("tenant{}:{number}", number / 3000), text(0, number)];
    let pages = |number| ["SET".to_owned(), format!("site{}:{number}", number % 10), long_text(number % 10, number)];
    type Writer<'a> = &'a dyn Fn(u64) -> [String; 3];
    let writers: [(u64, Writer<'_>); 3] = [(150_000, &lists), (120_000, &kinds), (1400, &pages)];
    for (count, request_of) in writers {
        let mut server = start(&[]);
        let mut client = connect(&server);
        (0..count).for_each(|number| _ = ask_ok(&mut client, &request_of(number)));
        let dataset = |client: &mut TestClient| info_number(client, "used_memory_dataset");
        wait_until("it has shrunk", || {
            3 * dataset(&mut client) < 2 * info_number(&mut client, "used_memory_dataset_plain")
        });
        run_background_job(&mut client, "BGREWRITEAOF");
        let (keys, limit) = (ask(&mut client, "DBSIZE"), info_number(&mut client, "used_memory") * 5 / 4);
        server.kill();
        server
            .options
            .extend(["--maxmemory", &limit.to_string(), "--maxmemory-policy", "allkeys-lru"].map(String::from));
        server.launch().unwrap();
        let mut client = connect(&server);
        assert_eq!([ask(&mut client, "SET last 1"), ask(&mut client, "DEL last")], ["OK", "1"]);
        assert_eq!((ask(&mut client, "DBSIZE"), info_number(&mut client, "evicted_keys")), (keys, 0));
    }
}

#[test]
fn a_negative_zero_beside_a_long_member_survives_a_reload() {
    let (_server, mut client) = start_with("yes");
    ask_ok(&mut client, &["ZADD", "ranks", "-1", &"long".repeat(20), "-0", "short"]);
    ask_ok(&mut client, "DEBUG RELOAD");
    assert_eq!(ask(&mut client, "ZSCORE ranks short"), "-0");
}

#[test]
fn the_values_of_0_5_leave_it_on_and_no_leaves_new_keys_plain() {
    for mode in ["lz4", "deflate"] {
        let (_server, mut client) = start_with(mode);
        write_orders(&mut client, 0..ORDERS, "open");
        wait_for_a_third(&mut client);
        ask_ok(&mut client, "CONFIG SET string-compression no");
        let before = saved_bytes(&mut client);
        write_orders(&mut client, ORDERS..ORDERS + 500, "open");
        assert_eq!(saved_bytes(&mut client), before);
    }
}

#[test]
fn a_hyperloglog_that_is_written_as_a_string_still_counts() {
    let server = start(&["--string-compression", "eager", "--hll-sparse-max-bytes", "0"]);
    let mut client = connect(&server);
    ask_ok(&mut client, "PFADD sketch a b c");
    let RespValue::Bulk(bytes) = client.ask(&["GET", "sketch"]).unwrap() else { panic!("a string") };
    ask_ok(&mut client, &[b"SET".as_slice(), b"copy", &bytes]);
    assert_eq!(["PFADD copy d", "PFCOUNT copy"].map(|request| ask(&mut client, request)), ["1", "4"]);
}

#[test]
fn many_strings_at_once_are_a_long_command() {
    for (mode, long_commands) in [("no", 0), ("eager", 2)] {
        let server = start(&["--string-compression", mode, "--threads", "2"]);
        let mut client = connect(&server);
        let document = document();
        ask_ok(&mut client, &["SET", "first", &document]);
        wait_until("there is a table", || mode == "no" || info_number(&mut client, "compression_tables") > 0);
        ask_ok(&mut client, &[vec!["MSET"], ["k", &document].repeat(200)].concat());
        wait_until("the string shrinks", || {
            ask_ok(&mut client, "DEL k");
            ask_ok(&mut client, &["SET", "k", &document]);
            mode == "no" || ask(&mut client, "MEMORY USAGE k").parse::<usize>().unwrap() < document.len()
        });
        ask_ok(&mut client, &[vec!["MGET"], vec!["k"; 200]].concat());
        assert_eq!(info_number(&mut client, "long_commands"), long_commands);
    }
}

/// Sends the requests to a node that is over its limit, and asserts that its data grows by less than a tenth.
fn assert_full_node_does_not_grow(client: &mut TestClient, requests: &[String]) {
    // The timer takes the room of plain keys away. It has run under the limit once it has removed the mark.
    for request in ["SELECT 2", "MULTI", "SET mark 1 PX 500", "CONFIG SET maxmemory 1", "EXEC"] {
        ask_ok(client, request);
    }
    wait_until("the timer removes the mark", || ask_ok(client, "DBSIZE") == "0");
    ask_ok(client, "SELECT 0");
    let before = info_number(client, "used_memory_dataset");
    for request in requests {
        assert!(!ask_ok(client, request.as_str()).starts_with('0'), "{request}");
    }
    let after = info_number(client, "used_memory_dataset");
    assert!(after < before + before / 10, "{before} bytes became {after}");
}

#[test]
fn renamed_and_moved_keys_stay_shrunk() {
    let server = start(&["--threads", "1", "--shards", "4"]);
    let mut client = connect(&server);
    write_orders(&mut client, 0..ORDERS, "open");
    wait_for_a_third(&mut client);
    // The first keys of a database bring its tables.
    for number in 0..1000 {
        ask_ok(&mut client, &format!("COPY customer:{number} customer:{number} DB 1"));
    }
    let moves_of = |number| match number % 2 {
        0 => [format!("RENAME order:{number} {number}:old"), format!("RENAME {number}:old {number}:order")],
        _ => [format!("RENAME order:{number} {number}:order"), format!("MOVE {number}:order 1")],
    };
    assert_full_node_does_not_grow(&mut client, &Vec::from_iter((0..ORDERS / 3).flat_map(moves_of)));
}

#[test]
fn edited_nodes_of_a_full_server_shrink_again() {
    const ELEMENTS: usize = 8000;
    let server = start(&[]);
    let mut client = connect(&server);
    let note = "Please~leave~the~parcel~with~a~neighbour~if~nobody~is~at~home".repeat(4);
    for number in 1..=ELEMENTS {
        ask_ok(&mut client, &format!("XADD events {number}-0 note {number}:{note}"));
        ask_ok(&mut client, &format!("RPUSH queue {number}:{note}"));
    }
    wait_for_a_third(&mut client);
    // The new kinds have no table.
    ask_ok(&mut client, "RENAME events 1:events");
    ask_ok(&mut client, "RENAME queue 1:queue");
    let deletions = |number| [format!("XDEL 1:events {number}-0"), format!("LREM 1:queue 1 {number}:{note}")];
    assert_full_node_does_not_grow(&mut client, &Vec::from_iter((1..ELEMENTS / 2).step_by(29).flat_map(deletions)));
}

#[test]
fn a_list_that_comes_whole_into_an_empty_database_shrinks() {
    let (_source, mut plain) = start_with("no");
    for number in 0..300 {
        ask_ok(&mut plain, &["RPUSH", "queue", &format!("{number} {}", document())]);
    }
    let server = start(&[]);
    assert_eq!(ask(&mut plain, &format!("MIGRATE 127.0.0.1 {} queue 0 60000", server.address.port())), "OK");
    wait_until("the list shrinks", || saved_bytes(&mut connect(&server)) > 0);
}
