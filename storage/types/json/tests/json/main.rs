//! The handlers and the stored form, on a keyspace in memory.

mod differences;
mod events;
mod keyspace;
mod limits;
mod model;
mod notation;
mod paths;
mod stored;
