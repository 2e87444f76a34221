//! What one client is subscribed to. It lies beside what else others may know of a client, so that the registry can be cleaned
//! however a connection ends; only the client itself changes it, and the numbers are there without the lock.

use std::collections::BTreeSet;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// A channel's or pattern's name, shared by the registry and everybody who is subscribed to it.
pub type ChannelName = Arc<[u8]>;

/// What one can be subscribed to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SubscriptionKind {
    /// A channel (SUBSCRIBE).
    Channel,
    /// A pattern of channels' names (PSUBSCRIBE).
    Pattern,
    /// A shard channel (SSUBSCRIBE).
    ShardChannel,
}

/// What a subscription costs beside its name, here and in the registry, about.
const SUBSCRIPTION_BYTES: usize = 3 * size_of::<ChannelName>();

/// The names of one kind.
#[derive(Debug, Default)]
struct Names {
    names: Mutex<BTreeSet<ChannelName>>,
    count: AtomicUsize,
    /// Bytes of the names.
    bytes: AtomicUsize,
}

impl Names {
    fn lock(&self) -> MutexGuard<'_, BTreeSet<ChannelName>> {
        self.names.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A client's subscriptions.
#[derive(Debug, Default)]
pub struct Subscriptions {
    channels: Names,
    patterns: Names,
    shard_channels: Names,
}

impl Subscriptions {
    fn of(&self, kind: SubscriptionKind) -> &Names {
        match kind {
            SubscriptionKind::Channel => &self.channels,
            SubscriptionKind::Pattern => &self.patterns,
            SubscriptionKind::ShardChannel => &self.shard_channels,
        }
    }

    /// How many there are of a kind.
    #[must_use]
    pub fn count(&self, kind: SubscriptionKind) -> usize {
        self.of(kind).count.load(Relaxed)
    }

    /// Whether there are any.
    #[must_use]
    pub fn any(&self) -> bool {
        [SubscriptionKind::Channel, SubscriptionKind::Pattern, SubscriptionKind::ShardChannel]
            .iter()
            .any(|kind| self.count(*kind) > 0)
    }

    /// The number that confirmations tell: that of channels and patterns together, or that of shard channels.
    #[must_use]
    pub fn told(&self, kind: SubscriptionKind) -> usize {
        match kind {
            SubscriptionKind::Channel | SubscriptionKind::Pattern => {
                self.count(SubscriptionKind::Channel) + self.count(SubscriptionKind::Pattern)
            }
            SubscriptionKind::ShardChannel => self.count(SubscriptionKind::ShardChannel),
        }
    }

    /// Memory that they take, in bytes, about. Subscribers of a channel share its name; each of them counts it.
    pub(crate) fn memory(&self) -> usize {
        let kinds = [&self.channels, &self.patterns, &self.shard_channels];
        kinds.iter().map(|kind| kind.count.load(Relaxed) * SUBSCRIPTION_BYTES + kind.bytes.load(Relaxed)).sum()
    }

    /// Whether the client is subscribed to it.
    pub(crate) fn contains(&self, kind: SubscriptionKind, name: &[u8]) -> bool {
        self.of(kind).lock().contains(name)
    }

    /// The names, in order.
    pub(crate) fn names(&self, kind: SubscriptionKind) -> Vec<ChannelName> {
        self.of(kind).lock().iter().cloned().collect()
    }

    pub(crate) fn insert(&self, kind: SubscriptionKind, name: ChannelName) {
        let mut names = self.of(kind).lock();
        let length = name.len();
        if names.insert(name) {
            self.of(kind).bytes.fetch_add(length, Relaxed);
        }
        self.of(kind).count.store(names.len(), Relaxed);
    }

    pub(crate) fn remove(&self, kind: SubscriptionKind, name: &[u8]) -> bool {
        let mut names = self.of(kind).lock();
        let is_removed = names.remove(name);
        if is_removed {
            self.of(kind).bytes.fetch_sub(name.len(), Relaxed);
        }
        self.of(kind).count.store(names.len(), Relaxed);
        is_removed
    }

    pub(crate) fn take(&self, kind: SubscriptionKind) -> BTreeSet<ChannelName> {
        let mut names = self.of(kind).lock();
        self.of(kind).count.store(0, Relaxed);
        self.of(kind).bytes.store(0, Relaxed);
        std::mem::take(&mut *names)
    }
}
