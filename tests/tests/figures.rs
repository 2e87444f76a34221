//! What the server tells of itself must be so: sizes that INFO gives are those of the files, what takes long is an event of LATENCY.

use simurgh_storage::aof::room;
use simurgh_tests::client::Client;
use simurgh_tests::resp::Value;
use simurgh_tests::server::{Program, Server, is_ours_built};
use std::time::{Duration, Instant};

fn server(options: &[&str]) -> Option<Server> {
    is_ours_built().then(|| Server::start(&Program::Ours, options).expect("the server starts"))
}

fn info(client: &mut Client, field: &str) -> u64 {
    let Value::Bulk(text) = client.ask(&["INFO", "everything"]).expect("a reply") else { panic!("INFO is text") };
    let text = String::from_utf8_lossy(&text).into_owned();
    let line = text.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
    line.unwrap_or_else(|| panic!("no {field} in {text}")).trim().parse().expect("a number")
}

/// The files of the log together, without room for more.
fn log_bytes(server: &Server) -> u64 {
    let folder = server.folder().join("appendonlydir");
    let lengths = folder.read_dir().expect("it is there").map(|entry| {
        let entry = entry.expect("an entry");
        let is_data = !entry.file_name().to_string_lossy().ends_with(".manifest");
        if is_data { room::begins(&std::fs::read(entry.path()).expect("it is there")) as u64 } else { 0 }
    });
    lengths.sum()
}

#[test]
fn the_sizes_of_the_log_are_those_of_its_files() {
    let Some(mut server) = server(&["--appendonly", "yes", "--appendfsync", "always"]) else { return };
    let mut client = Client::connect(server.address).expect("it listens");
    let empty = info(&mut client, "aof_base_size");
    assert_eq!(empty, log_bytes(&server));
    client.ask(&["SET", "a", &"x".repeat(1000)]).expect("a reply");
    let begin = Instant::now();
    while info(&mut client, "aof_current_size") != log_bytes(&server) {
        assert!(begin.elapsed() < Duration::from_secs(30), "the size does not settle");
        std::thread::sleep(Duration::from_millis(20));
    }
    assert!(info(&mut client, "aof_current_size") > empty + 1000);
    assert_eq!(info(&mut client, "aof_base_size"), empty);
    server.terminate().expect("it ends");
    server.launch().expect("it starts");
    let mut client = Client::connect(server.address).expect("it listens");
    assert_eq!(info(&mut client, "aof_base_size"), log_bytes(&server));
}

#[test]
fn what_a_flush_frees_off_the_path_is_counted() {
    let Some(server) = server(&["--appendonly", "no", "--enable-debug-command", "yes"]) else { return };
    let mut client = Client::connect(server.address).expect("it listens");
    client.ask(&["DEBUG", "POPULATE", "5000"]).expect("a reply");
    client.ask(&["FLUSHALL", "ASYNC"]).expect("a reply");
    let begin = Instant::now();
    while info(&mut client, "lazyfree_pending_objects") > 0 {
        assert!(begin.elapsed() < Duration::from_secs(30), "it is never freed");
        std::thread::sleep(Duration::from_millis(5));
    }
    assert_eq!(info(&mut client, "lazyfreed_objects"), 5000);
    client.ask(&["CONFIG", "RESETSTAT"]).expect("a reply");
    assert_eq!(info(&mut client, "lazyfreed_objects"), 0);
}

fn events(client: &mut Client) -> Vec<String> {
    let Value::Array(events) = client.ask(&["LATENCY", "LATEST"]).expect("a reply") else { panic!("a list") };
    let name = |event: &Value| match event {
        Value::Array(fields) => match &fields[0] {
            Value::Bulk(name) => String::from_utf8_lossy(name).into_owned(),
            other => panic!("a name is {other:?}"),
        },
        other => panic!("an event is {other:?}"),
    };
    events.iter().map(name).collect()
}

/// Thirty megabytes take the disk longer than a millisecond.
#[test]
fn slow_writes_and_syncs_of_the_log_are_events() {
    for (mode, expected) in [("always", "aof-fsync-always"), ("no", "aof-write-alone")] {
        let options = ["--appendonly", "yes", "--appendfsync", mode, "--latency-monitor-threshold", "1"];
        let Some(server) = server(&options) else { return };
        let mut client = Client::connect(server.address).expect("it listens");
        client.ask(&["SET", "large", &"x".repeat(30 << 20)]).expect("a reply");
        let begin = Instant::now();
        loop {
            let events = events(&mut client);
            if events.iter().any(|event| event == expected) && events.iter().any(|event| event == "aof-write") {
                break;
            }
            assert!(begin.elapsed() < Duration::from_secs(30), "{mode}: {events:?}");
            std::thread::sleep(Duration::from_millis(20));
        }
    }
}

