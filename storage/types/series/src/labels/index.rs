//! Finds the keys whose labels pass a filter. Each shard's part of a database has one index.

use super::{Filter, Labels, shared_bytes};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// The bytes of an item of either tree, with its share of the slack.
const KEY_BYTES: usize = 56;
const POSTING_BYTES: usize = 40;

type Key = Arc<[u8]>;

/// The labels of some keys.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct LabelIndex {
    labels: BTreeMap<Key, Labels>,
    /// The hash of a name and a value, and a key with that label. Candidates are checked, so equal hashes only cost time.
    postings: BTreeSet<(u64, Key)>,
    bytes: usize,
}

fn hash(name: &[u8], value: &[u8]) -> u64 {
    xxh3_64_with_seed(value, xxh3_64(name))
}

/// The labels count here too, because they stay when their series goes cold.
fn bytes_of(key: &[u8], labels: &Labels) -> usize {
    KEY_BYTES + shared_bytes(key) + labels.bytes() + labels.iter().count() * POSTING_BYTES
}

impl LabelIndex {
    /// Its memory.
    #[inline]
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// The labels of a key, unless it has none.
    pub fn get(&self, key: &[u8]) -> Option<&Labels> {
        self.labels.get(key)
    }

    /// All keys with their labels.
    pub fn iter(&self) -> impl Iterator<Item = (&[u8], &Labels)> {
        self.labels.iter().map(|(key, labels)| (&**key, labels))
    }

    /// Replaces the labels of a key.
    pub fn set(&mut self, key: &[u8], labels: &Labels) {
        self.remove(key);
        if labels.is_empty() {
            return;
        }
        let key = Key::from(key);
        self.postings.extend(labels.iter().map(|(name, value)| (hash(name, value), key.clone())));
        self.bytes += bytes_of(&key, labels);
        self.labels.insert(key, labels.clone());
    }

    /// Forgets a key.
    pub fn remove(&mut self, key: &[u8]) {
        let Some((key, labels)) = self.labels.remove_entry(key) else { return };
        for (name, value) in labels.iter() {
            self.postings.remove(&(hash(name, value), key.clone()));
        }
        self.bytes -= bytes_of(&key, &labels);
    }

    /// The keys that pass, in order. The time grows with the keys of the filter's narrowest condition.
    pub fn matches(&self, filter: &Filter) -> Vec<Arc<[u8]>> {
        let mut lists = Vec::from_iter(filter.required().map(|(name, values)| (self.keys_with(name, values), vec![])));
        if lists.is_empty() {
            return self.labels.keys().cloned().collect();
        }
        // All lists are read in step, until the shortest ends.
        let mut candidates = 'reading: loop {
            for (rest, keys) in &mut lists {
                let Some(key) = rest.next() else { break 'reading std::mem::take(keys) };
                keys.push(key);
            }
        };
        candidates.sort_unstable();
        candidates.dedup();
        candidates.into_iter().filter(|key| filter.matches(&self.labels[*key])).cloned().collect()
    }

    fn keys_with<'a>(&'a self, name: &'a [u8], values: &'a [Box<[u8]>]) -> impl Iterator<Item = &'a Key> {
        values.iter().map(move |value| hash(name, value)).flat_map(|wanted| {
            let postings = self.postings.range((wanted, Key::default())..);
            postings.take_while(move |(found, _)| *found == wanted).map(|(_, key)| key)
        })
    }

    /// Whether postings and bytes equal a recount of the labels.
    pub fn is_consistent(&self) -> bool {
        let mut recount = Self::default();
        self.iter().for_each(|(key, labels)| recount.set(key, labels));
        recount == *self
    }
}
