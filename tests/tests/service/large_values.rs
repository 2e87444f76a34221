//! Large strings share one buffer between the request, the keyspace and replies.

use simurgh_tests::kit::{
    ask, ask_ok, connect, info_number, read, send, send_pipeline, start, start_program, wait_for_info, wait_until,
};

/// Text in which a shifted or repeated part shows.
fn numbered(length: usize) -> String {
    let block: String = (0..1000).map(|number| format!("{number},")).collect();
    block.repeat(length / block.len() + 1)[..length].to_owned()
}

#[test]
#[ignore = "needs the oracles"]
fn pipelines_with_large_strings_answer_as_on_redis_and_survive_a_crash() {
    let options = ["--appendonly", "yes", "--appendfsync", "always"];
    let (mut ours, redis) = (start(&options), start_program("redis-8.2", &[]));
    let rest = "GET k;GET k;SETRANGE k 5 changed;GET k;APPEND k more;GET k;OBJECT ENCODING k;INCR k;LLEN k;RENAME k r;PERSIST r;\
                COPY r c REPLACE;SETBIT r 7 1;MGET r c;MULTI;GET r;SET r 12345678;EXEC;GET r;GET c;STRLEN c;\
                GETRANGE c 3 -2;GETRANGE c 3 9;GETEX c;SET c x NX GET;MGET c none r c;SETEX g 999 12;SETRANGE g 131069 ab;\
                APPEND g c;GET g;SETBIT g 9000000 1;PERSIST g;GETSET g 1;COPY c g REPLACE;GETDEL g;\
                BITOP NOT b c;GET b;BITOP XOR b b c r;APPEND b x;GET b;OBJECT ENCODING b";
    let rest: Vec<Vec<&str>> = rest.split(';').map(|request| request.split(' ').collect()).collect();
    for length in [(128 << 10) - 1, 128 << 10, 3_000_000] {
        let value = numbered(length);
        let (first, second) = (["SET", "k", &value[1..]], ["SET", "k", &value, "EX", "1000"]);
        let mut requests = vec![&["PING"][..], &first, &second, &["EVAL", "return redis.call('GET', 'k')", "0"]];
        let queued = ["SET", "queued", &value[2..], "GET"];
        requests.extend([
            &["MULTI"][..],
            &["INCR", "n"],
            &queued,
            &["GET", "queued"],
            &["APPEND", "queued", "!"],
            &queued,
        ]);
        let echo = ["ECHO", &value[3..]];
        requests.extend([&["LLEN", "queued"][..], &echo, &["EXEC"], &echo]);
        requests.extend(rest.iter().map(Vec::as_slice));
        let mut clients = [connect(&ours), connect(&redis)];
        for client in &mut clients {
            send_pipeline(client, &[&["CLIENT", "REPLY", "SKIP"], &["GET", "c"]]);
            send_pipeline(client, &requests);
        }
        for index in 0..requests.len() {
            assert!(read(&mut clients[0]) == read(&mut clients[1]), "reply {index} at {length} bytes");
        }
    }
    ours.kill();
    ours.launch().unwrap();
    assert!(ask(&mut connect(&ours), "MGET c queued") == ask(&mut connect(&redis), "MGET c queued"));
}

#[test]
fn slow_readers_share_one_copy_and_get_the_value_as_it_was() {
    let server = start(&["--appendonly", "no"]);
    let (mut writer, value) = (connect(&server), numbered(32 << 20));
    let empty = info_number(&mut writer, "used_memory");
    ask_ok(&mut writer, &["SET", "k", &value]);
    let mut readers = [(); 4].map(|()| connect(&server));
    readers.iter_mut().for_each(|reader| send(reader, "GET k"));
    wait_for_info(&mut writer, "keyspace_hits", "4");
    assert!(info_number(&mut writer, "used_memory") < empty + (60 << 20));
    ask_ok(&mut writer, "SETRANGE k 33000000 changed");
    ask_ok(&mut writer, "DEL k");
    assert!(readers.iter_mut().all(|reader| read(reader) == value));
    wait_until("the value is freed", || info_number(&mut writer, "used_memory") < empty + (16 << 20));
}

#[test]
fn transactions_and_other_reading_commands_share_a_string_that_has_grown() {
    let server = start(&["--appendonly", "no"]);
    let (mut writer, mut reader) = (connect(&server), connect(&server));
    ask_ok(&mut writer, "SETRANGE k 32000000 x");
    let before = info_number(&mut writer, "used_memory");
    for request in ["MULTI", "GET k", "MGET k", "GETEX k", "GETRANGE k 1 -1", "SET k x NX GET", "EXEC"] {
        send(&mut reader, request);
    }
    wait_for_info(&mut writer, "keyspace_hits", "5");
    assert!(info_number(&mut writer, "used_memory") < before + (16 << 20));
}

#[test]
fn a_shared_string_counts_as_output() {
    let server = start(&["--appendonly", "no"]);
    let (mut admin, mut reader) = (connect(&server), connect(&server));
    ask_ok(&mut admin, &["SET", "k", &numbered(2 << 20)]);
    ask_ok(&mut admin, &["CONFIG", "SET", "client-output-buffer-limit", "normal 1mb 0 0"]);
    send(&mut reader, "GET k");
    wait_for_info(&mut admin, "client_output_buffer_limit_disconnections", "1");
    assert!(ask(&mut admin, "COMMANDLOG GET 1 large-reply").contains("GET"));
}

#[test]
fn inline_and_unfinished_requests_may_follow_a_large_one() {
    let server = start(&["--appendonly", "no"]);
    let (mut client, value) = (connect(&server), numbered(200_000));
    let requests = format!("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$200000\r\n{value}\r\nECHO inline\r\n*2\r\n$3\r\nGET\r\n$1");
    client.send(requests.as_bytes()).unwrap();
    assert_eq!([read(&mut client), read(&mut client)], ["OK", "inline"]);
    client.send(b"\r\nk\r\n").unwrap();
    assert!(read(&mut client) == value);
}

#[test]
#[ignore = "needs the oracles"]
fn scripts_read_and_write_large_strings_as_on_redis() {
    let (mut ours, redis) =
        (start(&["--appendonly", "yes", "--appendfsync", "always"]), start_program("redis-8.2", &[]));
    let script = "redis.call('SET', 'a', ARGV[1], 'EX', 1000) redis.call('MSET', 'b', ARGV[1] .. 'b', 'short', '') \
                  local before = redis.call('MGET', 'a', 'short', 'none', 'b', 'a') \
                  redis.call('SETRANGE', 'a', 3, 'changed') redis.call('APPEND', 'b', ARGV[1]) \
                  redis.call('RESTORE', 'c', 0, redis.call('DUMP', 'a'), 'REPLACE') \
                  return {before, redis.call('GETRANGE', 'c', 1, -2), redis.pcall('LLEN', 'a'), redis.call('GET', 'b')}";
    let value = numbered(300_000);
    let eval = ["EVAL", script, "0", &value];
    let requests = [&eval[..], &["MULTI"], &["GET", "a"], &eval, &["GET", "b"], &["EXEC"], &["GET", "c"]];
    let mut clients = [connect(&ours), connect(&redis)];
    clients.iter_mut().for_each(|client| send_pipeline(client, &requests));
    for index in 0..requests.len() {
        assert!(read(&mut clients[0]) == read(&mut clients[1]), "reply {index}");
    }
    ours.kill();
    ours.launch().unwrap();
    assert!(ask(&mut connect(&ours), "MGET a b c") == ask(&mut connect(&redis), "MGET a b c"));
}