fn wait_for_info(client: &mut Client, field: &str, is_right: impl Fn(u64) -> bool) {
    let begin = Instant::now();
    while !is_right(info(client, field)) {
        assert!(begin.elapsed() < Duration::from_secs(30), "{field} stays at {}", info(client, field));
        std::thread::sleep(Duration::from_millis(5));
    }
}

fn ask(client: &mut Client, command: &str) -> Value {
    client.ask(&command.split(' ').collect::<Vec<_>>()).expect("a reply")
}

/// A new client, and its address as the server shows it.
fn connect(server: &Server) -> (Client, String) {
    let mut client = Client::connect(server.address).expect("it listens");
    let line = simurgh_tests::text::show(&ask(&mut client, "CLIENT INFO"));
    (client, line.split(' ').find_map(|field| field.strip_prefix("addr=")).expect("an address").to_owned())
}

#[test]
fn an_evicted_key_is_counted_once() {
    let server = Server::start(&Program::Ours, &["--maxmemory-policy", "allkeys-random"]).expect("it starts");
    let (mut client, _) = connect(&server);
    ask(&mut client, "MSET a 1 b 2 c 3");
    ask(&mut client, "CONFIG SET maxmemory 1");
    wait_for_info(&mut client, "evicted_keys", |count| count >= 3);
    assert_eq!((info(&mut client, "evicted_keys"), ask(&mut client, "DBSIZE")), (3, Value::Integer(0)));
    ask(&mut client, "CONFIG RESETSTAT");
    assert_eq!(info(&mut client, "evicted_keys"), 0);
}

#[test]
fn a_client_is_counted_until_its_state_ends_or_it_leaves_or_is_killed() {
    let server = Server::start(&Program::Ours, &[]).expect("it starts");
    let (mut observer, _) = connect(&server);
    for (field, begin, end) in [
        ("pubsub_clients", "SUBSCRIBE a b\r\nPSUBSCRIBE c\r\n", "UNSUBSCRIBE\r\nPUNSUBSCRIBE\r\n"),
        ("pubsub_clients", "SSUBSCRIBE a\r\n", "RESET\r\n"),
        ("watching_clients", "WATCH a\r\nWATCH b\r\n", "MULTI\r\nEXEC\r\n"),
        ("watching_clients", "WATCH a\r\n", "RESET\r\n"),
        ("blocked_clients", "BLPOP list 0\r\n", ""),
    ] {
        let mut clients = [(); 3].map(|()| connect(&server));
        clients.iter_mut().for_each(|(client, _)| client.send(begin.as_bytes()).expect("it is sent"));
        wait_for_info(&mut observer, field, |count| count == 3);
        let [(_killed, address), leaving, (mut staying, _)] = clients;
        ask(&mut observer, &format!("CLIENT KILL {address}"));
        assert_eq!(info(&mut observer, field), 2, "{begin}");
        drop(leaving);
        wait_for_info(&mut observer, "connected_clients", |count| count == 2);
        wait_for_info(&mut observer, field, |count| count == 1);
        staying.send(end.as_bytes()).expect("it is sent");
        ask(&mut observer, if end.is_empty() { "RPUSH list 1" } else { "PING" });
        wait_for_info(&mut observer, field, |count| count == 0);
    }
}

#[test]
fn the_largest_input_buffer_is_shown() {
    let server = Server::start(&Program::Ours, &[]).expect("it starts");
    let [(mut observer, _), (mut sender, _)] = [(); 2].map(|()| connect(&server));
    sender.send(format!("*2\r\n$4\r\nECHO\r\n$300000\r\n{}", "x".repeat(200_000)).as_bytes()).expect("it is sent");
    wait_for_info(&mut observer, "client_recent_max_input_buffer", |bytes| bytes >= 100_000);
}

#[test]
fn a_client_that_is_found_by_its_address_must_meet_the_other_filters() {
    let server = Server::start(&Program::Ours, &[]).expect("it starts");
    let [(mut killer, _), (_first, address), _second] = [(); 3].map(|()| connect(&server));
    wait_for_info(&mut killer, "connected_clients", |count| count == 3);
    for (filter, count) in [("DB 1 ADDR", 0), ("NOT-ADDR", 1), ("ADDR", 1), ("ADDR", 0)] {
        assert_eq!(ask(&mut killer, &format!("CLIENT KILL {filter} {address}")), Value::Integer(count), "{filter}");
    }
}
