//! Eviction by density, with one shard and with many.

use super::fixture::cache;
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, ask_ok, connect, info_number};

/// Gives the server so many bytes beyond what it uses now.
fn limit_memory(client: &mut TestClient, bytes: u64) {
    let limit = info_number(client, "used_memory") + bytes;
    ask_ok(client, &format!("CONFIG SET maxmemory {limit}"));
}

fn names(prefix: &str, count: usize) -> Vec<String> {
    (0..count).map(|number| format!("{prefix}:{number}")).collect()
}

fn count_existing(client: &mut TestClient, keys: &[String]) -> usize {
    ask(client, &format!("EXISTS {}", keys.join(" "))).parse().unwrap()
}

#[test]
fn small_keys_outlast_large_ones_that_are_used_as_often() {
    for threads in [1, 8] {
        let server = cache(&format!("--threads {threads} --maxmemory-policy allkeys-density"));
        let mut client = connect(&server);
        let small = names("small", 200);
        small.iter().for_each(|key| drop(ask_ok(&mut client, &["SET", key, "s"])));
        limit_memory(&mut client, 8 << 20);
        let page = "x".repeat(20_000);
        names("page", 1000).iter().for_each(|key| drop(ask_ok(&mut client, &["SET", key, &page])));
        assert!(info_number(&mut client, "evicted_keys") > 500);
        assert!(count_existing(&mut client, &small) >= 198, "with {threads} threads");
    }
}

#[test]
fn keys_that_were_hot_leave_once_the_cache_has_turned_over_without_them() {
    for threads in [1, 8] {
        let server = cache(&format!("--threads {threads} --maxmemory-policy allkeys-density"));
        let mut client = connect(&server);
        let page = "x".repeat(20_000);
        let hot = names("hot", 20);
        hot.iter().for_each(|key| drop(ask_ok(&mut client, &["SET", key, &page])));
        (0..3).for_each(|_| drop(ask_ok(&mut client, &format!("TOUCH {}", hot.join(" ")))));
        assert_eq!(ask(&mut client, "OBJECT FREQ hot:0"), "3");
        limit_memory(&mut client, 4 << 20);
        let pages = names("page", 4000);
        let (scan, later) = pages.split_at(400);
        scan.iter().for_each(|key| drop(ask_ok(&mut client, &["SET", key, &page])));
        assert_eq!(count_existing(&mut client, &hot), 20, "a scan spares them, with {threads} threads");
        later.iter().for_each(|key| drop(ask_ok(&mut client, &["SET", key, &page])));
        assert_eq!(count_existing(&mut client, &hot), 0, "with {threads} threads");
    }
}

#[test]
fn results_that_are_stored_once_and_read_once_are_kept_until_that_read() {
    for threads in [1, 8] {
        let server = cache(&format!("--threads {threads} --maxmemory-policy allkeys-density"));
        let mut client = connect(&server);
        limit_memory(&mut client, 8 << 20);
        let (results, value) = (names("result", 40_000), "x".repeat(950));
        let batches: Vec<&[String]> = results.chunks(100).collect();
        let mut found = Vec::new();
        // A result is read after a quarter of the cache has been stored behind it.
        for (stored, read) in batches[20..].iter().zip(&batches) {
            ask_ok(&mut client, &format!("MSET {} {value}", stored.join(&format!(" {value} "))));
            found.push(ask(&mut client, &format!("TOUCH {}", read.join(" "))).parse::<usize>().unwrap());
        }
        let last: usize = found.iter().rev().take(100).sum();
        assert!(last >= 9700, "{last} of the last 10,000 with {threads} threads");
    }
}
