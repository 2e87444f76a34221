//! Pub/Sub: the registry of subscribers, and message delivery (<https://redis.io/docs/latest/develop/pubsub/>).
//!
//! ```text
//! PUBLISH ──> part of the channels ──┬──> inbox of each subscriber
//!             (locked meanwhile)     └──> patterns that fit ──> inbox of each subscriber
//! ```
//!
//! Channels and shard channels are each spread over `PARTS` locked maps. Patterns share one lock, because every
//! message is matched against all of them. PUBLISH holds the lock while it puts a pointer into each inbox, so all
//! subscribers get a channel's messages in the same order. Without subscribers, a message costs two relaxed loads.
//!
//! A message is encoded once for all receivers, and is never stored. The messages of a transaction or script form a
//! [`Bundle`].

mod bundle;
mod events;

pub use bundle::Bundle;

use crate::observers::{NO_CLIENT, Observers};
use crate::registry::push::Push;
use crate::registry::shared::ClientShared;
use crate::registry::subscriptions::{ChannelName, SubscriptionKind};
use simurgh_kernel::lock::{Lock, LockGuard};
use simurgh_log::Embargo;
use simurgh_protocol::Reply;
use simurgh_protocol::config::Config;
use simurgh_protocol::glob::Glob;
use simurgh_protocol::resp::Protocol;
use simurgh_storage::KeyHasher;
use std::collections::btree_map::{BTreeMap, Entry};
use std::sync::Arc;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicU64, AtomicUsize};

/// In how many parts the channels are kept.
const PARTS: usize = 64;

/// Subscribers by client id, which is the order of delivery.
type ChannelSubscribers = BTreeMap<u64, Subscriber>;

#[derive(Debug)]
struct Subscriber {
    client: Arc<ClientShared>,
    /// How many subscriptions the node had seen before this one.
    number: u64,
}

impl Subscriber {
    /// The channel or pattern must be locked and counted, so that a bundle which begins later finds the subscriber.
    fn new(client: &Arc<ClientShared>, subscriptions_made: &AtomicU64) -> Self {
        Self { client: client.clone(), number: subscriptions_made.fetch_add(1, SeqCst) }
    }
}

/// A name that sorts as its bytes do. Most comparisons end at `head`, without following the pointer.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct SortedName {
    /// The first eight bytes, padded with zeros.
    head: u64,
    name: ChannelName,
}

impl SortedName {
    fn new(name: ChannelName) -> Self {
        let head = (0..8).fold(0, |head, index| head << 8 | u64::from(name.get(index).copied().unwrap_or(0)));
        Self { head, name }
    }
}

/// Channels and their subscribers.
#[derive(Debug)]
struct Channels {
    parts: Box<[Lock<BTreeMap<ChannelName, ChannelSubscribers>>]>,
    /// The number of channels.
    count: AtomicUsize,
}

impl Default for Channels {
    fn default() -> Self {
        Self { parts: (0..PARTS).map(|_| Lock::default()).collect(), count: AtomicUsize::new(0) }
    }
}

fn part_of(hasher: &KeyHasher, name: &[u8]) -> usize {
    hasher.key(name).hash as usize % PARTS
}

impl Channels {
    fn part(&self, hasher: &KeyHasher, name: &[u8]) -> LockGuard<'_, BTreeMap<ChannelName, ChannelSubscribers>> {
        self.parts[part_of(hasher, name)].lock()
    }

    fn add(&self, hasher: &KeyHasher, name: &[u8], client: &Arc<ClientShared>, made: &AtomicU64) -> ChannelName {
        let mut part = self.part(hasher, name);
        let entry = part.entry(name.into());
        let name = entry.key().clone();
        if matches!(entry, Entry::Vacant(_)) {
            self.count.fetch_add(1, Relaxed);
        }
        entry.or_default().insert(client.id, Subscriber::new(client, made));
        name
    }

    fn remove(&self, hasher: &KeyHasher, name: &[u8], id: u64) {
        let mut part = self.part(hasher, name);
        let Some(subscribers) = part.get_mut(name) else { return };
        subscribers.remove(&id);
        if subscribers.is_empty() {
            part.remove(name);
            self.count.fetch_sub(1, Relaxed);
        }
    }

    /// Names that match, in order.
    fn names(&self, pattern: Option<&Glob>) -> Vec<ChannelName> {
        let mut names = Vec::new();
        for part in &self.parts {
            let part = part.lock();
            let is_wanted = |name: &&ChannelName| pattern.is_none_or(|pattern| pattern.matches(name));
            names.extend(part.keys().filter(is_wanted).cloned().map(SortedName::new));
        }
        names.sort_unstable();
        names.into_iter().map(|sorted| sorted.name).collect()
    }
}

