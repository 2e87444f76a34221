//! Pure state machines for servers that work together.

pub mod group;
mod ownership;
pub mod replication;
pub mod role;
mod slot;

pub use ownership::{ClusterHealth, MemberAddress, Ownership, RoutedRequest, RoutingError, SlotAccess, SlotMoveError};
pub use slot::HashSlot;
