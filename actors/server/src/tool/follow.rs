//! `simurgh follow`: makes one running server the replica of another, compares them, and says when to switch.
#![expect(clippy::disallowed_methods, reason = "a client of running servers, not a part of the node")]
#![allow(clippy::wildcard_enum_match_arm, reason = "all other reply types of a remote server are treated alike")]

mod remote;
mod sample;

use anyhow::{Result, bail, ensure};
use remote::{RemoteInfo, RemoteServer};
use sample::KeySample;
use simurgh_protocol::resp::decode::Value;
use std::collections::BTreeSet;
use std::io::{IsTerminal, Write};
use std::time::Duration;

const TICK: Duration = Duration::from_millis(50);
/// How long the link may be down, in total, without a transfer.
const DOWN_MAX: Duration = Duration::from_secs(30);
/// Random draws, shared among the databases by their sizes.
const SAMPLES: u64 = 1000;
const BAR_WIDTH: usize = 30;

/// Fails with the reason unless it is safe to switch.
pub fn follow(source: &str, target: &str, out: &mut impl Write) -> Result<()> {
    let mut pair = ServerPair { source: RemoteServer::connect(source)?, target: RemoteServer::connect(target)? };
    let (source, target) = (pair.source.url.address.clone(), pair.target.url.address.clone());
    pair.attach()?;
    writeln!(out, "{target} is a replica of {source}. It stays one if you stop this command.")?;
    // The second round covers the writes during the full sync.
    pair.catch_up()?;
    pair.catch_up()?;
    let (equal, changing) = pair.compare()?;
    let (original, copy) = (pair.source.info()?, pair.target.info()?);
    let failed = copy.number("unexpected_error_replies");
    ensure!(failed == 0, "Do not switch: {failed} commands of the primary failed on {target}. Its log names them");
    writeln!(out, "Keys: {} on {source}, {} on {target}.", original.keys(), copy.keys())?;
    writeln!(out, "Sampled keys: {equal} equal, {changing} skipped because they were changing.")?;
    writeln!(out, "It is safe to switch. Users and settings are not copied.")?;
    if !pair.target.url.password.is_empty() {
        writeln!(out, "First set masterauth on {source}, so that it can log in to {target}.")?;
    }
    let choice =
        if original.number("connected_slaves") > 1 { " to HOST PORT   # as ROLE lists the target" } else { "" };
    writeln!(out, "  redis-cli -h {} -p {} failover{choice}", source.host, source.port)?;
    Ok(writeln!(out, "Then point the clients at {target}.")?)
}

struct ServerPair {
    source: RemoteServer,
    target: RemoteServer,
}

impl ServerPair {
    /// A full sync deletes the target's data, so swapped arguments must not start one.
    fn attach(&mut self) -> Result<()> {
        let (original, copy) = (self.source.info()?, self.target.info()?);
        let (url, target) = (&self.source.url, &self.target.url.address);
        let (host, port) = (url.address.host.as_str(), url.address.port.to_string());
        ensure!(original.text("run_id") != copy.text("run_id"), "the source and the target are the same server");
        ensure!(original.text("role") == "master", "{} is not a primary", url.address);
        if (copy.text("master_host"), copy.text("master_port")) != (host, &port) {
            ensure!(copy.text("role") == "master", "{target} already follows another address");
            let is_empty = copy.keys() + copy.number("number_of_libraries") + copy.number("loading") == 0;
            ensure!(
                is_empty,
                "{target} holds data, which following would delete. The source comes first, then an empty target"
            );
        }
        if !url.password.is_empty() {
            self.target.ask(&["CONFIG", "SET", "masteruser", &url.user])?;
            self.target.ask(&["CONFIG", "SET", "masterauth", &url.password])?;
        }
        self.target.ask(&["REPLICAOF", host, &port]).map(drop)
    }

    /// Waits until the target has every write that the source has now.
    fn catch_up(&mut self) -> Result<()> {
        let (wanted, mut down) = (self.source.info()?.number("master_repl_offset"), Duration::ZERO);
        while down < DOWN_MAX {
            let copy = self.target.info()?;
            let offset = copy.number("master_repl_offset");
            if copy.number("master_sync_in_progress") == 1 {
                show_progress(&transfer_progress(&copy));
            } else if copy.text("master_link_status") != "up"
                || copy.text("master_replid") != self.source.info()?.text("master_replid")
            {
                show_progress("connecting");
                down += TICK;
            } else if offset < wanted {
                show_progress(&format!("catching up: {} bytes behind", wanted - offset));
            } else {
                show_progress("");
                return Ok(());
            }
            std::thread::sleep(TICK);
        }
        bail!(
            "{} cannot sync with {}. Its log says why; REPLICAOF NO ONE ends the attempts",
            self.target.url.address,
            self.source.url.address
        )
    }

    /// Returns how many sampled keys were equal, and how many were changing.
    fn compare(&mut self) -> Result<(u64, u64)> {
        let (info, mut equal, mut changing) = (self.source.info()?, 0, 0);
        for (database, keys) in info.databases() {
            self.source.ask(&["SELECT", database])?;
            self.target.ask(&["SELECT", database])?;
            let (draws, mut seen) = ((SAMPLES * keys).div_ceil(info.keys().max(1)), BTreeSet::new());
            for draw in 0..draws {
                let Value::Bulk(key) = self.source.ask(&["RANDOMKEY"])? else { break };
                if !seen.insert(key.clone()) {
                    continue;
                }
                show_progress(&format!("comparing database {database} {}", bar(draw, draws)));
                match self.compare_key(&key)? {
                    Some(true) => equal += 1,
                    Some(false) => {
                        bail!("Do not switch: the key '{}' in database {database} differs", key.escape_ascii())
                    }
                    None => changing += 1,
                }
            }
        }
        show_progress("");
        Ok((equal, changing))
    }

    /// Whether the key is equal on both, or nothing if it changed meanwhile.
    fn compare_key(&mut self, key: &[u8]) -> Result<Option<bool>> {
        if self.is_equal(key)? {
            return Ok(Some(true));
        }
        self.source.ask(&[b"WATCH", key])?;
        self.catch_up()?;
        let is_equal = self.is_equal(key)?;
        self.source.ask(&["MULTI"])?;
        Ok((self.source.ask(&["EXEC"])? != Value::Null).then_some(is_equal))
    }

    fn is_equal(&mut self, key: &[u8]) -> Result<bool> {
        Ok(KeySample::read(&mut self.target, key)? == KeySample::read(&mut self.source, key)?)
    }
}

/// The size of a streamed snapshot is not known in advance.
fn transfer_progress(copy: &RemoteInfo) -> String {
    let (read, total) = (copy.number("master_sync_read_bytes"), copy.number("master_sync_total_bytes"));
    format!("copying: {} MiB {}", read >> 20, if total > 0 { bar(read, total) } else { String::new() })
}

fn bar(done: u64, total: u64) -> String {
    format!("[{:<BAR_WIDTH$}]", "#".repeat((done.min(total) * BAR_WIDTH as u64 / total) as usize))
}

/// Replaces the terminal's last line.
fn show_progress(line: &str) {
    if std::io::stderr().is_terminal() {
        let _ = write!(std::io::stderr(), "\r\x1b[K{line}");
    }
}
