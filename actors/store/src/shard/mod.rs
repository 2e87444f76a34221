//! The shard actor. `message.rs` lists all that can happen to a shard beside requests.
//!
//! All shards share one mailbox, and have no thread. An idle shard handles a message at once, in the sender's thread. Otherwise the
//! sender waits in the mailbox's queue. A handler never awaits: long work answers [`Progress::More`] and queues again.
//!
//! | file | subject |
//! | --- | --- |
//! | `message`, `context` | the messages with their handler, and the parts of the node that it uses |
//! | `mailbox`, `stint` | the ways to send a message, and the share that long work gets of busy shards |
//! | `suspension` | a moment in which no shard does anything else |
//! | `hold`, `placement`, `contention`, `wide_credit`, `owed_turns` | for the request path |
//! | the other files | the work of the messages, by subject |

pub mod census;
pub mod cold;
pub mod contention;
pub mod contents;
pub mod context;
pub mod defrag;
pub mod documents;
pub mod eviction;
pub mod expiry;
pub mod hold;
pub mod key_dump;
pub mod local_expiries;
mod mailbox;
mod message;
pub mod owed_turns;
pub mod pages;
pub mod placement;
pub mod prefixes;
pub mod shrinking;
pub mod snapshot;
mod stint;
mod suspension;
pub mod wide_credit;

pub use mailbox::{Effort, ShardMailbox};
pub use message::{Progress, ShardMessage};
pub use suspension::AllShards;
pub(crate) use suspension::Suspension;
