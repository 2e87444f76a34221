//! Accounts that start empty and may be overdrawn. A transfer is a transaction of two commands, so the sum of all
//! accounts is zero in any atomic read, at every moment and after every crash.

use std::io;

use simurgh_protocol::resp::decode::Value;

use super::worker::Worker;
use crate::client::{SimClient, number};
use crate::random::SeededRandom;
use crate::world::{Finding, SimWorld};

/// Between them.
pub const ACCOUNTS: [&str; 4] = ["{a}account:a", "{a}account:b", "{a}account:c", "{a}account:d"];

/// Runs one client until the world stops.
pub async fn run(world: SimWorld, index: u64) {
    let mut worker = Worker::new(&world, format!("bank-{index}"), world.strict_client());
    while worker.begin_turn().await {
        let done = if worker.random.chance(3) {
            audit(&world, &worker.name, &mut worker.client).await
        } else {
            transfer(&world, &worker.name, &mut worker.client, &mut worker.random).await
        };
        worker.end_turn(done).await;
    }
}

async fn transfer(world: &SimWorld, name: &str, client: &mut SimClient, random: &mut SeededRandom) -> io::Result<()> {
    let from = random.index(ACCOUNTS.len());
    let to = (from + 1 + random.index(ACCOUNTS.len() - 1)) % ACCOUNTS.len();
    let amount = random.between(1, 100).to_string();
    let (from, to) = (ACCOUNTS[from].as_bytes(), ACCOUNTS[to].as_bytes());
    client
        .send(&[&[b"MULTI"], &[b"DECRBY", from, amount.as_bytes()], &[b"INCRBY", to, amount.as_bytes()], &[b"EXEC"]])
        .await?;
    let mut reply = Value::Null;
    for _ in 0..4 {
        reply = client.receive().await?;
    }
    world.trace.note(name, format_args!("{reply:?}"));
    match reply {
        Value::Array(replies) if replies.len() == 2 => {}
        Value::Error(_) => {}
        other => world.find(Finding::Broken, format!("{name} gets {other:?} from EXEC")),
    }
    Ok(())
}

/// Reads all accounts and judges their sum.
pub async fn audit(world: &SimWorld, name: &str, client: &mut SimClient) -> io::Result<()> {
    let mut words: Vec<&[u8]> = vec![b"MGET"];
    words.extend(ACCOUNTS.iter().map(|account| account.as_bytes()));
    let reply = client.call(&words).await?;
    world.trace.note(name, format_args!("{reply:?}"));
    let Value::Array(balances) = &reply else {
        world.find(Finding::Broken, format!("{name} gets {reply:?} from MGET"));
        return Ok(());
    };
    let sum: i64 = balances.iter().map(|balance| number(balance).unwrap_or(0)).sum();
    if sum != 0 {
        world.find(Finding::Broken, format!("{name} finds {sum} too much: {reply:?}"));
    }
    Ok(())
}
