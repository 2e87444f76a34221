//! The `kill -9` that ends each round. After the restart the data must be a state that once existed, and the latest
//! acknowledged one if the append-only file promised that.

use crate::connection::{StressConnection, numbers, transaction, words};
use crate::world::{StressWorld, lock};
use anyhow::{Result, bail, ensure};
use simurgh_judges::writes::{ABSENT, KeyRule, WriteHistory};
use simurgh_tests::server::Server;
use std::path::PathBuf;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

/// A client that appends 1, 2, 3, ... to two lists, each number in one transaction.
pub struct CrashLedger {
    name: &'static str,
    /// The length of the lists after each acknowledged number. FLUSHALL makes it begin again at 1.
    lengths: Mutex<Vec<u64>>,
    expects_crash: AtomicBool,
}

impl CrashLedger {
    pub fn new(name: &'static str) -> Self {
        Self { name, lengths: Mutex::default(), expects_crash: AtomicBool::new(false) }
    }

    pub fn expect_crash(&self) {
        self.expects_crash.store(true, SeqCst);
    }

    fn acknowledged(&self) -> u64 {
        lock(&self.lengths).len() as u64
    }

    /// Writes until the server is gone.
    pub fn write(&self, world: &StressWorld<'_>) {
        let mut client = StressConnection::new(world, self.name);
        let result = (1..u64::MAX).try_for_each(|number| self.append(&mut client, number));
        if !self.expects_crash.load(SeqCst) {
            world.note(self.name, result);
        }
    }

    fn append(&self, client: &mut StressConnection<'_>, number: u64) -> Result<()> {
        client.pause(20_000);
        let requests = transaction(["a", "b"].map(|list| words(&format!("RPUSH {}:{list} {number}", self.name))));
        let lengths = numbers(&client.insist_on(&requests)?)?;
        ensure!(matches!(lengths[..], [a, b] if a == b), "half a transaction: the lists have lengths {lengths:?}");
        lock(&self.lengths).push(lengths[0]);
        Ok(())
    }

    fn check(&self, client: &mut StressConnection<'_>, is_durable: bool) -> Result<()> {
        let name = self.name;
        let mut read = |list| numbers(&client.insist(&format!("LRANGE {name}:{list} 0 -1"))?);
        let (list, twin) = (read("a")?, read("b")?);
        ensure!(list == twin, "half a transaction: {name} has {list:?} and {twin:?}");
        if let Some(finding) = self.history(is_durable).read(&[&describe(&list)]).pop() {
            bail!("{finding}: {name} has {list:?}");
        }
        Ok(())
    }

    /// The list is one register, which holds a range of numbers.
    fn history(&self, is_durable: bool) -> WriteHistory {
        let mut history = WriteHistory::new(KeyRule::Register);
        let lengths = lock(&self.lengths);
        for (last, &length) in (1..).zip(lengths.iter()) {
            let write = history.send(&range(last, length));
            if is_durable {
                history.acknowledge(write, None);
            }
        }
        // The write that was under way may have followed a FLUSHALL.
        for length in [1, lengths.last().map_or(1, |length| length + 1)] {
            history.send(&range(lengths.len() as u64 + 1, length));
        }
        history
    }
}

fn range(last: u64, length: u64) -> String {
    format!("{length} numbers up to {last}")
}

fn describe(list: &[u64]) -> String {
    match list.last() {
        None => ABSENT.into(),
        Some(&last) if list.windows(2).all(|pair| pair[0] + 1 == pair[1]) => range(last, list.len() as u64),
        Some(_) => "numbers that are not in a row".into(),
    }
}

/// Chooses the state in which the server is killed. Returns whether all acknowledged writes must survive.
pub fn prepare(world: &StressWorld<'_>, ledgers: &[CrashLedger]) -> Result<bool> {
    let mut client = StressConnection::new(world, "crash");
    let ending = client.random.below(4);
    match ending {
        0 => drop(client.insist_on(&[words("BGREWRITEAOF")])?),
        1 => fail_to_enable_log(&mut client, ledgers)?,
        _ => {
            enable_log(&mut client)?;
            wait_for_writes(world, ledgers)?;
        }
    }
    client.pause(20_000);
    Ok(ending > 1)
}

fn enable_log(client: &mut StressConnection<'_>) -> Result<()> {
    let mode = client.random.pick(&["always", "write"]);
    client.insist(&format!("CONFIG SET appendfsync {mode} appendonly yes"))?;
    client.wait_for_info(&["aof_enabled:1", "aof_rewrite_in_progress:0", "aof_rewrite_scheduled:0"])
}

/// Makes `appendonly yes` fail after writes that were not logged: folders take the names of the next files.
fn fail_to_enable_log(client: &mut StressConnection<'_>, ledgers: &[CrashLedger]) -> Result<()> {
    enable_log(client)?;
    client.insist("CONFIG SET appendonly no")?;
    wait_for_writes(client.world, ledgers)?;
    obstacles(client.world).for_each(|path| drop(std::fs::create_dir(path)));
    client.insist_on(&[words("CONFIG SET appendonly yes")])?;
    client.world.tally.add("obstructed appendonly yes", 1);
    // The server may refuse writes now, so this cannot wait for them.
    client.pause(500_000);
    Ok(())
}

fn obstacles(world: &StressWorld<'_>) -> impl Iterator<Item = PathBuf> {
    let names = |number| ["", "temp-"].map(|start| format!("appendonlydir/{start}appendonly.aof.{number}.incr.aof"));
    (1..64).flat_map(names).map(|name| world.folder.join(name))
}

/// Waits until each ledger has sent a write after this call and got its reply.
fn wait_for_writes(world: &StressWorld<'_>, ledgers: &[CrashLedger]) -> Result<()> {
    ledgers.iter().try_for_each(|ledger| {
        let wanted = ledger.acknowledged() + 2;
        world.wait_for("a write", || Ok((ledger.acknowledged() >= wanted).then_some(())))
    })
}

/// Restarts the killed server and reads the ledgers.
pub fn check(world: &StressWorld<'_>, server: &mut Server, ledgers: &[CrashLedger], is_durable: bool) -> Result<()> {
    obstacles(world).for_each(|path| drop(std::fs::remove_dir(path)));
    let snapshot = world.folder.join("dump.rdb");
    if !is_durable && snapshot.exists() {
        // The append-only file is what is checked, and it may be older than the snapshot.
        std::fs::rename(snapshot, world.folder.join("dump.aside"))?;
    }
    if !is_durable {
        server.accept_outdated_log()?;
    }
    match server.launch() {
        // Another process took the port while the server was down.
        _ if server.has_logged("Address already in use") => return Ok(()),
        launched => launched?,
    }
    world.tally.add("crashes checked", 1);
    let mut client = StressConnection::new(world, "restart");
    ledgers.iter().try_for_each(|ledger| ledger.check(&mut client, is_durable))
}
