//! How much of its matches an index adds to an answer.
//!
//! These types travel between nodes, and the order of their fields and variants is part of that format.

use crate::collections::Key;
use serde::{Deserialize, Serialize};

/// What each index is asked for, in place of all that the request needs. [`Request::in_portions`](crate::Request::in_portions)
/// chooses it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Portion(pub(crate) Extent);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Extent {
    /// All rows of an aggregation, filtered, reduced and cut.
    Reduced,
    /// The same for a cursor's next rows.
    Page(Page),
    /// Only the number of matches up to this key, or of all.
    Count(Option<Key>),
    /// So many of the nearest, by SHARD_K_RATIO.
    Nearest(usize),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Page {
    /// Earlier pages have the matches up to this key.
    pub after: Option<Key>,
    /// The rows that a batch waits for.
    pub rows_min: usize,
    /// It reads ahead up to so many, while they take little memory.
    pub rows_max: usize,
}
