//! A plug-in's commands are real ones for pipelines, transactions, scripts, users and reports.

use super::fixture::{LANGUAGES, example, load, load_examples, load_lua, server_with};
use simurgh_tests::kit::{
    ToRequest, ask, ask_ok, assert_has, connect, connect_raw, connect_resp3, info_field, read, start,
};
use std::io::{Read, Write};

#[test]
#[cfg_attr(not(feature = "wasm"), ignore = "needs WebAssembly")]
fn loading_needs_its_own_permission() {
    let (_allowed, mut source) = server_with("");
    let server = start(&[]);
    let mut client = connect(&server);
    for language in LANGUAGES {
        assert_has(&load(&mut client, &example("limiter", language)), "enable-module-command");
        load_examples(&mut source, language);
        let simurgh_tests::resp::RespValue::Bulk(payload) = source.ask(&["FUNCTION", "DUMP"]).unwrap() else {
            panic!()
        };
        assert_has(&ask(&mut client, &[b"FUNCTION".as_slice(), b"RESTORE", &payload]), "enable-module-command");
        assert_eq!(ask(&mut source, &[b"FUNCTION".as_slice(), b"RESTORE", &payload, b"REPLACE"]), "OK");
        assert_eq!(ask(&mut source, "HIST.ADD h 1"), "OK");
    }
    assert_has(&ask(&mut client, "LIMIT.TAKE k 1 1"), "unknown command");
    assert_has(&ask(&mut source, "MODULE LOAD x.so"), "docs/applications/plugins.md");
}

#[test]
fn a_pipeline_sees_each_load_and_delete_before_it() {
    let (server, _client) = server_with("");
    let load = [b"FUNCTION".as_slice(), b"LOAD", &example("histogram", "lua")].to_request();
    let add = b"HIST.ADD h 1\r\n".as_slice();
    let mut socket = connect_raw(server.address);
    socket.write_all(&[add, &load, add, b"FUNCTION FLUSH\r\n", add, b"QUIT\r\n"].concat()).unwrap();
    let mut replies = String::new();
    socket.read_to_string(&mut replies).unwrap();
    let fronts: Vec<&str> = replies.lines().map(|line| &line[..line.len().min(12)]).collect();
    assert_eq!(fronts, ["-ERR unknown", "$9", "histogram", "+OK", "+OK", "-ERR unknown", "+OK"]);
}

#[test]
#[cfg_attr(not(feature = "wasm"), ignore = "needs WebAssembly")]
fn transactions_watches_and_scripts_know_them() {
    for language in LANGUAGES {
        let (server, mut client) = server_with("");
        let mut other = connect(&server);
        load_examples(&mut client, language);
        let queue = |client: &mut _| {
            ["MULTI", "HIST.ADD a 7", "HIST.MERGE b a", "HIST.PERCENTILE b 50"].map(|request| ask_ok(client, request))
        };
        queue(&mut client);
        assert_eq!(ask(&mut client, "EXEC"), "OK OK 7");
        ask_ok(&mut client, "WATCH a");
        ask_ok(&mut other, "HIST.ADD a 7");
        queue(&mut client);
        assert_has(&ask(&mut client, "EXEC"), "Nil");

        let script = "redis.call('hist.add', 'undeclared', 9) return redis.call('HIST.PERCENTILE', 'undeclared', 1)";
        assert_eq!(ask(&mut client, &["EVAL", script, "0"]), "9");
        assert_has(&ask(&mut client, &["EVAL_RO", script, "0"]), "not allowed from read-only");
        assert_has(&ask(&mut client, "FCALL hist.add 1 a 1"), "Function not found");

        queue(&mut client);
        ask_ok(&mut other, "FUNCTION FLUSH");
        assert_has(&ask(&mut client, "EXEC"), "was deleted");
    }
}

