//! Black-box test harnesses. They use only sockets, so they run against Simurgh, Redis and Valkey alike. `tests/run`
//! runs them all.
//!
//! [`resp`] is a separate RESP reader, so that the server's parser does not check itself.
//!
//! This crate needs real clocks, threads, files and processes, so the determinism lints are off. Seeds come from the
//! command line.
#![forbid(unsafe_code)]
#![allow(clippy::disallowed_methods, reason = "test harnesses live in the real world")]

mod binary;
pub mod case_file;
pub mod case_runner;
pub mod case_suite;
pub mod client;
pub mod everything;
pub mod failing_disk;
pub mod kit;
pub mod minimise;
pub mod nodes;
pub mod outcome;
pub mod pattern;
pub mod ports;
pub mod resp;
pub mod server;
pub mod signal;
pub mod terminal;
pub mod text;
pub mod writes;

pub use simurgh_grammar as grammar;
pub use simurgh_grammar::random;
