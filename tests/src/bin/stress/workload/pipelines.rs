//! One client pipelines writes of a round's number to many keys in order. The others pipeline reads in the reverse order, so each
//! read must find at least the round of the read before it, whichever shards the two pipelines held together.

use super::{WorkloadClients, fresh_keys, together};
use crate::connection::{StressConnection, StressRequest, is_refusal, number, words};
use crate::world::StressWorld;
use anyhow::{Result, ensure};
use simurgh_tests::resp::RespValue;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

const ROUNDS: u64 = 30;

pub fn step(world: &StressWorld<'_>, clients: &mut WorkloadClients<'_>) -> Result<()> {
    let keys = fresh_keys(world, "ordered", *clients[0].random.pick(&[5, 20, 150]));
    let (is_done, is_whole) = (AtomicBool::new(false), AtomicBool::new(false));
    let seen = together(clients, |index, client| {
        if index > 0 {
            return read_until(client, &keys, &is_done);
        }
        let written = write_rounds(client, &keys);
        is_done.store(true, SeqCst);
        is_whole.store(written?, SeqCst);
        Ok(Vec::new())
    })?;
    // A refused write leaves an older round between newer ones.
    for rounds in seen.iter().flatten().filter(|_| is_whole.load(SeqCst)) {
        ensure!(rounds.is_sorted(), "a write was seen before an earlier one of its pipeline: {rounds:?}");
        world.tally.add("ordered pipelines", 1);
    }
    clients[0].insist(&format!("UNLINK {}", keys.join(" "))).map(drop)
}

/// Returns whether every write has run.
fn write_rounds(client: &mut StressConnection<'_>, keys: &[String]) -> Result<bool> {
    for round in 0..ROUNDS {
        let writes: Vec<StressRequest> = keys.iter().map(|key| words(&format!("SET {key} {round}"))).collect();
        if client.pipeline(&writes)?.is_none_or(|replies| replies.iter().any(is_refusal)) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Returns the rounds that each pipeline has found, without missing keys.
fn read_until(client: &mut StressConnection<'_>, keys: &[String], is_done: &AtomicBool) -> Result<Vec<Vec<u64>>> {
    let reads: Vec<StressRequest> = keys.iter().rev().map(|key| words(&format!("GET {key}"))).collect();
    let mut seen = Vec::new();
    while !is_done.load(SeqCst) {
        let replies = client.pipeline(&reads)?.unwrap_or_default();
        let found = replies.iter().filter(|reply| **reply != RespValue::Nil && !is_refusal(reply));
        seen.push(found.map(number).collect::<Result<_>>()?);
    }
    Ok(seen)
}
