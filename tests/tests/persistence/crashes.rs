//! Crashes of the real binary. The recovered data must be a prefix of the writes that includes everything acknowledged
//! or read.

use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{connect, start};
use simurgh_tests::resp::RespValue;
use simurgh_tests::server::Server;
use std::net::SocketAddr;
use std::thread::{JoinHandle, sleep};
use std::time::{Duration, Instant};

fn start_in_mode(mode: &str, further: &[&str]) -> Server {
    let options = [&["--appendonly", "yes", "--appendfsync", mode], further].concat();
    start(&options)
}

fn number(client: &mut TestClient, words: &[&str]) -> Option<u64> {
    match client.ask(words).ok()? {
        RespValue::Integer(number) => u64::try_from(number).ok(),
        RespValue::Bulk(text) => String::from_utf8(text).ok()?.parse().ok(),
        RespValue::Nil => Some(0),
        _ => None,
    }
}

/// Repeats a request until the server is gone, and collects the replies with their times. Returns after the first
/// reply, so the caller may end the server at any moment.
fn keep_asking(address: SocketAddr, words: [&'static str; 2]) -> JoinHandle<Vec<(Instant, u64)>> {
    let mut client = TestClient::connect(address).expect("it listens");
    let first = number(&mut client, &words).expect("a number");
    std::thread::spawn(move || {
        let numbers = std::iter::once(first).chain(std::iter::from_fn(|| number(&mut client, &words)));
        numbers.map(|number| (Instant::now(), number)).collect()
    })
}

fn last(answers: JoinHandle<Vec<(Instant, u64)>>) -> u64 {
    answers.join().expect("it asked").last().map_or(0, |(_, number)| *number)
}

fn value(server: &Server, key: &str) -> u64 {
    number(&mut connect(server), &["GET", key]).expect("a number")
}

fn assert_that_named_files_are_there(server: &Server) {
    let folder = server.folder().join("appendonlydir");
    let manifest = std::fs::read_to_string(folder.join("appendonly.aof.manifest")).expect("it is there");
    for line in manifest.lines().filter(|line| !line.contains(" type h")) {
        let name = line.split(' ').nth(1).expect("a name");
        assert!(folder.join(name).exists(), "{name} is named and gone: {manifest}");
    }
}

/// Starts that are killed on their way, in the midst of rewrites that were killed, too.
#[test]
fn kills_during_recovery_lose_no_write_and_no_file() {
    let growth = ["--auto-aof-rewrite-min-size", "4kb", "--auto-aof-rewrite-percentage", "20"];
    let mut server = start_in_mode("write", &growth);
    let mut expected = 0;
    for round in 0..6u64 {
        let answers = keep_asking(server.address, ["INCR", "n"]);
        sleep(Duration::from_millis(150 + round * 31));
        server.kill();
        expected = last(answers).max(expected);
        assert_that_named_files_are_there(&server);
        for start in 0..4 {
            server.spawn().expect("it starts");
            sleep(Duration::from_millis(start * 7 + round * 3));
            server.kill();
            assert_that_named_files_are_there(&server);
        }
        server.launch().expect("it starts");
        let found = value(&server, "n");
        // One more may have been done whose answer was lost.
        assert!(found == expected || found == expected + 1, "{expected} acknowledged, {found} there");
        expected = found;
    }
}

/// Two keys that one client changes in turn: what is left is a prefix, and at most two seconds of it are gone.
#[test]
fn everysec_recovers_a_recent_prefix_of_the_writes() {
    let mut server = start_in_mode("everysec", &[]);
    let address = server.address;
    let writer = std::thread::spawn(move || {
        let mut client = TestClient::connect(address).expect("it listens");
        let mut done = Vec::new();
        while number(&mut client, &["INCR", "one"]).is_some() && number(&mut client, &["INCR", "other"]).is_some() {
            done.push(Instant::now());
        }
        done
    });
    sleep(Duration::from_millis(2500));
    let killed = Instant::now();
    server.kill();
    let done = writer.join().expect("it wrote");
    server.launch().expect("it starts");
    let (one, other) = (value(&server, "one"), value(&server, "other"));
    assert!(one == other || one == other + 1, "{one} and {other}: no prefix");
    let old = done.iter().filter(|at| killed.duration_since(**at) > Duration::from_secs(2)).count() as u64;
    assert!(other >= old, "{old} are older than two seconds, {other} are there");
}

/// This holds even if the writer never got its reply.
#[test]
fn a_value_that_was_read_survives_a_kill() {
    for mode in ["always", "write"] {
        let mut server = start_in_mode(mode, &[]);
        for _ in 0..3 {
            let writers = [keep_asking(server.address, ["INCR", "n"]), keep_asking(server.address, ["INCR", "n"])];
            let reader = keep_asking(server.address, ["GET", "n"]);
            sleep(Duration::from_millis(200));
            server.kill();
            let seen = last(reader).max(writers.map(last).into_iter().max().unwrap_or(0));
            server.launch().expect("it starts");
            assert!(
                seen > 0 && value(&server, "n") >= seen,
                "{mode}: {seen} was seen, {} is there",
                value(&server, "n")
            );
        }
    }
}

/// SIGTERM while clients write, in the mode that promises least: what was acknowledged is there.
#[test]
fn a_shutdown_under_load_loses_nothing() {
    let mut server = start_in_mode("no", &[]);
    for _ in 0..3 {
        let clients: Vec<_> = (0..4).map(|_| keep_asking(server.address, ["INCR", "n"])).collect();
        sleep(Duration::from_millis(200));
        server.terminate().expect("it ends");
        let most = clients.into_iter().map(last).max().unwrap_or(0);
        server.launch().expect("it starts");
        assert!(most > 0 && value(&server, "n") >= most, "{most} acknowledged, {} there", value(&server, "n"));
    }
}
