//! Checkers of client histories, one file for each rule.

pub mod append;
pub mod consumer_group;
pub mod counting;
pub mod cycle;
pub mod journal;
pub mod linear;
pub mod model;
pub mod queue;
