//! Administrative commands that arrive at random moments while the workloads run.

use crate::connection::{StressConnection, is_error, is_refusal, unexpected, words};
use crate::world::lock;
use anyhow::{Result, ensure};
use simurgh_tests::resp::RespValue;

type TroubleStep = fn(&mut StressConnection<'_>) -> Result<()>;

pub const ALL: [(&str, TroubleStep); 2] = [("persistence", persistence), ("operator", operator)];

const SETTINGS: [(&str, &[&str]); 6] = [
    ("busy-reply-threshold", &["1", "5", "10", "20", "5000"]),
    ("appendfsync", &["always", "write", "everysec", "no", "deferred"]),
    ("notify-keyspace-events", &["KEA", "g"]),
    ("list-max-listpack-size", &["2", "-2"]),
    ("aof-use-rdb-preamble", &["yes", "no"]),
    ("hz", &["10", "100"]),
];

/// Every command that can cancel a snapshot comes from this one client, so a snapshot that it waits for must be written.
fn persistence(client: &mut StressConnection<'_>) -> Result<()> {
    client.pause(400_000);
    let (name, result) = match client.random.below(9) {
        0 => return snapshot(client, true),
        1 => return snapshot(client, false),
        2 => {
            let command = *client.random.pick(&["FLUSHALL SYNC", "FLUSHALL ASYNC"]);
            ("FLUSHALL", client.world.flush(|| client.insist(command)))
        }
        3 => ("DEBUG RELOAD", client.insist("DEBUG RELOAD")),
        4 => ("BGREWRITEAOF", client.insist_on(&[words("BGREWRITEAOF")])),
        5 => ("BGSAVE", client.insist_on(&[words("BGSAVE")])),
        6 => ("CONFIG SET", client.insist("CONFIG SET appendonly no")),
        _ => ("CONFIG SET", client.insist("CONFIG SET appendonly yes")),
    };
    client.world.tally.add(name, 1);
    result.map(drop)
}

/// A snapshot that was started must be written, with the key that was set just before it.
fn snapshot(client: &mut StressConnection<'_>, flushes: bool) -> Result<()> {
    let world = client.world;
    // Too short to be compressed in the file.
    let key = format!("saved:{}:", world.unique());
    let requests = [words("FLUSHALL"), words(&format!("SET {key} 1")), words("BGSAVE")];
    let replies = if flushes { world.flush(|| client.pipeline(&requests)) } else { client.pipeline(&requests[1..]) }?;
    let Some([.., RespValue::Simple(_), RespValue::Simple(_)]) = replies.as_deref() else { return Ok(()) };
    client.wait_for_info(&["rdb_bgsave_in_progress:0"])?;
    let file = std::fs::read(world.folder.join("dump.rdb")).unwrap_or_default();
    ensure!(String::from_utf8_lossy(&file).contains(&key), "lost snapshot: BGSAVE has ended, and dump.rdb lacks {key}");
    world.tally.add("snapshots checked", 1);
    Ok(())
}

fn operator(client: &mut StressConnection<'_>) -> Result<()> {
    client.pause(60_000);
    match client.random.below(5) {
        0 => kill_client(client),
        1 => {
            let (name, values) = *client.random.pick(&SETTINGS);
            let value = client.random.pick(values);
            client.world.tally.add("CONFIG SET", 1);
            client.insist(&format!("CONFIG SET {name} {value}")).map(drop)
        }
        2 => {
            let command = client.random.pick(&["INFO", "CLIENT LIST", "DBSIZE", "SCAN 0", "RANDOMKEY", "SCRIPT FLUSH"]);
            client.insist(command).map(drop)
        }
        _ => kill_script(client),
    }
}

fn kill_client(client: &mut StressConnection<'_>) -> Result<()> {
    let mut killable = lock(&client.world.killable);
    let Some(id) = killable.iter().nth(client.random.index(killable.len())).copied() else { return Ok(()) };
    killable.remove(&id);
    drop(killable);
    client.world.tally.add("CLIENT KILL", 1);
    client.insist(&format!("CLIENT KILL ID {id}")).map(drop)
}

fn kill_script(client: &mut StressConnection<'_>) -> Result<()> {
    match client.ask(&[words("SCRIPT KILL")])? {
        Some(RespValue::Simple(_)) => client.world.tally.add("SCRIPT KILL", 1),
        Some(reply) if !(is_refusal(&reply) || is_error(&reply, "NOTBUSY") || is_error(&reply, "UNKILLABLE")) => {
            return unexpected(&reply);
        }
        _ => {}
    }
    Ok(())
}
