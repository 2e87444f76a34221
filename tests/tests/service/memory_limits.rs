//! Memory and buffer limits, with clients that misbehave.

use simurgh_tests::kit::{ask, connect, connect_raw, info_number, peak_megabytes, start, wait_until};
use simurgh_tests::resp::RespValue;
use simurgh_tests::server::Server;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

/// The values here are one repeated letter, which would shrink to nothing.
fn start_plain(options: &[&str]) -> simurgh_tests::server::Server {
    start(&[options, &["--string-compression", "no"]].concat())
}

fn stream(server: &Server) -> TcpStream {
    let stream = connect_raw(server.address);
    stream.set_write_timeout(Some(Duration::from_secs(2))).expect("a timeout can be set");
    stream
}

/// Whether the server closes within the time-out of reads; what it sent before is read.
fn is_closed(stream: &mut TcpStream) -> bool {
    let mut buffer = vec![0; 1 << 16];
    loop {
        match stream.read(&mut buffer) {
            Ok(0) => return true,
            Ok(_) => {}
            Err(error) => return error.kind() == std::io::ErrorKind::ConnectionReset,
        }
    }
}

fn is_oom(value: &RespValue) -> bool {
    matches!(value, RespValue::Error(text) if text.starts_with(b"OOM command not allowed when used memory > 'maxmemory'."))
}

#[test]
fn an_unauthenticated_client_that_never_reads_is_disconnected() {
    let server = start_plain(&["--requirepass", "secret"]);
    let mut stream = stream(&server);
    let request = b"GET a\r\n".repeat(10_000);
    // About thirty megabytes of replies: more than the kernel's buffers take.
    let cut = (0..100).any(|_| stream.write_all(&request).is_err());
    assert!(cut || is_closed(&mut stream));
}

#[test]
fn replies_from_before_a_reset_arrive_whole() {
    let server = start_plain(&["--requirepass", "secret"]);
    // The larger reply exceeds the kernel's buffers, so most of it still waits after the first send.
    for length in [50_000, 20_000_000] {
        let mut stream = stream(&server);
        let requests = format!("AUTH secret\r\nSETRANGE big {} x\r\nGET big\r\nRESET\r\nQUIT\r\n", length - 1);
        stream.write_all(requests.as_bytes()).expect("the requests are sent");
        let mut replies = Vec::new();
        stream.read_to_end(&mut replies).expect("the replies arrive");
        assert!(
            replies.len() > length && replies.ends_with(b"x\r\n+RESET\r\n+OK\r\n"),
            "{} of {length}",
            replies.len()
        );
    }
}

#[test]
fn output_limits_apply_below_and_above_the_backpressure_threshold() {
    for limit in ["normal 100000 0 0", "normal 20000000 0 0"] {
        let server = start_plain(&["--client-output-buffer-limit", limit]);
        let mut client = connect(&server);
        client.ask(&["SET", "big", &"x".repeat(100_000)]).expect("a reply");
        let mut stream = stream(&server);
        let cut = stream.write_all(&b"*2\r\n$3\r\nGET\r\n$3\r\nbig\r\n".repeat(1000)).is_err();
        // Nothing is read until then, because reading would keep the replies below the limit.
        wait_until(limit, || info_number(&mut client, "client_output_buffer_limit_disconnections") == 1);
        assert!(cut || is_closed(&mut stream), "{limit}");
    }
}

#[test]
fn a_stalled_subscriber_is_disconnected_and_blocks_no_publisher() {
    let server = start_plain(&["--client-output-buffer-limit", "pubsub 1mb 0 0"]);
    let mut slow = stream(&server);
    slow.write_all(b"SUBSCRIBE news\r\n").expect("a request fits into the socket");
    let mut reader = connect(&server);
    reader.ask(&["SUBSCRIBE", "news"]).expect("a reply");
    let mut client = connect(&server);
    let message = "x".repeat(100_000);
    let mut receivers = Vec::new();
    for _ in 0..300 {
        receivers.push(client.ask(&["PUBLISH", "news", &message]).expect("a reply"));
        // The other one reads, and hears everything.
        let heard = reader.read().expect("a message").expect("no end");
        assert!(matches!(&heard.value, RespValue::Array(words) if words.len() == 3), "a message");
    }
    assert_eq!(receivers.first(), Some(&RespValue::Integer(2)));
    assert_eq!(receivers.last(), Some(&RespValue::Integer(1)));
    assert!(is_closed(&mut slow));
}

