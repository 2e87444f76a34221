//! Shards and their databases: expiry, eviction, blocked commands, snapshots, cold keys, and the effects of a change.

#![allow(missing_docs, reason = "items are public only for the layers above")]

pub mod audit;
pub mod blocking;
pub mod cold;
pub mod database;
pub mod databases;
pub mod defrag;
pub mod discarded;
pub mod edit;
pub mod effects;
pub mod entries;
pub mod eviction;
pub mod expiry;
mod expiry_index;
pub mod feed;
#[doc(hidden)]
pub mod fixture;
pub mod hidden;
pub mod inner_expiries;
mod key_expiries;
mod key_map;
mod key_positions;
pub mod key_sizes;
pub mod labels;
pub mod notify;
pub mod occupied;
pub mod part_figures;
mod prefix_sizes;
mod recently_evicted;
pub mod shard;
pub mod shrinking;
mod slot_keys;
pub mod snapshot;
mod tables;
pub mod view_read;
pub mod wait_queues;
pub mod watch;
