//! The handlers and the stored form, on a keyspace in memory.

mod cases;
mod differences;
mod keyspace;
mod limits;
mod model;
mod notation;
mod paths;
mod stored;
