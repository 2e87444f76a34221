//! Learns tables anew from all loaded data, and codes again what they make smaller.
//!
//! A load sees keys in another order than their writers did: one list after the other, or many small kinds at once. Its tables can
//! therefore be far worse than those of the node that has saved the data. A *refit* depends on no order. It reads all shards three times:
//! to weigh the kinds, to sample them, and to recode them.

use super::kind::{FIRST_WAIT_BYTES, Offer, REVIEW_SAMPLE_BYTES, SAMPLE_BYTES};
use super::library::{KindName, Library};
use crate::database::Database;
use crate::shard::Shard;
use simurgh_phrases::{Codebook, Sample};
use simurgh_values::entry::StoredRef;
use simurgh_values::shrinking::{InnerNode, Saving, ShrunkNode, TEXT_BYTES_MAX, Table};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A further round learns from what the last one has served worst.
const ROUNDS_MAX: usize = 3;
/// A table must save one part in so many of its kind, and a round as much of all data.
const GAIN_PARTS: usize = 16;
/// With more kinds, the smaller half is forgotten.
const WEIGHED_KINDS_MAX: usize = 16_384;
/// The samples of one batch of kinds take this much, or one part in so many of the data if that is more.
const BATCH_BYTES_MIN: usize = 8 << 20;
const BATCH_PARTS: usize = 32;
/// In the eager mode a kind of this size gets a table, whether that pays or not.
const EAGER_KIND_BYTES_MIN: usize = 4 << 10;

/// The bytes of something that can shrink, or of a whole kind.
#[derive(Clone, Copy, Default)]
struct Weight {
    plain: usize,
    stored: usize,
}

