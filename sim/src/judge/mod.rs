//! Checkers of client histories: those of `simurgh-judges`, and those that need the simulator's own types.

pub mod counting;

pub use simurgh_judges::{append, consumer_group, cycle, journal, linear, model, queue, search, series};
