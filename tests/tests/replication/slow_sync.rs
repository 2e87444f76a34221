//! A replica that reads its snapshot more slowly than clients change the data.

use simurgh_tests::kit::{ask, assert_has, connect, connect_raw, info_number, start, wait_for_info, wait_until};
use simurgh_tests::server::Server;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::time::Duration;

const KEYS: usize = 300;

/// Asks for a full sync, and reads no further than the line that announces the snapshot.
fn begin_sync(primary: &Server) -> (TcpStream, String) {
    let mut socket = connect_raw(primary.address);
    let mut lines = BufReader::new(socket.try_clone().unwrap()).lines().map(Result::unwrap);
    socket.write_all(b"REPLCONF capa eof capa psync2\r\n").unwrap();
    assert_eq!(lines.next().unwrap(), "+OK");
    socket.write_all(b"PSYNC ? -1\r\n").unwrap();
    (socket, lines.find(|line| line.starts_with('$')).unwrap())
}

/// A primary that has just given up a sync.
fn outrun_primary() -> Server {
    let primary = start(&["--appendonly", "no", "--rdbcompression", "no", "--repl-diskless-sync-delay", "0"]);
    let mut client = connect(&primary);
    (0..KEYS).for_each(|key| assert_eq!(ask(&mut client, &format!("SETRANGE {key} 999999 x")), "1000000"));
    let (_stalled, announcement) = begin_sync(&primary);
    assert_has(&announcement, "$EOF:");
    let mut processed = 0;
    wait_until("the snapshot stands still", || {
        std::thread::sleep(Duration::from_millis(500));
        let now = info_number(&mut client, "current_save_keys_processed");
        std::mem::replace(&mut processed, now) == now && now > 0
    });
    (0..KEYS).for_each(|key| assert_eq!(ask(&mut client, &format!("SET {key} short")), "OK"));
    wait_until("the sync is given up", || primary.has_logged("reads the snapshot too slowly"));
    primary
}

#[test]
fn its_next_sync_goes_through_a_file() {
    let (_socket, announcement) = begin_sync(&outrun_primary());
    assert!(announcement[1..].parse::<u64>().is_ok(), "{announcement}");
}

#[test]
fn a_primary_that_cannot_write_that_file_goes_on_without_it() {
    let primary = outrun_primary();
    let id: u64 = ask(&mut connect(&primary), "CLIENT ID").parse().unwrap();
    (id..id + 100)
        .for_each(|id| std::fs::create_dir(primary.folder().join(format!("temp-full-sync-{id}.rdb"))).unwrap());
    let replica = start(&["--replicaof", "127.0.0.1", &primary.address.port().to_string()]);
    wait_for_info(&mut connect(&replica), "master_link_status", "up");
    assert_eq!(info_number(&mut connect(&primary), "sync_full"), 3);
}
