//! The commands of time series on a keyspace in memory.

mod keyspace;
mod model;
mod replies;
mod stored;
