//! The checkers of client histories, which the stress run shares.

pub use simurgh_judges::{append, consumer_group, cycle, journal, linear, queue, search, series};
