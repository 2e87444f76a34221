//! The standing audit. It looks inside the nodes at random moments and after each copy of data, whatever the clients do.
//!
//! | file | subject |
//! | --- | --- |
//! | `contents`, `summary`, `reach` | a node's data as the judges compare it, and which kinds of it they have compared |
//! | `replicas` | A1: two nodes at one offset hold the same data |
//! | `replay` | A2: a node's files load to the data in its memory |
//! | `events` | runs A1 and A2 after each event that copies data |
//! | `limits` | A3: each directive that is a limit holds |

mod contents;
#[cfg(madsim)]
mod events;
pub mod limits;
mod reach;
#[cfg(madsim)]
mod replay;
#[cfg(madsim)]
mod replicas;
mod summary;
#[cfg(madsim)]
mod watch;

pub use contents::Contents;
pub use reach::{CopyTable, Way};
#[cfg(madsim)]
pub use replay::{Files, files_of, has_passing_index, judge_files, load, read_patiently};
#[cfg(madsim)]
pub use watch::start;
