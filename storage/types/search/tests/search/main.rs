//! The commands on a keyspace in memory.

mod cases;
mod differences;
mod hybrid;
mod limits;
mod model;
mod node;
mod notation;
mod stored;