#[derive(Debug)]
struct Pattern {
    glob: Glob,
    subscribers: ChannelSubscribers,
}

/// The subscribers of all channels and patterns.
#[derive(Debug, Default)]
pub struct PubSub {
    channels: Channels,
    shard_channels: Channels,
    patterns: Lock<BTreeMap<SortedName, Pattern>>,
    pattern_count: AtomicUsize,
    subscriptions_made: AtomicU64,
    /// See [`PubSub::roaming_publisher`].
    roaming: Lock<Option<Arc<Embargo>>>,
}

impl PubSub {
    fn of(&self, kind: SubscriptionKind) -> Option<&Channels> {
        match kind {
            SubscriptionKind::Channel => Some(&self.channels),
            SubscriptionKind::ShardChannel => Some(&self.shard_channels),
            SubscriptionKind::Pattern => None,
        }
    }

    /// Whether no channel or pattern has a subscriber.
    #[inline]
    pub fn is_silent(&self) -> bool {
        self.channels.count.load(Relaxed) == 0 && self.pattern_count.load(Relaxed) == 0
    }

    /// How many channels (of this kind) or different patterns there are.
    pub fn count(&self, kind: SubscriptionKind) -> usize {
        self.of(kind).map_or(&self.pattern_count, |channels| &channels.count).load(Relaxed)
    }

    /// The names in use that match, in order.
    pub fn names(&self, kind: SubscriptionKind, pattern: Option<&Glob>) -> Vec<ChannelName> {
        match self.of(kind) {
            Some(channels) => channels.names(pattern),
            None => self.patterns.lock().keys().map(|sorted| sorted.name.clone()).collect(),
        }
    }

    /// The number of a channel's subscribers.
    pub fn subscribers(&self, hasher: &KeyHasher, kind: SubscriptionKind, name: &[u8]) -> usize {
        match self.of(kind) {
            Some(channels) => channels.part(hasher, name).get(name).map_or(0, BTreeMap::len),
            None => {
                self.patterns.lock().get(&SortedName::new(name.into())).map_or(0, |pattern| pattern.subscribers.len())
            }
        }
    }

    /// Subscribes a client. Returns false if it was already subscribed.
    pub fn subscribe(
        &self,
        hasher: &KeyHasher,
        kind: SubscriptionKind,
        name: &[u8],
        client: &Arc<ClientShared>,
    ) -> bool {
        if client.subscriptions.contains(kind, name) {
            return false;
        }
        let name = match self.of(kind) {
            Some(channels) => channels.add(hasher, name, client, &self.subscriptions_made),
            None => self.add_pattern(name, client),
        };
        client.subscriptions.insert(kind, name);
        client.recount();
        true
    }

    fn add_pattern(&self, name: &[u8], client: &Arc<ClientShared>) -> ChannelName {
        let mut patterns = self.patterns.lock();
        let entry = patterns.entry(SortedName::new(name.into()));
        let name = entry.key().name.clone();
        let new = || Pattern { glob: Glob::new(&name), subscribers: ChannelSubscribers::new() };
        if matches!(entry, Entry::Vacant(_)) {
            self.pattern_count.fetch_add(1, Relaxed);
        }
        entry.or_insert_with(new).subscribers.insert(client.id, Subscriber::new(client, &self.subscriptions_made));
        name
    }

    /// Ends a subscription. Returns whether it existed.
    pub fn unsubscribe(&self, hasher: &KeyHasher, kind: SubscriptionKind, name: &[u8], client: &ClientShared) -> bool {
        if !client.subscriptions.remove(kind, name) {
            return false;
        }
        self.forget(hasher, kind, name, client.id);
        // A message that PUBLISH has counted must arrive before the confirmation.
        client.inbox.release_parked(|parked| parked.has_subscription(name));
        client.recount();
        true
    }

    fn forget(&self, hasher: &KeyHasher, kind: SubscriptionKind, name: &[u8], id: u64) {
        if let Some(channels) = self.of(kind) {
            return channels.remove(hasher, name, id);
        }
        let mut patterns = self.patterns.lock();
        if let Entry::Occupied(mut pattern) = patterns.entry(SortedName::new(name.into())) {
            pattern.get_mut().subscribers.remove(&id);
            if pattern.get().subscribers.is_empty() {
                pattern.remove();
            }
        }
        self.pattern_count.store(patterns.len(), Relaxed);
    }

