//! Pure state machines for servers that work together.
#![forbid(unsafe_code)]

pub mod group;
pub mod migration;
mod ownership;
pub mod replication;
pub mod role;

pub use ownership::{ClusterHealth, OpenSlot, Ownership, RoutedRequest, RoutingError, SlotAccess, Standing};
pub use simurgh_protocol::{HashSlot, SlotSet};
