//! Features that are used together: what one request leaves behind for the next one in its pipeline, and for other clients.

mod clocks;
mod closing;
mod fixture;
mod holds;
mod info;
mod limits;
mod promises;
mod replicas;
mod secrets;
mod snapshots;
mod waiters;
