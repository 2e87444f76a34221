//! A tracking client must get an invalidation for each key that changes after it was read. The client begins to track just as
//! the only other tracking client leaves, or while the write is already running.

use super::{WorkloadClients, fresh_keys, set_all};
use crate::connection::{StressConnection, StressRequest, is_refusal, unexpected, words};
use crate::world::StressWorld;
use anyhow::{Context, Result, ensure};
use simurgh_tests::resp::RespValue;

/// Holds the shard of its declared key for a while, and only then reaches the cached keys.
const SCRIPT: &str = "redis.call('SET', KEYS[1], 1) spin(10) return redis.call(unpack(ARGV))";

struct CachedKey<'k> {
    key: &'k str,
    /// The number of pushes that came before its value.
    earlier_pushes: usize,
}

pub fn step(world: &StressWorld<'_>, [reader, writer, previous, ..]: &mut WorkloadClients<'_>) -> Result<()> {
    reader.pause(30_000);
    let (was_flushed, keys) = (world.watch_flushes(), fresh_keys(world, "cached", 8));
    let mut write = [set_all(&keys, "new")];
    if writer.random.chance(2) {
        write = [writer.eval(SCRIPT, &format!("1 declared {}", write[0].join(" ")))];
    }
    reader.insist("HELLO 3")?;
    let (cached, reply) = if reader.random.chance(2) {
        track_and_leave(previous)?;
        (begin_to_cache(reader, &keys)?, writer.ask(&write)?)
    } else {
        writer.send(&write)?;
        reader.pause(5000);
        (begin_to_cache(reader, &keys)?, writer.receive()?)
    };
    match reply.context("the writer was killed")? {
        RespValue::Simple(_) if cached.is_empty() || was_flushed() => {}
        RespValue::Simple(_) => check(reader, writer, &cached)?,
        reply if is_refusal(&reply) => {}
        reply => return unexpected(&reply),
    }
    stop_tracking(reader)
}

/// Leaves a tracking table that takes the server a while to clear.
fn track_and_leave(client: &mut StressConnection<'_>) -> Result<()> {
    client.insist("HELLO 3")?;
    client.insist("CLIENT TRACKING ON")?;
    let keys = fresh_keys(client.world, "other", *client.random.pick(&[10, 500, 3000]));
    client.insist_on(&[[words("EXISTS"), keys].concat()])?;
    client.leave();
    client.pause(500);
    Ok(())
}

fn stop_tracking(client: &mut StressConnection<'_>) -> Result<()> {
    if client.random.chance(4) {
        client.leave();
        return Ok(());
    }
    client.insist("CLIENT TRACKING OFF")?;
    client.pushes.clear();
    Ok(())
}

/// Returns the keys that were read before they were written.
fn begin_to_cache<'k>(reader: &mut StressConnection<'_>, keys: &'k [String]) -> Result<Vec<CachedKey<'k>>> {
    let mode = reader.random.pick(&["", "", "NOLOOP", "BCAST PREFIX cached"]);
    let reads = keys.iter().map(|key| words(&format!("GET {key}")));
    let requests: Vec<StressRequest> =
        [words(&format!("CLIENT TRACKING ON {mode}"))].into_iter().chain(reads).collect();
    reader.send(&requests)?;
    let is_tracking = !is_refusal(&reader.receive()?.context("the reader was killed")?);
    let mut cached = Vec::new();
    for key in keys {
        if reader.receive()?.context("the reader was killed")? == RespValue::Nil && is_tracking {
            cached.push(CachedKey { key, earlier_pushes: reader.pushes.len() });
        }
    }
    Ok(cached)
}

/// Invalidations arrive in order. Once that of a later write is here, a missing one is lost, however slow the machine is.
fn check(reader: &mut StressConnection<'_>, writer: &mut StressConnection<'_>, cached: &[CachedKey<'_>]) -> Result<()> {
    let world = reader.world;
    let fence = format!("cached:{}:fence", world.unique());
    world.wait_for("an invalidation", || {
        reader.insist(&format!("GET {fence}"))?;
        writer.insist(&format!("INCR {fence}"))?;
        reader.insist("PING")?;
        Ok(is_invalidated(reader, &fence).then_some(()))
    })?;
    for CachedKey { key, earlier_pushes } in cached {
        // DEBUG RELOAD empties every cache with one message that names no key.
        let is_emptied =
            reader.pushes.iter().skip(*earlier_pushes).any(|push| matches!(&push[..], [_, RespValue::Nil]));
        ensure!(is_emptied || is_invalidated(reader, key), "lost invalidation: {key} changed after it was read");
    }
    world.tally.add("invalidations", cached.len());
    Ok(())
}

fn is_invalidated(reader: &StressConnection<'_>, key: &str) -> bool {
    let key = RespValue::Bulk(key.into());
    reader.pushes.iter().any(|push| matches!(&push[..], [_, RespValue::Array(keys)] if keys.contains(&key)))
}
