//! Each row of a table in `docs/applications/limits.md` has a test. The tests that have no other home are here.

use simurgh_tests::failing_disk::shim;
use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, connect_raw, info_number, read, start};
use simurgh_tests::server::{Program, Server, repository};
use std::io::Write;
use std::process::Command;
use std::time::Duration;

const LIBRARY_FUNCTIONS: &str = "each_limit_of_a_library_function_is_where_the_manual_says";
const OVERSIZED: &str = "oversized_requests_are_refused_without_taking_memory";

/// How a row begins, and the name of its test. Two rows of one table may share a line.
const TESTS: &[(&str, &str)] = &[
    ("one argument", "a_value_of_2_gib_is_refused_and_the_server_goes_on"),
    ("arguments of one request", OVERSIZED),
    ("an unfinished request", "an_unfinished_request_has_a_limit"),
    ("an inline request", "long_lines_and_numbers_are_refused"),
    ("before authentication", "c2_unauthenticated_limits"),
    ("unread replies", "output_limits_apply_below_and_above_the_backpressure_threshold"),
    ("a string made by APPEND", OVERSIZED),
    ("a negative count", OVERSIZED),
    ("a number of INCRBYFLOAT", "long_lines_and_numbers_are_refused"),
    ("the expiry of a hash field", "times_at_the_boundaries"),
    ("lengths and counts in a RESTORE", OVERSIZED),
    ("what `SORT", "no_write_exceeds_the_limits"),
    ("a client, also", "a_write_whose_reply_is_cut_is_whole"),
    ("a user with", "a_long_reply_is_refused_unless_it_carries_removed_data"),
    ("a command that a script calls", "the_reply_of_a_called_command_is_bounded_and_its_write_is_whole"),
    ("a command that a plug-in calls", "the_reply_of_a_called_command_is_bounded"),
    ("records that wait", "clients_are_not_read_while_much_waits_for_the_disk"),
    ("the backlog", "what_a_stalled_replica_lacks_does_not_count"),
    ("old values that wait", "old_values_that_wait_for_a_slow_snapshot_do_not_count"),
    ("flushed databases", "a_stalled_full_sync_evicts_nothing_but_new_data_still_does"),
    ("the copy that a full sync", "a_half_loaded_copy_evicts_nothing_before_or_after_a_promotion"),
    ("values that wait to be freed", "transient_memory_cannot_raise_the_rest_until_too_much_waits_to_be_freed"),
    ("Lua states", "the_lua_states_of_many_threads_leave_a_small_cache_its_room"),
    ("a thread that serves", "an_unused_thread_takes_about_half_a_mebibyte"),
    ("latency histograms", "latency_histograms_are_shared_by_threads_and_are_not_used_memory"),
    ("not set, or 0", "writes_are_refused_before_the_limit_and_nothing_is_evicted_unasked"),
    ("set ", "a_cache_that_is_larger_than_its_container_evicts_in_time_and_is_warned"),
    ("memory of one run", "a_script_may_take_as_much_memory_as_configured"),
    ("its reply", "scripts_beyond_a_limit_are_stopped"),
    ("nested calls", "a_script_that_exceeds_a_limit_fails_without_harming_the_server"),
    ("nesting", LIBRARY_FUNCTIONS),
    ("arguments of `cmsgpack", LIBRARY_FUNCTIONS),
    ("results of", LIBRARY_FUNCTIONS),
    ("a pattern", LIBRARY_FUNCTIONS),
    ("a line of `redis.log`", "a_long_line_of_a_script_is_cut"),
    ("functions in one library", "a_library_has_at_most_100_000_functions"),
    ("loading a library", "a_library_that_loads_for_too_long_is_refused"),
    ("the file of `CONFIG REWRITE`", "a_hanging_configuration_file_stops_only_those_who_save"),
    ("a certificate or a name", "test_a_certificate_file_that_hangs_stops_no_client"),
    ("a file that is read", "a_hanging_file_of_a_full_sync_stops_only_its_replica"),
    ("the log's file", "a_hanging_log_stops_nobody_and_says_what_it_has_dropped"),
    ("the audit file", "a_stalled_file_delays_no_request_and_dropped_lines_are_reported"),
];

