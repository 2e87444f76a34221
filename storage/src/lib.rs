//! The keyspace, its data types and their commands, and the file formats.
//!
//! This crate is pure: time and random numbers come in as arguments, replies and effects go out as values. The caller holds the
//! shards that a command needs and passes them in through [`Shards`].
//!
//! It has no code of its own. It offers these crates under one name, and each of them uses only those below it.
//!
//! | crate | holds |
//! | --- | --- |
//! | `commands` | the handlers by data type, and their access to keys, reply and effects |
//! | `keyspace` | shards, databases, expiry, eviction, blocked commands, snapshots, cold keys |
//! | `formats` | RDB files, DUMP payloads, the append-only file, the records of a storage engine |
//! | `values` | entries, the representations of each data type, RDB's encodings, key hashing |
#![forbid(unsafe_code)]

pub use simurgh_commands as commands;
pub use simurgh_values as values;

pub use simurgh_commands::stream::expire_producers;
pub use simurgh_commands::{effort, hash, json, pages, residence, scan, series};
pub use simurgh_formats::{aof, lineage, rdb};
pub use simurgh_keyspace::{audit, blocking, cold, defrag, eviction, expiry, feed, shrinking, snapshot};
pub use simurgh_values::{access, list, paged};

pub use simurgh_commands::context::{Context, HandlerSettings};
pub use simurgh_commands::execute::execute;
pub use simurgh_commands::journal::replay_journal;
pub use simurgh_extension::{Author, size_class};
pub use simurgh_keyspace::database::Database;
pub use simurgh_keyspace::discarded::Discarded;
pub use simurgh_keyspace::edit::Edit;
pub use simurgh_keyspace::effects::{CommandRules, Effects, RecordRun, Touched};
pub use simurgh_keyspace::hidden::HiddenSlots;
pub use simurgh_keyspace::key_sizes::KeySizes;
pub use simurgh_keyspace::notify::{Class, KeyspaceEvent};
pub use simurgh_keyspace::occupied::Occupied;
pub use simurgh_keyspace::part_figures::PartFigures;
pub use simurgh_keyspace::shard::{Layout, Shard, ShardStats, ShardStep, Shards, SharedLookups};
pub use simurgh_keyspace::view_read::ViewRead;
pub use simurgh_keyspace::wait_queues::WaitCursor;
pub use simurgh_keyspace::watch::WatchFlag;
pub use simurgh_values::collection::{Collection, CollectionKind, CollectionRef, EmptyCollection, View};
pub use simurgh_values::entry::{Encoding, EntryRef, Expiry, LENGTH_MAX, StoredRef};
pub use simurgh_values::packed::block::Malformed;
pub use simurgh_values::primitives::key_hash::{Key, KeyHasher, SLOTS, cluster_slot_at, slot_for};
pub use simurgh_values::primitives::random::Random;
pub use simurgh_values::string::StringValue;
pub use simurgh_values::tables::slot_table::BucketHint;

/// Compiles the handler that the guide for contributors shows.
#[cfg(doctest)]
#[doc = include_str!("../../CONTRIBUTING.md")]
struct ContributingGuide;
