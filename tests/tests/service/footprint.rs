//! How much memory and address space the server takes.

use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, info_field, run_background_job, start};
use simurgh_tests::server::{Program, Server};

fn start_within(mebibytes: u64) -> anyhow::Result<Server> {
    let (limit, options) = (format!("--as={}", mebibytes << 20), ["--threads", "2", "--enable-debug-command", "yes"]);
    Server::start_wrapped(&Program::Ours, &options, &["prlimit", &limit])
}

#[test]
#[ignore = "needs the release build"]
fn the_server_works_in_256_mebibytes_of_address_space() {
    let mut server = start_within(256).unwrap();
    let mut client = connect(&server);
    ask_ok(&mut client, "DEBUG POPULATE 200000");
    assert_eq!(ask(&mut client, &["EVAL", "return redis.call('INCR', KEYS[1])", "1", "n"]), "1");
    run_background_job(&mut client, "BGSAVE");
    run_background_job(&mut client, "BGREWRITEAOF");
    server.kill();
    server.launch().unwrap();
    assert_eq!(ask(&mut connect(&server), "DBSIZE"), "200001");
}

#[test]
fn too_little_address_space_is_named() {
    let refusal = start_within(100).expect_err("the start is refused");
    assert_has(&refusal.to_string(), "the limit of address space is 100 MiB");
    let mut server = start_within(256).unwrap();
    let _ = connect(&server).ask(&["SETRANGE", "k", "400000000", "x"]);
    simurgh_tests::kit::wait_until("the server ends", || !server.is_alive());
    assert_has(&server.log(), "out of memory under a limit of address space of 256 MiB");
}

#[test]
fn a_compressed_list_is_smaller_and_reads_the_same_after_a_reload() {
    let figures = ["0", "1"].map(|depth| {
        let server =
            start(&["--list-compress-depth", depth, "--enable-debug-command", "yes", "--string-compression", "no"]);
        let mut client = connect(&server);
        let script =
            "for i = 1, 20000 do redis.call('RPUSH', KEYS[1], 'request finished with status 200, number ' .. i) end";
        ask_ok(&mut client, &["EVAL", script, "1", "log"]);
        for request in ["LSET log 9000 changed", "LINSERT log AFTER changed new", "LPOP log 500", "DEBUG RELOAD"] {
            ask_ok(&mut client, request);
        }
        let texts = ["DEBUG DIGEST-VALUE log", "LRANGE log 8499 8502", "LPOS log new RANK -1"]
            .map(|read| ask(&mut client, read));
        (texts, ask(&mut client, "MEMORY USAGE log").parse::<usize>().unwrap())
    });
    assert_eq!(figures[0].0, figures[1].0);
    assert!(figures[1].1 < figures[0].1 / 4, "{figures:?}");
}

#[test]
fn small_databases_take_little_memory_in_many_shards() {
    // What the caches of the threads hold counts as used, and depends on which of them have run.
    let without_caches = ["env", "_RJEM_MALLOC_CONF=tcache:false"];
    // The node's own work takes up to a megabyte meanwhile, and more on a slow machine. So many databases make that small.
    let options = ["--threads", "16", "--databases", "76", "--appendonly", "no", "--enable-debug-command", "yes"];
    let server = Server::start_wrapped(&Program::Ours, &options, &without_caches).unwrap();
    let mut client = connect(&server);
    // The other sections of INFO keep figures for each database.
    let used = |client: &mut TestClient| info_field(&ask(client, "INFO memory"), "used_memory").parse::<u64>().unwrap();
    let empty = used(&mut client);
    for database in 1..76 {
        ask_ok(&mut client, &format!("SELECT {database}"));
        ask_ok(&mut client, "DEBUG POPULATE 1000 key 20");
    }
    let grown = used(&mut client).saturating_sub(empty);
    assert!(grown < 30 << 20, "75,000 short keys take {grown} bytes");
    // Outside a transaction, INFO does not wait long for a shard whose thread has lost its processor.
    let [_, _, info] = ["MULTI", "INFO keysizes keyspace", "EXEC"].map(|request| ask(&mut client, request));
    assert_has(&info, "db15_distrib_strings_sizes:16=1000");
    assert_has(&info, "db15:keys=1000,");
}

#[test]
fn info_follows_each_change_of_a_database_that_it_has_counted() {
    let server = start(&["--shards", "1"]);
    let mut client = connect(&server);
    let mut counts_after = |requests: &[&str]| {
        for request in requests {
            ask_ok(&mut client, *request);
        }
        let info = ask(&mut client, "INFO keyspace keysizes");
        let lines = info.lines().filter(|line| line.starts_with("db"));
        lines.map(|line| line.split(",expires").next().unwrap()).collect::<Vec<_>>().join(" ")
    };
    let filled = counts_after(&["SELECT 5", "SET a 1", "SELECT 2", "RPUSH l x y"]);
    assert_eq!(filled, "db2:keys=1 db5:keys=1 db2_distrib_lists_items:2=1 db5_distrib_strings_sizes:1=1");
    let swapped = counts_after(&["SWAPDB 2 5"]);
    assert_eq!(swapped, "db2:keys=1 db5:keys=1 db2_distrib_strings_sizes:1=1 db5_distrib_lists_items:2=1");
    let moved = counts_after(&["MOVE a 5", "SET b 1", "DEL b"]);
    assert_eq!(moved, "db5:keys=2 db5_distrib_strings_sizes:1=1 db5_distrib_lists_items:2=1");
    assert_eq!(counts_after(&["FLUSHALL"]), "");
}
