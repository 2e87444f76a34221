//! Moving data into an engine and out of it, and the folders that a start refuses.

use super::kit::{assert_filled, checkpoint, cool, engine, fill, restart, start_engine, write_every_type};
use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, failing_tool, info_number, start, start_program, tool};
use simurgh_tests::kit::{wait_for_info, wait_until};
use simurgh_tests::server::Server;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Kills the server, and starts it with one more option.
fn switch(server: &mut Server, option: &str, value: &str) -> anyhow::Result<()> {
    server.kill();
    server.options.extend([option.to_owned(), value.to_owned()]);
    server.launch()
}

fn files_in(folder: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let paths = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    paths.filter_map(|path| std::fs::read(&path).ok().map(|bytes| (path, bytes))).collect()
}

/// Also puts back the files that a checkpoint has replaced, as a crash can leave them. Their writes must not count twice.
fn lose_manifest(server: &Server, replaced: &[(PathBuf, Vec<u8>)]) {
    for (path, bytes) in replaced.iter().filter(|(path, _)| !path.exists()) {
        std::fs::write(path, bytes).unwrap();
    }
    std::fs::remove_file(server.aof_folder().join("appendonly.aof.manifest")).unwrap();
}

#[test]
#[ignore = "needs the release build"]
fn a_folder_moves_in_and_convert_leads_back() {
    for append_only in ["yes", "no"] {
        let mut server = start(&["--enable-debug-command", "yes", "--appendonly", append_only]);
        let mut client = connect(&server);
        write_every_type(&mut client);
        fill(&mut client, 30_000, 1000);
        ask_ok(&mut client, "SAVE");
        let digest = ask_ok(&mut client, "DEBUG DIGEST");
        server.options.extend(["--maxmemory", "24mb"].map(str::to_owned));
        switch(&mut server, "--storage-engine", &engine()).unwrap();
        client = connect(&server);
        wait_for_info(&mut client, "loading", "0");
        assert!(info_number(&mut client, "engine_resident_keys") < 10_000);
        checkpoint(&mut client);
        assert!(!server.folder().join("dump.rdb").exists(), "Redis would start on it");
        std::fs::remove_file(server.folder().join("dump.rdb.before-engine")).unwrap();
        client = restart(&mut server);
        assert_eq!([ask(&mut client, "DEBUG DIGEST"), ask(&mut client, "FCALL seven 0")], [&digest, "7"]);

        let (folder, file) =
            (server.folder().display().to_string(), server.folder().join("out.rdb").display().to_string());
        let refusal = failing_tool(&["convert", &folder, &file]);
        assert!(refusal.contains("in use") && !refusal.contains("out.rdb"), "{refusal}");
        assert!(switch(&mut server, "--storage-engine", "none").is_err());
        assert_has(&server.log(), &format!("Set `storage-engine {}`", engine()));
        assert_has(&tool(&["check-aof", &folder]), "all good");
        assert_has(&tool(&["convert", &folder, &file]), "30009 keys");
        let plain = start(&["--enable-debug-command", "yes"]);
        std::fs::copy(&file, plain.folder().join("dump.rdb")).unwrap();
        let mut client = connect(&plain);
        ask_ok(&mut client, "DEBUG RELOAD NOSAVE");
        assert_eq!([ask(&mut client, "DEBUG DIGEST"), ask(&mut client, "FCALL seven 0")], [&digest, "7"]);
    }
}

#[test]
#[ignore = "needs the oracles"]
fn redis_loads_a_snapshot_of_cold_and_changed_keys() {
    let (server, mut client) = start_engine(&[]);
    write_every_type(&mut client);
    fill(&mut client, 1000, 100);
    cool(&mut client);
    for command in ["DEL text", "RPUSH list d", "RENAME wide renamed", "SAVE"] {
        ask_ok(&mut client, command);
    }
    let redis = start_program("redis-8.2", &["--enable-debug-command", "yes"]);
    std::fs::copy(server.folder().join("dump.rdb"), redis.folder().join("dump.rdb")).unwrap();
    let mut theirs = connect(&redis);
    ask_ok(&mut theirs, "DEBUG RELOAD NOSAVE");
    assert_filled(&mut theirs, 1000, 100);
    for command in
        ["DBSIZE", "EXISTS text", "LRANGE list 0 -1", "HLEN renamed", "STRLEN large", "XPENDING events readers"]
    {
        assert_eq!(ask(&mut theirs, command), ask(&mut client, command), "{command}");
    }
}

#[test]
fn a_start_refuses_a_folder_that_does_not_fit() {
    let (mut server, mut client) = start_engine(&[]);
    for command in ["SET key 1", "SELECT 9", "SET far 1"] {
        ask_ok(&mut client, command);
    }
    checkpoint(&mut client);
    let other = if engine() == "fjall" { "none" } else { "fjall" };
    let own = server.options.clone();
    for (option, value, message) in [
        ("--storage-engine", other, "is in the storage engine"),
        ("--cluster-enabled", "yes", "without cluster-enabled"),
        ("--databases", "9", "uses database 9. Set `databases` to 10 or more"),
    ] {
        assert!(switch(&mut server, option, value).is_err());
        assert_has(&server.log(), message);
        server.options.clone_from(&own);
    }
    assert_eq!(ask(&mut restart(&mut server), "GET key"), "1");
    server.kill();
    std::fs::remove_dir_all(server.aof_folder().join("engine")).unwrap();
    assert!(server.launch().is_err());
    assert_has(&server.log(), "does not hold the checkpoint");
}

