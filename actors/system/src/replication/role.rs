//! Promotion and demotion. All shards are held.

use crate::node::Node;
use crate::registry::inbox::{ConnectionMessage, WaitEnd};
use simurgh_protocol::config::{ConfigKey, ConfigSource, Given, HostPort};
use std::sync::PoisonError;
use std::sync::atomic::Ordering::Relaxed;

impl Node {
    /// Becomes a replica of `primary`. The link is made in the background.
    pub(crate) fn follow(&self, primary: HostPort) {
        tracing::info!("This server is now a replica of {primary}");
        // A failover may still be aborted, so waits last until its end.
        if self.store.replication.peers().failover.is_none() {
            self.end_waits();
        }
        self.note_replicaof(&primary.host, &primary.port.to_string());
        self.store.replication.set_primary(Some(primary));
    }

    /// Served on a replica, a waiting pop would change the data. A read goes on waiting if its client has sent READONLY.
    pub(super) fn end_waits(&self) {
        for client in self.clients.all().iter().filter(|client| !(client.reads_on_replica() && client.waits_to_read()))
        {
            client.unblock(WaitEnd::RoleChange);
        }
    }

    /// Lets every waiting command look at its keys again.
    pub(super) fn retry_waits(&self) {
        for client in self.clients.all().iter().filter(|client| client.is_blocked.load(Relaxed)) {
            client.inbox.send(ConnectionMessage::Retry);
        }
    }

    /// Becomes a primary, unless it is one.
    pub(crate) fn promote(&self) {
        if self.store.replication.is_replica() {
            self.note_replicaof("no", "one");
            self.store.replication.set_primary(None);
            self.store.stream.end_relay();
            tracing::info!("This server is now a primary, with replication id {}", self.store.stream.head().lineage.id);
        }
    }

    /// For CONFIG GET and CONFIG REWRITE.
    fn note_replicaof(&self, host: &str, port: &str) {
        let _alone = self.configuration.changing.lock().unwrap_or_else(PoisonError::into_inner);
        let (mut settings, words) = (self.configuration.current().settings.clone(), [host.into(), port.into()]);
        settings
            .put(ConfigKey::ReplicaOf, Given::Words(&words), ConfigSource::Client)
            .expect("any host and a valid port are accepted");
        self.configuration.replace(settings);
    }
}
