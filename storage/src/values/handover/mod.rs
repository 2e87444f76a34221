//! A value's part in a running snapshot: before unwritten elements change, their old contents are handed over.
//!
//! `keyspace/snapshot` drives the snapshot. Each large representation has a `handover.rs` that builds on these types.

mod piece;
mod plan;
mod record;

pub(crate) use piece::write_command;
pub use piece::{Format, Piece, Step};
pub(crate) use plan::Held;
pub use plan::Plan;
pub use record::{Form, Saved};
pub(crate) use record::{Large, Owed, Record, is_writing, save_all};