#[test]
fn a_lost_manifest_is_rebuilt_from_the_engine() {
    let (mut server, mut client) = start_engine(&[]);
    let folder = server.aof_folder();
    checkpoint(&mut client);
    ask_ok(&mut client, "INCR counter");
    let replaced = files_in(&folder);
    checkpoint(&mut client);
    ask_ok(&mut client, "INCR counter");
    server.kill();
    lose_manifest(&server, &replaced);
    assert!(server.launch().is_err());
    assert_has(&server.log(), "rebuild-manifest");
    assert_has(&tool(&["rebuild-manifest", &folder.display().to_string()]), "To start a server");
    client = restart(&mut server);
    assert_eq!(ask(&mut client, "INCR counter"), "3");
    checkpoint(&mut client);
    assert_eq!(ask(&mut restart(&mut server), "GET counter"), "3");
}

#[test]
fn a_rebuilt_manifest_has_the_log_that_began_after_a_checkpoint_without_one() {
    for earlier_modes in [&["no"][..], &["yes", "no"]] {
        let (mut server, mut client) = start_engine(&["--appendonly", earlier_modes[0], "--save", "3600 1"]);
        let mut replaced = Vec::new();
        for next_mode in earlier_modes[1..].iter().chain(&["yes"]) {
            ask_ok(&mut client, "INCR counter");
            replaced = files_in(&server.aof_folder());
            assert!(server.terminate().unwrap().success());
            server.options.extend(["--appendonly", next_mode].map(str::to_owned));
            client = restart(&mut server);
        }
        let count = ask_ok(&mut client, "INCR counter");
        server.kill();
        lose_manifest(&server, &replaced);
        tool(&["rebuild-manifest", &server.aof_folder().display().to_string()]);
        assert_eq!(ask(&mut restart(&mut server), "GET counter"), count, "after {earlier_modes:?}");
    }
}

#[test]
fn a_start_is_refused_if_the_manifest_of_the_first_checkpoint_is_lost() {
    let (mut server, _) = start_engine(&["--appendonly", "no"]);
    wait_until("the first checkpoint", || server.aof_folder().join("appendonly.aof.manifest").exists());
    server.options.extend(["--appendonly", "yes"].map(str::to_owned));
    ask_ok(&mut restart(&mut server), "INCR counter");
    server.kill();
    lose_manifest(&server, &[]);
    for append_only in ["no", "yes"] {
        assert!(switch(&mut server, "--appendonly", append_only).is_err());
    }
    assert_has(&server.log(), "rebuild-manifest");
    tool(&["rebuild-manifest", &server.aof_folder().display().to_string()]);
    assert_eq!(ask(&mut restart(&mut server), "GET counter"), "1");
}

#[test]
fn a_rebuilt_manifest_has_no_hole_after_a_crash_while_the_log_is_turned_on() {
    let (mut server, mut client) = start_engine(&[]);
    checkpoint(&mut client);
    for command in ["RPUSH list a", "CONFIG SET appendonly no", "RPUSH list b"] {
        ask_ok(&mut client, command);
    }
    // The batch takes a while, so an increment that got its name too early would be found before its checkpoint is stored.
    fill(&mut client, 400, 50_000);
    let folder = server.aof_folder();
    let newest_increment = || {
        let names = std::fs::read_dir(&folder).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
        names.filter(|name| name.starts_with("appendonly") && name.ends_with(".incr.aof")).max()
    };
    let (before, deadline) = (newest_increment(), Instant::now() + Duration::from_secs(60));
    for command in ["CONFIG SET appendonly yes", "RPUSH list c"] {
        ask_ok(&mut client, command);
    }
    while newest_increment() <= before {
        assert!(Instant::now() < deadline, "the log does not begin");
    }
    server.kill();
    tool(&["rebuild-manifest", &folder.display().to_string()]);
    let list = ask(&mut restart(&mut server), "LRANGE list 0 -1");
    assert!(["a b", "a b c"].contains(&list.as_str()), "{list}");
}

#[test]
fn without_the_log_a_stop_and_a_flush_make_checkpoints() {
    let (mut server, mut client) = start_engine(&["--appendonly", "no", "--save", "3600 1"]);
    fill(&mut client, 1000, 100);
    assert!(server.terminate().unwrap().success());
    client = restart(&mut server);
    assert_filled(&mut client, 1000, 100);
    ask_ok(&mut client, "FLUSHALL");
    client = restart(&mut server);
    assert_eq!(ask(&mut client, "DBSIZE"), "0");
    wait_until("a checkpoint", || info_number(&mut client, "engine_data_bytes") == 0);
    assert!(!server.folder().join("dump.rdb").exists());
}