#[test]
#[cfg_attr(not(feature = "wasm"), ignore = "needs WebAssembly")]
fn users_are_checked_for_the_command_its_keys_and_its_calls() {
    let (server, mut admin) = server_with("");
    ask_ok(&mut admin, "ACL SETUSER most on nopass ~* &* +@all -hist.add");
    ask_ok(&mut admin, "ACL SETUSER few on nopass ~a +hist.merge +t.run");
    load_examples(&mut admin, "wasm");
    load_lua(&mut admin, "return redis.call('INCR', k)");
    let mut client = connect(&server);
    ask_ok(&mut client, "AUTH most x");
    assert_has(&ask(&mut client, "HIST.ADD a 1"), "NOPERM");
    assert_has(&ask(&mut client, &["EVAL", "return redis.call('hist.add', 'a', 1)", "0"]), "ACL failure");
    assert_eq!(ask(&mut client, "HIST.MERGE a b"), "OK");
    ask_ok(&mut client, "AUTH few x");
    assert_eq!(ask(&mut client, "HIST.MERGE a a"), "OK");
    assert_has(&ask(&mut client, "HIST.MERGE a b"), "NOPERM");
    assert_has(&ask(&mut client, "T.RUN a"), "'incr'");
    assert_has(&ask(&mut admin, "ACL CAT read"), "hist.percentile");
}

#[test]
fn a_script_checks_its_rights_to_the_command_and_its_keys() {
    let (_server, mut client) = server_with("");
    load_lua(&mut client, "return 1");
    ask_ok(&mut client, "ACL SETUSER few on nopass ~a +eval +t.run");
    ask_ok(&mut client, "AUTH few x");
    let checks = "return {redis.acl_check_cmd('t.run', 'a'), redis.acl_check_cmd('t.run', 'b')}";
    assert_eq!(ask(&mut client, &["EVAL", checks, "0"]), "1 Nil");
}

#[test]
fn a_script_checks_a_renamed_command_by_the_name_that_it_would_call() {
    let (_server, mut client) = server_with("--rename-command GET FETCH");
    assert_eq!(ask(&mut client, &["EVAL", "return redis.acl_check_cmd('fetch', 'k')", "0"]), "1");
    assert_has(&ask(&mut client, &["EVAL", "return redis.acl_check_cmd('get', 'k')", "0"]), "Invalid command");
}

#[test]
#[cfg_attr(not(feature = "wasm"), ignore = "needs WebAssembly")]
fn reports_caches_and_events_know_them() {
    let (server, mut client) = server_with("--notify-keyspace-events Ed --slowlog-log-slower-than 0");
    load_examples(&mut client, "wasm");
    let mut listener = connect_resp3(&server);
    ask_ok(&mut listener, "CLIENT TRACKING ON");
    ask(&mut listener, "HIST.PERCENTILE h 1");
    ask_ok(&mut client, "HIST.ADD h 1");
    assert_eq!(read(&mut listener), "invalidate h");
    ask(&mut listener, "PSUBSCRIBE *");
    ask_ok(&mut client, "HIST.ADD h 1");
    assert_has(&read(&mut listener), "plugin.patch h");
    for (request, part) in [
        ("SLOWLOG GET 1", "HIST.ADD h 1"),
        ("INFO commandstats", "cmdstat_hist.add:calls=2"),
        ("LATENCY HISTOGRAM hist.add", "hist.add calls 2"),
        ("COMMAND INFO hist.merge", "hist.merge 3 write denyoom"),
        ("COMMAND DOCS hist.add", "Counts numbers."),
        ("COMMAND LIST FILTERBY PATTERN limit.*", "limit.take"),
        ("FUNCTION LIST", "engine WASM"),
        ("SCAN 0 TYPE histogram COUNT 1000", "h"),
        ("HIST.MERGE h", "wrong number of arguments for 'hist.merge'"),
        ("LIMIT.TAKE h 1 1", "WRONGTYPE"),
        ("GET h", "WRONGTYPE"),
    ] {
        assert_has(&ask(&mut client, request), part);
    }
}

/// A suspended guest would keep its core's engine from the next command.
#[test]
fn a_long_command_of_a_plugin_stays_on_its_core_inside_a_script_too() {
    let (_server, mut client) = server_with("");
    load_lua(&mut client, "return redis.call('BITCOUNT', k)");
    ask(&mut client, "SETBIT k 160000000 1");
    let before = info_field(&ask(&mut client, "INFO threads"), "long_commands").to_owned();
    assert_eq!(ask(&mut client, &["EVAL", "return redis.call('t.run', KEYS[1])", "1", "k"]), "1");
    assert_eq!(info_field(&ask(&mut client, "INFO threads"), "long_commands"), before);
}
