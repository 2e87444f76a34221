//! Open files, `hz`, and memory that goes back to the system.

use super::site::Site;
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, assert_has, info_number, read, wait_until};

fn the_limit_of_open_files_is_raised(program: &str) {
    let mut site = Site::new(program);
    site.wrap(&["prlimit", "--nofile=100:"]);
    assert_eq!(info_number(&mut site.start("--maxclients 150"), "maxclients"), 150);
    let mut clients: Vec<TestClient> = (0..140).map(|_| TestClient::connect(site.address).unwrap()).collect();
    assert!(clients.iter_mut().all(|client| ask(client, "PING") == "PONG"));
}
test_ours_and!(["redis-8.2"], the_limit_of_open_files_is_raised);

#[test]
#[ignore = "needs the oracles"]
fn maxclients_is_lowered_and_a_full_server_still_saves() {
    for (name, options) in [("redis-8.2", "--appendonly yes"), ("ours", "--threads 1"), ("ours", "--threads 8")] {
        let mut site = Site::new(name);
        // In a user namespace not even root may raise the hard limit.
        site.wrap(&["unshare", "--map-root-user", "prlimit", "--nofile=160"]);
        let mut client = site.start(options);
        let most = info_number(&mut client, "maxclients");
        assert!((20..=128).contains(&most), "{most}");
        assert_has(&ask(&mut client, "CONFIG SET maxclients 10000"), &format!("clients, try with {most}"));
        let mut others: Vec<TestClient> = (1..most + 50).map(|_| TestClient::connect(site.address).unwrap()).collect();
        let (admitted, refused) = others.split_at_mut(most as usize - 1);
        assert!(admitted.iter_mut().all(|client| ask(client, "PING") == "PONG"));
        assert!(refused.iter_mut().all(|client| read(client) == "ERR max number of clients reached"));
        assert_eq!(ask(&mut client, "SAVE"), "OK");
        assert_has(&ask(&mut client, "BGREWRITEAOF"), "Background append only file rewriting");
        wait_until("the rewrite", || site.has("appendonlydir/appendonly.aof.2.base.rdb"));
    }
}

fn hz_is_capped_at_500(program: &str) {
    let mut site = Site::new(program);
    let mut client = site.start("--hz 2000000000");
    assert_eq!(info_number(&mut client, "hz"), 500);
    for (given, in_force) in [(0, 1), (1_000_000, 500)] {
        assert_eq!(ask(&mut client, &format!("CONFIG SET hz {given}")), "OK");
        assert_eq!(info_number(&mut client, "hz"), in_force);
    }
}
test_ours_and!(["redis-8.2"], hz_is_capped_at_500);

/// Read from outside: requests would make the allocator tidy up.
fn resident_megabytes(site: &Site) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", site.pid())).unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:")).unwrap();
    line.trim_end_matches("kB").trim().parse::<u64>().unwrap() / 1024
}

#[test]
#[ignore = "needs the release build"]
fn flushall_gives_memory_back_without_a_purge() {
    let mut site = Site::new("ours");
    let mut client =
        site.start("--appendonly no --save --threads 8 --enable-debug-command yes --string-compression no");
    assert_eq!(ask(&mut client, "PING"), "PONG");
    let empty = resident_megabytes(&site);
    assert_eq!(ask(&mut client, "DEBUG POPULATE 100000 key 2000"), "OK");
    assert!(resident_megabytes(&site) > empty + 150);
    assert_eq!(ask(&mut client, "FLUSHALL"), "OK");
    wait_until("the memory to go back", || resident_megabytes(&site) < empty + 50);
}

#[test]
fn a_small_address_space_is_named_when_threads_do_not_fit() {
    let mut site = Site::new("ours");
    site.wrap(&["prlimit", "--as=268435456"]);
    site.spawn("--threads 64");
    assert_eq!(site.end().code(), Some(1));
    assert_has(&site.read("output"), "address space");
}
