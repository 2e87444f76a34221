//! The source's side of a migration, which moves slots atomically. `docs/decisions/0012-migrations.md` has the protocol.
//!
//! | file | subject |
//! | --- | --- |
//! | `export` | the steps, as a state machine |
//! | `filter` | picks the slots' changes out of the change stream |
//! | `replies` | reads the target's replies |

mod export;
mod filter;
mod replies;

pub use export::{ExportEvent, ExportMachine, ExportStep};
pub use filter::{SlotFilter, may_change_keys};
pub use replies::{MARK_REPLY, TargetReplies};
