//! Kills a loaded server with `kill -9` at random moments. After each restart, the data must be a prefix of the writes
//! that includes all acknowledged ones.
//!
//! ```text
//! kill_loop [--server SERVER] [--mode always|write|everysec|no|forgetful] [--end kill|shutdown] [--rounds N] [--seed N]
//!           [--writers N] [--rewrites yes|no]
//! ```
//!
//! With `--rewrites yes`, most rounds also run slowed-down BGREWRITEAOF and BGSAVE, so that the kill can hit any step.
//! Afterwards dump.rdb must be intact, and the manifest must name every other file.
//!
//! `--end shutdown` stops the server in order instead, and then no mode may lose a write (D16). The seed fixes the
//! writes and each round's duration, but not the exact point of the kill. `forgetful` tests the harness: it runs
//! without persistence, and the loss must be detected.

use anyhow::{Context, Result, bail};
use simurgh_judges::writes::{KeyRule, WriteFinding, WriteHistory};
use simurgh_tests::client::TestClient;
use simurgh_tests::outcome::report;
use simurgh_tests::random::{SEED, TestRandom};
use simurgh_tests::resp::{RespValue, write_request};
use simurgh_tests::server::{Program, Server, our_tool};
use simurgh_tests::writes::{Contents, GeneratedWrite, SHARED_COUNTER};
use std::net::SocketAddr;
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};

/// The longest time that a server lives under load.
const LIFE_MS_MAX: u64 = 400;

/// How long the first life is prolonged until something is acknowledged.
const FIRST_REPLY_MAX: Duration = Duration::from_secs(20);
/// How long a checkpoint may take on a busy machine.
const CHECKPOINT_MAX: Duration = Duration::from_secs(30);

/// Writes that a writer sends in one go, at most.
const BATCH_MAX: u64 = 24;

struct KillLoopOptions {
    server: Program,
    mode: String,
    asks_to_end: bool,
    rounds: usize,
    seed: u64,
    writers: usize,
    rewrites: bool,
}

fn main() -> ExitCode {
    report(options().and_then(|options| match options.mode.as_str() {
        "forgetful" => {
            let (_, found) = run(&options)?;
            Ok((found, 1 - found))
        }
        _ => run(&options),
    }))
}

fn options() -> Result<KillLoopOptions> {
    let mut options = KillLoopOptions {
        server: Program::Ours,
        mode: "always".into(),
        asks_to_end: false,
        rounds: 20,
        seed: SEED,
        writers: 4,
        rewrites: false,
    };
    let mut arguments = std::env::args().skip(1);
    while let Some(name) = arguments.next() {
        let value = arguments.next().with_context(|| format!("{name} wants a value"))?;
        match name.as_str() {
            "--server" => options.server = Program::parse(&value)?,
            "--mode" => options.mode = value,
            "--end" => options.asks_to_end = value == "shutdown",
            "--rounds" => options.rounds = value.parse()?,
            "--seed" => options.seed = value.parse()?,
            "--rewrites" => options.rewrites = value == "yes",
            "--writers" => options.writers = value.parse()?,
            _ => bail!("no such option: {name}"),
        }
    }
    Ok(options)
}

/// Redis has no mode `write`; what it promises there is what its `everysec` does: written before the reply.
fn fsync_of<'a>(server: &Program, mode: &'a str) -> &'a str {
    if mode == "write" && *server != Program::Ours { "everysec" } else { mode }
}

