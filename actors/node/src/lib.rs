//! The state of a node and of its clients, and the execution of requests.

#![allow(missing_docs)]

pub mod access;
pub mod client;
pub mod execution;
pub mod listening;
mod node;
pub mod observers;
pub mod registry;
pub mod status;

pub use node::{Node, NodeProcess, Registered};
