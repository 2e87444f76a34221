//! The shards of a node with their files and settings.
//!
//! A module may use only the modules below it in this table.
//!
//! | module | holds |
//! | --- | --- |
//! | `log_host` | what the log writer needs of the store |
//! | `persistence` | the `Store`; the snapshotter, the checkpointer, loading and recovery |
//! | `routes` | the slots that a node of a cluster serves |
//! | `shard` | the shard actor: its messages, its mailbox, and the hold of the request path |
//! | `indexes` | search indexes and their feed |
//! | `memory` | the estimate of the memory in use |
//! | `role` | what the role's actor publishes, and its messages |
//! | `stats`, `control`, `configuration` | counters; pause and shutdown switches; the settings in force |
//! | `verdict` | what a move of data would lose, and whether it may go on |
//! | `services`, `news` | the supervision tree; waits for what actors publish |
#![forbid(unsafe_code)]
#![allow(missing_docs, reason = "items are public only for the layers above")]

pub mod configuration;
pub mod control;
pub mod facts;
#[doc(hidden)]
pub mod fixture;
pub mod indexes;
pub mod log_host;
pub mod memory;
pub mod news;
pub mod persistence;
pub mod role;
pub mod routes;
pub mod services;
pub mod shard;
pub mod stats;
pub mod verdict;
