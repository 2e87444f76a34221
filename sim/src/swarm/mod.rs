//! The swarm: each seed draws a subset of all commands and directives. Clients run them in pipelines on a few shared keys,
//! on primaries and replicas, while the director restarts, cuts and promotes nodes.
//!
//! No model predicts the replies, so the judges check what holds for any command:
//!
//! * no node panics, logs an error or stops answering, and its own structure checks pass;
//! * nodes at one offset hold the same data, and so do a restart and a reload;
//! * every promise about a numbered write is kept, also when the power goes right behind it;
//! * a key is evicted only while the data exceeds `maxmemory`.
//!
//! | file | subject |
//! | --- | --- |
//! | `plan`, `directives`, `administration`, `rows` | what a seed draws: directives, and requests besides the data commands |
//! | `clients`, `habits`, `repertoire` | the clients, and how each behaves |
//! | `marks`, `witness` | their numbered writes, and the promises about them |
//! | `fleet`, `steps` | the nodes, each restarted when it ends; what the director does to them |
//! | `ending` | the judges in the end. Until then, [`crate::audit`] compares the nodes |
//! | `reach` | the check that a campaign has used every command and directive |

pub mod administration;
#[cfg(madsim)]
mod clients;
pub mod directives;
#[cfg(madsim)]
pub(crate) mod ending;
#[cfg(madsim)]
pub(crate) mod fleet;
pub mod habits;
pub mod marks;
pub mod plan;
pub mod reach;
pub mod repertoire;
pub mod rows;
#[cfg(madsim)]
mod steps;
#[cfg(madsim)]
mod witness;

#[cfg(madsim)]
pub use steps::run;