/// Something that can shrink, in its present form.
#[derive(Clone, Copy)]
enum Item<'a> {
    Key(StoredRef<'a>),
    Node(InnerNode<'a>),
}

impl Item<'_> {
    /// `None` if it never shrinks.
    fn weight(self) -> Option<Weight> {
        let (plain, stored) = match self {
            Self::Key(entry) => entry.shrinkable_lengths()?,
            Self::Node(node) => node.lengths(),
        };
        (matches!(self, Self::Key(_)) || plain <= TEXT_BYTES_MAX).then_some(Weight { plain, stored })
    }

    fn add_to(self, sample: &mut Sample) {
        // The hash of a key would do too. It only chooses the part of a long value.
        let identity = (sample.text_bytes() as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let mut add = |key: &[u8], text: &[u8]| Offer { key, text, identity, is_new: false }.add_to(sample);
        match self {
            Self::Key(entry) => {
                entry
                    .expand()
                    .view()
                    .with_shrinkable(|parts| (!parts.key.is_empty()).then(|| add(parts.key, parts.text)));
            }
            Self::Node(node) => add(&[], &node.text()),
        }
    }
}

/// The sample of a kind. The more an item takes now, the likelier it is drawn.
struct Drawing {
    name: KindName,
    weight: Weight,
    bytes_wanted: usize,
    /// The stored bytes of the items so far.
    seen_bytes: usize,
    sample: Sample,
    /// For each text of the sample, the weight of its item.
    origins: Vec<Weight>,
}

impl Drawing {
    fn new(name: KindName, weight: Weight) -> Self {
        let bytes_wanted = (weight.plain / 4).clamp(SAMPLE_BYTES, REVIEW_SAMPLE_BYTES);
        Self { name, weight, bytes_wanted, seen_bytes: 0, sample: Sample::default(), origins: Vec::new() }
    }

    fn show(&mut self, item: Item<'_>, weight: Weight) {
        self.seen_bytes += weight.stored;
        let due_bytes = self.seen_bytes as u128 * self.bytes_wanted as u128 / self.weight.stored.max(1) as u128;
        if (self.sample.text_bytes() as u128) < due_bytes {
            item.add_to(&mut self.sample);
            self.origins.resize(self.sample.texts().len(), weight);
        }
    }

    /// A table, if it saves clearly more than it takes. Each item keeps its present form where that is smaller.
    fn learn(self, saving: Saving) -> Option<(KindName, Arc<Table>)> {
        if self.sample.is_noise() {
            return None;
        }
        let codebook = Codebook::learn(&self.sample);
        let spared_of = |(text, origin): (&[u8], &Weight)| {
            text.len().saturating_sub(codebook.coded_length(text) * origin.plain / origin.stored.max(1))
        };
        let spared: usize = self.sample.texts().zip(&self.origins).map(spared_of).sum();
        let gain = self.weight.stored as u128 * spared as u128 / self.sample.text_bytes().max(1) as u128;
        let pays = gain >= (self.weight.stored / GAIN_PARTS).max(codebook.bytes() * 3 / 2) as u128;
        let pays = pays || saving == Saving::Any;
        Some((self.name, pays.then(|| Table::new(codebook, self.name.shape()))??))
    }
}

impl Database {
    fn kind_of(&self, library: &Library, entry: StoredRef<'_>) -> Option<KindName> {
        let shape = entry.shrunk_size().map(|(table, _)| table.shape).or_else(|| entry.plain()?.shape())?;
        Some(entry.with_key(|key| library.name_of(self.shrinker.database, shape, key)))
    }

    /// Calls `show` for each key that has no nodes. Returns the others.
    fn show_keys(&self, library: &Library, mut show: impl FnMut(KindName, StoredRef<'_>)) -> Vec<(KindName, Vec<u8>)> {
        let mut with_nodes = Vec::new();
        self.for_each(|entry| match self.kind_of(library, entry) {
            Some(name) if entry.plain_collection().is_some_and(|it| it.has_nodes()) => {
                with_nodes.push((name, entry.key().into_owned()));
            }
            Some(name) => show(name, entry),
            None => {}
        });
        with_nodes
    }

    fn revise_nodes(
        &mut self,
        library: &Library,
        key: &[u8],
        mut revise: impl FnMut(InnerNode<'_>) -> Option<ShrunkNode>,
    ) {
        let Some(mut entry) = self.found(&library.hasher().key(key)).and_then(|found| found.plain()) else { return };
        let Some(mut collection) = entry.borrow_collection() else { return };
        collection.revise_nodes(&mut revise);
        entry.put_collection(collection);
    }

    fn show_items(&mut self, library: &Library, show: &mut impl FnMut(KindName, Item<'_>, Weight)) {
        let mut show = |name, item: Item<'_>| item.weight().into_iter().for_each(|weight| show(name, item, weight));
        for (name, key) in self.show_keys(library, |name, entry| show(name, Item::Key(entry))) {
            self.revise_nodes(library, &key, |node| {
                show(name, Item::Node(node));
                None
            });
        }
    }

    fn recode_items(&mut self, library: &Library, tables: &BTreeMap<u64, Arc<Table>>) {
        let table_of =
            |name: KindName| tables.get(&name.id()).filter(|table| table.shape.type_name() == name.shape().type_name());
        // A hash takes less memory than its key. Of two keys with the same one, only one is recoded.
        let mut hashes = Vec::new();
        let with_nodes = self.show_keys(library, |name, entry| {
            hashes.extend(table_of(name).map(|table| (entry.with_key(|key| library.hasher().key(key).hash), table)));
        });
        for (hash, table) in hashes {
            let Some(mut found) = self.found_by_hash(hash, |_| true) else { continue };
            if found
                .database()
                .kind_of(library, found.stored())
                .and_then(table_of)
                .is_none_or(|it| !Arc::ptr_eq(it, table))
            {
                continue;
            }
            let recoded = {
                let expanded = found.stored().expand();
                let plain = expanded.view();
                plain.with_shrinkable(|parts| plain.to_shrunk(parts, table.clone(), Saving::Worthwhile))
            };
            match recoded {
                Some(larger) if larger.view().memory() >= found.stored().memory() => larger.free(),
                Some(smaller) => found.recode(|entry| entry.become_other(smaller)),
                None => {}
            }
        }
        for (name, key) in with_nodes {
            let Some(table) = table_of(name) else { continue };
            self.revise_nodes(library, &key, |node| {
                let recoded = ShrunkNode::new(&node.text(), table.clone(), Saving::Worthwhile)?;
                (InnerNode::Shrunk(&recoded).lengths().1 < node.lengths().1).then_some(recoded)
            });
        }
    }
}

fn each_database(shards: &mut [Shard], mut with: impl FnMut(&mut Database)) {
    for shard in shards {
        let numbers: Vec<usize> = shard.databases.used_from(0).map(|(number, _)| number).collect();
        numbers.into_iter().for_each(|number| with(shard.databases.get_mut(number)));
    }
}

impl Library {
    /// What these shards take, with all tables.
    #[must_use]
    pub fn bytes_with(&self, shards: &[Shard]) -> usize {
        shards.iter().map(Shard::bytes).sum::<usize>() + self.figures().table_bytes
    }

    /// Makes a refit of all `shards` of a load. That takes up to some seconds for each gigabyte.
    pub fn refit(&self, shards: &mut [Shard]) {
        self.learn_now();
        for _ in 0..ROUNDS_MAX {
            let before = self.bytes_with(shards);
            let mut kinds = self.weigh(shards).into_iter().map(|(name, weight)| Drawing::new(name, weight)).peekable();
            // The kinds come largest first, so there is little hope behind a batch that gains nothing.
            loop {
                let mut room = BATCH_BYTES_MIN.max(before / BATCH_PARTS);
                let mut fits = |next: &Drawing| room.checked_sub(next.bytes_wanted).map(|left| room = left).is_some();
                let batch = std::iter::from_fn(|| kinds.next_if(&mut fits)).map(|it| (it.name.id(), it)).collect();
                if !self.refit_batch(shards, batch) {
                    break;
                }
            }
            if self.bytes_with(shards) > before - before / GAIN_PARTS {
                break;
            }
        }
    }

    /// The kinds that could pay for a table, by what they take now.
    fn weigh(&self, shards: &mut [Shard]) -> Vec<(KindName, Weight)> {
        let mut kinds: BTreeMap<u64, (KindName, Weight)> = BTreeMap::new();
        let mut count = |name: KindName, _: Item<'_>, weight: Weight| {
            let (_, sum) = kinds.entry(name.id()).or_insert((name, Weight::default()));
            *sum = Weight { plain: sum.plain + weight.plain, stored: sum.stored + weight.stored };
            if kinds.len() > WEIGHED_KINDS_MAX {
                let mut sizes: Vec<usize> = kinds.values().map(|(_, weight)| weight.stored).collect();
                let median = *sizes.select_nth_unstable(WEIGHED_KINDS_MAX / 2).1;
                kinds.retain(|_, (_, weight)| weight.stored > median);
            }
        };
        each_database(shards, |database| database.show_items(self, &mut count));
        let bytes_min = if self.is_eager() { EAGER_KIND_BYTES_MIN } else { FIRST_WAIT_BYTES };
        let mut kinds: Vec<_> = kinds.into_values().filter(|(_, weight)| weight.plain >= bytes_min).collect();
        kinds.sort_by_key(|(_, weight)| Reverse(weight.stored));
        kinds
    }

    /// Returns whether any of these kinds has got a table.
    fn refit_batch(&self, shards: &mut [Shard], mut batch: BTreeMap<u64, Drawing>) -> bool {
        if batch.is_empty() {
            return false;
        }
        let mut draw = |name: KindName, item: Item<'_>, weight| {
            if let Some(drawing) = batch.get_mut(&name.id()) {
                drawing.show(item, weight);
            }
        };
        each_database(shards, |database| database.show_items(self, &mut draw));
        let mut tables = BTreeMap::new();
        for (name, table) in batch.into_values().filter_map(|drawing| drawing.learn(self.saving())) {
            self.adopt(name, table.clone());
            tables.insert(name.id(), table);
        }
        if !tables.is_empty() {
            each_database(shards, |database| database.recode_items(self, &tables));
        }
        !tables.is_empty()
    }
}
