//! The bytes that the engine has under the prefixes of users with a `maxmemory`.
//!
//! A prefix is counted once, in a view. Each later batch adds how its keys have changed, so the sum is that of the newest view.

use simurgh_engines::{Error, KeyRange, View};
use simurgh_formats::engine::head::Head;
use simurgh_formats::engine::keys;
use std::collections::{BTreeMap, BTreeSet};

/// The bytes of heads in one step of a count.
const STEP_BYTES: usize = 1 << 20;

/// Bytes by prefix and space. They may be negative while only changes are counted.
#[derive(Debug, Default)]
pub struct PrefixSums {
    sums: BTreeMap<Box<[u8]>, BTreeMap<u64, i64>>,
    /// The lengths of the prefixes, so that a key is not compared with each of them.
    lengths: BTreeSet<usize>,
}

impl PrefixSums {
    /// Sums of zero.
    pub fn new<'p>(prefixes: impl Iterator<Item = &'p [u8]>) -> Self {
        let sums: BTreeMap<Box<[u8]>, _> = prefixes.map(|prefix| (prefix.into(), BTreeMap::new())).collect();
        Self { lengths: sums.keys().map(|prefix| prefix.len()).collect(), sums }
    }

    pub fn prefixes(&self) -> impl Iterator<Item = &[u8]> {
        self.sums.keys().map(|prefix| &**prefix)
    }

    #[must_use]
    pub fn has(&self, prefix: &[u8]) -> bool {
        self.sums.contains_key(prefix)
    }

    pub(super) fn add_key(&mut self, space: u64, key: &[u8], bytes: i64) {
        for front in self.lengths.iter().map_while(|length| key.get(..*length)) {
            self.sums.get_mut(front).into_iter().for_each(|sums| *sums.entry(space).or_default() += bytes);
        }
    }

    /// Adds the other's sums of the prefixes that both have.
    pub fn add(&mut self, other: &Self) {
        for (prefix, more) in &other.sums {
            let Some(sums) = self.sums.get_mut(prefix) else { continue };
            more.iter().for_each(|(space, bytes)| *sums.entry(*space).or_default() += bytes);
        }
    }

    /// Has these prefixes from now on. Those that it has already keep their sums.
    pub fn follow<'p>(&mut self, prefixes: impl Iterator<Item = &'p [u8]>) {
        let earlier = std::mem::replace(self, Self::new(prefixes));
        self.add(&earlier);
    }

    /// Forgets the spaces that are not `used` any more.
    pub fn retain_spaces(&mut self, used: &BTreeSet<u64>) {
        self.sums.values_mut().for_each(|sums| sums.retain(|space, _| used.contains(space)));
    }

    /// The bytes under a prefix in these spaces.
    #[must_use]
    pub fn bytes(&self, prefix: &[u8], spaces: &BTreeSet<u64>) -> u64 {
        let sums = self.sums.get(prefix).into_iter().flatten().filter(|(space, _)| spaces.contains(space));
        u64::try_from(sums.map(|(_, bytes)| bytes).sum::<i64>()).unwrap_or(0)
    }
}

/// The count of new prefixes in one view.
#[derive(Debug)]
pub struct PrefixScan {
    pub found: PrefixSums,
    /// The heads that are left, with their spaces.
    rest: Vec<(u64, KeyRange)>,
}

impl PrefixScan {
    #[must_use]
    pub fn new(prefixes: PrefixSums, spaces: BTreeSet<u64>) -> Self {
        let rest = spaces.into_iter().map(|space| (space, keys::heads(space, &(0..=u64::MAX)))).collect();
        Self { found: prefixes, rest }
    }

    #[must_use]
    pub fn is_done(&self) -> bool {
        self.rest.is_empty()
    }

    /// Counts some more keys, and passes over damaged ones. A failure changes nothing. This may block.
    pub fn step(&mut self, view: &dyn View) -> Result<(), Error> {
        let Some((space, range)) = self.rest.last().cloned() else { return Ok(()) };
        let read = view.salvage(&range, STEP_BYTES)?;
        for (_, head) in read.records.iter().filter_map(|record| Head::of_record(record).ok()) {
            self.found.add_key(space, head.key, head.data_bytes().cast_signed());
        }
        self.rest.pop();
        self.rest.extend(read.rest.map(|rest| (space, rest)));
        Ok(())
    }
}