fn run(options: &KillLoopOptions) -> Result<(usize, usize)> {
    let end = if options.asks_to_end { "SHUTDOWN" } else { "kill -9" };
    println!("{end} of {} in mode {}, seed {}", options.server.name(), options.mode, options.seed);
    let mut words = match options.mode.as_str() {
        "forgetful" => vec!["--appendonly", "no"],
        mode => vec!["--appendonly", "yes", "--appendfsync", fsync_of(&options.server, mode)],
    };
    if options.rewrites {
        // Microseconds; a life writes some dozens of keys.
        words.extend(["--rdb-key-save-delay", "200"]);
    }
    let mut server = Server::start(&options.server, &words)?;
    let snapshots = Snapshots::default();
    let mut random = TestRandom::new(options.seed);
    let mut writers: Vec<KillLoopWriter> =
        (0..options.writers).map(|number| KillLoopWriter::new(number, random.bits())).collect();
    let mut counted = 0;
    let mut writes = 0;
    let acknowledged = AtomicUsize::new(0);
    for round in 0..options.rounds {
        let lives_ms = 20 + random.below(LIFE_MS_MAX);
        let rewriter = (options.rewrites && !random.one_in(4)).then(|| TestRandom::new(random.bits()));
        let counter = SharedCounter::new(counted);
        let ended = std::thread::scope(|scope| {
            let address = server.address;
            for writer in &mut writers {
                let acknowledged = &acknowledged;
                let counter = &counter;
                scope.spawn(move || writer.write_until_the_end(address, counter, acknowledged));
            }
            if let Some(random) = rewriter {
                let snapshots = &snapshots;
                scope.spawn(move || snapshots.ask_until_the_end(address, random));
            }
            std::thread::sleep(Duration::from_millis(lives_ms));
            // On a machine that is busy with other things a first life may be over before anything was acknowledged.
            let begin = Instant::now();
            while round == 0 && acknowledged.load(Relaxed) == 0 && begin.elapsed() < FIRST_REPLY_MAX {
                std::thread::sleep(Duration::from_millis(5));
            }
            if options.asks_to_end {
                return server.shut_down();
            }
            server.kill();
            Ok(())
        });
        ended.with_context(|| format!("round {round}"))?;
        if random.one_in(3) && !options.asks_to_end {
            killed_while_it_starts(&mut server, &mut random)?;
        }
        server.launch().with_context(|| format!("round {round}: it does not come back"))?;
        writes += writers.iter().map(|writer| writer.acknowledged_now).sum::<usize>();
        let verified = verify(server.address, &mut writers, &counter);
        match verified.and_then(|now| if options.rewrites { look_at_files(&server).map(|()| now) } else { Ok(now) }) {
            Ok(now) => counted = now,
            Err(error) => {
                println!("FAILED round {round}, killed after {lives_ms} ms: {error:#}");
                if options.mode != "forgetful" {
                    println!("its files are kept in {}", server.keep_folder().display());
                }
                return Ok((round, 1));
            }
        }
    }
    println!("{writes} acknowledged writes in {} rounds", options.rounds);
    if options.rewrites {
        let (asked, begun) = (snapshots.asked.into_inner(), snapshots.begun.into_inner());
        println!("{asked} rewrites and snapshots asked for, {begun} begun");
        anyhow::ensure!(begun > 0, "no rewrite was begun: this proves nothing of them");
    }
    if writes == 0 {
        bail!("no write was acknowledged: this proves nothing");
    }
    Ok((options.rounds, 0))
}

/// Recovery may be cut short too, and then begins anew.
fn killed_while_it_starts(server: &mut Server, random: &mut TestRandom) -> Result<()> {
    server.spawn()?;
    std::thread::sleep(Duration::from_millis(random.below(60)));
    server.kill();
    Ok(())
}

/// Rewrites and snapshots that were asked for, and those of them that began at once.
#[derive(Default)]
struct Snapshots {
    asked: AtomicUsize,
    begun: AtomicUsize,
}

impl Snapshots {
    /// Asks for one after the other until the connection ends.
    fn ask_until_the_end(&self, address: SocketAddr, mut random: TestRandom) {
        let Ok(mut client) = TestClient::connect(address) else { return };
        loop {
            std::thread::sleep(Duration::from_millis(random.below(40)));
            let request = random.pick(&["BGREWRITEAOF", "BGREWRITEAOF", "BGSAVE"]);
            let Ok(reply) = client.ask(&[request]) else { return };
            self.asked.fetch_add(1, Relaxed);
            if matches!(&reply, RespValue::Simple(text) if text.ends_with(b"started")) {
                self.begun.fetch_add(1, Relaxed);
            }
        }
    }
}

