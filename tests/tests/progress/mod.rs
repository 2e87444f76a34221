//! Nobody starves: clients and the server's own work go on while a load saturates shards, on real threads.
//!
//! The tests count work and never compare rates. A load lasts until its test ends, so work that only runs on an idle
//! shard meets the kit's time-out. `docs/contributors/stress.md` lists the variables.

mod drawn;
mod fixed;
mod fixture;
mod large_set;
mod load;
mod memory;
mod round;
