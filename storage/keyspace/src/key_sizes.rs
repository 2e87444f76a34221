//! The histograms of value sizes for `INFO keysizes`.
//!
//! A value is counted in the bin of the power of two below its size: bytes of a string, elements of a collection. The
//! counts follow every change of an entry in `database.rs` and `occupied.rs`, as memory does, so that INFO needs no
//! walk. Streams are not counted, as in Redis 8.2.

use crate::cold::Stub;
use simurgh_values::collection::Collection;
use simurgh_values::entry::StoredRef;
use simurgh_values::shrinking::Shape;

/// Bin 0 is for empty values, bin n for sizes from 2^(n-1) on; the last has all beyond.
const BINS: usize = 42;

/// The types, as their fields in INFO are named.
const TYPES: [&str; 5] = ["strings_sizes", "lists_items", "sets_items", "zsets_items", "hashes_items"];

/// A database counts in place while it has values in at most this many bins.
const FEW_BINS: usize = 8;

/// The number of a type in [`TYPES`], and of a bin.
pub(crate) type Bin = (u8, u8);

/// Whether the histogram has this bin.
pub(crate) fn is_bin((kind, bin): Bin) -> bool {
    usize::from(kind) < TYPES.len() && usize::from(bin) < BINS
}

/// How many values there are in each bin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeySizes([[u64; BINS]; TYPES.len()]);

impl Default for KeySizes {
    fn default() -> Self {
        Self([[0; BINS]; TYPES.len()])
    }
}

/// Where a value is counted, if it is.
#[inline]
pub(crate) fn bin_of(entry: StoredRef<'_>) -> Option<Bin> {
    let Some(entry) = entry.plain() else { return bin_of_shrunk(entry) };
    let (kind, size) = match entry.string() {
        Ok(value) => (0, value.text_length()),
        Err(_) => match &*entry.collection()? {
            Collection::List(list) => (1, list.len()),
            Collection::Set(set) => (2, set.len()),
            Collection::SortedSet(set) => (3, set.len()),
            Collection::Hash(hash) => (4, hash.len()),
            Collection::Stream(_) => return None,
            other @ Collection::Extension(_) => return Stub::in_collection(other)?.bin,
        },
    };
    Some(bin_for(kind, size))
}

fn bin_of_shrunk(entry: StoredRef<'_>) -> Option<Bin> {
    let (table, size) = entry.shrunk_size()?;
    let kind = match table.shape {
        Shape::String => 0,
        Shape::List => 1,
        Shape::Set => 2,
        Shape::SortedSet => 3,
        Shape::Hash => 4,
        Shape::Stream | Shape::Extension { .. } => return None,
    };
    Some(bin_for(kind, size))
}

#[inline]
fn bin_for(kind: u8, size: usize) -> Bin {
    (kind, size.checked_ilog2().map_or(0, |power| (power as usize + 1).min(BINS - 1)) as u8)
}

impl KeySizes {
    /// A value has come.
    #[inline]
    pub fn add(&mut self, bin: Option<Bin>) {
        if let Some((kind, bin)) = bin {
            self.0[usize::from(kind)][usize::from(bin)] += 1;
        }
    }

    /// A value has gone, which had been counted.
    #[inline]
    fn subtract(&mut self, bin: Option<Bin>) {
        if let Some((kind, bin)) = bin {
            self.0[usize::from(kind)][usize::from(bin)] -= 1;
        }
    }

    /// Changes the count of a bin, if there is such a bin. A storage engine may name any.
    #[inline]
    pub(crate) fn adjust(&mut self, (kind, bin): Bin, values: i64) {
        if let Some(count) = self.0.get_mut(usize::from(kind)).and_then(|bins| bins.get_mut(usize::from(bin))) {
            *count = count.saturating_add_signed(values);
        }
    }

    /// About how many members the sets and sorted sets have that are too large to be packed.
    pub fn members_of_large_sets(&self) -> u64 {
        const FIRST_LARGE_BIN: usize = 8;
        let bins = self.0[2..=3].iter().flat_map(|bins| bins.iter().enumerate().skip(FIRST_LARGE_BIN));
        bins.map(|(bin, count)| count.saturating_mul(3 << (bin - 2))).fold(0, u64::saturating_add)
    }

    /// The number of values in all bins.
    pub fn total(&self) -> u64 {
        self.0.as_flattened().iter().sum()
    }

    /// Counts what `other` counts too.
    pub fn merge(&mut self, other: &Self) {
        for (sum, count) in self.0.as_flattened_mut().iter_mut().zip(other.0.as_flattened()) {
            // Without a check for overflow, the loop uses vector instructions.
            *sum = sum.wrapping_add(*count);
        }
    }

