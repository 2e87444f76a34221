//! Clients that observe the work of others: subscribers, client-side caches and monitors.

use crate::observers::monitors::Monitors;
use crate::observers::pubsub::{PubSub, Publisher};
use crate::observers::tracking::{Changed, Tracking};
use crate::registry::Clients;
use crate::registry::shared::ClientShared;
use simurgh_protocol::command::Origin;
use simurgh_storage::{Effects, KeyHasher};
use simurgh_store::configuration::ActiveSettings;
use std::sync::Arc;

pub mod monitors;
pub mod pubsub;
pub mod tracking;

/// No client has this id.
pub const NO_CLIENT: u64 = 0;

/// The observers of a node.
#[derive(Debug)]
pub struct Observers {
    pub pubsub: PubSub,
    pub tracking: Tracking,
    pub monitors: Monitors,
    clients: Arc<Clients>,
    hasher: KeyHasher,
}

/// The source of a change.
pub struct Author {
    pub origin: Origin,
    /// The client that sent the command.
    pub client: u64,
    /// The client that ran it. A waiting command is run by the client that made its key ready.
    pub runner: Publisher,
}

/// What an announcement has left in the inbox of the client that ran the command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Heard {
    Nothing,
    /// Pushes that belong behind the reply.
    Change,
    /// The invalidation of all keys, which Redis sends before the reply.
    Flush,
}

impl Observers {
    /// Without observers.
    pub fn new(clients: Arc<Clients>, hasher: KeyHasher) -> Self {
        Self {
            pubsub: PubSub::default(),
            tracking: Tracking::default(),
            monitors: Monitors::default(),
            clients,
            hasher,
        }
    }

    /// Takes the changed keys and keyspace events out of `effects` and sends them. Only `execution/commit/mod.rs` calls this.
    pub fn announce(
        &self,
        live: &ActiveSettings,
        effects: &mut Effects,
        author: &Author,
        for_prefixes: &mut Vec<Changed>,
    ) -> Heard {
        let mut heard = Heard::Nothing;
        for touched in std::mem::take(&mut effects.touched) {
            heard = heard.max(self.invalidate_touched(&live.config, touched, author, for_prefixes));
        }
        if self.tell_events(live, effects, &author.runner) { heard.max(Heard::Change) } else { heard }
    }

    /// Whether any client may be told of a change.
    pub(crate) fn has_listeners(&self) -> bool {
        self.tracking.is_active() || !self.pubsub.is_silent()
    }

    /// Ends all that `client` observes.
    pub fn forget(&self, client: &ClientShared) {
        self.pubsub.unsubscribe_all(&self.hasher, client);
        self.tracking.end(client);
        self.monitors.remove(client);
    }
}
