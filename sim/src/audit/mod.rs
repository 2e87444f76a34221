//! The standing audit. It looks inside the nodes at random moments of every timeline, whatever the clients do.
//!
//! | file | subject |
//! | --- | --- |
//! | `contents`, `reach` | a node's data as the judges compare it, and which kinds of it they have compared |
//! | `replicas` | A1: two nodes at one offset hold the same data |
//! | `replay` | A2: a node's files load to the data in its memory |
//! | `limits` | A3: each directive that is a limit holds |

mod contents;
pub mod limits;
mod reach;
#[cfg(madsim)]
mod replay;
#[cfg(madsim)]
mod replicas;
#[cfg(madsim)]
mod watch;

pub use contents::Contents;
pub use reach::{CopyTable, Way};
#[cfg(madsim)]
pub use replay::{Files, files_of, has_passing_index, judge_files, load, read_patiently};
#[cfg(madsim)]
pub use watch::start;
