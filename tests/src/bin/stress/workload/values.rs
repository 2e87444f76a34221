//! Values that repeat one letter are written to several keys at once, also by pipelines of slow scripts that declare only one
//! of the keys. A reader must never see two letters, or what a script wrote before its end. This holds across FLUSHALL too.

use super::{WorkloadClients, fresh_keys, set_all, together};
use crate::connection::{StressConnection, StressRequest, is_refusal, unexpected, words};
use crate::world::StressWorld;
use anyhow::{Result, ensure};
use simurgh_tests::resp::RespValue;
use simurgh_tests::text::show;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

/// ARGV: three times in milliseconds, the final value, and the keys.
const SCRIPT: &str = "spin(ARGV[1]) redis.call('SET', KEYS[1], 'unfinished') spin(ARGV[2]) \
    for i = 5, #ARGV do redis.call('SET', ARGV[i], 'unfinished') end spin(ARGV[3]) \
    for i = 5, #ARGV do \
      if redis.call('GETSET', ARGV[i], ARGV[4]) ~= 'unfinished' then return {err = 'ERR key changed under a script'} end \
    end return {ok = 'OK'}";

pub fn step(world: &StressWorld<'_>, clients: &mut WorkloadClients<'_>) -> Result<()> {
    let keys = fresh_keys(world, "value", 2 + clients[0].random.index(4));
    let length = *clients[0].random.pick(&[8, 300, 5000]);
    let is_done = AtomicBool::new(false);
    together(clients, |index, client| {
        if index == 0 {
            run_scripts(client, &keys, length)?;
            is_done.store(true, SeqCst);
        }
        while !is_done.load(SeqCst) {
            client.think();
            let requests: Vec<StressRequest> =
                (0..client.random.between(1, 3)).map(|_| draw(client, &keys, length, index <= 2)).collect();
            exchange(client, &requests)?;
        }
        Ok(())
    })?;
    clients[0].insist(&format!("UNLINK {}", keys.join(" "))).map(drop)
}

fn run_scripts(client: &mut StressConnection<'_>, keys: &[String], length: usize) -> Result<()> {
    let declared = client.random.pick(keys);
    let scripts: Vec<StressRequest> = (0..client.random.between(1, 3))
        .map(|_| {
            let [before, between, after] =
                [[0, 0, 0, 4], [0, 2, 4, 8], [0, 0, 12, 40]].map(|ms| *client.random.pick(&ms));
            let value = value(client, length);
            client.eval(SCRIPT, &format!("1 {declared} {before} {between} {after} {value} {}", keys.join(" ")))
        })
        .collect();
    client.pause(60_000);
    exchange(client, &scripts)?;
    client.world.tally.add("slow scripts", scripts.len());
    exchange(client, &[[&words("MGET"), keys].concat()])
}

fn value(client: &mut StressConnection<'_>, length: usize) -> String {
    char::from(b'A' + client.random.below(26) as u8).to_string().repeat(length)
}

fn draw(client: &mut StressConnection<'_>, keys: &[String], length: usize, uses_all: bool) -> StressRequest {
    match (uses_all, client.random.chance(2)) {
        (true, true) => set_all(keys, &value(client, length)),
        (true, false) => [&words("MGET"), keys].concat(),
        (false, _) => words(&format!("GET {}", client.random.pick(keys))),
    }
}

fn exchange(client: &mut StressConnection<'_>, requests: &[StressRequest]) -> Result<()> {
    for reply in client.pipeline(requests)?.iter().flatten().filter(|reply| !is_refusal(reply)) {
        check(reply)?;
        client.world.tally.add("value operations", 1);
    }
    Ok(())
}

fn check(reply: &RespValue) -> Result<()> {
    match reply {
        RespValue::Nil | RespValue::Simple(_) => {}
        RespValue::Bulk(bytes) => {
            ensure!(bytes != b"unfinished", "half a script: its intermediate value was read");
            ensure!(!bytes.is_empty() && bytes[1..] == bytes[..bytes.len() - 1], "torn value: {}", show(reply));
        }
        RespValue::Array(all) => {
            all.iter().try_for_each(check)?;
            ensure!(all.windows(2).all(|pair| pair[0] == pair[1]), "half a write: {}", show(reply));
        }
        _ => return unexpected(reply),
    }
    Ok(())
}
