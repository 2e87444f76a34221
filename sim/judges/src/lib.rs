//! Checkers of client histories, one file for each rule. The simulator and the tests of real servers share them.
//!
//! A judge takes a history and returns what is wrong with it. It uses no code of the server that it judges.
#![forbid(unsafe_code)]
#![allow(clippy::wildcard_enum_match_arm, reason = "a judge treats every outcome that its rule does not name alike")]

pub mod append;
pub mod consumer_group;
pub mod cycle;
pub mod journal;
pub mod linear;
pub mod picture;
pub mod queue;
pub mod random;
pub mod search;
pub mod series;
pub mod writes;