    /// Ends all subscriptions of a client.
    pub fn unsubscribe_all(&self, hasher: &KeyHasher, client: &ClientShared) {
        for kind in SubscriptionKind::ALL {
            for name in client.subscriptions.take(kind) {
                self.forget(hasher, kind, &name, client.id);
            }
        }
        client.inbox.release_parked(|_| true);
        client.recount();
    }
}

/// Where a message comes from.
pub struct Publisher {
    /// The client's id; 0 for the node itself.
    pub client: u64,
    /// What the message waits for; none without an append-only file.
    pub embargo: Option<Arc<Embargo>>,
    /// The bundle that the message belongs to, if any.
    pub bundle: Option<Arc<Bundle>>,
}

impl Publisher {
    /// The node itself, for a message that waits for nothing.
    pub const NODE: Self = Self { client: NO_CLIENT, embargo: None, bundle: None };
}

/// The result of publishing a message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Published {
    /// The number of deliveries.
    pub receivers: usize,
    /// The publisher is one of the receivers.
    pub to_sender: bool,
}

/// Encodes a push as RESP3.
fn encode(words: &[&[u8]], sender: &Publisher) -> Push {
    let mut reply = Reply::new(Protocol::Resp3);
    reply.push(words.len());
    words.iter().for_each(|word| reply.bulk(word));
    Push::Message(reply.bytes().into(), sender.embargo.clone())
}

impl Observers {
    /// Sends a message to the subscribers of the channel and of matching patterns.
    pub fn publish(&self, config: &Config, channel: &[u8], message: &[u8], sender: &Publisher) -> Published {
        self.publish_among(config, channel, message, sender, |_| true)
    }

    /// The same, but only to the subscribers that `is_meant` accepts.
    pub fn publish_among(
        &self,
        config: &Config,
        channel: &[u8],
        message: &[u8],
        sender: &Publisher,
        is_meant: impl Fn(&ClientShared) -> bool,
    ) -> Published {
        let (pubsub, mut published) = (&self.pubsub, Published::default());
        if pubsub.is_silent() {
            return published;
        }
        // Held until every delivery is done, including those by pattern.
        let part = pubsub.channels.part(&self.hasher, channel);
        if let Some((name, subscribers)) = part.get_key_value(channel) {
            let push = encode(&[b"message", channel, message], sender);
            let receivers = subscribers.values().filter(|subscriber| is_meant(&subscriber.client));
            self.tell(config, name, receivers, &push, sender, &mut published);
        }
        if pubsub.pattern_count.load(Relaxed) > 0 {
            for (sorted, pattern) in pubsub.patterns.lock().iter().filter(|(_, pattern)| pattern.glob.matches(channel))
            {
                let push = encode(&[b"pmessage", &sorted.name, channel, message], sender);
                let receivers = pattern.subscribers.values().filter(|subscriber| is_meant(&subscriber.client));
                self.tell(config, &sorted.name, receivers, &push, sender, &mut published);
            }
        }
        if let Some(bundle) = sender.bundle.as_ref().filter(|_| published.receivers > 0) {
            bundle.note_channel(part_of(&self.hasher, channel));
        }
        published
    }

    /// Sends a message to the subscribers of a shard channel.
    pub fn shard_publish(&self, config: &Config, channel: &[u8], message: &[u8], sender: &Publisher) -> Published {
        let mut published = Published::default();
        if self.pubsub.count(SubscriptionKind::ShardChannel) == 0 {
            return published;
        }
        let part = self.pubsub.shard_channels.part(&self.hasher, channel);
        if let Some((name, subscribers)) = part.get_key_value(channel) {
            let push = encode(&[b"smessage", channel, message], sender);
            self.tell(config, name, subscribers.values(), &push, sender, &mut published);
            if let Some(bundle) = &sender.bundle {
                bundle.note_shard_channel(part_of(&self.hasher, channel));
            }
        }
        published
    }

    /// `subscription` is the channel or pattern that the subscribers listen to.
    fn tell<'a>(
        &self,
        config: &Config,
        subscription: &ChannelName,
        subscribers: impl Iterator<Item = &'a Subscriber>,
        push: &Push,
        sender: &Publisher,
        published: &mut Published,
    ) {
        for subscriber in subscribers {
            let receiver = &subscriber.client;
            match &sender.bundle {
                None => self.clients.push(config, receiver, push.clone()),
                Some(bundle) if bundle.reaches(subscriber) => {
                    if self.clients.park(config, receiver, sender.client, subscription, push.clone()) {
                        bundle.note_receiver(receiver);
                    }
                }
                Some(_) => continue,
            }
            published.receivers += 1;
            published.to_sender |= receiver.id == sender.client;
        }
    }
}

#[cfg(test)]
mod tests;
