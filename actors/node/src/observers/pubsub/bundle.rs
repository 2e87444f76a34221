//! Keeps the messages of a transaction or script together, so that subscribers see it as one step.
//!
//! ```text
//! first message ──> begin_bundle ──> each message is parked in its receivers' inboxes ──> release_bundle
//! ```
//!
//! The first message fixes who receives: later subscriptions get nothing of the bundle. The release fixes the order: it happens while
//! the publisher still holds its shards, and with the bundle's channels locked. So transactions that publish still run in parallel.

use super::{Channels, PARTS, PubSub, Subscriber};
use crate::registry::shared::ClientShared;
use simurgh_kernel::lock::Lock;
use simurgh_log::Embargo;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;

/// The messages of one transaction, script, or command with several keyspace events.
#[derive(Debug)]
pub struct Bundle {
    /// The id of the client that publishes.
    publisher: u64,
    /// The number of the first subscription that has come too late.
    first_late: u64,
    is_roaming: bool,
    parked: Lock<ParkedPlaces>,
}

/// Where a bundle's messages are.
#[derive(Debug, Default)]
struct ParkedPlaces {
    receivers: Vec<Arc<ClientShared>>,
    /// One bit for each part of the channels that was published to.
    channel_parts: u64,
    shard_channel_parts: u64,
}

const _: () = assert!(PARTS <= u64::BITS as usize);

impl Bundle {
    /// A transaction hears its messages on a channel that it has subscribed to itself.
    pub(super) fn reaches(&self, subscriber: &Subscriber) -> bool {
        subscriber.number < self.first_late || subscriber.client.id == self.publisher
    }

    pub(super) fn note_receiver(&self, receiver: &Arc<ClientShared>) {
        self.parked.lock().receivers.push(receiver.clone());
    }

    pub(super) fn note_channel(&self, part: usize) {
        self.parked.lock().channel_parts |= 1 << part;
    }

    pub(super) fn note_shard_channel(&self, part: usize) {
        self.parked.lock().shard_channel_parts |= 1 << part;
    }
}

impl Channels {
    /// Locks the parts whose bits are set, in ascending order.
    fn lock_parts(&self, bits: u64) -> Vec<impl Sized + '_> {
        (0..PARTS).filter(|part| bits & (1 << part) != 0).map(|part| self.parts[part].lock()).collect()
    }
}

impl PubSub {
    /// Begins the bundle of a client. `roaming` is the embargo of a script that may still take further shards.
    pub(crate) fn begin_bundle(&self, publisher: u64, roaming: Option<Arc<Embargo>>) -> Arc<Bundle> {
        let is_roaming = roaming.is_some();
        // This comes first, so that each late subscriber finds it.
        if is_roaming {
            *self.roaming.lock() = roaming;
        }
        let first_late = self.subscriptions_made.load(SeqCst);
        Arc::new(Bundle { publisher, first_late, is_roaming, parked: Lock::default() })
    }

    /// Hands the parked messages to their receivers.
    pub(crate) fn release_bundle(&self, bundle: &Bundle) {
        let parked = std::mem::take(&mut *bundle.parked.lock());
        let _channels = self.channels.lock_parts(parked.channel_parts);
        let _shard_channels = self.shard_channels.lock_parts(parked.shard_channel_parts);
        for receiver in &parked.receivers {
            receiver.inbox.release_parked(|parked| parked.publisher == bundle.publisher);
        }
        if bundle.is_roaming {
            *self.roaming.lock() = None;
        }
    }

    /// The embargo of a script that has published and may still take further shards. Such a script has the script lock, so there is
    /// at most one. A new subscriber has missed its messages, and so must wait until it can read all its writes.
    pub fn roaming_publisher(&self) -> Option<Arc<Embargo>> {
        self.roaming.lock().clone()
    }
}