/// Checks that dump.rdb is intact and that the manifest names all other files.
fn look_at_files(server: &Server) -> Result<()> {
    let dump = server.folder().join("dump.rdb");
    if dump.exists() {
        let (good, text) = our_tool(&["check-rdb", &dump.to_string_lossy()]);
        anyhow::ensure!(good, "dump.rdb: {text}");
    }
    // A server with an engine may begin a checkpoint by itself after its start, whose files are not yet named.
    let begin = Instant::now();
    loop {
        let verdict = check_that_files_are_named(server);
        if verdict.is_ok() || begin.elapsed() > CHECKPOINT_MAX {
            return verdict;
        }
        std::thread::sleep(Duration::from_millis(20));
    }
}

fn check_that_files_are_named(server: &Server) -> Result<()> {
    let log = server.folder().join("appendonlydir");
    let manifest = std::fs::read_to_string(log.join("appendonly.aof.manifest"))?;
    for entry in std::fs::read_dir(&log)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        let is_named =
            manifest.contains(&format!("file {name} ")) || ["appendonly.aof.manifest", "engine"].contains(&&*name);
        anyhow::ensure!(is_named, "{name} was left behind: {manifest}");
    }
    Ok(())
}

/// The history of the counter that all writers count up, in one life of the server.
struct SharedCounter(Mutex<WriteHistory>);

impl SharedCounter {
    fn new(start: u64) -> Self {
        Self(Mutex::new(WriteHistory::new(KeyRule::Counter { start })))
    }

    fn history(&self) -> MutexGuard<'_, WriteHistory> {
        self.0.lock().expect("no writer has panicked")
    }

    fn send(&self, counts: u64) -> Vec<usize> {
        (0..counts).map(|_| self.history().send("")).collect()
    }
}

/// The count in a reply to GET, unless that is an error.
fn count_in(reply: &RespValue) -> Option<String> {
    match reply {
        RespValue::Bulk(text) => Some(String::from_utf8_lossy(text).into()),
        RespValue::Nil => Some("0".into()),
        _ => None,
    }
}

/// Compares what is there with what each writer may expect; gives the value of the shared counter.
fn verify(address: SocketAddr, writers: &mut [KillLoopWriter], counter: &SharedCounter) -> Result<u64> {
    if let Some(finding) = writers.iter().find_map(|writer| writer.finding.as_ref()) {
        bail!("the counter before the end: {finding}");
    }
    let mut client = TestClient::connect(address)?;
    let reply = client.ask(&["GET", SHARED_COUNTER])?;
    let count = count_in(&reply).with_context(|| format!("the counter is {reply:?}"))?;
    if let Some(finding) = counter.history().read(&[&count]).pop() {
        bail!("the counter: {finding}");
    }
    let shared: u64 = count.parse()?;
    let mut keys = 0;
    for writer in writers.iter_mut() {
        keys += writer.settle(&mut client)?;
    }
    let expected = keys + usize::from(shared > 0);
    match client.ask(&["DBSIZE"])? {
        RespValue::Integer(size) if size == expected as i64 => Ok(shared),
        other => bail!("{expected} keys are known, DBSIZE says {other:?}"),
    }
}

struct KillLoopWriter {
    number: usize,
    random: TestRandom,
    contents: Contents,
    unacknowledged: Vec<GeneratedWrite>,
    acknowledged_now: usize,
    /// The first wrong value of the shared counter that a reply has shown.
    finding: Option<WriteFinding>,
}

impl KillLoopWriter {
    fn new(number: usize, seed: u64) -> Self {
        KillLoopWriter {
            number,
            random: TestRandom::new(seed),
            contents: Contents::new(),
            unacknowledged: Vec::new(),
            acknowledged_now: 0,
            finding: None,
        }
    }

