//! `backup`, `restore` and `convert` give the data that was asked for, or refuse.

use super::operator::*;
use simurgh_tests::kit::{connect, failing_tool, info, start_program, tool, wait_for_info, wait_until};
use simurgh_tests::server::Server;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

const TIMES_ON: [&str; 2] = ["--aof-timestamp-enabled", "yes"];

/// Waits until the current second is over, and returns it.
fn finish_second() -> String {
    let now = || SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
    let second = now();
    while now() <= second {
        std::thread::sleep(Duration::from_millis(10));
    }
    second.to_string()
}

#[track_caller]
fn assert_refused(server: &mut Server, moment: &str, reason: &str) {
    server.terminate().unwrap();
    let text = failing_tool(&["restore", "--to", moment, &at(server, "appendonlydir"), &at(server, "copy")]);
    assert_says(&text, &[reason]);
    assert!(!server.folder().join("copy").exists());
    server.launch().unwrap();
}

#[test]
fn a_moment_before_the_base_is_refused() {
    for (preamble, reason) in [("no", "no timestamps"), ("yes", "the base was written at")] {
        let mut server = start_program("ours", &[TIMES_ON, ["--aof-use-rdb-preamble", preamble]].concat());
        run(&server, "SET key early");
        let moment = finish_second();
        run(&server, "SET key late");
        rewrite(&server);
        assert_refused(&mut server, "@10", "lies before");
        run(&server, "SET other later");
        assert_refused(&mut server, &moment, reason);
    }
}

#[test]
fn a_moment_without_timestamps_is_refused() {
    let mut servers: [Server; 3] = std::array::from_fn(|_| start_program("ours", &["--aof-timestamp-enabled", "no"]));
    // Never on before, switched off, and off after a restart.
    run(&servers[1], "CONFIG SET aof-timestamp-enabled yes\nSET key early\nCONFIG SET aof-timestamp-enabled no");
    run(&servers[2], "CONFIG SET aof-timestamp-enabled yes\nSELECT 1\nSET key early");
    restart(&mut servers[2]);
    let moment = finish_second();
    for server in &mut servers {
        run(server, "SET key late\nCONFIG SET aof-timestamp-enabled yes\nSET other later");
        assert_refused(server, &moment, "no timestamps");
    }
    tool(&["restore", "--to", "now", &at(&servers[1], ""), &at(&servers[1], "copy")]);
}

#[test]
#[ignore = "needs the oracles"]
fn what_redis_appended_is_in_a_backup_and_in_no_earlier_moment() {
    let mut server = start_program("ours", &TIMES_ON);
    run(&server, "SET key early");
    server.terminate().unwrap();
    let moment = finish_second();
    let mut redis = started_on("redis-8.2", &LOG_ON, &files_in(server.folder()));
    run(&redis, "SET key late");
    assert_refused(&mut redis, &moment, "no timestamps");
    tool(&["backup", &at(&redis, ""), &at(&redis, "copy")]);
    assert_eq!(run(&started_on("ours", &[], &files_in(&redis.folder().join("copy"))), "GET key"), "late");
}

#[test]
fn a_server_with_default_settings_is_restored_to_a_date() {
    let server = start_program("ours", &[]);
    run(&server, "SET key early");
    let date = std::process::Command::new("date").args(["-d", &format!("@{}", finish_second()), "+%F %T"]).output();
    let date = String::from_utf8(date.unwrap().stdout).unwrap();
    run(&server, "FLUSHALL\nWAITAOF 1 0 0");
    let text = tool(&["restore", "--to", &date, &at(&server, ""), &at(&server, "copy")]);
    assert!(text.ends_with(&format!("simurgh --dir {} --appendonly yes\n", at(&server, "copy"))), "{text}");
    assert_eq!(run(&started_on("ours", &[], &files_in(&server.folder().join("copy"))), "GET key"), "early");
}

#[test]
#[ignore = "needs the oracles"]
fn convert_takes_functions_that_were_loaded_since_the_base() {
    let load = |name: &str, result: u32| {
        format!(
            r##"FUNCTION LOAD REPLACE "#!lua name={name}\nredis.register_function('{name}', function() return {result} end)""##
        )
    };
    let mut server = start_program("ours", &[]);
    run(&server, &[load("gone", 1), load("kept", 1)].join("\n"));
    rewrite(&server);
    run(&server, &format!("{}\nFUNCTION DELETE gone", load("kept", 2)));
    server.terminate().unwrap();
    tool(&["convert", &at(&server, "appendonlydir"), &at(&server, "dump.rdb")]);
    let redis = started_on("redis-8.2", &LOG_OFF, &files_in(server.folder()));
    assert_eq!(run(&redis, "FCALL kept 0"), "2");
    assert!(!run(&redis, "FUNCTION LIST").contains("gone"));
}

fn position(server: &Server) -> String {
    format!("@{}", info(&mut connect(server), "aof_position"))
}

