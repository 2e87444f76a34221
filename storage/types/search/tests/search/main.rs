//! The commands on a keyspace in memory.

mod differences;
mod hybrid;
mod limits;
mod model;
mod node;
mod notation;
mod parts;
mod portions;
mod stored;