    /// Writes until the connection ends. A refused write is an error of the server, and is reported by `settle`.
    fn write_until_the_end(&mut self, address: SocketAddr, counter: &SharedCounter, acknowledged: &AtomicUsize) {
        self.acknowledged_now = 0;
        if let Ok(mut client) = TestClient::connect(address) {
            while self.write_batch(&mut client, counter).is_some() {
                acknowledged.store(1, Relaxed);
            }
        }
    }

    /// Sends a batch and reads what comes; nothing when the connection has ended.
    fn write_batch(&mut self, client: &mut TestClient, counter: &SharedCounter) -> Option<()> {
        let batch: Vec<GeneratedWrite> =
            (0..=self.random.below(BATCH_MAX)).map(|_| GeneratedWrite::random(&mut self.random, self.number)).collect();
        let mut bytes = Vec::new();
        let replies: Vec<usize> = batch.iter().map(|write| write.request(&mut bytes)).collect();
        write_request(&mut bytes, &["GET", SHARED_COUNTER]);
        let counts: Vec<Vec<usize>> = batch.iter().map(|write| counter.send(write.shared_counts())).collect();
        let read = counter.history().ask();
        self.unacknowledged.extend(batch);
        client.send(&bytes).ok()?;
        for (count, counts) in replies.into_iter().zip(counts) {
            let mut last = RespValue::Nil;
            for _ in 0..count {
                last = client.read().ok()??.value;
            }
            self.acknowledge(&last);
            for write in counts {
                counter.history().acknowledge(write, None);
            }
        }
        if let Some(count) = count_in(&client.read().ok()??.value) {
            let finding = counter.history().show(read, 0, &[&count]).pop();
            self.finding = self.finding.take().or(finding);
        }
        Some(())
    }

    fn acknowledge(&mut self, reply: &RespValue) {
        let write = self.unacknowledged.remove(0);
        assert!(write.is_done(reply), "{write:?} was answered with {reply:?}");
        write.apply(&mut self.contents);
        self.acknowledged_now += 1;
    }

    /// Finds the contents that the server came back with among those that are allowed, and goes on from them.
    fn settle(&mut self, client: &mut TestClient) -> Result<usize> {
        let mut found = Contents::new();
        let mut keys: Vec<String> = (0..12).map(|n| format!("{}:{n}", self.number)).collect();
        keys.extend((0..3).map(|n| format!("{}:n{n}", self.number)));
        for key in keys {
            let RespValue::Bulk(value) = client.ask(&["GET", &key])? else { continue };
            let at = match client.ask(&["PEXPIRETIME", &key])? {
                RespValue::Integer(at) => u64::try_from(at).ok(),
                other => bail!("PEXPIRETIME {key}: {other:?}"),
            };
            found.insert(key, (String::from_utf8(value)?, at));
        }
        if let Some(finding) = self.history().read(&[&format!("{found:?}")]).pop() {
            let difference = first_difference(&self.contents, &found, self.unacknowledged.len());
            bail!("writer {}, {:?}: {difference}", self.number, finding.fault);
        }
        self.contents = found;
        self.unacknowledged.clear();
        Ok(self.contents.len())
    }

    /// The writer's keys are one register. Each unacknowledged write builds on the one before it, so a gap is a wrong value.
    fn history(&self) -> WriteHistory {
        let mut history = WriteHistory::new(KeyRule::Register);
        let mut contents = self.contents.clone();
        let acknowledged = history.send(&format!("{contents:?}"));
        history.acknowledge(acknowledged, None);
        for write in &self.unacknowledged {
            write.apply(&mut contents);
            history.send(&format!("{contents:?}"));
        }
        history
    }
}

fn first_difference(acknowledged: &Contents, found: &Contents, unacknowledged: usize) -> String {
    let keys = acknowledged.keys().chain(found.keys());
    let differing = keys
        .filter(|key| acknowledged.get(*key) != found.get(*key))
        .map(|key| format!("{key}: acknowledged {:.80?}, found {:.80?}", acknowledged.get(key), found.get(key)));
    let list: Vec<String> = differing.take(5).collect();
    format!("no beginning of its {unacknowledged} unacknowledged writes explains what is there: {}", list.join("; "))
}
