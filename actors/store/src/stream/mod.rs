//! The node's part in replication. The stream itself is in `simurgh_log`.
//!
//! | file | subject |
//! | --- | --- |
//! | `peers` | the node's role, its primary and its replicas |
//! | `role_messages` | the way to the role's actor |
//! | `drain` | the wait of a stop for replicas |
//! | `idle_sockets` | connections that MIGRATE keeps |

mod drain;
pub mod idle_sockets;
pub mod old_data;
pub mod peers;
pub mod provenance;
pub mod role_messages;