#[test]
fn each_row_of_the_manual_names_a_test_that_exists() {
    let manual = std::fs::read_to_string(repository().join("docs/applications/limits.md")).unwrap();
    // The last table explains copies, and sets no limit.
    let lines: Vec<&str> = manual.split("## Large strings").next().unwrap().lines().collect();
    let is_rule = |line: &str| line.starts_with("| ---");
    let rows = lines
        .windows(2)
        .filter(|pair| !is_rule(pair[0]) && !is_rule(pair[1]))
        .filter_map(|pair| pair[0].strip_prefix("| "));
    for row in rows {
        assert!(
            TESTS.iter().any(|(front, _)| row.starts_with(front)),
            "write a test for this row, and add it to TESTS: {row}"
        );
    }
    let mut search = Command::new("grep");
    search.args(["-rhoE", "--include=*.rs", "--include=*.py", r"(fn|def) \w+\(\)|def test_\w+\("]);
    let found = search.args(["actors", "protocol", "storage", "tests"]).current_dir(repository()).output().unwrap();
    let functions = String::from_utf8(found.stdout).unwrap();
    for (front, test) in TESTS {
        assert!(manual.contains(&format!("| {front}")) && functions.contains(&format!(" {test}(")), "{front}: {test}");
    }
}

#[test]
fn long_lines_and_numbers_are_refused() {
    let server = start(&["--appendonly", "no"]);
    let mut client = connect(&server);
    let number = |bytes: usize| format!("1.{}", "0".repeat(bytes - 2));
    assert_eq!(ask(&mut client, &["INCRBYFLOAT", "key", &number(5119)]), "1");
    assert_has(&ask(&mut client, &["INCRBYFLOAT", "key", &number(5120)]), "not a valid float");
    assert_eq!(ask(&mut client, &format!("ECHO {}", "x".repeat(65_000))).len(), 65_000);
    for front in ["ECHO ", "*", "*1\r\n$"] {
        let mut other = connect(&server);
        other.send(format!("{front}{}", "1".repeat(65_600)).as_bytes()).unwrap();
        assert_has(&read(&mut other), "Protocol error: too big");
    }
}

#[test]
fn clients_are_not_read_while_much_waits_for_the_disk() {
    let options = ["--appendonly", "yes", "--appendfsync", "no", "--threads", "2"];
    let server = Server::start_on_failing_disk(&Program::Ours, &options, &shim().unwrap()).unwrap();
    server.fail("write -1").unwrap();
    let mut writer = connect_raw(server.address);
    writer.set_write_timeout(Some(Duration::from_secs(2))).unwrap();
    let request = format!("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1000000\r\n{}\r\n", "x".repeat(1_000_000));
    let megabytes = (0..700).take_while(|_| writer.write_all(request.as_bytes()).is_ok()).count();
    assert!(megabytes < 600, "the group that is being written and 256 MiB are less than {megabytes} MB");
}

#[test]
fn a_long_line_of_a_script_is_cut() {
    let server = start(&["--appendonly", "no"]);
    ask_ok(&mut connect(&server), &["EVAL", "redis.log(redis.LOG_WARNING, ('#'):rep(100000))", "0"]);
    simurgh_tests::kit::wait_until("the line", || server.has_logged("####"));
    assert_eq!(server.whole_log().matches('#').count() >> 10, 16);
}

#[test]
fn a_library_that_loads_for_too_long_is_refused() {
    let server = start(&["--appendonly", "no"]);
    let library = "#!lua name=slow\nwhile true do end";
    assert_has(&ask(&mut connect(&server), &["FUNCTION", "LOAD", library]), "FUNCTION LOAD timeout");
}

#[test]
fn the_lua_states_of_many_threads_leave_a_small_cache_its_room() {
    let server = start(&["--appendonly", "no", "--threads", "32", "--maxmemory", "16mb"]);
    let mut clients: Vec<_> = (0..64).map(|_| connect(&server)).collect();
    clients.iter_mut().for_each(|client| assert_eq!(ask(client, &["EVAL", "return 1", "0"]), "1"));
    assert!(info_number(&mut clients[0], "used_memory_vm_eval") > 32 * 50_000);
    let value = "x".repeat(10_000);
    let keys = (0..2000).take_while(|key| ask(&mut clients[0], &["SET", &key.to_string(), &value]) == "OK").count();
    assert!(keys > 800, "{keys} keys of 10 KB");
}
