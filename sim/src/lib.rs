//! The simulated world: machines with disks that lose power, clients over a simulated network, and judges of what the
//! clients saw. A *timeline* is a seed: it fixes topology, workload, delays, faults and the scheduler.
//!
//! Modules that need no simulated machine also build without madsim, so `cargo test` runs their tests. `cargo sim` builds all.
#![forbid(unsafe_code)]
// A plain `cargo build` has no use for it.
#![cfg(any(madsim, test, doc))]
#![allow(clippy::wildcard_enum_match_arm, reason = "a client treats every reply it did not expect alike")]

pub mod arguments;
pub mod audit;
pub mod busy;
#[cfg(madsim)]
pub mod campaign;
pub mod chance;
pub mod client;
#[cfg(madsim)]
pub mod cluster;
pub mod coverage;
#[cfg(madsim)]
pub mod custom;
#[cfg(madsim)]
pub mod director;
pub mod disk;
pub mod engine;
#[cfg(madsim)]
mod explanation;
pub mod features;
#[cfg(madsim)]
pub mod group;
pub mod habits;
pub mod judge;
#[cfg(madsim)]
pub mod lives;
mod named;
pub mod operator;
pub mod options;
pub mod random;
pub mod recording;
pub mod reference;
#[cfg(madsim)]
pub mod replication;
#[cfg(madsim)]
mod report;
pub mod request;
#[cfg(madsim)]
pub mod rules;
#[cfg(madsim)]
pub mod runner;
pub mod scenario;
pub mod settings;
#[cfg(madsim)]
pub mod shrink;
pub mod steering;
pub mod story;
pub mod subprocess;
pub mod swarm;
pub mod tally;
#[cfg(madsim)]
pub mod timeline;
pub mod trace;
pub mod trouble;
#[cfg(madsim)]
pub mod twice;
pub mod verdict;
pub mod workload;
pub mod world;

use named::named_enum;
