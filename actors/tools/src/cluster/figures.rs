//! Sizes, counts, slots and tables as the cluster's tools print them.

use simurgh_protocol::SlotSet;
use std::io::{self, Write};

const RANGES_SHOWN: usize = 4;

pub fn size_text(bytes: u64) -> String {
    let units = [(40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")];
    match units.into_iter().find(|(bits, _)| bytes >> bits > 0) {
        Some((bits, unit)) => format!("{:.1} {unit}", bytes as f64 / (1_u64 << bits) as f64),
        None => format!("{bytes} B"),
    }
}

/// `1 key` or `2 keys`.
pub fn counted<T: std::fmt::Display + PartialEq + From<u8>>(count: T, noun: &str) -> String {
    format!("{count} {noun}{}", if count == T::from(1) { "" } else { "s" })
}

/// The first ranges, so that scattered slots fit on a line.
pub fn ranges_text(slots: &SlotSet) -> String {
    let text = slots.to_string();
    match text.match_indices(' ').nth(RANGES_SHOWN - 1) {
        Some((end, _)) => format!("{} and {} more", &text[..end], slots.ranges().len() - RANGES_SHOWN),
        None => text,
    }
}

/// Aligns the columns.
pub fn write_table<const COLUMNS: usize>(rows: &[[String; COLUMNS]], out: &mut dyn Write) -> io::Result<()> {
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
    let widths: [usize; COLUMNS] = std::array::from_fn(width);
    rows.iter().try_for_each(|row| {
        let cells: Vec<String> = row.iter().zip(widths).map(|(cell, width)| format!("{cell:width$}")).collect();
        writeln!(out, "{}", cells.join("  ").trim_end())
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::replies::parse_slots;

    #[test]
    fn long_figures_are_shortened() {
        assert_eq!([size_text(1023), size_text(3 << 19)], ["1023 B", "1.5 MiB"]);
        assert_eq!(ranges_text(&parse_slots("1 3 5 7-9").unwrap()), "1 3 5 7-9");
        assert_eq!(ranges_text(&parse_slots("1 3 5 7-9 11 13").unwrap()), "1 3 5 7-9 and 2 more");
    }
}
