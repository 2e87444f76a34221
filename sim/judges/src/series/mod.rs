//! Checks a time series with rules, as `docs/applications/time-series.md` describes them.
//!
//! A *reading* shows a source and its destinations at one moment. Each destination must equal the aggregation of that source, and
//! each time of the source must behave as a regular register (Lamport 1986).
//!
//! | file | subject |
//! | --- | --- |
//! | `rules` | what a destination must hold |
//! | `history` | what the source must hold |

mod history;
mod rules;

pub use history::{Change, Outcome, SeriesHistory};
pub use rules::{Aggregator, Destination, Reading, Rule, Samples};

#[cfg(test)]
mod tests;
