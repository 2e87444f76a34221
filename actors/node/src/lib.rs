//! The state of a node and of its clients, and the execution of requests.
//!
//! A module may use only the modules below it in this table.
//!
//! | module | holds |
//! | --- | --- |
//! | `execution` | `admit`, `execute`, `commit`; batches, waiting commands, running scripts, eviction |
//! | `client` | the state of one connection: requests, replies, transaction |
//! | `side_port` | refusals on the ports for HTTP and Sentinel |
//! | `node`, `status` | the state that all connections share; its summary for the simulator |
//! | `observers` | Pub/Sub, keyspace events, client-side caching, monitors |
//! | `access`, `listening`, `readers` | access control; the bound sockets; the turns of long reads |
//! | `role` | the way to the owner of the role |
//! | `peer_pool`, `idle_sockets` | connections to other servers that wait for their next use |
//! | `cores` | the threads that serve connections |
//! | `convoy` | keeps wide reads out of the queue of the shards |
//! | `registry` | connected clients as other threads see and reach them |
#![forbid(unsafe_code)]
#![allow(missing_docs, reason = "items are public only for the layers above")]

pub mod access;
pub mod client;
mod convoy;
pub mod cores;
pub mod execution;
pub mod idle_sockets;
pub mod listening;
pub mod long_jobs;
mod node;
pub mod observers;
pub mod peer_pool;
pub mod readers;
pub mod registry;
pub mod replies;
pub mod role;
pub mod side_port;
pub mod status;

pub use node::{Node, NodeProcess, Registered};
