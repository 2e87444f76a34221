//! Judges of what clients saw. One file each, with the rule it keeps.

pub mod append;
pub mod consumer_group;
pub mod counting;
pub mod cycle;
pub mod journal;
pub mod linear;
pub mod model;
pub mod queue;
