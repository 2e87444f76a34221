//! Chooses the keys of a file, and learns in a first pass what a target must offer to take them.

use super::payload::{ValueCodec, is_classic};
use super::room::Demand;
use super::source::Source;
use crate::cluster::figures::{counted, size_text};
use crate::cluster::progress::Progress;
use crate::indexes::SourceCatalog;
use anyhow::Result;
use simurgh_kernel::time;
use simurgh_protocol::HashSlot;
use simurgh_protocol::glob::Glob;
use simurgh_storage::rdb::TYPE_STRING;
use simurgh_storage::rdb::missing::MissingKey;
use simurgh_storage::rdb::read::{RawItem, RawKey, RdbItem};
use simurgh_store::verdict::{Ties, Verdict};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// What an item of a file means for the import.
pub enum Sorting<'a> {
    Chosen(RawKey<'a>),
    Expired,
    Unmatched,
    /// A chosen key in this database, whose type Simurgh cannot read.
    Missing(u32, MissingKey),
    Library(Cow<'a, [u8]>),
    Other,
}

/// Without a pattern it chooses every key.
pub struct KeyFilter(Vec<Glob>);

impl KeyFilter {
    pub fn new(patterns: &[Vec<u8>]) -> Self {
        Self(patterns.iter().map(|pattern| Glob::new(pattern)).collect())
    }

    pub fn matches(&self, key: &[u8]) -> bool {
        self.0.is_empty() || self.0.iter().any(|pattern| pattern.matches(key))
    }

    pub fn sort<'a>(&self, item: RawItem<'a>, now_ms: i64) -> Sorting<'a> {
        let has_passed = |expiry: Option<i64>| expiry.is_some_and(|at_ms| at_ms <= now_ms);
        match item {
            RawItem::Key(key) if !self.matches(&key.key) => Sorting::Unmatched,
            RawItem::Key(key) if has_passed(key.expire_at_ms) => Sorting::Expired,
            RawItem::Key(key) => Sorting::Chosen(key),
            RawItem::Missing { key, .. } if is_whole_name(&key.key) && !self.matches(key.key.as_bytes()) => {
                Sorting::Unmatched
            }
            RawItem::Missing { expire_at_ms, .. } if has_passed(expire_at_ms) => Sorting::Expired,
            RawItem::Missing { database, key, .. } => Sorting::Missing(database, key),
            RawItem::Other(RdbItem::Library { source }) => Sorting::Library(source),
            RawItem::Other(_) => Sorting::Other,
        }
    }
}

/// The reader escapes and shortens the name of a key of an unknown type. Only a name that it has left alone can be matched.
fn is_whole_name(shown: &str) -> bool {
    const SHORTENED_BYTES: usize = 128;
    shown.len() < SHORTENED_BYTES && !shown.contains('\\')
}

/// The smallest value of a form that not every server reads.
pub struct Sample {
    pub key: Vec<u8>,
    pub payload: Vec<u8>,
}

#[derive(Default)]
pub struct Contents {
    keys: u64,
    pub databases: BTreeSet<u32>,
    pub demand: Demand,
    /// The longest argument or string that a target must take.
    pub largest_bytes: usize,
    /// The same for a storage engine, which takes most types in slices.
    pub longest_word: usize,
    /// The bytes of the largest value of each type.
    pub largest_by_type: BTreeMap<&'static str, usize>,
    /// By the payload's type byte and the name of its type.
    pub samples: BTreeMap<(u8, &'static str), Sample>,
    pub first_key: Option<Vec<u8>>,
    pub has_empty_values: bool,
    /// Each text once.
    pub libraries: Vec<Vec<u8>>,
    pub catalog: SourceCatalog,
    pub ties: Ties,
    /// The keys that cannot be read.
    pub losses: Verdict,
}

impl Contents {
    /// Checks the sums, and builds each chosen value as the target will.
    pub async fn read(source: &Source, filter: &KeyFilter, progress: &mut Progress<'_>) -> Result<Self> {
        let (mut contents, codec, now_ms) = (Self::default(), ValueCodec::new(), time::wall_ms());
        let note = async |item: RawItem<'_>| {
            if let RawItem::Other(other) = &item {
                contents.catalog.take(other);
            }
            match filter.sort(item, now_ms) {
                Sorting::Missing(database, key) => contents.losses.add_missing_key(database, &key),
                Sorting::Chosen(key) => contents.add(&key, &codec, now_ms)?,
                Sorting::Library(text) if !contents.libraries.iter().any(|known| **known == *text) => {
                    contents.libraries.push(text.into_owned());
                }
                _ => {}
            }
            Ok(())
        };
        source.read("Checking the file", progress, note).await?;
        Ok(contents)
    }

    fn add(&mut self, key: &RawKey<'_>, codec: &ValueCodec, now_ms: i64) -> Result<()> {
        let Some(value) = codec.prepare(key, true, now_ms)? else {
            self.has_empty_values = true;
            return Ok(());
        };
        self.keys += 1;
        self.ties.merge(value.ties);
        self.databases.insert(key.database);
        self.demand.add(HashSlot::of_key(&key.key), value.footprint);
        self.first_key.get_or_insert_with(|| key.key.to_vec());
        let string_bytes = if key.kind == TYPE_STRING { key.unpacked_bytes } else { 0 };
        self.largest_bytes = self.largest_bytes.max(value.payload.len()).max(string_bytes).max(key.key.len());
        self.longest_word = self.longest_word.max(value.longest_word);
        let largest = self.largest_by_type.entry(value.type_name).or_default();
        *largest = key.unpacked_bytes.max(value.payload.len()).max(*largest);
        let form = (value.payload[0], value.type_name);
        let is_smallest = || self.samples.get(&form).is_none_or(|known| value.payload.len() < known.payload.len());
        if !is_classic(form.0) && is_smallest() {
            self.samples.insert(form, Sample { key: key.key.to_vec(), payload: value.payload });
        }
        Ok(())
    }

    pub fn summary(&self) -> String {
        let (keys, databases) = (counted(self.keys, "key"), counted(self.databases.len(), "database"));
        let size = size_text(self.demand.total().memory_bytes);
        format!("The file is sound. It has {keys} to import, in {databases}, with about {size} in memory.")
    }
}
