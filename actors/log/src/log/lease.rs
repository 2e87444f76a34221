//! The clock's part in a [`ReadLease`](simurgh_cluster::group::ReadLease): whether a primary holds one, and a member's grant.

use super::Log;
use simurgh_cluster::group::grant_end_ns;
use simurgh_kernel::time;
use simurgh_protocol::planted;
use std::sync::atomic::Ordering::SeqCst;

impl Log {
    /// When this node's lease ends, by [`time::lease_ns`].
    #[inline]
    pub fn lease_end_ns(&self) -> u64 {
        self.published.lease_end_ns()
    }

    /// Whether this node leads, and no successor can have begun by now.
    #[inline]
    pub fn holds_lease(&self) -> bool {
        let end_ns = self.lease_end_ns();
        planted!(EndlessLease if end_ns > 0, return true);
        end_ns == u64::MAX || time::lease_ns() < end_ns
    }

    /// Comes before a member checks its epoch and answers a round, so that a promise finds every grant. A start calls it too, for the
    /// grants of the last process.
    pub fn note_grant(&self) {
        self.grant_end_ns.fetch_max(grant_end_ns(time::lease_ns()), SeqCst);
    }

    /// When this node's last grant ends, by [`time::lease_ns`].
    pub fn last_grant_end_ns(&self) -> u64 {
        self.grant_end_ns.load(SeqCst)
    }

    /// Whether a primary may still rely on an answer of this node.
    pub fn has_open_grant(&self) -> bool {
        time::lease_ns() < self.last_grant_end_ns()
    }
}
