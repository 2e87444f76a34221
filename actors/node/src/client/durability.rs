//! What a client is promised beyond `appendfsync`, and what WAIT and WAITAOF wait for.

use crate::client::session::Session;
use crate::node::Node;
use crate::registry::shared::ClientShared;
use simurgh_kernel::time;
use simurgh_log::{AofStage, DurabilityChoice, FsyncMode, GroupChoice, Promise, Wish};
use simurgh_protocol::{CommandError, Reply, planted};
use simurgh_store::news::Topic;
use std::pin::pin;
use std::sync::atomic::Ordering::Relaxed;

pub(crate) const ROLE_CHANGED: &str =
    "UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)";

pub const UNBLOCKED: &str = "UNBLOCKED client unblocked via CLIENT UNBLOCK";

pub const WAITAOF_OFF: CommandError =
    CommandError::Text("ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.");

/// A client's CLIENT DURABILITY settings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Durability {
    /// The mode for all of the client's commands.
    pub lasting: Option<DurabilityChoice>,
    /// The mode for its next command or transaction that writes.
    pub next: Option<DurabilityChoice>,
    /// The running request has written, so `next` ends with it.
    pub is_next_used: bool,
    /// The log position after its last write.
    pub last_change: u64,
}

impl Durability {
    /// The chosen mode that applies now.
    #[must_use]
    #[inline]
    pub fn in_force(self) -> Option<DurabilityChoice> {
        match self.next {
            None => self.lasting,
            Some(next) => Some(next.beside(self.lasting)),
        }
    }

    /// The choice about the group that applies now.
    #[inline]
    fn group_choice(self) -> Option<GroupChoice> {
        self.in_force()?.group
    }

    /// Whether the choice promises something that only a working append-only file keeps.
    pub fn needs_aof(self) -> bool {
        matches!(self.in_force().and_then(|choice| choice.file), Some(FsyncMode::Write | FsyncMode::Always))
    }

    /// Clears both choices.
    pub fn reset(&mut self) {
        self.lasting = None;
        self.end_next();
    }

    /// Records the position after one of the client's writes, for WAITAOF.
    pub fn logged(&mut self, position: u64) {
        self.last_change = self.last_change.max(position);
    }

    /// A write command has changed something. A key that merely expires under a read does not count.
    pub(crate) fn note_write(&mut self) {
        self.is_next_used = self.next.is_some();
        planted!(LatePromise, self.is_next_used = false);
    }

    /// Ends the choice for the next write.
    pub fn end_next(&mut self) {
        (self.next, self.is_next_used) = (None, false);
    }
}

impl Session {
    /// Whether [`Session::note_write`] must hear of each write.
    #[inline]
    pub(crate) fn notes_writes(&self) -> bool {
        self.durability.next.is_some() || self.waives_quorum()
    }

    /// Whether the client's choice gives it less than the quorum that other clients get.
    #[inline]
    fn waives_quorum(&self) -> bool {
        self.durability.group_choice() == Some(GroupChoice::Async)
            && self.live.config.group_durability.waits_for_members()
            && self.node.store.log().status().is_in_group
    }

    /// A write command has changed something.
    #[cold]
    pub(crate) fn note_write(&mut self) {
        self.durability.note_write();
        if !self.waives_quorum() {
            return;
        }
        let stats = &self.node.stats;
        stats.group_weakened_writes.add(1);
        if !stats.has_warned_of_weakened_writes.swap(true, Relaxed) {
            tracing::warn!(
                "The client at {} writes with CLIENT DURABILITY async, so a failover can lose its writes. INFO counts them \
                 as group_weakened_writes",
                self.shared.address.remote
            );
        }
    }
}

/// The condition of WAIT or WAITAOF.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Acknowledged {
    /// WAITAOF rather than WAIT.
    pub is_aof: bool,
    /// Whether the local disk must have the writes.
    pub local: bool,
    /// The number of replicas required.
    pub replicas: i64,
    /// The position that must be acknowledged.
    pub position: u64,
    /// The offset of the change stream that replicas must reach.
    pub offset: u64,
    /// The role in which the wait began. In a later one the offset may count another history.
    pub epoch: u64,
    /// `None` waits for ever.
    pub deadline_ns: Option<u64>,
}

impl Acknowledged {
    /// Whether the local part of the condition holds.
    #[must_use]
    pub fn is_local_met(&self, node: &Node) -> bool {
        !self.local || self.is_on_disk(node)
    }

    /// The position is read first: it also moves while there is no file, but a base that is installed later covers it.
    fn is_on_disk(&self, node: &Node) -> bool {
        let is_synced = node.store.log().kept(Promise::Synced) >= self.position;
        is_synced && node.store.log().status().stage == AofStage::On
    }

    /// Whether it asks for an append-only file that is switched off.
    fn is_futile(&self, node: &Node) -> bool {
        self.local && node.store.log().status().stage == AofStage::Off
    }

    /// Whether nothing more is waited for.
    #[must_use]
    pub fn is_met(&self, node: &Node) -> bool {
        self.replicas <= self.replicas_reached(node) && self.is_local_met(node)
            || self.is_futile(node)
            || self.is_outdated(node)
    }

    fn replicas_reached(&self, node: &Node) -> i64 {
        node.store.replication().peers().holding(self.offset, self.is_aof)
    }

    /// Whether the server's role has changed since the command was sent.
    pub fn is_outdated(&self, node: &Node) -> bool {
        node.store.replication().epoch() != self.epoch
    }

    /// Waits until the condition holds, the timeout passes, or the node stops.
    pub async fn reached(&self, node: &Node, client: &ClientShared) {
        if self.replicas > 0 {
            node.store.acks().request(self.offset);
        }
        if self.local {
            node.store.log().want(client.core(), Wish::Synced(self.position));
        }
        loop {
            let is_local_met = self.is_local_met(node);
            let news = pin!(node.store.news().next(if is_local_met { Topic::Replicas } else { Topic::Log }));
            let is_late = self.deadline_ns.is_some_and(|deadline_ns| time::monotonic_ns() >= deadline_ns);
            if self.is_met(node) || is_late || node.store.shutdown().is_asked() {
                return;
            }
            if self.is_local_met(node) == is_local_met {
                time::until_deadline(self.deadline_ns, news).await;
            }
        }
    }

    /// Replies with the current acknowledgement counts.
    pub fn reply(&self, node: &Node, reply: &mut Reply) -> Result<(), CommandError> {
        let replicas = self.replicas_reached(node);
        if self.is_outdated(node) {
            return Err(CommandError::Text(ROLE_CHANGED));
        }
        if self.is_futile(node) {
            return Err(WAITAOF_OFF);
        }
        if self.is_aof {
            reply.array(2);
            reply.integer(i64::from(self.is_on_disk(node)));
        }
        reply.integer(replicas);
        Ok(())
    }
}
