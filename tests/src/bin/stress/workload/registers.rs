//! Several keys that are always written together must be linearizable as one register, whichever of them is read.

use super::{Clients, fresh_keys, set_all, together};
use crate::connection::{Connection, Request, is_refusal, number, transaction, unexpected, words};
use crate::judge::linear::{Content, Kind, Operation, Verdict, judge};
use crate::world::World;
use anyhow::{Result, bail};
use simurgh_tests::resp::Value;

const OPERATIONS_PER_CLIENT: usize = 16;

pub fn step(world: &World<'_>, clients: &mut Clients<'_>) -> Result<()> {
    let was_flushed = world.watch_flushes();
    let keys = fresh_keys(world, "register", 1 + clients[0].random.index(4));
    let histories: Vec<Vec<Operation>> = together(clients, |_, client| {
        (0..OPERATIONS_PER_CLIENT).filter_map(|_| operate(client, &keys).transpose()).collect()
    })?;
    if was_flushed() {
        return Ok(());
    }
    let history = histories.concat();
    match judge(&history, Content::Known(None)) {
        Verdict::Linearizable => world.tally.add("register operations", history.len()),
        Verdict::Undecided => world.tally.add("undecided histories", 1),
        Verdict::Impossible => bail!("not linearizable: {keys:?}: {history:?}"),
    }
    Ok(())
}

/// Returns `None` for an operation that was refused.
fn operate(client: &mut Connection<'_>, keys: &[String]) -> Result<Option<Operation>> {
    client.think();
    let (kind, requests) = draw(client, keys);
    let invoked_ns = client.world.now_ns();
    let Some(reply) = client.ask(&requests)? else {
        return Ok(Some(Operation { kind, invoked_ns, completed_ns: None }));
    };
    let kind = match (kind, &reply) {
        _ if is_refusal(&reply) => return Ok(None),
        (Kind::Write(_), Value::Simple(_)) => kind,
        (Kind::Read(_), _) => Kind::Read(content(&reply)?),
        (Kind::Swap(value, _), _) => Kind::Swap(value, content(&reply)?),
        (Kind::WriteIfAbsent(value, _), Value::Integer(wrote)) => Kind::WriteIfAbsent(value, *wrote == 1),
        (Kind::Delete(_), Value::Integer(count)) if [0, keys.len() as i64].contains(count) => Kind::Delete(*count > 0),
        _ => return unexpected(&reply),
    };
    Ok(Some(Operation { kind, invoked_ns, completed_ns: Some(client.world.now_ns()) }))
}

fn draw(client: &mut Connection<'_>, keys: &[String]) -> (Kind, Vec<Request>) {
    let value = client.world.unique() as i64;
    let write = set_all(keys, &value.to_string());
    match client.random.below(10) {
        0..3 => (Kind::Write(value), vec![write]),
        3..6 => (Kind::Read(None), vec![words(&format!("GET {}", client.random.pick(keys)))]),
        6 => (Kind::Read(None), vec![[&words("MGET"), keys].concat()]),
        7 => (Kind::Swap(value, None), transaction(keys.iter().map(|key| words(&format!("GETSET {key} {value}"))))),
        8 => (Kind::WriteIfAbsent(value, false), vec![[&words("MSETNX"), &write[1..]].concat()]),
        _ => (Kind::Delete(false), vec![[&words("DEL"), keys].concat()]),
    }
}

/// The value that all the keys in a reply have.
fn content(reply: &Value) -> Result<Option<i64>> {
    match reply {
        Value::Nil => Ok(None),
        Value::Array(all) => match all.split_first() {
            Some((first, rest)) if rest.iter().all(|other| other == first) => content(first),
            _ => bail!("half a write: keys that are written together hold {all:?}"),
        },
        _ => Ok(Some(number(reply)? as i64)),
    }
}
