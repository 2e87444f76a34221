//! Switches that hold back or stop the work of a whole node.

pub mod debug;
pub mod departure;
pub mod drain;
pub mod group;
pub mod idleness;
pub mod pause;
pub mod relay;
pub mod shutdown;
