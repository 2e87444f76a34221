//! The shards of a node with their change stream, files and settings.
//!
//! A module may use only the modules below it in this table.
//!
//! | module | holds |
//! | --- | --- |
//! | `persistence` | the `Store`: shards with their append-only file, snapshots and recovery |
//! | `scripting`, `indexes` | script cache, function libraries, engines; search indexes and their feed |
//! | `shards`, `stream` | placing keys and holding shards; the stream of changes |
//! | `stats`, `control`, `configuration` | counters; pause and shutdown switches; the settings in force |

#![allow(missing_docs, reason = "items are public only for the layers above")]

pub mod configuration;
pub mod control;
pub mod facts;
#[doc(hidden)]
pub mod fixture;
pub mod indexes;
pub mod persistence;
pub mod scripting;
pub mod shards;
pub mod stats;
pub mod stream;
