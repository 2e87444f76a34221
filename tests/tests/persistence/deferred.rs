//! `appendfsync deferred`: a reply comes before its write, unless the client asks for more.

use simurgh_tests::kit::{ask, ask_ok, connect, info_number, send, start, wait_until};

const OPTIONS: &[&str] = &["--appendonly", "yes", "--appendfsync", "deferred"];

#[test]
fn a_write_reaches_the_disk_by_itself_and_an_orderly_stop_loses_none() {
    let mut server = start(OPTIONS);
    let mut client = connect(&server);
    ask_ok(&mut client, "INCR n");
    let end = info_number(&mut client, "aof_position");
    wait_until("the write is synced", || info_number(&mut client, "aof_synced_position") >= end);
    server.kill();
    server.launch().unwrap();
    assert_eq!(ask(&mut connect(&server), "INCR n"), "2");
    server.shut_down().unwrap();
    server.launch().unwrap();
    assert_eq!(ask(&mut connect(&server), "GET n"), "2");
}

#[test]
fn a_client_that_chooses_another_mode_gets_its_promise() {
    let mut server = start(OPTIONS);
    for mode in ["no", "everysec", "write", "always"] {
        let mut client = connect(&server);
        ask_ok(&mut client, &["CLIENT", "DURABILITY", mode]);
        ask_ok(&mut client, &["SET", "last", mode]);
        server.kill();
        server.launch().unwrap();
        assert_eq!(ask(&mut connect(&server), "GET last"), mode);
    }
}

#[test]
fn a_write_reaches_the_file_while_its_core_is_blocked() {
    let server = start(&[OPTIONS, &["--threads", "1", "--enable-debug-command", "yes"]].concat());
    let mut client = connect(&server);
    ask_ok(&mut client, "SET k deferred-value");
    send(&mut client, "DEBUG SLEEP 1000");
    let increment = server.aof_folder().join("appendonly.aof.1.incr.aof");
    wait_until("the file has it", || std::fs::read_to_string(&increment).unwrap().contains("deferred-value"));
}
