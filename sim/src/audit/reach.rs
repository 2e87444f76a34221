//! Counts the timelines in which each kind of value was compared with each kind of copy.

use std::collections::BTreeMap;
use std::fmt;

use crate::tally::{self, TimelineTally};

/// Tells these from the other names in a tally.
const PREFIX: &str = "copy:";
/// A kind of value that so many timelines have copied in one way must have gone every way.
const COMMON: u64 = 400;

crate::named_enum! {
    /// How data has been copied.
    Way, "way of copying" {
        /// By a full sync, a stream, or the cut of a log.
        Replica = "replica",
        /// By a start from the append-only file, with its base or its checkpoint.
        Log = "log",
        /// By a start from a snapshot.
        Snapshot = "snapshot",
        /// To an engine and back.
        Engine = "engine",
        /// To another group.
        Migration = "migration",
    }
}

impl Way {
    pub(super) fn note(self, kind: &str) {
        tally::used(&format!("{PREFIX}{self}:{kind}"));
    }
}

/// A row for each kind of value, and a column for each way.
#[derive(Debug)]
pub struct CopyTable(BTreeMap<String, [u64; Way::ALL.len()]>);

impl CopyTable {
    /// The table of a campaign.
    pub fn of(sum: &TimelineTally) -> Self {
        let mut rows = BTreeMap::<_, [u64; _]>::new();
        for (name, timelines) in &sum.used {
            if let Some((way, kind)) = name.strip_prefix(PREFIX).and_then(|cell| cell.split_once(':'))
                && let Ok(way) = way.parse::<Way>()
            {
                rows.entry(kind.to_owned()).or_default()[way as usize] = *timelines;
            }
        }
        Self(rows)
    }

    /// The empty cells of the common kinds.
    pub fn missing(&self) -> Vec<String> {
        let common = self.0.iter().filter(|(_, row)| row.iter().any(|timelines| *timelines >= COMMON));
        let cells = common.flat_map(|(kind, row)| Way::ALL.iter().zip(row).map(move |cell| (kind, cell)));
        cells.filter(|(_, (_, count))| **count == 0).map(|(kind, (way, _))| format!("{kind} by {way}")).collect()
    }
}

impl fmt::Display for CopyTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", Way::ALL.iter().map(|way| format!("{:<10}", way.to_string())).collect::<String>())?;
        for (kind, row) in &self.0 {
            writeln!(f, "{}{kind}", row.map(|timelines| format!("{timelines:<10}")).concat())?;
        }
        Ok(())
    }
}
