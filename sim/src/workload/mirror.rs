//! The same elements in a list, a hash, a set and a sorted set, which all clients share. A transaction adds an element
//! to all four, or takes one out of all, so an atomic read finds them equal, at every moment and after every crash.

use std::io;

use simurgh_protocol::resp::decode::Value;

use super::worker::Worker;
use crate::client::SimClient;
use crate::random::SeededRandom;
use crate::world::{Finding, SimWorld};

const LIST: &str = "{b}mirror:list";
const HASH: &str = "{b}mirror:hash";
const SET: &str = "{b}mirror:set";
const SORTED_SET: &str = "{b}mirror:zset";

/// Few, so that the keys themselves come and go.
const ELEMENTS: u64 = 6;

/// Runs one client until the world stops.
pub async fn run(world: SimWorld, index: u64) {
    let mut worker = Worker::new(&world, format!("mirror-{index}"), world.strict_client());
    while worker.begin_turn().await {
        let done = if worker.random.chance(3) {
            look(&world, &worker.name, &mut worker.client).await
        } else {
            change(&world, &worker.name, &mut worker.client, &mut worker.random).await
        };
        worker.end_turn(done).await;
    }
}

/// Adds an element to all, or removes it from all. It goes out first, so that the list has it once.
async fn change(world: &SimWorld, name: &str, client: &mut SimClient, random: &mut SeededRandom) -> io::Result<()> {
    let (element, adds) = (random.below(ELEMENTS), random.chance(2));
    let others = if adds {
        format!("RPUSH {LIST} {element};HSET {HASH} {element} v;SADD {SET} {element};ZADD {SORTED_SET} 1 {element}")
    } else {
        format!("HDEL {HASH} {element};SREM {SET} {element};ZREM {SORTED_SET} {element}")
    };
    world.trace.note(name, format_args!("adds {adds} {element}"));
    let reply = client.ask(&format!("MULTI;LREM {LIST} 0 {element};{others};EXEC")).await?;
    world.trace.note(name, format_args!("{reply:?}"));
    match reply {
        Value::Array(replies) if replies.iter().all(|reply| matches!(reply, Value::Integer(_))) => {}
        Value::Error(_) => {}
        other => world.find(Finding::Broken, format!("{name} gets {other:?} from EXEC")),
    }
    Ok(())
}

/// Reads all four and judges that they are equal.
pub async fn look(world: &SimWorld, name: &str, client: &mut SimClient) -> io::Result<()> {
    let reads = format!("MULTI;LRANGE {LIST} 0 -1;HKEYS {HASH};SMEMBERS {SET};ZRANGE {SORTED_SET} 0 -1;EXEC");
    let reply = client.ask(&reads).await?;
    world.trace.note(name, format_args!("{reply:?}"));
    if !are_equal(&reply) {
        world.find(Finding::Broken, format!("{name} finds collections that differ: {reply:?}"));
    }
    Ok(())
}

fn are_equal(reply: &Value) -> bool {
    let Value::Array(views) = reply else { return false };
    let sorted = |view: &Value| {
        let Value::Array(elements) = view else { return None };
        let mut texts: Vec<_> =
            elements.iter().map(|one| if let Value::Bulk(text) = one { text.clone() } else { Vec::new() }).collect();
        texts.sort_unstable();
        Some(texts)
    };
    let views: Vec<_> = views.iter().map(sorted).collect();
    views.len() == 4 && views[0].is_some() && views.iter().all(|view| *view == views[0])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn view(elements: &[&str]) -> Value {
        Value::Array(elements.iter().map(|text| Value::Bulk(text.as_bytes().to_vec())).collect())
    }

    #[test]
    fn views_are_equal_whatever_their_order() {
        let (one, other) = (view(&["1", "2"]), view(&["2", "1"]));
        assert!(are_equal(&Value::Array(vec![one.clone(), other.clone(), one.clone(), other.clone()])));
        assert!(!are_equal(&Value::Array(vec![one.clone(), other.clone(), one.clone(), view(&["1"])])));
        assert!(!are_equal(&Value::Array(vec![one.clone(), view(&["1", "1", "2"]), one.clone(), other])));
        assert!(!are_equal(&Value::Error(b"ERR".to_vec())));
    }
}
