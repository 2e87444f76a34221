//! A huge value loads in little more memory than it has.

use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, ask_ok, connect, peak_megabytes, start, wait_for_info};
use simurgh_tests::resp::RespValue;
use simurgh_tests::server::Server;

/// Buffers and the allocator's spare pages take up to 64 MB more at any size, so a smaller value cannot be told from two copies.
const MEGABYTES: u64 = 160;
/// Without save points no snapshot follows the full sync. That would copy a string once.
const OPTIONS: [&str; 10] =
    ["--appendonly", "no", "--save", "", "--rdbcompression", "no", "--threads", "2", "--repl-diskless-sync-delay", "0"];

/// A request that makes a value of [`MEGABYTES`], one that changes it, and one that reads the change.
const VALUES: [[&str; 3]; 3] = [
    ["SETRANGE k 167772000 x", "SETRANGE k 40000000 y", "GETRANGE k 40000000 40000000"],
    ["BF.RESERVE k 0.01 120000000", "BF.ADD k item", "BF.EXISTS k item"],
    ["CMS.INITBYDIM k 10000000 4", "CMS.INCRBY k item 7", "CMS.QUERY k item"],
];

fn empty_server() -> (Server, TestClient, u64) {
    let server = start(&OPTIONS);
    let mut client = connect(&server);
    let empty = peak_megabytes(&mut client);
    (server, client, empty)
}

#[track_caller]
fn assert_loaded_in_place(client: &mut TestClient, empty: u64, what: &str) {
    let peak = peak_megabytes(client);
    assert!(peak < empty + MEGABYTES * 7 / 4, "{what}: {peak} MB, of which {empty} MB without data");
}

#[test]
#[ignore = "needs the release build"]
fn a_start_and_a_full_sync_need_little_more_than_the_value() {
    for [make, change, look] in VALUES {
        let (mut server, mut client, empty) = empty_server();
        [make, change, "SAVE"].iter().for_each(|request| _ = ask_ok(&mut client, *request));
        let expected = ask(&mut client, look);
        server.kill();
        server.launch().unwrap();
        let mut client = connect(&server);
        assert_eq!(ask(&mut client, look), expected);
        assert_loaded_in_place(&mut client, empty, make);

        let (_replica, mut of_replica, empty) = empty_server();
        ask_ok(&mut of_replica, &format!("REPLICAOF 127.0.0.1 {}", server.address.port()));
        wait_for_info(&mut of_replica, "master_link_status", "up");
        assert_eq!(ask(&mut of_replica, look), expected);
        assert_loaded_in_place(&mut of_replica, empty, make);
    }
}

#[test]
#[ignore = "needs the release build"]
fn a_restore_needs_the_value_its_request_and_the_group_of_the_log() {
    const RESTORED_MEGABYTES: u64 = 64;
    let (_source, mut of_source, _) = empty_server();
    ask_ok(&mut of_source, "SETRANGE k 67108000 x");
    let RespValue::Bulk(payload) = of_source.ask(&["DUMP", "k"]).unwrap() else { panic!("a payload") };
    let mut server = start(&["--appendonly", "yes", "--auto-aof-rewrite-percentage", "0", "--threads", "2"]);
    let mut client = connect(&server);
    let empty = peak_megabytes(&mut client);
    ask_ok(&mut client, &[b"RESTORE".as_slice(), b"k", b"0", &payload]);
    assert!(peak_megabytes(&mut client) < empty + RESTORED_MEGABYTES * 15 / 4);
    ask_ok(&mut client, &[b"RESTORE".as_slice(), b"expiring", b"900000", &payload]);
    let look =
        |client: &mut TestClient| ["STRLEN k", "STRLEN expiring", "PEXPIRETIME expiring"].map(|it| ask(client, it));
    let expected = look(&mut client);
    server.kill();
    server.launch().unwrap();
    assert_eq!(look(&mut connect(&server)), expected);
}
