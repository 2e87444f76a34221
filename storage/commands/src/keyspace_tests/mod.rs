//! Tests of the keyspace that fill it by running commands.

mod collection;
mod databases;
mod expiry;
mod key_sizes;
mod snapshot;
#[cfg(debug_assertions)]
mod snapshot_extension;
mod snapshot_large;
mod wait_queues;
mod watch;
