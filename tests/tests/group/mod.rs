//! Groups of running servers. `tests/group` has the checks under network faults, and the simulator has the rare orders of events.

mod backups;
mod cli;
mod cluster_mode;
mod disks;
mod fitness;
mod health;
mod identity;
mod log;
mod membership;
mod orders;
mod passwords;
mod peers;
mod promises;
mod released;
mod restarts;
mod sentinel;
mod settings;
mod users;
mod writer;

pub use simurgh_tests::nodes;
