//! Numbered messages, with subscribers that come and go. A subscriber must get each publisher's messages once and in
//! order, with none invented. After its first message it must miss no acknowledged one.
//!
//! The same must hold where the messages are keyspace events: then a publisher sets keys with numbered names.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use simurgh_protocol::resp::decode::Value;

use super::pause;
use super::worker::Worker;
use crate::client::{SimClient, text};
use crate::random::SeededRandom;
use crate::world::{Finding, SimWorld};

const NODES_MAX: u64 = 10;
const PUBLISHERS_MAX: u64 = 10;

/// The source of the messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Topic {
    /// Messages to a channel.
    News,
    /// Keys that are set.
    Events,
}

impl Topic {
    fn channel(self) -> &'static [u8] {
        match self {
            Topic::News => b"news:all",
            Topic::Events => b"__keyevent@0__:set",
        }
    }

    fn pattern(self) -> &'static [u8] {
        match self {
            Topic::News => b"news:*",
            Topic::Events => b"__keyevent@?__:set",
        }
    }

    fn prefix(self) -> &'static str {
        match self {
            Topic::News => "",
            Topic::Events => "event:",
        }
    }
}

/// One publisher's sent and missed messages.
#[derive(Debug, Default)]
struct Said {
    /// The last number that was sent.
    last: u64,
    /// Numbers that were acknowledged.
    acknowledged: BTreeSet<u64>,
    /// Numbers that a subscriber skipped.
    missed: BTreeSet<u64>,
}

/// The messages of all publishers.
#[derive(Debug, Clone, Default)]
pub struct Voices(Arc<Mutex<BTreeMap<u64, Said>>>);

impl Voices {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<u64, Said>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Checks that message `now` may follow message `before`.
    fn hear(&self, publisher: u64, before: Option<u64>, now: u64) -> Option<&'static str> {
        let mut voices = self.lock();
        let Some(said) = voices.get_mut(&publisher).filter(|said| (1..=said.last).contains(&now)) else {
            return Some("which was never sent");
        };
        match before {
            Some(before) if before >= now => return Some("again, or too late"),
            Some(before) => said.missed.extend(before + 1..now),
            None => {}
        }
        None
    }

    /// Judges in the end that nothing was missed that was published for certain.
    pub fn judge(&self) -> Option<String> {
        let voices = self.lock();
        let mut missed = voices.iter().flat_map(|(publisher, said)| {
            said.missed.intersection(&said.acknowledged).map(move |number| format!("message {publisher}:{number}"))
        });
        missed.next().map(|message| format!("a subscriber missed {message}, between others that it heard"))
    }
}

/// Publishes until the world stops.
pub async fn publish(world: SimWorld, voices: Voices, topic: Topic, index: u64) {
    let mut worker = Worker::new(&world, format!("publisher-{topic:?}-{index}"), world.client_in(0));
    let mut voice = index;
    while worker.begin_turn().await {
        // Messages to different nodes have no order, so each node hears another voice.
        let at_node = voice * NODES_MAX + worker.client.node() as u64;
        let done = say(&world, &voices, topic, at_node, &worker.name, &mut worker.client, &mut worker.random).await;
        // A cut may hold the rest of a pipeline back for longer than a new connection takes.
        voice += if done.is_err() && world.nodes.len() > 1 { PUBLISHERS_MAX } else { 0 };
        worker.end_turn(done).await;
    }
}

async fn say(
    world: &SimWorld,
    voices: &Voices,
    topic: Topic,
    index: u64,
    name: &str,
    client: &mut SimClient,
    random: &mut SeededRandom,
) -> io::Result<()> {
    let count = random.between(1, 5);
    let first = voices.lock().get(&index).map_or(0, |said| said.last) + 1;
    let texts: Vec<String> =
        (first..first + count).map(|number| format!("{}{index}:{number}", topic.prefix())).collect();
    voices.lock().entry(index).or_default().last = first + count - 1;
    let words: Vec<Vec<&[u8]>> = texts
        .iter()
        .map(|text| match topic {
            Topic::News => vec![b"PUBLISH".as_slice(), topic.channel(), text.as_bytes()],
            Topic::Events => vec![b"SET".as_slice(), text.as_bytes(), b"v", b"PX", b"2000"],
        })
        .collect();
    let requests: Vec<&[&[u8]]> = words.iter().map(Vec::as_slice).collect();
    client.send(&requests).await?;
    for number in first..first + count {
        let reply = client.receive().await?;
        world.trace.note(name, format_args!("{number} {reply:?}"));
        match reply {
            Value::Integer(_) | Value::Simple(_) => {
                _ = voices.lock().entry(index).or_default().acknowledged.insert(number)
            }
            Value::Error(_) => {}
            other => world.find(Finding::Broken, format!("{name} gets {other:?}")),
        }
    }
    Ok(())
}

