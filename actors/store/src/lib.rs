//! The shards of a node with their change stream, files and settings.

#![allow(missing_docs)]

pub mod configuration;
pub mod control;
pub mod facts;
#[cfg(any(test, feature = "fixture"))]
pub mod fixture;
pub mod persistence;
pub mod scripting;
pub mod shards;
pub mod stats;
pub mod stream;
