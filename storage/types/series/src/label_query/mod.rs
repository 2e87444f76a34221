//! TS.QUERYINDEX, TS.QUERYLABELS, TS.MGET, TS.MRANGE and TS.MREVRANGE: the commands that find series by their labels.
//!
//! ```text
//! series ──capture──> Capture ──Part::add──> Part ──merge──> reply
//!         shards held            no shard     one for each set of slots
//! ```

mod merge;
mod parse;
mod part;
mod reduction;

pub(crate) use part::VALUES_MAX;
pub use part::{Capture, Part, TOO_MANY_VALUES};

use crate::aggregation::Aggregator;
use crate::labels::Filter;
use crate::range::RangeQuery;

/// One of these commands, with its arguments.
#[derive(Clone, Debug)]
pub struct LabelQuery {
    filter: Filter,
    shown: ShownLabels,
    subject: Subject,
    /// EXCLUDEEMPTY.
    omits_empty: bool,
}

/// What a query answers for each match.
#[derive(Clone, Debug)]
enum Subject {
    Key,
    /// The values of this label, or the names of all labels.
    Labels(Option<Box<[u8]>>),
    LastSample {
        shows_open_bucket: bool,
    },
    Range(RangeQuery, Option<Grouping>),
}

#[derive(Clone, Debug)]
enum ShownLabels {
    None,
    All,
    Selected(Vec<Box<[u8]>>),
}

/// GROUPBY and REDUCE.
#[derive(Clone, Debug)]
struct Grouping {
    label: Box<[u8]>,
    reducer: Aggregator,
}

impl LabelQuery {
    /// The filter that chooses the series.
    pub fn filter(&self) -> &Filter {
        &self.filter
    }

    /// Whether the index of labels has all that it answers.
    pub fn needs_only_index(&self) -> bool {
        matches!(self.subject, Subject::Key | Subject::Labels(_))
    }

    /// Whether it is TS.QUERYLABELS, which leaves out the series that its user may not read. The other queries fail then.
    pub fn lists_labels(&self) -> bool {
        matches!(self.subject, Subject::Labels(_))
    }

    /// Whether it has GROUPBY.
    pub fn is_grouped(&self) -> bool {
        matches!(self.subject, Subject::Range(_, Some(_)))
    }

    /// Whether a capture needs the [open bucket](crate::links::open_sample) of its series.
    pub fn shows_open_buckets(&self) -> bool {
        match &self.subject {
            Subject::Key | Subject::Labels(_) => false,
            Subject::LastSample { shows_open_bucket } => *shows_open_bucket,
            Subject::Range(range, _) => range.shows_open_bucket,
        }
    }
}
