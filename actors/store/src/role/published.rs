//! The value that the role's actor publishes. A request reads single words of it, and takes no lock.

use super::{ReplicationPeers, RoleMessage, Upstream};
use simurgh_cluster::role::Role;
use simurgh_kernel::actor::Mailbox;
use simurgh_kernel::lock::{Lock, LockGuard};
use simurgh_kernel::time;
use simurgh_protocol::config::HostPort;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};

/// A node's part in replication. No method here changes it.
#[derive(Debug, Default)]
pub struct Replication {
    peers: Lock<ReplicationPeers>,
    is_replica: AtomicBool,
    epoch: AtomicU64,
    /// The epoch whose link is applying commands, or 0.
    applying_epoch: AtomicU64,
    /// This replica has every write that its primary had at this time. `i64::MIN` if no such time is known.
    current_at_ms: AtomicI64,
    mailbox: Mailbox<RoleMessage>,
}

impl Replication {
    /// Does nothing before the role's actor has started.
    pub fn tell(&self, message: RoleMessage) {
        if self.has_actor() {
            self.mailbox.send(message);
        }
    }

    /// Whether the role's actor has started, which is the last step of a node's start.
    pub fn has_actor(&self) -> bool {
        self.mailbox.is_open()
    }

    /// They stand still until the result is dropped.
    pub fn peers(&self) -> impl Deref<Target = ReplicationPeers> {
        self.peers.lock()
    }

    #[inline]
    pub fn is_replica(&self) -> bool {
        self.is_replica.load(Ordering::Acquire)
    }

    /// Counts the changes of role or primary.
    pub fn epoch(&self) -> u64 {
        self.epoch.load(Ordering::Acquire)
    }

    /// An upper bound on the age of the oldest write that this replica lacks.
    pub fn lag_ms(&self) -> Option<i64> {
        let current_at_ms = self.current_at_ms.load(Ordering::Acquire);
        time::monotonic_ms().checked_sub(current_at_ms)
    }

    /// Whether the link to the primary is applying commands, and so does not read. On a primary: whether a new epoch
    /// waits for a long command.
    pub fn is_applying(&self) -> bool {
        self.applying_epoch.load(Ordering::Relaxed) == self.epoch()
    }
}

/// The only way to change a [`Replication`]. It cannot be cloned, and the role's state takes it before the node is shared.
#[derive(Debug)]
pub struct RolePublisher(Arc<Replication>);

impl RolePublisher {
    /// Publishes the role that the configuration gives, as the first epoch.
    pub fn new(primary: Option<HostPort>) -> Self {
        let publisher = Self(Arc::default());
        let mut peers = publisher.edit();
        publisher.begin_epoch(&mut peers, primary.clone().map(|address| Upstream::new(address, None)));
        publisher.set_role(&mut peers, primary.map_or(Role::Primary, Role::Replica));
        drop(peers);
        publisher
    }

    pub fn published(&self) -> &Arc<Replication> {
        &self.0
    }

    pub fn mailbox(&self) -> &Mailbox<RoleMessage> {
        &self.0.mailbox
    }

    /// Readers wait until the result is dropped, so they see all of a change or nothing.
    pub fn edit(&self) -> LockGuard<'_, ReplicationPeers> {
        self.0.peers.lock()
    }

    /// Publishes another primary, or none.
    pub fn begin_epoch(&self, peers: &mut ReplicationPeers, upstream: Option<Upstream>) {
        self.0.is_replica.store(upstream.is_some(), Ordering::Release);
        peers.upstream = upstream;
        peers.uptime.note(false);
        peers.alone_since_ns = time::monotonic_ns();
        self.set_current(None);
        self.0.epoch.fetch_add(1, Ordering::AcqRel);
    }

    /// Publishes the state of the role's machine, after the epoch that it has begun.
    pub fn set_role(&self, peers: &mut ReplicationPeers, role: Role) {
        assert_eq!(self.0.is_replica(), role.is_replica(), "the request path reads the machine's role");
        peers.role = role;
    }

    /// Publishes that this replica has every write that its primary had at `at_ms`.
    pub fn set_current(&self, at_ms: Option<i64>) {
        self.0.current_at_ms.store(at_ms.unwrap_or(i64::MIN), Ordering::Release);
    }

    /// See [`Replication::is_applying`].
    pub fn set_applying(&self, epoch: Option<u64>) {
        self.0.applying_epoch.store(epoch.unwrap_or(0), Ordering::Relaxed);
    }
}
