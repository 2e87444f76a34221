//! The way to the owner of the role, which is in `actors/replication`. `Store::replication` has what it publishes.

use simurgh_store::role::RolePublisher;
use std::any::Any;
use std::sync::Arc;

/// What this crate tells the owner. Its type is private to its own crate, so only that crate can send it more.
pub trait RoleOwner: Any + Send + Sync {
    /// The link to the primary of `epoch` was killed. It counts as down at once, although its task may notice only later.
    fn note_link_killed(&self, epoch: u64);
}

/// Makes the owner for a new node.
pub type NewRoleOwner = fn(RolePublisher) -> Arc<dyn RoleOwner>;
