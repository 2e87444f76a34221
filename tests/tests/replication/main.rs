//! Replication between running servers: ours, Redis and Valkey, in both directions.

mod failover;
mod follow;
mod group;
mod peers;
mod primary;
mod proxy;
mod replica;
mod restarts;
mod sentinel;