    /// The types of which there are values: the name of the field, and its text, like `1=3,4=1,1K=2`.
    pub fn lines(&self) -> impl Iterator<Item = (&'static str, String)> + '_ {
        TYPES.iter().zip(&self.0).filter_map(|(name, bins)| {
            let known = bins.iter().enumerate().filter(|(_, count)| **count > 0);
            let parts: Vec<String> = known.map(|(bin, count)| format!("{}={count}", label(bin))).collect();
            (!parts.is_empty()).then(|| (*name, parts.join(",")))
        })
    }
}

/// A histogram of few values in few bins. A place with a count of 0 is free.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FewSizes([(Bin, u8); FEW_BINS]);

impl FewSizes {
    fn place_of(&self, bin: Bin) -> Option<usize> {
        self.0.iter().position(|(own, count)| *own == bin && *count > 0)
    }

    /// Returns false if there is no room.
    fn add(&mut self, bin: Bin) -> bool {
        let place = self.place_of(bin).or_else(|| self.0.iter().position(|(_, count)| *count == 0));
        let Some(place) = place.filter(|place| self.0[*place].1 < u8::MAX) else { return false };
        self.0[place] = (bin, self.0[place].1 + 1);
        true
    }

    fn subtract(&mut self, bin: Bin) {
        let place = self.place_of(bin).expect("the value was counted");
        self.0[place].1 -= 1;
    }

    /// Adds these counts to `sum`.
    #[inline]
    pub fn add_to(&self, sum: &mut KeySizes) {
        for (bin, count) in self.0.iter().filter(|(_, count)| *count > 0) {
            sum.adjust(*bin, i64::from(*count));
        }
    }
}

/// The histogram of one shard's part of a database. A whole one is larger than the keys of a small part, so it comes when it is needed.
#[derive(Debug, Default)]
pub struct PartSizes {
    whole: Option<Box<KeySizes>>,
    /// The counts until there is a whole histogram.
    few: FewSizes,
}

impl PartSizes {
    /// A value has changed its bin, has come or has gone.
    #[inline]
    pub(crate) fn change(&mut self, before: Option<Bin>, after: Option<Bin>) {
        let Some(whole) = &mut self.whole else { return self.change_few(before, after) };
        whole.subtract(before);
        whole.add(after);
    }

    #[cold]
    fn change_few(&mut self, before: Option<Bin>, after: Option<Bin>) {
        if let Some(bin) = before {
            self.few.subtract(bin);
        }
        if after.is_some_and(|bin| !self.few.add(bin)) {
            self.make_whole().add(after);
        }
    }

    /// Counts in a whole histogram from now on, which takes no search.
    pub(crate) fn make_whole(&mut self) -> &mut KeySizes {
        let whole = self.whole.get_or_insert_default();
        std::mem::take(&mut self.few).add_to(whole);
        whole
    }

    /// All counts, unless there is a whole histogram.
    pub(crate) fn few(&self) -> Option<FewSizes> {
        self.whole.is_none().then_some(self.few)
    }

    /// Bytes of the whole histogram, if there is one.
    pub(crate) fn bytes(&self) -> usize {
        self.whole.as_ref().map_or(0, |_| size_of::<KeySizes>())
    }

    /// The number of values in all bins.
    pub fn total(&self) -> u64 {
        let few: u64 = self.few.0.iter().map(|(_, count)| u64::from(*count)).sum();
        few + self.whole.as_deref().map_or(0, KeySizes::total)
    }

    /// Adds these counts to `sum`.
    pub fn add_to(&self, sum: &mut KeySizes) {
        match &self.whole {
            Some(whole) => sum.merge(whole),
            None => self.few.add_to(sum),
        }
    }
}

/// The least size of a bin, in the units of Redis.
fn label(bin: usize) -> String {
    let Some(power) = bin.checked_sub(1) else { return "0".to_owned() };
    let unit = ["", "K", "M", "G", "T"][power / 10];
    format!("{}{unit}", 1u64 << (power % 10))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bins_are_named_as_redis_names_them() {
        let names: Vec<String> = [0, 1, 2, 10, 11, 20, 21, 31, 41].map(label).into();
        assert_eq!(names, ["0", "1", "2", "512", "1K", "512K", "1M", "1G", "1T"]);
    }

    #[test]
    fn a_part_counts_alike_before_and_after_it_needs_a_whole_histogram() {
        for (bins, whole_from) in [(1, 256), (FEW_BINS + 1, FEW_BINS + 1)] {
            let mut part = PartSizes::default();
            let mut expected = KeySizes::default();
            for count in 1..=300 {
                let bin = Some((1, (count % bins) as u8));
                part.change(None, bin);
                part.change(bin, None);
                part.change(None, bin);
                expected.add(bin);
                let mut sum = KeySizes::default();
                part.add_to(&mut sum);
                assert_eq!((&sum, part.total()), (&expected, count as u64));
                assert_eq!(part.bytes() > 0, count >= whole_from, "{count} values in {bins} bins");
            }
        }
    }
}