#[test]
fn a_backup_is_continued_by_the_kept_log() {
    for engine in ["none", "fjall"] {
        let options = ["--repl-log-retention", "3600", "--storage-engine", engine];
        let mut server = start_program("ours", &options);
        let [data, backup, copy] = ["", "backup", "copy"].map(|name| at(&server, name));
        run(&server, "RPUSH list base");
        rewrite(&server);
        run(&server, "RPUSH list copied");
        tool(&["backup", &data, &backup]);
        run(&server, "RPUSH list kept");
        rewrite(&server);
        restart(&mut server);
        run(&server, "RPUSH list restarted");
        let moment = if engine == "none" { position(&server) } else { finish_second() };
        run(&server, "FLUSHALL");
        rewrite(&server);
        tool(&["restore", "--to", &moment, "--from", &backup, &data, &copy]);
        let restored = started_on("ours", &options, &files_in(copy.as_ref()));
        assert_eq!(run(&restored, "LRANGE list 0 -1"), "base copied kept restarted");
        assert!(!server.folder().join("copy.temp-1").exists());
    }
}

#[test]
fn a_backup_is_not_continued_across_a_gap_or_by_another_log() {
    let server = start_program("ours", &["--repl-log-retention", "3600"]);
    let [backup, copy] = ["backup", "copy"].map(|name| at(&server, name));
    let refusal = |source| failing_tool(&["restore", "--from", &backup, "--to", "now", &at(source, ""), &copy]);
    run(&server, "SET logged 1");
    tool(&["backup", &at(&server, ""), &backup]);
    let other = start_program("ours", &[]);
    assert_says(&refusal(&other), &["of another node"]);
    run(&server, "CONFIG SET appendonly no\nSET unlogged 1\nCONFIG SET appendonly yes\nSET logged 2");
    wait_for_info(&mut connect(&server), "aof_rewrite_in_progress", "0");
    assert_says(&refusal(&server), &["has a gap"]);
    run(&server, "CONFIG SET repl-log-retention 0");
    wait_until("the log is deleted", || std::fs::read_dir(at(&server, "appendonlydir/kept")).unwrap().count() == 0);
    assert_says(&refusal(&server), &["was not kept"]);
}

#[test]
fn a_backup_from_before_the_first_rewrite_after_a_move_is_continued() {
    let mut files = one_file(INCREMENT, &records("SELECT 0\nRPUSH list moved"));
    files.extend(one_file(MANIFEST, b"file appendonly.aof.1.incr.aof seq 1 type i\n"));
    let options = ["--appendonly", "yes", "--repl-log-retention", "3600"];
    let [server, other] = [(); 2].map(|()| started_on("ours", &options, &files));
    let [data, backup, copy] = ["", "backup", "copy"].map(|name| at(&server, name));
    tool(&["backup", &data, &backup]);
    run(&server, "RPUSH list kept");
    rewrite(&server);
    run(&server, "RPUSH list later");
    let moment = position(&server);
    run(&server, "FLUSHALL");
    let refusal = failing_tool(&["restore", "--to", &moment, "--from", &backup, &at(&other, ""), &copy]);
    assert_says(&refusal, &["of another node"]);
    tool(&["restore", "--to", &moment, "--from", &backup, &data, &copy]);
    assert_eq!(run(&started_on("ours", &options, &files_in(copy.as_ref())), "LRANGE list 0 -1"), "moved kept later");
}

#[test]
fn the_refusal_of_a_time_names_the_position_before_a_flush() {
    let server = start_program("ours", &["--aof-timestamp-enabled", "no"]);
    let [data, copy] = ["", "copy"].map(|name| at(&server, name));
    run(&server, "SET key early\nFLUSHDB\nSET key late\nFLUSHALL\nSET key after\nWAITAOF 1 0 0");
    let refusal = failing_tool(&["restore", "--to", "now", &data, &copy]);
    assert_says(&refusal, &["just before FLUSHALL or FLUSHDB"]);
    tool(&["restore", "--to", refusal.split_whitespace().last().unwrap(), &data, &copy]);
    assert_eq!(run(&started_on("ours", &[], &files_in(copy.as_ref())), "GET key"), "late");
}

#[test]
fn the_data_before_the_last_flush_is_restored_without_a_time() {
    for engine in ["none", "fjall"] {
        let options = ["--aof-timestamp-enabled", "no", "--repl-log-retention", "3600", "--storage-engine", engine];
        let server = start_program("ours", &options);
        let [data, backup, last, first, continued] =
            ["", "backup", "last", "first", "continued"].map(|name| at(&server, name));
        let value_in = |copy: &str| run(&started_on("ours", &options, &files_in(copy.as_ref())), "GET key");
        // A new engine's first checkpoint waits for no grace, so it must not come after the flushes.
        rewrite(&server);
        run(&server, "SET key early\nWAITAOF 1 0 0");
        tool(&["backup", &data, &backup]);
        assert_says(&failing_tool(&["restore", "--to", "before-flush", &data, &last]), &["no FLUSHALL or FLUSHDB"]);

        run(&server, "FLUSHDB\nSET key late\nMULTI\nSET key torn\nFLUSHALL\nEXEC\nSET key after\nWAITAOF 1 0 0");
        let output = tool(&["restore", "--to", "before-flush", &data, &last]);
        assert_eq!(value_in(&last), "late");
        let earlier: Vec<_> = output.split_whitespace().filter(|word| word.starts_with('@')).collect();
        assert_eq!(earlier.len(), 1, "{output}");
        tool(&["restore", "--to", earlier[0], &data, &first]);
        assert_eq!(value_in(&first), "early");

        rewrite(&server);
        tool(&["restore", "--to", "before-flush", "--from", &backup, &data, &continued]);
        assert_eq!(value_in(&continued), "late");
    }
}