#[test]
fn a_long_pipeline_of_large_replies_is_answered_to_its_end() {
    let server = start_plain(&[]);
    let mut client = connect(&server);
    client.ask(&["SET", "big", &"x".repeat(100_000)]).expect("a reply");
    let mut stream = stream(&server);
    stream.write_all(&b"*2\r\n$3\r\nGET\r\n$3\r\nbig\r\n".repeat(500)).expect("requests fit into the socket");
    // Nothing more is sent: what waits in the server must go on by itself.
    let mut left = 500 * (b"$100000\r\n".len() + 100_002);
    let mut buffer = vec![0; 1 << 16];
    while left > 0 {
        left -= stream.read(&mut buffer).expect("the next piece");
    }
}

#[test]
fn a_pipeline_of_80_mb_may_be_sent_before_any_reply_is_read() {
    let server = start_plain(&[]);
    let (mut stream, bulk) = (stream(&server), format!("$10000\r\n{}\r\n", "x".repeat(10_000)));
    stream.set_write_timeout(Some(Duration::from_secs(30))).unwrap();
    stream.write_all(format!("*2\r\n$4\r\nECHO\r\n{bulk}").repeat(8000).as_bytes()).expect("the server reads on");
    let mut replies = vec![0; 8000 * bulk.len()];
    stream.read_exact(&mut replies).expect("all replies");
    assert!(replies == bulk.repeat(8000).as_bytes());
}

#[test]
fn an_unfinished_request_has_a_limit() {
    let server = start_plain(&["--client-query-buffer-limit", "1mb"]);
    let mut stream = stream(&server);
    let _ = stream.write_all(b"*2\r\n$3\r\nGET\r\n$10000000\r\n");
    let _ = stream.write_all(&[b'x'; 3_000_000]);
    assert!(is_closed(&mut stream));
}