/// Listens until the world stops.
pub async fn listen(world: SimWorld, voices: Voices, topic: Topic, index: u64) {
    let mut worker = Worker::new(&world, format!("subscriber-{topic:?}-{index}"), world.client_in(0));
    while !world.is_stopping() {
        let done = hear(&world, &voices, topic, &worker.name, &mut worker.client, &mut worker.random).await;
        worker.client.disconnect();
        worker.end_turn(done).await;
    }
}

/// Subscribes, receives for a while, and disconnects.
async fn hear(
    world: &SimWorld,
    voices: &Voices,
    topic: Topic,
    name: &str,
    client: &mut SimClient,
    random: &mut SeededRandom,
) -> io::Result<()> {
    client.connect().await?;
    if topic == Topic::Events {
        client.call(&[b"CONFIG", b"SET", b"notify-keyspace-events", b"E$"]).await?;
    }
    let is_exact = random.chance(2);
    let subscribe: [&[u8]; 2] =
        if is_exact { [b"SUBSCRIBE", topic.channel()] } else { [b"PSUBSCRIBE", topic.pattern()] };
    client.send(&[&subscribe]).await?;
    let mut heard: BTreeMap<u64, u64> = BTreeMap::new();
    for _ in 0..random.between(1, 40) {
        if world.is_stopping() {
            break;
        }
        pause(world, random).await;
        // The PONG arrives after all earlier messages.
        client.send(&[&[b"PING"]]).await?;
        loop {
            let value = client.receive().await?;
            world.trace.note(name, format_args!("{value:?}"));
            match event(topic, &value) {
                Some(SubscriberEvent::Pong) => break,
                Some(SubscriberEvent::Confirmation | SubscriberEvent::OfOthers) => {}
                Some(SubscriberEvent::Message(publisher, number)) => {
                    // Messages from another node are lost while the link to it is down.
                    let is_local = publisher % NODES_MAX == client.node() as u64;
                    let before = heard.insert(publisher, number).filter(|before| is_local || *before >= number);
                    if let Some(wrong) = voices.hear(publisher, before, number) {
                        world.find(Finding::Broken, format!("{name} hears {publisher}:{number}, {wrong}"));
                    }
                }
                // As in Redis, a node that loads refuses PING.
                None if text(&value).starts_with("LOADING") => break,
                None => world.find(Finding::Broken, format!("{name} hears {value:?}")),
            }
        }
    }
    Ok(())
}

/// What a subscriber gets.
enum SubscriberEvent {
    Pong,
    Confirmation,
    /// A key of another workload was set.
    OfOthers,
    /// Publisher and number.
    Message(u64, u64),
}

fn event(topic: Topic, value: &Value) -> Option<SubscriberEvent> {
    let Value::Array(parts) = value else { return None };
    let texts: Vec<&[u8]> =
        parts.iter().map(|part| if let Value::Bulk(text) = part { text.as_slice() } else { b"" }).collect();
    let message = match texts.as_slice() {
        [b"pong", b""] => return Some(SubscriberEvent::Pong),
        [b"subscribe" | b"psubscribe", name, _] if [topic.channel(), topic.pattern()].contains(name) => {
            return Some(SubscriberEvent::Confirmation);
        }
        [b"message", channel, message] | [b"pmessage", _, channel, message] if *channel == topic.channel() => message,
        [b"pmessage", pattern, _, key] if *pattern == Topic::Events.pattern() && !key.starts_with(b"event:") => key,
        _ => return None,
    };
    let Some(message) = std::str::from_utf8(message).ok()?.strip_prefix(topic.prefix()) else {
        return Some(SubscriberEvent::OfOthers);
    };
    let (publisher, number) = message.split_once(':')?;
    Some(SubscriberEvent::Message(publisher.parse().ok()?, number.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_invented_doubled_or_missed_is_found() {
        let voices = Voices::default();
        voices.lock().insert(1, Said { last: 5, acknowledged: BTreeSet::from([1, 2, 4]), missed: BTreeSet::new() });
        assert_eq!(voices.hear(1, None, 2), None);
        assert_eq!(voices.hear(1, Some(2), 4), None, "nobody knows whether 3 was published");
        assert_eq!(voices.judge(), None);
        assert!(voices.hear(1, Some(4), 4).is_some(), "twice");
        assert!(voices.hear(1, Some(4), 2).is_some(), "backwards");
        assert!(voices.hear(1, Some(4), 6).is_some() && voices.hear(2, None, 1).is_some(), "invented");
        assert_eq!(voices.hear(1, Some(3), 5), None);
        assert!(voices.judge().is_some(), "4 was missed");
    }
}
