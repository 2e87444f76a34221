//! Pure state machines for servers that work together.

mod ownership;
pub mod replication;
mod slot;

pub use ownership::{ClusterHealth, MemberAddress, Ownership, RoutedRequest, RoutingError, SlotAccess, SlotMoveError};
pub use slot::HashSlot;
