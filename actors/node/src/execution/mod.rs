//! The one way on which commands run.
//!
//! ```text
//! client ─┐
//! EXEC ───┼─> admit ─> execute ─┬─> commit ─> stream, waiting commands, caches, events, memory, counters
//! script ─┤                     │
//! import ─┤                     │
//! primary ┘                     │
//! timer, eviction ──────────────┘
//! ```
//!
//! The origins differ by their `Rules` (`client/rules.rs`). `batch` takes the shards for a client's requests and drives
//! them along this way. `run` is the same way for runs of ordinary data commands, which `admit_run` checks together.
//! `hold` has the one place where a request ends, and the one where a hold ends.

pub mod admit;
pub mod batch;
pub mod cases;
pub mod commit;
pub mod eviction;
pub mod plugin;
pub mod script;

mod accounting;
mod admit_run;
pub mod blocking;
pub mod detached;
mod dropping;
mod execute;
mod flush;
mod hold;
mod hot_keys;
mod local_expiry;
mod long_command;
mod owed_turns;
mod partners;
pub mod permission;
mod plain;
pub mod prefetch;
pub mod primary;
pub mod primary_keys;
pub mod primary_run;
mod queued;
pub mod redirect;
mod refusal;
pub mod residence;
mod resident_reads;
pub mod revocation;
mod role_rules;
mod route_wait;
pub mod routing;
mod run;
mod shared_reads;
mod slide;
pub(crate) mod slot_import;
pub mod slot_load;
mod unwritten;
mod user_limits;
mod view;
pub(crate) mod walk;
mod wide_hold;
