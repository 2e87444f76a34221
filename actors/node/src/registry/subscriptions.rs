//! One client's subscriptions. They are shared state, so that the registry can be cleaned up however the connection
//! ends. Only the client changes them, and their counts can be read without the lock.

use simurgh_kernel::lock::Lock;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

/// The name of a channel or pattern, shared by the registry and the subscribers.
pub type ChannelName = Arc<[u8]>;

/// The kinds of subscription.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SubscriptionKind {
    /// A channel (SUBSCRIBE).
    Channel,
    /// A pattern of channels' names (PSUBSCRIBE).
    Pattern,
    /// A shard channel (SSUBSCRIBE).
    ShardChannel,
}

impl SubscriptionKind {
    pub const ALL: [Self; 3] = [Self::Channel, Self::Pattern, Self::ShardChannel];
}

/// The approximate overhead of a subscription, here and in the registry.
const SUBSCRIPTION_BYTES: usize = 3 * size_of::<ChannelName>();

/// The names of one kind.
#[derive(Debug, Default)]
struct Names {
    names: Lock<BTreeSet<ChannelName>>,
    count: AtomicUsize,
    /// Bytes of the names.
    bytes: AtomicUsize,
}

/// A client's subscriptions.
#[derive(Debug, Default)]
pub struct Subscriptions([Names; SubscriptionKind::ALL.len()]);

impl Subscriptions {
    fn of(&self, kind: SubscriptionKind) -> &Names {
        &self.0[kind as usize]
    }

    /// How many there are of a kind.
    #[must_use]
    pub fn count(&self, kind: SubscriptionKind) -> usize {
        self.of(kind).count.load(Relaxed)
    }

    /// Whether there are any.
    #[must_use]
    pub fn any(&self) -> bool {
        SubscriptionKind::ALL.iter().any(|kind| self.count(*kind) > 0)
    }

    /// The count in a confirmation: channels plus patterns, or shard channels alone.
    #[must_use]
    pub fn told(&self, kind: SubscriptionKind) -> usize {
        match kind {
            SubscriptionKind::Channel | SubscriptionKind::Pattern => {
                self.count(SubscriptionKind::Channel) + self.count(SubscriptionKind::Pattern)
            }
            SubscriptionKind::ShardChannel => self.count(SubscriptionKind::ShardChannel),
        }
    }

    /// The approximate memory in bytes. A shared name counts for each subscriber.
    pub fn memory(&self) -> usize {
        self.0.iter().map(|kind| kind.count.load(Relaxed) * SUBSCRIPTION_BYTES + kind.bytes.load(Relaxed)).sum()
    }

    /// Whether the client is subscribed to it.
    pub fn contains(&self, kind: SubscriptionKind, name: &[u8]) -> bool {
        self.of(kind).names.lock().contains(name)
    }

    /// The names, in order.
    pub fn names(&self, kind: SubscriptionKind) -> Vec<ChannelName> {
        self.of(kind).names.lock().iter().cloned().collect()
    }

    pub fn insert(&self, kind: SubscriptionKind, name: ChannelName) {
        let mut names = self.of(kind).names.lock();
        let length = name.len();
        if names.insert(name) {
            self.of(kind).bytes.fetch_add(length, Relaxed);
        }
        self.of(kind).count.store(names.len(), Relaxed);
    }

    pub fn remove(&self, kind: SubscriptionKind, name: &[u8]) -> bool {
        let mut names = self.of(kind).names.lock();
        let is_removed = names.remove(name);
        if is_removed {
            self.of(kind).bytes.fetch_sub(name.len(), Relaxed);
        }
        self.of(kind).count.store(names.len(), Relaxed);
        is_removed
    }

    pub fn take(&self, kind: SubscriptionKind) -> BTreeSet<ChannelName> {
        let mut names = self.of(kind).names.lock();
        self.of(kind).count.store(0, Relaxed);
        self.of(kind).bytes.store(0, Relaxed);
        std::mem::take(&mut *names)
    }
}
