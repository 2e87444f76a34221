//! The keyspace, its data types and their commands, and the file formats.
//!
//! This crate is pure: time and random numbers come in as arguments, replies and effects go out as values. The caller holds the
//! shards that a command needs and passes them in through [`Shards`].
//!
//! Each folder imports only from those below it.
//!
//! | folder | holds |
//! | --- | --- |
//! | `commands` | the handlers, by data type |
//! | `context` | a handler's access to keys, its reply and its effects |
//! | `keyspace` | shards, databases, expiry, eviction, blocked commands, snapshots, cold keys |
//! | `formats` | RDB files, DUMP payloads, the append-only file, the records of a storage engine |
//! | `values` | entries and the representations of each data type |
//! | `codec` | RDB's lengths, strings, compression and checksum |
//! | `primitives` | key hashing, random numbers |

mod codec;
pub mod commands;
mod context;
#[cfg(test)]
mod fixture;
mod formats;
mod keyspace;
mod primitives;
pub mod values;

pub use commands::stream::expire_producers;
pub use commands::{effort, hash, residence, walk};
pub use formats::{aof, rdb};
pub use keyspace::{audit, blocking, cold, eviction, expiry, snapshot};
pub use values::{access, list};

pub use commands::execute::execute;
pub use commands::journal::replay_journal;
pub use context::{Context, HandlerSettings};
pub use keyspace::database::Database;
pub use keyspace::discarded::Discarded;
pub use keyspace::edit::Edit;
pub use keyspace::effects::{CommandRules, Effects, RecordRun, Touched};
pub use keyspace::hidden::HiddenSlots;
pub use keyspace::key_sizes::KeySizes;
pub use keyspace::notify::{Class, KeyspaceEvent};
pub use keyspace::occupied::Occupied;
pub use keyspace::shard::{Layout, Shard, ShardStats, ShardStep, Shards};
pub use keyspace::wait_queues::WaitCursor;
pub use keyspace::watch::WatchFlag;
pub use primitives::key_hash::{Key, KeyHasher, SLOTS, cluster_slot_at, slot_for};
pub use primitives::random::Random;
pub use simurgh_extension::size_class;
pub use values::collection::{Collection, CollectionKind, CollectionRef, EmptyCollection, View};
pub use values::entry::{Encoding, EntryRef, Expiry, LENGTH_MAX};
pub use values::packed::block::Malformed;
pub use values::string::StringValue;
pub use values::tables::slot_table::BucketHint;

/// Compiles the handler that the guide for contributors shows.
#[cfg(doctest)]
#[doc = include_str!("../../CONTRIBUTING.md")]
struct ContributingGuide;
