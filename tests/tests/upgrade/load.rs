//! Many upgrades while clients write. Each client checks every reply, so a lost, repeated or torn write fails the test.

use super::fixture::*;
use simurgh_tests::client::TestClient;
use simurgh_tests::failing_disk;
use simurgh_tests::kit::{ask, connect, start, text, wait_until};
use simurgh_tests::server::Server;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

const PIPELINE: u64 = 8;
const FAULTS: u64 = 12;

#[derive(Default)]
pub struct WriterLedger {
    acknowledged: AtomicU64,
    connections: AtomicU64,
    longest_wait_ms: AtomicU64,
    stops: AtomicBool,
}

/// A client that counts in its own database, in two keys that one transaction changes.
pub struct CountingWriter(Arc<WriterLedger>, JoinHandle<()>);

/// Returns `None` when the connection breaks.
fn count(address: SocketAddr, database: usize, ledger: &WriterLedger) -> Option<()> {
    let mut client = TestClient::connect(address).expect("the port is never closed");
    let read = |client: &mut TestClient| Some(text(&client.read().ok()??.value));
    client.ask(&["SELECT", &database.to_string()]).ok()?;
    let mut count: u64 = text(&client.ask(&["INCRBY", "a", "0"]).ok()?).parse().unwrap();
    let acknowledged = ledger.acknowledged.swap(count, SeqCst);
    assert!(
        (acknowledged..=acknowledged + PIPELINE).contains(&count),
        "{count} after {acknowledged} were acknowledged"
    );
    ledger.connections.fetch_add(1, SeqCst);
    while !ledger.stops.load(SeqCst) {
        let began = Instant::now();
        client.send("MULTI\r\nINCR a\r\nHINCRBY b f 1\r\nEXEC\r\n".repeat(PIPELINE as usize).as_bytes()).ok()?;
        for _ in 0..PIPELINE {
            count += 1;
            for expected in ["OK", "QUEUED", "QUEUED", &format!("{count} {count}")] {
                assert_eq!(read(&mut client)?, expected);
            }
            ledger.acknowledged.store(count, SeqCst);
        }
        ledger.longest_wait_ms.fetch_max(began.elapsed().as_millis() as u64, SeqCst);
        std::thread::sleep(Duration::from_millis(1));
    }
    Some(())
}

pub fn start_writers(server: &Server) -> [CountingWriter; 3] {
    std::array::from_fn(|database| {
        let (ledger, address) = (Arc::new(WriterLedger::default()), server.address);
        CountingWriter(ledger.clone(), std::thread::spawn(move || while count(address, database, &ledger).is_none() {}))
    })
}

/// Waits until every writer has made new writes. Returns how often they have connected.
pub fn progress(writers: &[CountingWriter]) -> u64 {
    for CountingWriter(ledger, thread) in writers {
        let before = ledger.acknowledged.load(SeqCst);
        wait_until("writes", || thread.is_finished() || ledger.acknowledged.load(SeqCst) > before + 2 * PIPELINE);
        assert!(!thread.is_finished(), "a writer has failed");
    }
    writers.iter().map(|writer| writer.0.connections.load(SeqCst)).sum()
}

pub fn finish(CountingWriter(ledger, thread): CountingWriter) -> Arc<WriterLedger> {
    ledger.stops.store(true, SeqCst);
    thread.join().unwrap();
    ledger
}

/// An upgrade that fails in one of `FAULTS` ways. The last four need an append-only file.
fn fail(server: &Server, writers: &[CountingWriter], fault: u64) {
    let run = |body: &str, options| UpgradeRun::of_script(server, body, options);
    let on_failing_disk =
        format!("export LD_PRELOAD={} FAILING_DISK=$PWD/faults; {REAL}", failing_disk::shim().unwrap().display());
    let break_disk = |how| std::fs::write(server.folder().join("faults"), how).unwrap();
    let in_probation = |mut run: UpgradeRun, harm: &dyn Fn(&str)| {
        let new = run.reach("Handed over");
        progress(writers);
        harm(&new);
        run.fails("Rolled back")
    };
    break_disk("");
    match fault {
        0 => in_probation(run(REAL, ENDLESS), &|new| signal("KILL", new)),
        1 => run("exit 0", SHORT).fails("has ended"),
        2 => run("exec sleep 60", "--timeout 0.2").fails("has not answered"),
        3 => run("echo nonsense >&0; exec sleep 60", SHORT).fails("no message of an upgrade"),
        4 => run(&format!("ulimit -n 20; {REAL}"), SHORT).fails("The old binary"),
        5 => {
            let mut run = run(REAL, ENDLESS);
            signal("KILL", &run.reach("Copying"));
            run.fails("The old binary")
        }
        6 => in_probation(run(REAL, "--probation 600"), &|new| signal("STOP", new)),
        7 => in_probation(run(&format!("ulimit -c 0; {REAL}"), ENDLESS), &|new| signal("ABRT", new)),
        // Its first write to a file kills it, which is during the pause.
        8 => run(&format!("ulimit -c 0; ulimit -f 0; {REAL} >/dev/null 2>&1"), SHORT).fails("Rolled back"),
        9 => {
            break_disk("open 13");
            run(&on_failing_disk, SHORT).fails("Rolled back")
        }
        10 => in_probation(run(&on_failing_disk, ENDLESS), &|_| break_disk("sync 5")),
        _ => in_probation(run(REAL, ENDLESS), &|new| {
            let files = std::fs::read_dir(server.aof_folder()).unwrap().map(|entry| entry.unwrap().path());
            files
                .filter(|path| path.extension().unwrap() != "manifest")
                .for_each(|path| std::fs::write(path, "?").unwrap());
            signal("KILL", new);
        }),
    };
}

