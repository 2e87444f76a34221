//! The figures of INFO, LATENCY and CLIENT match the server's files and clients.

use simurgh_storage::aof::preallocation;
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, connect, info_number, start, wait_for_info, wait_until};
use simurgh_tests::server::Server;

/// The files of the log together, without room for more.
fn log_bytes(server: &Server) -> u64 {
    let folder = server.folder().join("appendonlydir");
    let lengths = folder.read_dir().expect("it is there").map(|entry| {
        let entry = entry.expect("an entry");
        let is_data = !entry.file_name().to_string_lossy().ends_with(".manifest");
        if is_data { preallocation::begins(&std::fs::read(entry.path()).expect("it is there")) as u64 } else { 0 }
    });
    lengths.sum()
}

#[test]
fn the_sizes_of_the_log_are_those_of_its_files() {
    let mut server = start(&["--appendonly", "yes", "--appendfsync", "always"]);
    let mut client = connect(&server);
    let empty = info_number(&mut client, "aof_base_size");
    assert_eq!(empty, log_bytes(&server));
    client.ask(&["SET", "a", &"x".repeat(1000)]).expect("a reply");
    wait_until("the size settles", || info_number(&mut client, "aof_current_size") == log_bytes(&server));
    assert!(info_number(&mut client, "aof_current_size") > empty + 1000);
    assert_eq!(info_number(&mut client, "aof_base_size"), empty);
    server.terminate().expect("it ends");
    server.launch().expect("it starts");
    let mut client = connect(&server);
    assert_eq!(info_number(&mut client, "aof_base_size"), log_bytes(&server));
}

#[test]
fn keys_freed_by_an_async_flush_are_counted() {
    let server = start(&["--appendonly", "no", "--enable-debug-command", "yes"]);
    let mut client = connect(&server);
    client.ask(&["DEBUG", "POPULATE", "5000"]).expect("a reply");
    client.ask(&["FLUSHALL", "ASYNC"]).expect("a reply");
    wait_until("everything is freed", || info_number(&mut client, "lazyfree_pending_objects") == 0);
    assert_eq!(info_number(&mut client, "lazyfreed_objects"), 5000);
    client.ask(&["CONFIG", "RESETSTAT"]).expect("a reply");
    assert_eq!(info_number(&mut client, "lazyfreed_objects"), 0);
}

#[test]
fn the_memory_of_a_large_set_returns_in_the_background() {
    let server = start(&["--appendonly", "no"]);
    let mut client = connect(&server);
    for removal in ["UNLINK set", "FLUSHDB ASYNC"] {
        let empty = info_number(&mut client, "used_memory");
        for batch in 0..100 {
            let members: Vec<_> =
                (0..1000).map(|number| format!("a-member-that-stays-text:{batch}:{number}")).collect();
            assert_eq!(ask(&mut client, &format!("SADD set {}", members.join(" "))), "1000");
        }
        assert!(info_number(&mut client, "used_memory") > empty + 2_000_000);
        ask(&mut client, removal);
        wait_until("the memory is free", || info_number(&mut client, "used_memory") < empty + 1_000_000);
    }
}

/// Thirty megabytes take the disk longer than a millisecond.
#[test]
fn slow_writes_and_syncs_of_the_log_are_events() {
    for (mode, expected) in [("always", "aof-fsync-always"), ("no", "aof-write-alone")] {
        let options = ["--appendonly", "yes", "--appendfsync", mode, "--latency-monitor-threshold", "1"];
        let server = start(&options);
        let mut client = connect(&server);
        client.ask(&["SET", "large", &"x".repeat(30 << 20)]).expect("a reply");
        for event in [expected, "aof-write"] {
            wait_until(event, || ask(&mut client, "LATENCY LATEST").split(' ').any(|word| word == event));
        }
    }
}

/// A new client, and its address as the server shows it.
fn connect_with_address(server: &Server) -> (TestClient, String) {
    let mut client = connect(server);
    let line = ask(&mut client, "CLIENT INFO");
    (client, line.split(' ').find_map(|field| field.strip_prefix("addr=")).expect("an address").to_owned())
}

#[test]
fn an_evicted_key_is_counted_once() {
    let server = start(&["--maxmemory-policy", "allkeys-random"]);
    let (mut client, _) = connect_with_address(&server);
    ask(&mut client, "MSET a 1 b 2 c 3");
    ask(&mut client, "CONFIG SET maxmemory 1");
    wait_until("evicted_keys", || info_number(&mut client, "evicted_keys") >= 3);
    assert_eq!((info_number(&mut client, "evicted_keys"), ask(&mut client, "DBSIZE")), (3, "0".into()));
    ask(&mut client, "CONFIG RESETSTAT");
    assert_eq!(info_number(&mut client, "evicted_keys"), 0);
}

#[test]
fn a_client_is_counted_until_its_state_ends_or_it_leaves_or_is_killed() {
    let server = start(&[]);
    let (mut observer, _) = connect_with_address(&server);
    for (field, begin, end) in [
        ("pubsub_clients", "SUBSCRIBE a b\r\nPSUBSCRIBE c\r\n", "UNSUBSCRIBE\r\nPUNSUBSCRIBE\r\n"),
        ("pubsub_clients", "SSUBSCRIBE a\r\n", "RESET\r\n"),
        ("watching_clients", "WATCH a\r\nWATCH b\r\n", "MULTI\r\nEXEC\r\n"),
        ("watching_clients", "WATCH a\r\n", "RESET\r\n"),
        ("blocked_clients", "BLPOP list 0\r\n", ""),
    ] {
        let mut clients = [(); 3].map(|()| connect_with_address(&server));
        clients.iter_mut().for_each(|(client, _)| client.send(begin.as_bytes()).expect("it is sent"));
        wait_for_info(&mut observer, field, "3");
        let [(_killed, address), leaving, (mut staying, _)] = clients;
        ask(&mut observer, &format!("CLIENT KILL {address}"));
        assert_eq!(info_number(&mut observer, field), 2, "{begin}");
        drop(leaving);
        wait_for_info(&mut observer, "connected_clients", "2");
        wait_for_info(&mut observer, field, "1");
        staying.send(end.as_bytes()).expect("it is sent");
        ask(&mut observer, if end.is_empty() { "RPUSH list 1" } else { "PING" });
        wait_for_info(&mut observer, field, "0");
    }
}

#[test]
fn the_largest_input_buffer_is_shown() {
    let server = start(&[]);
    let [(mut observer, _), (mut sender, _)] = [(); 2].map(|()| connect_with_address(&server));
    sender.send(format!("*2\r\n$4\r\nECHO\r\n$300000\r\n{}", "x".repeat(200_000)).as_bytes()).expect("it is sent");
    wait_until("client_recent_max_input_buffer", || {
        info_number(&mut observer, "client_recent_max_input_buffer") >= 100_000
    });
}

#[test]
fn a_client_that_is_found_by_its_address_must_meet_the_other_filters() {
    let server = start(&[]);
    let [(mut killer, _), (_first, address), _second] = [(); 3].map(|()| connect_with_address(&server));
    wait_for_info(&mut killer, "connected_clients", "3");
    for (filter, count) in [("DB 1 ADDR", 0), ("NOT-ADDR", 1), ("ADDR", 1), ("ADDR", 0)] {
        assert_eq!(ask(&mut killer, &format!("CLIENT KILL {filter} {address}")), count.to_string(), "{filter}");
    }
}
