//! `simurgh upgrade` on the real binary. `UPGRADES=100` lengthens the run under load.

mod engine;
mod fixture;
mod load;
mod processes;
mod refusals;
mod released;
mod replication;
mod state;