#[test]
fn a_value_of_2_gib_is_refused_and_the_server_goes_on() {
    let options = ["--proto-max-bulk-len", "8gb", "--client-query-buffer-limit", "8gb"];
    let server = start_plain(&options);
    let mut client = connect(&server);
    for line in ["SETBIT k 17179869176 1", "SETRANGE k 2147483647 x", "BITFIELD k SET u8 17179869176 1"] {
        let reply = client.ask(&line.split(' ').collect::<Vec<_>>()).expect("a reply");
        assert!(
            matches!(&reply, RespValue::Error(text) if text.starts_with(b"ERR string exceeds")),
            "{line}: {reply:?}"
        );
    }
    let (mut stream, mut reply) = (stream(&server), String::new());
    stream.write_all(b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$2147483648\r\n").expect("it reads");
    stream.read_to_string(&mut reply).expect("it answers and closes");
    assert_eq!(reply, "-ERR Protocol error: invalid bulk length\r\n");
    assert_eq!(client.ask(&["DBSIZE"]).expect("a reply"), RespValue::Integer(0));
}

#[test]
fn without_eviction_commands_that_need_memory_are_refused() {
    let server = start_plain(&["--maxmemory", "6mb", "--appendonly", "no"]);
    let mut client = connect(&server);
    let value = "x".repeat(10_000);
    let mut set = |key: usize| client.ask(&["SET", &key.to_string(), &value]).expect("a reply");
    let refused = (0..1000).find(|key| is_oom(&set(*key))).expect("ten megabytes do not fit into six");
    assert!(refused > 100, "{refused}");
    // Buffers count too, so memory that is just above the limit can fall below it again.
    client.ask(&["CONFIG", "SET", "maxmemory", "1000000"]).expect("a reply");
    assert!(matches!(client.ask(&["GET", "1"]).expect("a reply"), RespValue::Bulk(_)));
    client.ask(&["MULTI"]).expect("a reply");
    assert!(is_oom(&client.ask(&["SET", "a", "b"]).expect("a reply")));
    let executed = client.ask(&["EXEC"]).expect("a reply");
    assert!(matches!(executed, RespValue::Error(text) if text.starts_with(b"EXECABORT")));
}

#[test]
fn with_eviction_nothing_is_refused() {
    let options = ["--maxmemory", "6mb", "--maxmemory-policy", "allkeys-lru", "--appendonly", "no"];
    let server = start_plain(&options);
    let mut client = connect(&server);
    let value = "x".repeat(10_000);
    for key in 0..2000 {
        let reply = client.ask(&["SET", &key.to_string(), &value]).expect("a reply");
        assert!(!matches!(reply, RespValue::Error(_)), "{key}: {reply:?}");
    }
    let RespValue::Integer(keys) = client.ask(&["DBSIZE"]).expect("a reply") else { panic!("DBSIZE is a number") };
    assert!((100..600).contains(&keys), "{keys} keys of ten kilobytes in six megabytes");
}

/// Each evicted key frees one kilobyte, and causes messages of ten.
#[test]
fn the_messages_of_an_eviction_evict_no_further_keys() {
    // On a busy machine, a second thread may not run within the delivery window of its listeners' messages.
    let options = "--threads 1 --maxmemory-policy allkeys-lru --appendonly no --notify-keyspace-events Ee";
    let server = start_plain(&options.split(' ').collect::<Vec<_>>());
    let mut client = connect(&server);
    let mut listeners = [(); 10].map(|()| connect(&server));
    for listener in &mut listeners {
        ask(listener, "SUBSCRIBE __keyevent@0__:evicted");
    }
    for key in 0..1000 {
        assert_eq!(ask(&mut client, &format!("SET {key:01000} x")), "OK");
    }
    let limit = info_number(&mut client, "used_memory") - 100_000;
    assert_eq!(ask(&mut client, &format!("CONFIG SET maxmemory {limit}")), "OK");
    wait_until("keys are evicted", || info_number(&mut client, "evicted_keys") > 0);
    std::thread::sleep(Duration::from_secs(1));
    let evicted = info_number(&mut client, "evicted_keys");
    assert!(evicted < 300, "{evicted} keys were evicted where 100 make room");
}

/// While CLIENT PAUSE holds writes back nothing is evicted, neither by requests nor by the timer; afterwards it is.
#[test]
fn a_pause_of_writes_holds_eviction_back_too() {
    let options = ["--maxmemory-policy", "allkeys-lru", "--appendonly", "no"];
    let server = start_plain(&options);
    let mut client = connect(&server);
    for key in 0..1000 {
        client.ask(&["SET", &key.to_string(), &"x".repeat(10_000)]).expect("a reply");
    }
    client.ask(&["CLIENT", "PAUSE", "100000", "WRITE"]).expect("a reply");
    client.ask(&["CONFIG", "SET", "maxmemory", "6mb"]).expect("a reply");
    for key in 0..100 {
        client.ask(&["GET", &key.to_string()]).expect("a reply");
        std::thread::sleep(Duration::from_millis(5));
    }
    assert_eq!(client.ask(&["DBSIZE"]).expect("a reply"), RespValue::Integer(1000));
    client.ask(&["CLIENT", "UNPAUSE"]).expect("a reply");
    client.ask(&["GET", "1"]).expect("a reply");
    wait_until("a key is evicted", || client.ask(&["DBSIZE"]).expect("a reply") != RespValue::Integer(1000));
}

#[test]
fn latency_histograms_are_shared_by_threads_and_are_not_used_memory() {
    let server = start_plain(&["--threads", "8", "--appendonly", "no"]);
    let mut clients: Vec<_> = (0..16).map(|_| connect(&server)).collect();
    let reads = ask(&mut clients[0], "COMMAND LIST FILTERBY ACLCAT read");
    let mut requests = Vec::new();
    for name in reads.split(' ').filter(|name| !name.contains('|')) {
        let info = ask(&mut clients[0], &["COMMAND", "INFO", name]);
        let arity: i32 = info.split(' ').nth(1).unwrap().parse().unwrap();
        requests.push(format!("{name}{}", " 1".repeat(arity.unsigned_abs() as usize - 1)));
    }
    clients.iter_mut().for_each(|client| _ = ask(client, "PING"));
    let used = info_number(&mut clients[0], "used_memory");
    for client in &mut clients {
        requests.iter().for_each(|request| _ = ask(client, request.as_str()));
    }
    let histograms = info_number(&mut clients[0], "mem_latency_histograms");
    let for_each_command = histograms / requests.len() as u64;
    assert!((24 << 10..36 << 10).contains(&for_each_command), "{histograms} bytes for {} commands", requests.len());
    assert_eq!(ask(&mut clients[0], &["CONFIG", "SET", "maxmemory", &(used + histograms).to_string()]), "OK");
    assert_eq!(ask(&mut clients[0], "SET key value"), "OK");
}

#[test]
fn a_blocked_client_that_has_sent_much_and_closed_takes_no_job() {
    let server = start_plain(&["--appendonly", "no"]);
    let (mut client, mut worker) = (connect(&server), stream(&server));
    worker.write_all(&[&b"BLPOP jobs 0\r\n"[..], &b"PING\r\n".repeat(100_000)].concat()).expect("the server reads on");
    wait_until("the worker is blocked", || info_number(&mut client, "blocked_clients") == 1);
    drop(worker);
    wait_until("the end is seen", || info_number(&mut client, "blocked_clients") == 0);
    assert_eq!((ask(&mut client, "RPUSH jobs job"), ask(&mut client, "LLEN jobs")), ("1".to_owned(), "1".to_owned()));
}

#[test]
#[ignore = "needs the release build"]
fn a_large_reply_of_a_small_value_evicts_no_key() {
    let options = "--appendonly no --maxmemory-policy allkeys-lru --list-compress-depth 1 --enable-debug-command yes";
    let server = start_plain(&options.split(' ').collect::<Vec<_>>());
    let mut client = connect(&server);
    let fill = "local text = ('x'):rep(4000) for i = 1, 10000 do redis.call('RPUSH', 'list', text) end return 1";
    assert_eq!(ask(&mut client, &["EVAL", fill, "0"]), "1");
    assert_eq!(ask(&mut client, "DEBUG POPULATE 10000 key 1000"), "OK");
    let limit = info_number(&mut client, "used_memory") + 1_000_000;
    assert_eq!(ask(&mut client, &format!("CONFIG SET maxmemory {limit}")), "OK");
    let mut reader = stream(&server);
    reader.write_all(b"LRANGE list 0 -1\r\nQUIT\r\n").expect("a request fits into the socket");
    assert!(std::io::copy(&mut reader, &mut std::io::sink()).expect("the reply") > 40_000_000);
    assert_eq!(ask(&mut client, "SET key value"), "OK");
    assert_eq!(info_number(&mut client, "evicted_keys"), 0);
}

#[test]
fn a_large_dump_that_is_being_read_evicts_no_key() {
    let options = "--appendonly no --maxmemory-policy allkeys-lru --rdbcompression no --enable-debug-command yes";
    let server = start_plain(&options.split(' ').collect::<Vec<_>>());
    let mut client = connect(&server);
    let fill = "for i = 1, 2000 do local words = {} for j = 1, 250 do words[j] = redis.sha1hex(i * 250 + j) end \
        redis.call('RPUSH', 'list', table.concat(words)) end return 1";
    assert_eq!(ask(&mut client, &["EVAL", fill, "0"]), "1");
    assert_eq!(ask(&mut client, "DEBUG POPULATE 1000 key 1000"), "OK");
    let limit = info_number(&mut client, "used_memory") + 2_000_000;
    assert_eq!(ask(&mut client, &format!("CONFIG SET maxmemory {limit}")), "OK");
    let mut reader = stream(&server);
    reader.write_all(b"DUMP list\r\nQUIT\r\n").expect("a request fits into the socket");
    let (mut piece, mut bytes) = (vec![0; 1 << 18], 0);
    while let count @ 1.. = reader.read(&mut piece).expect("the reply") {
        bytes += count;
        assert_eq!(ask(&mut client, "SET key value"), "OK");
    }
    assert!(bytes > 15_000_000, "{bytes}");
    assert_eq!(info_number(&mut client, "evicted_keys"), 0);
}

#[test]
fn a_write_whose_reply_is_cut_is_whole() {
    for limit in [["--client-output-buffer-limit", "normal 1mb 0 0"], ["--maxmemory-clients", "3mb"]] {
        let server = start_plain(&limit);
        let (mut client, mut cut) = (connect(&server), stream(&server));
        (0..100).for_each(|_| _ = ask(&mut client, &["RPUSH", "list", &"x".repeat(100_000)]));
        cut.write_all(b"MULTI\r\nLPOP list 90\r\nSET after 1\r\nEXEC\r\n").expect("the requests fit into the socket");
        assert!(is_closed(&mut cut));
        assert_eq!((ask(&mut client, "LLEN list"), ask(&mut client, "GET after")), ("10".to_owned(), "1".to_owned()));
    }
}

#[test]
fn large_replies_hide_no_other_memory_from_maxmemory() {
    let server = start_plain(&["--appendonly", "no", "--maxmemory", "16mb"]);
    let mut client = connect(&server);
    let library = "#!lua name=l\nlocal memo = {}\n\
                   redis.register_function('keep', function() memo[#memo + 1] = ('x'):rep(1e6) .. #memo return 1 end)";
    assert_eq!(ask(&mut client, &["FUNCTION", "LOAD", library]), "l");
    assert_eq!(ask(&mut client, &["RPUSH", "list", &"x".repeat(300_000)]), "1");
    let is_refused = (0..60).any(|_| {
        ask(&mut client, "LRANGE list 0 -1");
        std::thread::sleep(Duration::from_millis(10));
        ask(&mut client, "FCALL keep 0").starts_with("OOM")
    });
    assert!(is_refused);
}

#[test]
fn a_reply_counts_against_maxmemory_once_its_client_has_stopped_reading() {
    let server = start_plain(&["--appendonly", "no", "--maxmemory", "16mb"]);
    let (mut client, mut reader) = (connect(&server), stream(&server));
    assert_eq!(ask(&mut client, &["SADD", "set", &"x".repeat(10_000)]), "1");
    reader.write_all(b"SRANDMEMBER set -4000\r\n").expect("a request fits into the socket");
    reader.read_exact(&mut [0; 10]).expect("the reply begins");
    assert_eq!(ask(&mut client, "SET key value"), "OK");
    wait_until("the reply counts", || ask(&mut client, "SET key value").starts_with("OOM"));
}

#[test]
fn a_limit_that_is_lifted_during_a_wait_costs_no_element() {
    let server = start_plain(&["--appendonly", "no", "--client-output-buffer-limit", "normal 1mb 0 0"]);
    let (mut client, mut worker) = (connect(&server), connect(&server));
    worker.send(b"BLPOP jobs 0\r\n").expect("a request fits into the socket");
    wait_until("the worker is blocked", || info_number(&mut client, "blocked_clients") == 1);
    assert_eq!(ask(&mut client, &["CONFIG", "SET", "client-output-buffer-limit", "normal 0 0 0"]), "OK");
    assert_eq!(ask(&mut client, &["RPUSH", "jobs", &"x".repeat(2_000_000)]), "1");
    assert!(worker.read().expect("a reply").is_some_and(|reply| reply.bytes.len() > 2_000_000));
}

#[test]
#[ignore = "needs the release build"]
fn the_timer_evicts_no_key_for_a_large_reply_inside_a_script() {
    let options = "--appendonly no --threads 2 --hz 500 --maxmemory-policy allkeys-lru --enable-debug-command yes";
    let server = start_plain(&options.split(' ').collect::<Vec<_>>());
    let mut client = connect(&server);
    assert_eq!(ask(&mut client, "DEBUG POPULATE 10000 key 1000"), "OK");
    assert_eq!(ask(&mut client, &["XADD", "stream", "1-1", "field", &"x".repeat(200_000)]), "1-1");
    let front = ["EVAL", "return #redis.call('XREAD', 'STREAMS', unpack(ARGV))", "0"];
    let script = [&front[..], &["stream"; 40], &["0"; 40]].concat();
    assert_eq!(ask(&mut client, &script), "40");
    let limit = info_number(&mut client, "used_memory") + 1_500_000;
    assert_eq!(ask(&mut client, &format!("CONFIG SET maxmemory {limit}")), "OK");
    (0..200).for_each(|_| assert_eq!(ask(&mut client, &script), "40"));
    assert_eq!(info_number(&mut client, "evicted_keys"), 0);
}

#[test]
fn many_patterns_of_a_sort_share_one_copy_of_a_large_element() {
    let server = start_plain(&["--appendonly", "no"]);
    let mut client = connect(&server);
    assert_eq!(ask(&mut client, &["RPUSH", "list", &"x".repeat(1 << 20)]), "1");
    let before = peak_megabytes(&mut client);
    assert_eq!(ask(&mut client, &format!("SORT list BY nosort{} STORE sorted", " GET a*".repeat(200))), "200");
    assert!(peak_megabytes(&mut client) < before + 50);
}

#[test]
fn a_client_that_stops_inside_a_request_keeps_no_wide_buffer() {
    let server = start_plain(&["--appendonly", "no"]);
    let (mut client, mut writer) = (connect(&server), stream(&server));
    let request = format!("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1000\r\n{}\r\n", "v".repeat(1000));
    writer.write_all([&request.repeat(100), "*2\r\n$3\r\nGE"].concat().as_bytes()).unwrap();
    writer.read_exact(&mut [0; 500]).unwrap();
    wait_until("the buffer is narrow", || {
        let list = ask(&mut client, "CLIENT LIST");
        let line = list.lines().find(|line| line.contains("cmd=set")).unwrap().to_owned();
        let free = line.split(' ').find_map(|field| field.strip_prefix("qbuf-free=")).unwrap();
        free.parse::<usize>().unwrap() < 30_000
    });
}
