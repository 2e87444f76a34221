//! `simurgh backup` and `simurgh restore` of a server with an engine.

use super::kit::{assert_filled, checkpoint, engine, fill, start_engine, write_every_type};
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, failing_tool, info, tool, wait_for_info, wait_until};
use simurgh_tests::server::{Program, Server};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};

/// Runs the tool on the server's folder, and starts another server on the copy.
fn start_on_copy(server: &Server, command: &[&str]) -> (Server, TestClient) {
    let (mut copy, _) = start_engine(&[]);
    copy.kill();
    std::fs::remove_dir_all(copy.aof_folder()).unwrap();
    let folders = [server.aof_folder(), copy.aof_folder()].map(|path| path.display().to_string());
    let printed = tool(&[command, &[&folders[0], &folders[1]]].concat());
    assert_has(&printed, &format!("--storage-engine {}", engine()));
    copy.launch().unwrap();
    let mut client = connect(&copy);
    wait_for_info(&mut client, "loading", "0");
    (copy, client)
}

#[test]
fn a_backup_has_the_checkpoint_and_the_writes_behind_it() {
    let (mut server, mut client) = start_engine(&[]);
    write_every_type(&mut client);
    fill(&mut client, 5000, 1000);
    checkpoint(&mut client);
    ask_ok(&mut client, "RPUSH list tail");
    let digest = ask_ok(&mut client, "DEBUG DIGEST");
    for is_running in [true, false] {
        if !is_running {
            server.kill();
        }
        let (_copy, mut copied) = start_on_copy(&server, &["backup"]);
        assert_eq!([ask(&mut copied, "DEBUG DIGEST"), ask(&mut copied, "FCALL seven 0")], [&digest, "7"]);
    }
}

#[test]
#[ignore = "needs the release build"]
fn an_interrupted_backup_never_starts_with_a_part_of_the_keys() {
    let (server, mut client) = start_engine(&[]);
    fill(&mut client, 50_000, 1000);
    checkpoint(&mut client);
    let (mut copy, _) = start_engine(&[]);
    copy.kill();
    let target = copy.aof_folder();
    std::fs::remove_dir_all(&target).unwrap();
    let mut backup = Command::new(Program::Ours.path().unwrap());
    let mut backup = backup.arg("backup").arg(server.aof_folder()).arg(&target).stdout(Stdio::null()).spawn().unwrap();
    // The increments are copied after the first records, and before all others.
    wait_until("an increment in the copy", || {
        let mut files = std::fs::read_dir(&target).into_iter().flatten().flatten();
        files.any(|file| file.file_name().to_string_lossy().ends_with(".incr.aof"))
    });
    backup.kill().unwrap();
    backup.wait().unwrap();
    if copy.launch().is_ok() {
        let mut copied = connect(&copy);
        wait_for_info(&mut copied, "loading", "0");
        if ask(&mut copied, "DBSIZE") != "0" {
            assert_filled(&mut copied, 50_000, 1000);
        }
    }
    // The server is free for the next backup.
    let (_copy, mut copied) = start_on_copy(&server, &["backup"]);
    assert_filled(&mut copied, 50_000, 1000);
}

#[test]
fn a_backup_shows_one_moment_while_checkpoints_go_on() {
    let (server, mut client) = start_engine(&[]);
    fill(&mut client, 5000, 1000);
    checkpoint(&mut client);
    let (acknowledged, has_ended) = (AtomicU64::new(0), AtomicBool::new(false));
    let (before, copied) = std::thread::scope(|scope| {
        scope.spawn(|| {
            for count in (1..).take_while(|_| !has_ended.load(SeqCst)) {
                ask_ok(&mut client, &["EVAL", "redis.call('INCR', 'a') redis.call('RPUSH', 'b', 1)", "0"]);
                acknowledged.store(count, SeqCst);
                if count % 200 == 0 {
                    checkpoint(&mut client);
                }
                std::thread::sleep(std::time::Duration::from_millis(1));
            }
        });
        let copying = scope.spawn(|| (acknowledged.load(SeqCst), start_on_copy(&server, &["backup"])));
        let outcome = copying.join();
        has_ended.store(true, SeqCst);
        outcome.unwrap()
    });
    let (_copy, mut copied) = copied;
    let count = ask(&mut copied, "INCRBY a 0");
    assert_eq!(ask(&mut copied, "LLEN b"), count);
    assert!(count.parse::<u64>().unwrap() >= before);
    assert_filled(&mut copied, 5000, 1000);
}

#[test]
fn restore_goes_back_as_far_as_the_last_checkpoint() {
    let (server, mut client) = start_engine(&["--aof-timestamp-enabled", "yes"]);
    fill(&mut client, 1000, 100);
    checkpoint(&mut client);
    ask_ok(&mut client, "SET kept 1");
    let position = format!("@{}", info(&mut client, "aof_position"));
    ask_ok(&mut client, "DEL key:1");
    let (_copy, mut copied) = start_on_copy(&server, &["restore", "--to", &position]);
    assert_filled(&mut copied, 1000, 100);
    assert_eq!(ask(&mut copied, "GET kept"), "1");
    let target = server.folder().join("copy");
    let folders = [server.folder(), &target].map(|path| path.display().to_string());
    for (moment, message) in [("@1", "lies before the files begin"), ("1 hour ago", "the base was written at")] {
        assert_has(&failing_tool(&["restore", "--to", moment, &folders[0], &folders[1]]), message);
        assert!(!target.exists());
    }
}

#[test]
fn restore_undoes_a_flush() {
    for flush in ["FLUSHALL", "FLUSHDB"] {
        let (server, mut client) = start_engine(&[]);
        fill(&mut client, 100, 100);
        checkpoint(&mut client);
        let position = format!("@{}", info(&mut client, "aof_position"));
        ask_ok(&mut client, flush);
        // The checkpointer gets a few turns.
        std::thread::sleep(std::time::Duration::from_millis(300));
        let (_copy, mut copied) = start_on_copy(&server, &["restore", "--to", &position]);
        assert_filled(&mut copied, 100, 100);
    }
}
