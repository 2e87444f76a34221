//! A value as the judges keep it: a digest to compare, and its first elements for a report.

use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The audit keeps a node's data for each offset that it has seen, so a large value is cut.
const TEXT_BYTES_MAX: usize = 1024;
/// A report shows so many bytes, and begins a quarter of them before the first that differs.
const SHOWN_BYTES: usize = 160;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Summary {
    digest: u64,
    text: Vec<u8>,
}

impl Summary {
    pub fn of(parts: &[&[u8]]) -> Self {
        let mut summary = Self::default();
        summary.add(parts);
        summary
    }

    pub fn add(&mut self, parts: &[&[u8]]) {
        for part in parts {
            self.digest = xxh3_64_with_seed(part, self.digest);
            if let Some(room) = TEXT_BYTES_MAX.checked_sub(self.text.len()) {
                self.text.extend_from_slice(&part[..part.len().min(room)]);
                self.text.push(b' ');
            }
        }
    }

    /// Its text around the place where it differs from `rival`.
    pub fn beside(&self, rival: Option<&Self>) -> String {
        let common =
            rival.map_or(0, |it| self.text.iter().zip(&it.text).take_while(|(one, other)| one == other).count());
        let start = if self.text.len() <= SHOWN_BYTES { 0 } else { common.saturating_sub(SHOWN_BYTES / 4) };
        let end = self.text.len().min(start + SHOWN_BYTES);
        let before = if start > 0 { "..." } else { "" };
        let is_cut = end < self.text.len() || self.text.len() > TEXT_BYTES_MAX;
        let after = if is_cut { format!("... with the digest {:x}", self.digest) } else { String::new() };
        format!("{before}{}{after}", self.text[start..end].trim_ascii_end().escape_ascii())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_value_is_shown_where_it_differs() {
        let common = [b'x'; 500];
        let (one, other) = (Summary::of(&[&common, b"left"]), Summary::of(&[&common, b"right"]));
        assert_eq!(one.beside(Some(&other)), format!("...{} left", "x".repeat(39)));
        assert_eq!(Summary::of(&[b"list", b"a"]).beside(None), "list a");
    }
}
