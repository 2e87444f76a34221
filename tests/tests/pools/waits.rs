//! Every wait notices the end of its connection, obeys CLIENT REPLY, and counts its errors.

use super::fixture::{cache, send_script};
use simurgh_tests::kit::*;
use std::io::{Read, Write};
use std::time::Duration;

test_ours_and!(["redis-8.2"], a_worker_that_leaves_during_a_wait_takes_no_job);

fn a_worker_that_leaves_during_a_wait_takes_no_job(program: &str) {
    let server = start_program(program, &[]);
    let (mut operator, result) = (connect(&server), "x".repeat(400_000));
    ask_ok(&mut operator, "RPUSH jobs a");
    for first in ["BLPOP jobs 0", "LPOP jobs", "WAIT 1 0", "EVAL return(redis.call(ARGV[1],KEYS[1])) 1 jobs LPOP"] {
        ask_ok(&mut operator, "CLIENT PAUSE 600000 WRITE");
        let mut worker = connect(&server);
        send(&mut worker, first);
        wait_for_info(&mut operator, "blocked_clients", "1");
        send_pipeline(&mut worker, &[&["SET", "result", &result], &["LPOP", "jobs"]]);
        drop(worker);
        wait_for_info(&mut operator, "connected_clients", "1");
        ask_ok(&mut operator, "CLIENT UNPAUSE");
        assert_eq!(ask(&mut operator, "LLEN jobs"), "1", "{first}");
    }
}

#[test]
fn a_client_is_not_shown_as_blocked_by_a_pause_that_has_ended() {
    let server = start(&[]);
    let mut operator = connect(&server);
    let mut writers: Vec<_> = (0..20).map(|_| connect(&server)).collect();
    ask_ok(&mut operator, "CLIENT PAUSE 600000 WRITE");
    writers.iter_mut().for_each(|writer| send(writer, "INCR n"));
    wait_for_info(&mut operator, "blocked_clients", "20");
    for request in ["MULTI", "CLIENT UNPAUSE", "CLIENT PAUSE 600000 WRITE", "EXEC"] {
        ask(&mut operator, request);
    }
    wait_for_info(&mut operator, "blocked_clients", "20");
    send_pipeline(&mut operator, &[&["CLIENT", "UNPAUSE"], &["CLIENT", "LIST"]]);
    assert_eq!(read(&mut operator), "OK");
    let list = read(&mut operator);
    assert!(!list.contains("flags=b"), "{list}");
}

test_ours_and!(["redis-8.2"], a_late_reply_obeys_client_reply);

fn a_late_reply_obeys_client_reply(program: &str) {
    let server = start_program(program, &["--appendonly", "no", "--enable-debug-command", "yes"]);
    let mut client = connect(&server);
    for request in ["SAVE", "DEBUG RELOAD", "CONFIG SET appendonly yes", "CONFIG SET tls-session-caching no"] {
        ["CLIENT REPLY SKIP", request].into_iter().for_each(|request| send(&mut client, request));
        assert_eq!(ask(&mut client, "PING"), "PONG", "{request}");
    }
    send_pipeline(&mut client, &[&["CLIENT", "REPLY", "OFF"], &["SET", "k", "v"], &["WAIT", "1", "1"]]);
    assert_eq!(ask(&mut client, "CLIENT REPLY ON"), "OK");
}

test_ours_and!(["redis-8.2"], a_late_error_is_counted);

fn a_late_error_is_counted(program: &str) {
    let server = start_program(program, &["--save", "", "--enable-debug-command", "yes"]);
    std::fs::create_dir(server.folder().join("dump.rdb")).unwrap();
    let mut client = connect(&server);
    for (request, name) in [("SAVE", "cmdstat_save"), ("DEBUG RELOAD", "cmdstat_debug")] {
        assert_has(&ask(&mut client, request), "ERR");
        assert_has(info_field(&ask(&mut client, "INFO commandstats"), name), "failed_calls=1");
    }
    assert_has(&ask(&mut client, "SHUTDOWN SAVE"), "ERR");
    assert_eq!(info(&mut client, "total_error_replies"), "3");
}

#[test]
fn reading_a_reply_is_no_idleness() {
    let server = cache("");
    let (mut operator, mut reader) = (connect(&server), connect_raw(server.address));
    ask_ok(&mut operator, "SETRANGE k 60000000 x");
    reader.write_all(b"GET k\r\n").unwrap();
    let mut is_idle = || {
        let clients = ask(&mut operator, "CLIENT LIST");
        clients.lines().any(|line| line.contains("cmd=get") && !line.contains(" idle=0 "))
    };
    wait_until("the reader is idle", &mut is_idle);
    wait_until("reading has ended that", || {
        reader.read_exact(&mut vec![0; 1 << 20]).unwrap();
        std::thread::sleep(Duration::from_millis(10));
        !is_idle()
    });
}

test_ours_and!(["redis-8.2"], a_client_in_wait_gets_its_messages);

fn a_client_in_wait_gets_its_messages(program: &str) {
    let server = start_program(program, &[]);
    let (mut publisher, mut waiter) = (connect(&server), connect_resp3(&server));
    ask(&mut waiter, "SUBSCRIBE news");
    send(&mut waiter, "WAIT 1 0");
    wait_for_info(&mut publisher, "blocked_clients", "1");
    ask(&mut publisher, "PUBLISH news late");
    assert_eq!(read(&mut waiter), "message news late");
}

#[test]
fn a_script_waits_for_a_place_only_while_its_client_stays() {
    let server = cache("--threads 1 --shards 256 --busy-reply-threshold 0");
    let mut operator = connect(&server);
    // Without keys a script would take all shards. Several keys make sure that two lie in different ones.
    let _endless = ["a", "b", "c", "d"].map(|key| send_script(&server, "while true do end", key));
    let mut workers = Vec::new();
    wait_until("scripts wait", || {
        workers.push(send_script(&server, "return 1", &format!("jobs:{}", workers.len())));
        workers.len() >= 4 && workers.iter_mut().rev().take(4).all(is_silent)
    });
    let before = info_number(&mut operator, "connected_clients");
    workers.truncate(workers.len() - 4);
    wait_until("one has run and gone", || info_number(&mut operator, "connected_clients") < before);
}
