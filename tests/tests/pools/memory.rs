//! Limits hold for the sum over a pool.

use super::fixture::{cache, send_script};
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::*;
use simurgh_tests::resp::write_request;
use simurgh_tests::server::Server;

/// A connection of Redis 8.8 takes 3,100 bytes while it is blocked.
const CONNECTION_BYTES_MAX: u64 = 4650;

fn counted_memory(client: &mut TestClient) -> u64 {
    let figures = ask(client, "INFO memory");
    let bytes = |name| info_field(&figures, name).parse::<u64>().unwrap();
    bytes("used_memory") - bytes("mem_not_counted_for_evict")
}

/// A connection that has grown each of its buffers, and has sent `last` behind that.
fn used_connection(server: &Server, last: &[&str]) -> TestClient {
    let large = "x".repeat(20_000);
    let mut requests = vec![
        format!("SET k {large} EX 600"),
        "GET k".to_owned(),
        format!("EVAL redis.call('SET',KEYS[1],ARGV[1])return(ARGV) 1 k {large}"),
        format!("MSET{}", " a b".repeat(50)),
        format!("MGET{}", " k".repeat(20)),
    ];
    requests.extend(
        ["MULTI", "SELECT 1", "SET a b", "SELECT 0", "SET a b", "EXEC"].repeat(5).into_iter().map(str::to_owned),
    );
    let (mut client, mut bytes) = (connect(server), Vec::new());
    for request in requests.iter().map(String::as_str).chain(last.iter().copied()) {
        write_request(&mut bytes, &request.split(' ').collect::<Vec<_>>());
    }
    client.send(&bytes).unwrap();
    requests.iter().for_each(|_| assert!(client.read().unwrap().is_some()));
    client
}

#[test]
fn an_idle_or_blocked_connection_keeps_nothing_of_its_earlier_requests() {
    const CONNECTIONS: u64 = 150;
    // The allocator's figure is not exact, and a blocked client may keep its later requests.
    const SLACK_BYTES: u64 = 2500;
    for last in [&[][..], &["BRPOP jobs 0"], &["BRPOP jobs 0", "PING"], &["WAIT 1 0", "PING"]] {
        let server = start(&["--threads", "1", "--notify-keyspace-events", "KEA"]);
        let (mut observer, _first) = (connect(&server), used_connection(&server, last));
        let before = counted_memory(&mut observer);
        let _pool: Vec<_> = (0..CONNECTIONS).map(|_| used_connection(&server, last)).collect();
        wait_until(&format!("a connection is small behind {last:?}"), || {
            counted_memory(&mut observer) < before + CONNECTIONS * (CONNECTION_BYTES_MAX + SLACK_BYTES)
        });
        wait_until("INFO has them", || info_number(&mut observer, "mem_clients_normal") > CONNECTIONS * 2000);
    }
}

#[test]
fn waiting_output_has_no_empty_room() {
    let server = cache("--maxmemory-clients 20mb");
    let (mut publisher, mut subscriber) = (connect(&server), connect(&server));
    ask(&mut subscriber, "SUBSCRIBE news");
    let message = |number| format!("{number:0>10000}");
    for number in 0..1900 {
        assert_eq!(ask(&mut publisher, &["PUBLISH", "news", &message(number)]), "1");
        ask_ok(&mut publisher, &["RPUSH", "list", &message(number)]);
    }
    let line = ask(&mut publisher, "CLIENT LIST TYPE pubsub");
    let bytes = |name| line.split(' ').find_map(|it| it.strip_prefix(name)).unwrap().parse::<u64>().unwrap();
    assert!(bytes("tot-mem=") < bytes("omem=") + 200_000, "{line}");
    (0..1900).for_each(|number| assert_eq!(read(&mut subscriber), format!("message news {}", message(number))));
    ask(&mut subscriber, "RESET");
    assert_eq!(ask(&mut subscriber, "LRANGE list 0 -1").len(), 1900 * 10_001 - 1);
}

#[test]
fn scripts_that_arrive_together_do_not_multiply_memory() {
    let server = cache("--threads 2");
    let script = "local kept = string.rep(string.rep('x', 4096), 1024) for i = 1, 4e5 do end return redis.call('SET', KEYS[1], #kept)";
    let mut first = send_script(&server, script, "k");
    assert_eq!(read(&mut first), "OK");
    let before = peak_megabytes(&mut first);
    let pool: Vec<_> = (0..60).map(|number| send_script(&server, script, &format!("k{number}"))).collect();
    pool.into_iter().for_each(|mut client| assert_eq!(read(&mut client), "OK"));
    let rise = peak_megabytes(&mut first) - before;
    assert!(rise < 120, "{rise} MB");
}
