//! A node in a group: the actor around `simurgh_cluster::group`, and its sockets. `docs/operators/groups.md` has the promises.
//!
//! | file | subject |
//! | --- | --- |
//! | `settings` | the directives of a group, and those that it forbids |
//! | `start` | reads the state, binds the ports and starts the thread, before the actor runs |
//! | `state_file` | writes the state |
//! | `epoch_file` | where earlier epochs have ended |
//! | `boot_watch` | lets the next start know whether the machine has restarted |
//! | `contact_file` | tells a backup whether the node is in step |
//! | `lease` | holds writes back after a pause of the process |
//! | `actor` | performs the controller's actions |
//! | `host` | the work that the actor may only order |
//! | `data_status` | what the controller is told about the node's data |
//! | `readiness` | whether this node is fit for clients |
//! | `core_watch` | notices a command that keeps its thread |
//! | `former_primary` | sends clients away that have come for the primary |
//! | `bus`, `dialers` | connections between nodes, and the actor's queues for them |
//! | `relay` | Pub/Sub messages for other nodes of a cluster |
//! | `sentinel_port` | a port that speaks only Sentinel's commands |
//! | `agreed` | the durability and the format that the map puts in force |
//! | `users` | the users that all nodes share |
//! | `users_file` | notices an edit of the node's files that those users would override |
//!
//! The group has a thread of its own, so a slow command does not make a node look dead. What concerns the data is in
//! `replication`: `duty`, `member_feed` and `member_link`.
#![forbid(unsafe_code)]
#![allow(missing_docs, reason = "items are public only for the layers above")]

mod actor;
mod agreed;
mod boot_watch;
mod bus;
mod contact_file;
mod core_watch;
mod data_status;
mod dialers;
mod epoch_file;
mod former_primary;
mod host;
mod lease;
pub mod readiness;
mod relay;
mod sentinel_port;
mod settings;
mod start;
mod state_file;
mod users;
mod users_file;

pub use epoch_file::save_epochs;
pub use sentinel_port::route::SentinelRoute;
pub use sentinel_port::sockets::move_sentinel_port;
pub use settings::{announced_ports, check_directives, conflict_with_group};
pub use start::{GroupError, LoadingGroup, PreparedGroup, announce_stop};
pub use users::{changed_users, own_users};
