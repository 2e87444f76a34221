//! A full disk, and a damaged one.

use crate::kit::{assert_filled, checkpoint, engine, fill, for_each, restart, start_engine, value_of};
use simurgh_tests::kit::{ask, assert_has, connect, wait_for_info};
use simurgh_tests::server::{Program, Server};
use std::path::{Path, PathBuf};

#[test]
fn a_failed_checkpoint_loses_nothing() {
    let options = ["--storage-engine", &engine(), "--appendonly", "no", "--maxmemory", "24mb"];
    // fjall sizes its journal when it starts, so the limit comes later.
    let mut server = Server::start_on_full_disk(&Program::Ours, &options, 1 << 40).unwrap();
    server.limit_files(1 << 20).unwrap();
    let mut client = connect(&server);
    let replies = for_each(&mut client, 40_000, |number| format!("SET key:{number} {}", value_of(number, 1000)));
    assert_has(replies.last().unwrap(), "MISCONF Errors writing a checkpoint");
    wait_for_info(&mut client, "engine_last_checkpoint_status", "err");
    let written = replies.iter().take_while(|reply| *reply == "OK").count();
    assert_filled(&mut client, written, 1000);
    // Each write arrives right behind the cut of a retry.
    for _ in 0..3 {
        ask(&mut client, "BGREWRITEAOF");
        assert_has(&ask(&mut client, "SET another 1"), "MISCONF Errors writing a checkpoint");
    }
    assert_has(&ask(&mut client, "SHUTDOWN SAVE"), "Errors trying to SHUTDOWN");
    server.make_room().unwrap();
    // Such an engine takes batches again only after a restart.
    if engine() != "rocksdb" {
        wait_for_info(&mut client, "engine_last_checkpoint_status", "ok");
        checkpoint(&mut client);
        assert_filled(&mut restart(&mut server), written, 1000);
    }
}

fn largest_file(folder: &Path) -> Option<(u64, PathBuf)> {
    let entries = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let has_values = |path: &Path| std::fs::read(path).unwrap().windows(64).any(|bytes| bytes == [b'x'; 64]);
    let size = |path: PathBuf| has_values(&path).then(|| (path.metadata().unwrap().len(), path));
    entries.filter_map(|path| if path.is_dir() { largest_file(&path) } else { size(path) }).max()
}

#[test]
fn a_damaged_record_is_an_error_and_never_an_absent_key() {
    let (mut server, mut client) = start_engine(&[]);
    fill(&mut client, 3000, 1000);
    checkpoint(&mut client);
    server.kill();
    let (_, path) = largest_file(&server.aof_folder().join("engine")).unwrap();
    let mut bytes = std::fs::read(&path).unwrap();
    let middle = bytes.len() / 2;
    let place = middle + bytes[middle..].windows(64).position(|bytes| bytes == [b'x'; 64]).unwrap();
    bytes[place + 32] = b'y';
    std::fs::write(&path, bytes).unwrap();
    client = restart(&mut server);
    let replies = for_each(&mut client, 3000, |number| format!("GET key:{number}"));
    let wrong: Vec<usize> = (0..3000).filter(|number| replies[*number] != value_of(*number, 1000)).collect();
    assert!(!wrong.is_empty());
    wrong.iter().for_each(|number| assert_has(&replies[*number], "IOERR cannot read a key from the disk"));
    for command in [format!("SET key:{} new", wrong[0]), "KEYS *".to_owned()] {
        assert_has(&ask(&mut client, &command), "IOERR");
    }
    assert!(ask(&mut client, "SAVE").starts_with("ERR"));
    assert_eq!(ask(&mut client, "DBSIZE"), "3000");
}
