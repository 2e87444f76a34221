//! What an operator can set.

use serde::{Deserialize, Serialize};

/// The `search-*` directives. The defaults are Redis 8's, except for the time limit and what happens at it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Settings {
    /// The time limit of a query without TIMEOUT. 0 is none.
    pub timeout_ms: u64,
    /// What happens at the limit of time or of expansions.
    pub on_timeout: OnTimeout,
    /// 1 to 4.
    pub default_dialect: u8,
    /// The scorer of a query without SCORER.
    pub default_scorer: Scorer,
    /// The greatest offset and count of FT.SEARCH's LIMIT.
    pub search_results_max: usize,
    /// The same for FT.AGGREGATE.
    pub aggregate_results_max: usize,
    /// The most terms that a prefix, a wildcard or a fuzzy term may stand for in one index.
    pub expansions_max: usize,
    /// A shorter prefix, suffix or infix matches nothing.
    pub prefix_length_min: usize,
    /// A shorter word is indexed without its stem. An index keeps the value that it was made with.
    pub stem_length_min: usize,
    /// The default and the limit of MAXIDLE.
    pub cursor_idle_max_ms: u64,
    /// The rows of a cursor's batch without COUNT.
    pub cursor_read_size: usize,
    /// The bytes that one query may hold in each of its phases.
    pub query_bytes_max: usize,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            timeout_ms: 30_000,
            on_timeout: OnTimeout::Fail,
            default_dialect: 1,
            default_scorer: Scorer::Bm25Std,
            search_results_max: 1_000_000,
            aggregate_results_max: 1 << 31,
            expansions_max: u32::MAX as usize,
            prefix_length_min: 2,
            stem_length_min: 4,
            cursor_idle_max_ms: 300_000,
            cursor_read_size: 1000,
            query_bytes_max: 1 << 30,
        }
    }
}

/// What a query does at a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OnTimeout {
    /// It answers an error.
    Fail,
    /// It answers what it has, with a warning in RESP3.
    Return,
}

/// A way to rank hits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Scorer {
    /// Okapi BM25.
    Bm25Std,
    /// That, divided by the best score of the answer.
    Bm25StdNorm,
    /// That, squeezed below 1 by the hyperbolic tangent.
    Bm25StdTanh,
    /// Redis's older variant, which ignores a document's length.
    Bm25,
    /// TF-IDF, divided by the document's highest frequency.
    TfIdf,
    /// TF-IDF, divided by the document's length.
    TfIdfDocNorm,
    /// The sum of frequencies, and of a union the greatest.
    DisMax,
    /// The document's own score.
    DocScore,
    /// The likeness of the document's payload and the query's.
    Hamming,
}

impl Scorer {
    const NAMES: [(&str, Self); 9] = [
        ("BM25STD", Self::Bm25Std),
        ("BM25STD.NORM", Self::Bm25StdNorm),
        ("BM25STD.TANH", Self::Bm25StdTanh),
        ("BM25", Self::Bm25),
        ("TFIDF", Self::TfIdf),
        ("TFIDF.DOCNORM", Self::TfIdfDocNorm),
        ("DISMAX", Self::DisMax),
        ("DOCSCORE", Self::DocScore),
        ("HAMMING", Self::Hamming),
    ];

    /// The scorer of this name, in any letter case.
    #[must_use]
    pub fn named(name: &[u8]) -> Option<Self> {
        Self::NAMES.iter().find(|(known, _)| name.eq_ignore_ascii_case(known.as_bytes())).map(|(_, scorer)| *scorer)
    }

    pub(crate) fn needs_statistics(self) -> bool {
        !matches!(self, Self::DisMax | Self::DocScore | Self::Hamming)
    }
}
