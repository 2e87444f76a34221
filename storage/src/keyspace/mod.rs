//! Shards and their databases: expiry, eviction, blocked commands, snapshots, cold keys, and the effects of a change.

pub mod audit;
pub mod blocking;
pub mod cold;
pub(crate) mod database;
pub(crate) mod databases;
pub(crate) mod discarded;
pub mod edit;
pub(crate) mod effects;
pub mod eviction;
pub mod expiry;
pub(crate) mod expiry_index;
#[cfg(test)]
pub(crate) mod fixture;
pub(crate) mod hidden;
mod key_map;
pub(crate) mod key_sizes;
pub(crate) mod notify;
pub(crate) mod occupied;
mod prefix_sizes;
pub(crate) mod shard;
pub(crate) mod slot_keys;
pub mod snapshot;
pub(crate) mod tables;
pub(crate) mod wait_queues;
pub(crate) mod watch;
