//! The one way on which commands run.
//!
//! ```text
//! client ─┐
//! EXEC ───┼─> admit ─> execute ─┬─> commit ─> stream, waiting commands, caches, events, memory, counters
//! script ─┤                     │
//! primary ┘                     │
//! timer, eviction ──────────────┘
//! ```
//!
//! `batch` takes the shards for a client's requests and drives them along this way. `plain` is the same way for runs of
//! ordinary data commands, with the checks made once for the run. `hold` has the one place where a request ends, and the one
//! where a hold ends.

pub mod admit;
pub mod batch;
pub mod cases;
pub mod chore;
pub mod eviction;
pub mod plugin;
pub mod script;

mod accounting;
mod blocking;
mod commit;
mod detached;
mod dropping;
mod execute;
mod hold;
mod hot_keys;
mod local_expiry;
mod long_command;
mod permission;
mod plain;
pub mod prefetch;
pub mod primary;
pub mod primary_keys;
pub mod primary_run;
mod queued;
mod redirect;
mod refusal;
pub mod residence;
mod resident_reads;
mod revocation;
mod role_rules;
pub mod route_wait;
pub mod routing;
mod slide;
pub(crate) mod slot_import;
mod slot_load;
pub(crate) mod walk;
mod wide_hold;
