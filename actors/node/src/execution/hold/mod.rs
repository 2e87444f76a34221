//! Holds: how a client gets the shards for its requests, and on which thread they run.
//!
//! `batch.rs` drives a client's requests through the other steps. `wide_hold.rs` lists the forms of a hold.

pub mod batch;
mod busy;
mod fibers;
mod plain;
pub mod prefetch;
mod queued;
mod shared_reads;
mod slide;
mod wide_hold;
mod worker;
