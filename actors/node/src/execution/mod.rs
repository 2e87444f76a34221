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
//! The origins differ by their `Rules` (`client/rules.rs`). A module may import only the modules below it in this table.
//!
//! | module | holds |
//! | --- | --- |
//! | `primary` | a primary's commands on a replica |
//! | `detached` | a client's state as commands, for an upgrade |
//! | `hold` | taking shards for a client's requests, and driving those through the steps below |
//! | `plugin` | the commands of plug-ins |
//! | `script` | scripts and functions |
//! | `execute` | one request or command, and the loop for a run of ordinary data commands |
//! | `commit` | passing changes on; blocked commands; the end of a request and of a hold |
//! | `count` | statistics of finished commands |
//! | `admit` | every check that may refuse a command, or put it off |
//! | `eviction` | making room in memory |
//! | `handler`, `needs`, `request_size` | the call of a handler; the shards that a request needs; its size |

pub mod admit;
pub mod commit;
pub mod count;
pub mod detached;
pub mod eviction;
pub mod execute;
mod handler;
pub mod hold;
mod needs;
pub mod plugin;
pub mod primary;
mod request_size;
pub mod script;