fn setting(name: &str) -> Option<u64> {
    std::env::var(name).ok().map(|text| text.parse().expect("a number"))
}

/// Each of `faults` once, after one good upgrade. With `UPGRADES`, that many, of which every fifth fails.
fn run_under_load(options: &[&str], faults: u64) -> Server {
    let server = start(&[options, &["--enable-debug-command", "yes"]].concat());
    assert_eq!(ask(&mut connect(&server), "DEBUG POPULATE 2000"), "OK");
    let writers = start_writers(&server);
    let (rounds, period) = setting("UPGRADES").map_or((2 * faults, 2), |rounds| (rounds, 5));
    for round in 0..rounds {
        let (connections, before) = (progress(&writers), serving_process(&server));
        if round % period == 0 {
            fail(&server, &writers, round / period % faults);
            assert_eq!(serving_process(&server), before);
        } else {
            upgrade(&server);
            assert_ne!(serving_process(&server), before);
            assert_eq!(progress(&writers), connections, "a good upgrade closes no connection");
        }
    }
    let transactions: u64 = writers.map(finish).iter().map(|ledger| ledger.acknowledged.load(SeqCst)).sum();
    assert_eq!(ask(&mut connect(&server), "DBSIZE"), "2002");
    println!("{options:?}: {rounds} upgrades, {} of them faulty, {transactions} transactions", rounds.div_ceil(period));
    server
}

#[test]
#[ignore = "needs the release build"]
fn no_acknowledged_write_is_lost_with_an_append_only_file() {
    let mut server = run_under_load(&["--appendonly", "yes", "--appendfsync", "always"], FAULTS);
    let digest = ask(&mut connect(&server), "DEBUG DIGEST");
    crash_and_restart(&mut server);
    assert_eq!(ask(&mut connect(&server), "DEBUG DIGEST"), digest);
}

#[test]
#[ignore = "needs the release build"]
fn no_acknowledged_write_is_lost_without_any_file() {
    run_under_load(&["--appendonly", "no", "--save", ""], FAULTS - 4);
}

/// The new process refuses a copy whose number of keys differs.
#[test]
fn keys_that_expire_during_the_copy_do_not_make_it_differ() {
    let server = start(&[]);
    let mut client = connect(&server);
    let script = "for i = 1, 20 do local k = ARGV[1] .. ':' .. i
        redis.call('SET', k, 1, 'PX', i) redis.call('INCR', k)
        redis.call('HSET', 'h' .. k, 'f', 1) redis.call('HPEXPIRE', 'h' .. k, i, 'FIELDS', 1, 'f')
        redis.call('SADD', 's' .. i, k) redis.call('PEXPIRE', 's' .. i, i) end";
    std::thread::scope(|scope| {
        let upgrades = scope.spawn(|| (0..3).for_each(|_| drop(upgrade(&server))));
        for round in (0..).take_while(|_| !upgrades.is_finished()) {
            assert_eq!(ask(&mut client, &["EVAL", script, "0", &round.to_string()]), "Nil");
            std::thread::sleep(Duration::from_millis(2));
        }
    });
    wait_until("the last expiry", || ask(&mut client, "DBSIZE") == "0");
}

#[test]
#[ignore = "needs the release build, and a gigabyte of memory"]
fn the_pause_is_under_a_second_for_five_million_keys() {
    let server = start(&["--appendonly", "yes", "--appendfsync", "everysec", "--enable-debug-command", "yes"]);
    let keys = setting("UPGRADE_KEYS").unwrap_or(5_000_000);
    assert_eq!(ask(&mut connect(&server), &format!("DEBUG POPULATE {keys} key 64")), "OK");
    simurgh_tests::kit::run_background_job(&mut connect(&server), "BGREWRITEAOF");
    let writers = start_writers(&server);
    for _ in 0..5 {
        let began = Instant::now();
        let printed = UpgradeRun::start(&server, our_binary(), "--no-verify --probation 1").succeeds("has passed");
        progress(&writers);
        let longest = writers.iter().map(|writer| writer.0.longest_wait_ms.swap(0, SeqCst)).max().unwrap();
        let pause = word_after(&printed, "pause of ");
        println!(
            "{keys} keys: pause {pause} ms, longest wait of a client {longest} ms, in all {:.1?}",
            began.elapsed()
        );
        assert!(longest < 1000);
    }
    let mut killed = Instant::now();
    roll_back(&server, || killed = Instant::now());
    println!("rollback after kill -9: {:.1?}", killed.elapsed());
    progress(&writers);
    drop(writers.map(finish));
}
