//! Damaged values and files, oversized requests and HTTP get an answer or an end, and the server goes on.

use super::ok;
use crate::service::site::Site;
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, ask_ok};
use simurgh_tests::random::{SEED, TestRandom};
use simurgh_tests::resp::RespValue;
use simurgh_tests::server::our_tool;

/// Copies of `bytes`, each with one byte changed.
fn damaged(bytes: Vec<u8>) -> impl Iterator<Item = Vec<u8>> {
    let mut random = TestRandom::new(SEED);
    std::iter::repeat(bytes).map(move |mut copy| {
        let at = random.below(copy.len() as u64) as usize;
        copy[at] ^= 1 + random.below(255) as u8;
        copy
    })
}

fn bulk(client: &mut TestClient, request: &[&str]) -> Vec<u8> {
    let RespValue::Bulk(bytes) = client.ask(request).unwrap() else { panic!("{request:?} has no bulk reply") };
    bytes
}

#[test]
fn c9_a_damaged_payload_is_refused_or_readable() {
    let mut site = Site::new("ours");
    let mut client = site.start("--enable-debug-command yes");
    ok(&mut client, "DEBUG SET-SKIP-CHECKSUM-VALIDATION 1");
    for create in ["RPUSH k a 1 bb", "SADD k 1 2 300", "HSET k a 1 b 2", "ZADD k 1 a 2 b", "XADD k 1-1 a 1"] {
        ask_ok(&mut client, create);
        let mut refused = 0;
        for payload in damaged(bulk(&mut client, &["DUMP", "k"])).take(200) {
            refused += usize::from(ask(&mut client, &[b"RESTORE", &b"k"[..], b"0", &payload, b"REPLACE"]) != "OK");
            ask_ok(&mut client, "DEBUG DIGEST-VALUE k");
        }
        assert!((1..200).contains(&refused), "{create}: {refused}");
        ask(&mut client, "DEL k");
    }
}

#[test]
fn c10_a_hyperloglog_whose_runs_pass_the_last_register_is_refused() {
    let mut site = Site::new("ours");
    let mut client = site.start("");
    ask(&mut client, "PFADD good a b c d e");
    let good = bulk(&mut client, &["GET", "good"]);
    // Each pair of bytes skips 16384 registers, so these sums pass 2^14, 2^31 and 2^32.
    for runs in [1, 1 << 17, 1 << 18] {
        let value = [&good[..16], &[0x7f, 0xff].repeat(runs), &good[16..]].concat();
        ask_ok(&mut client, &[b"SET", &b"bad"[..], &value]);
        for request in ["PFCOUNT bad", "PFCOUNT good bad", "PFMERGE good bad", "PFDEBUG TODENSE bad"] {
            assert!(ask(&mut client, request).starts_with("INVALIDOBJ"), "{request} with {runs} runs");
        }
    }
    assert_eq!(ask(&mut client, "PFCOUNT good"), "5");
}

#[test]
fn c17_stream_commands_take_any_number_of_ids() {
    let mut site = Site::new("ours");
    let mut client = site.start("");
    ok(&mut client, "XGROUP CREATE s g 0 MKSTREAM");
    for count in [1, 8, 9, 100_000] {
        for head in ["XACK s g", "XDEL s", "XCLAIM s g c 0", "XDELEX s IDS #", "XACKDEL s g IDS #"] {
            let head = head.split(' ').map(|word| word.replace('#', &count.to_string()));
            ask_ok(&mut client, &head.chain((0..count).map(|id| format!("1-{id}"))).collect::<Vec<_>>());
        }
    }
}

#[test]
fn c18_the_checkers_report_damaged_files_and_overlong_paths() {
    let mut site = Site::new("ours");
    let mut client = site.start("");
    ask(&mut client, "HSET k a 1 b 2");
    ok(&mut client, "SAVE");
    site.stop();
    for (tool, name) in [("check-rdb", "dump.rdb"), ("check-aof", "appendonlydir/appendonly.aof.1.incr.aof")] {
        let passes = |path: &str| {
            let (is_sound, output) = our_tool(&[tool, path]);
            assert!(!output.is_empty() && !output.contains("panicked"), "{output}");
            is_sound
        };
        let path = site.folder.join(name).display().to_string();
        assert!(passes(&path) && !passes(&format!("{path}{}", "x".repeat(10_000))));
        let copies = damaged(std::fs::read(&path).unwrap()).take(30).inspect(|bytes| site.write(name, bytes));
        assert!(copies.filter(|_| !passes(&path)).count() >= 15, "{tool}");
    }
}

#[test]
fn c25_the_body_of_an_http_request_does_not_run() {
    let mut site = Site::new("ours");
    let mut client = site.start("");
    for head in ["POST / HTTP/1.1", "PUT / HTTP/1.1\r\nHost: localhost"] {
        let mut browser = TestClient::connect(site.address).unwrap();
        browser.send(format!("{head}\r\n\r\nSET a 1\r\n").as_bytes()).unwrap();
        while browser.read().unwrap().is_some() {}
    }
    assert_eq!(ask(&mut client, "DBSIZE"), "0");
}
