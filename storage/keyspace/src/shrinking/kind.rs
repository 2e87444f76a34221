//! A *kind* is the keys of one database that have one type and one prefix. Kinds never share a table, so a writer can learn from the
//! size of a value only what is common in its own kind.
//!
//! ```text
//! Waiting ── enough bytes ──> Sampling ── a full sample ──> Learning ── a table, or none ──> Waiting, now longer
//! ```

use super::lesson::{Learned, Lesson};
use simurgh_phrases::Sample;
use simurgh_values::shrinking::{Saving, Shape, Table};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// A longer text before the first separator is no prefix, but a part of the name.
const PREFIX_BYTES_MAX: usize = 64;

/// A kind that is only counted sees one key in so many.
const COUNTED_SHARE: usize = 16;
/// A kind is sampled after so many bytes. With much less, the table would take what it saves.
pub(super) const FIRST_WAIT_BYTES: usize = 384 << 10;
/// Each key or node from so many bytes on is counted. If one stood for many, a few large values would pass for a large kind.
pub(super) const ALWAYS_COUNTED_BYTES: usize = 3 << 10;
/// Beside a kind with so many plain bytes, a sample is small.
const LARGE_BYTES: usize = 1 << 20;
/// A resting table is tried on so many bytes of the counted keys, and until one suits it only on one in so many of those. It wakes when
/// so many in a row suit it.
const PROBED_BYTES: usize = 128;
const PROBED_SHARE: usize = 16;
const WAKING_KEYS: u32 = 8;
/// A table that does well is compared with a new one after so many bytes, and then less and less often.
const REVIEW_WAIT_BYTES: usize = 64 << 20;
const WAIT_BYTES_MAX: usize = 1 << 30;
/// A sample of this size is learned in about 15 ms.
pub(super) const SAMPLE_BYTES: usize = 256 << 10;
/// A review takes a larger one, which gives up to a tenth more.
pub(super) const REVIEW_SAMPLE_BYTES: usize = 1 << 20;
/// So many short keys are a sample too.
const SAMPLE_RECORDS_MAX: usize = 4096;
/// A sample takes so much of one value, because a phrase needs many records.
const RECORD_BYTES: usize = 2048;
/// Of a longer value it takes one part in so many. Otherwise a kind of such values would stay plain for megabytes.
const RECORD_PARTS: usize = 6;
/// A table is judged by what it has saved of so many bytes.
const TRIAL_BYTES: usize = 128 << 10;
/// A table that is useless before it has saved so many bytes counts as two setbacks.
const SHORT_LIVED_BYTES: u64 = 2 * TRIAL_BYTES as u64;
/// The most tables that a kind with nodes keeps in use beside its latest.
const FORMER_TABLES_MAX: usize = 4;
/// A sample is given up after so many tidyings. It holds copies of data that may have been deleted.
const SAMPLE_AGE_MAX: u8 = 6;
/// A table that nothing uses goes after so many tidyings. A new one needs time to get its first keys.
const UNUSED_AGE_MAX: u8 = 2;

/// The text of a key up to its first colon or slash. Keys without one have the empty prefix.
#[inline]
pub(super) fn prefix_of(key: &[u8]) -> &[u8] {
    let length = key.iter().take(PREFIX_BYTES_MAX).position(|byte| matches!(byte, b':' | b'/'));
    &key[..length.unwrap_or(0)]
}

/// Something that could be shrunk.
pub(super) struct Offer<'a> {
    /// Empty for a node.
    pub key: &'a [u8],
    pub text: &'a [u8],
    /// A hash. A sample takes each key, and each node, only once.
    pub identity: u64,
    /// Whether it was just written. What a walk finds may have been offered before.
    pub is_new: bool,
}

impl Offer<'_> {
    fn is_node(&self) -> bool {
        self.key.is_empty()
    }

    fn bytes(&self) -> usize {
        self.key.len() + self.text.len()
    }

    pub fn add_to(&self, sample: &mut Sample) {
        if self.is_node() {
            // A node has many elements, so its parts count as different records.
            for part in self.text.chunks(RECORD_BYTES / 2) {
                sample.add(&[part]);
            }
        } else {
            let parts = self.text.chunks(RECORD_BYTES.max(self.text.len().div_ceil(RECORD_PARTS)));
            let drawn = self.identity.rotate_left(24) as usize % parts.len().max(1);
            sample.add(&[self.key, parts.into_iter().nth(drawn).unwrap_or_default()]);
        }
    }

    pub fn is_always_counted(&self) -> bool {
        self.is_node() || self.bytes() >= ALWAYS_COUNTED_BYTES
    }
}

/// Whether this is one of the keys or nodes that stand for the others.
#[inline]
pub(super) fn is_counted(identity: u64) -> bool {
    is_one_in(COUNTED_SHARE, identity)
}

/// The bits that it looks at decide no key's place.
#[inline]
fn is_one_in(share: usize, identity: u64) -> bool {
    ((identity >> 24) as usize).is_multiple_of(share)
}

enum Stage {
    Waiting { bytes_left: usize },
    Sampling { sample: Sample, taken: BTreeSet<u64>, age: u8 },
    Learning,
}

/// What a table has saved of late.
#[derive(Default)]
struct Trial {
    offered_bytes: usize,
    /// What older keys have offered meanwhile.
    walked_bytes: usize,
    ever_saved_before: u64,
    /// The most that it has saved in a trial, in 256ths.
    best_share: usize,
    /// It has called for a lesson, and waits for that.
    has_failed: bool,
}

pub(super) struct Kind {
    pub id: u64,
    /// Tells it from an earlier kind with the same id, whose lesson may still come back.
    pub serial: u64,
    pub shape: Shape,
    table: Option<Arc<Table>>,
    /// The table saves nothing on the latest keys, so they do not get it. The number is of the keys in a row that have suited it since.
    rest: Option<u32>,
    /// About the bytes that were written, and the plain ones that the latest walk has found.
    new_bytes: usize,
    walked_bytes: usize,
    /// The most that an earlier walk has found.
    found_bytes: usize,
    /// A load brings one list or stream after the other, and they may differ. So a node gets whichever table suits it, from these too.
    former_tables: Vec<Arc<Table>>,
    has_nodes: bool,
    stage: Stage,
    trial: Trial,
    /// Tables that were made in a row, and then rejected, given up or replaced early.
    setbacks: u32,
    reviews: u32,
    unused_age: u8,
}

impl Kind {
    pub fn new(id: u64, serial: u64, shape: Shape) -> Self {
        Self {
            id,
            serial,
            shape,
            table: None,
            rest: None,
            new_bytes: 0,
            walked_bytes: 0,
            found_bytes: 0,
            former_tables: Vec::new(),
            has_nodes: false,
            stage: Stage::Waiting { bytes_left: FIRST_WAIT_BYTES },
            trial: Trial::default(),
            setbacks: 0,
            reviews: 0,
            unused_age: 0,
        }
    }

    /// The table that a key may get.
    pub fn table(&self) -> Option<&Arc<Table>> {
        self.table.as_ref().filter(|_| self.rest.is_none())
    }

    /// The tables that a node may get, the latest first.
    pub fn tables(&self) -> impl Iterator<Item = &Arc<Table>> {
        self.table.iter().chain(&self.former_tables)
    }

    pub fn is_waiting(&self) -> bool {
        matches!(self.stage, Stage::Waiting { .. })
    }

    pub fn is_sampling(&self) -> bool {
        matches!(self.stage, Stage::Sampling { .. })
    }

    /// Whether it wants to see every key. Otherwise some are enough to count.
    pub fn is_busy(&self) -> bool {
        self.table().is_some() || self.is_sampling()
    }

    /// How readily it gives its slot to a new kind, if at all: by the bytes that it lacks for a sample. One that had a setback would
    /// forget that, so it comes last.
    pub fn readiness_to_go(&self) -> Option<(bool, usize)> {
        let Stage::Waiting { bytes_left } = self.stage else { return None };
        self.table.is_none().then_some((self.setbacks == 0, bytes_left.saturating_sub(self.walked_bytes)))
    }

    /// Whether it is known to have many plain bytes. Outside a load, new keys may only replace old ones.
    pub fn is_large(&self, is_loading: bool) -> bool {
        (if is_loading { self.new_bytes } else { self.walked_bytes }) >= LARGE_BYTES
    }

    /// A walk over all keys begins.
    pub fn forget_walk(&mut self) {
        self.found_bytes = self.found_bytes.max(std::mem::take(&mut self.walked_bytes));
    }

    /// Counts an offer. Returns whether a sample is due.
    pub fn count(&mut self, offer: &Offer<'_>, saving: Saving) -> bool {
        let bytes = offer.bytes() * if self.is_busy() || offer.is_always_counted() { 1 } else { COUNTED_SHARE };
        self.has_nodes |= offer.is_node();
        if self.rest.is_some() {
            self.probe(offer);
        } else if offer.is_new && saving != Saving::Any {
            self.try_table(bytes, offer.is_node());
        } else if self.trial.offered_bytes > 0 {
            self.trial.walked_bytes = self.trial.walked_bytes.saturating_add(bytes);
        }
        let counted = if offer.is_new { &mut self.new_bytes } else { &mut self.walked_bytes };
        *counted = counted.saturating_add(bytes);
        // Each setback needs a larger find, so the same keys do not call for one lesson after another.
        let is_found = self.table().is_none() && self.walked_bytes >> (3 * self.setbacks) >= FIRST_WAIT_BYTES;
        let Stage::Waiting { bytes_left } = &mut self.stage else { return false };
        if offer.is_new {
            *bytes_left = bytes_left.saturating_sub(bytes);
        }
        *bytes_left == 0 || is_found || (saving == Saving::Any && self.reviews < 3)
    }

    /// Wakes a resting table once keys suit it again. A burst of other data then costs no lesson.
    fn probe(&mut self, offer: &Offer<'_>) {
        let Some((table, suiting)) = self.table.as_ref().zip(self.rest) else { return };
        let share = PROBED_SHARE * if offer.is_always_counted() { 1 } else { COUNTED_SHARE };
        if suiting == 0 && !is_one_in(share, offer.identity) {
            return;
        }
        let text = if offer.text.len() > offer.key.len() { offer.text } else { offer.key };
        let length = text.len().min(PROBED_BYTES);
        let suits = table.codebook.coded_length(&text[(text.len() - length) / 2..][..length]) <= length * 3 / 4;
        self.rest = Some(if suits { suiting + 1 } else { 0 }).filter(|suiting| *suiting < WAKING_KEYS);
    }

    pub fn begin_sample(&mut self) {
        self.stage = Stage::Sampling { sample: Sample::default(), taken: BTreeSet::new(), age: 0 };
    }

    /// Adds an offer to the sample, if one is being taken. Returns the lesson once it is full.
    pub fn sample(&mut self, offer: &Offer<'_>, saving: Saving) -> Option<Lesson> {
        let bytes_max = if self.table.is_some() && self.setbacks == 0 { REVIEW_SAMPLE_BYTES } else { SAMPLE_BYTES };
        let Stage::Sampling { sample, taken, .. } = &mut self.stage else { return None };
        // Nodes in a row are of one collection. If there are more sorts than tables, a sample must span many.
        let is_skipped = offer.is_node() && self.setbacks as usize > FORMER_TABLES_MAX && !is_counted(offer.identity);
        if is_skipped || !taken.insert(offer.identity) {
            return None;
        }
        offer.add_to(sample);
        let records_max = match saving {
            Saving::Worthwhile | Saving::Large => SAMPLE_RECORDS_MAX,
            Saving::Any => 16_usize.saturating_pow(self.reviews).min(SAMPLE_RECORDS_MAX),
        };
        (sample.text_bytes() >= bytes_max || sample.records() >= records_max).then(|| self.end_sample(saving))?
    }

    fn end_sample(&mut self, saving: Saving) -> Option<Lesson> {
        let Stage::Sampling { sample, .. } = std::mem::replace(&mut self.stage, Stage::Learning) else { return None };
        Some(Lesson {
            kind: self.id,
            serial: self.serial,
            shape: self.shape,
            sample,
            kind_bytes: self.new_bytes.max(self.walked_bytes).max(self.found_bytes),
            rivals: self.tables().cloned().collect(),
            saving,
        })
    }

    /// Takes the result of its lesson.
    pub fn learn(&mut self, learned: Learned) {
        self.trial = Trial::default();
        self.rest = self.rest.filter(|_| learned.table.is_none());
        if let Some(former) = learned.table.and_then(|table| self.table.replace(table)) {
            former.is_retired.store(true, Relaxed);
            self.former_tables.insert(0, former);
            self.former_tables.truncate(if self.has_nodes { FORMER_TABLES_MAX } else { 0 });
            self.unused_age = 0;
        }
        if self.table().is_none() {
            return self.set_back();
        }
        let bytes_left = REVIEW_WAIT_BYTES << self.reviews.min((WAIT_BYTES_MAX / REVIEW_WAIT_BYTES).ilog2());
        self.stage = Stage::Waiting { bytes_left };
        self.reviews = self.reviews.saturating_add(1);
    }

    fn retire_table(&mut self) {
        if let Some(table) = self.table.take() {
            table.is_retired.store(true, Relaxed);
        }
        self.rest = None;
        self.former_tables.clear();
        self.trial = Trial::default();
        self.unused_age = 0;
    }

    /// The next lesson comes soon, but later with each setback. So data that keeps changing costs little.
    fn set_back(&mut self) {
        // Each new sort of collection in a load is a setback.
        let doublings = if self.has_nodes { self.setbacks } else { 2 + 3 * self.setbacks };
        let wait = FIRST_WAIT_BYTES.saturating_mul(2_usize.saturating_pow(doublings)).min(WAIT_BYTES_MAX);
        self.setbacks = self.setbacks.saturating_add(1).min(16);
        let bytes_left = if let Stage::Waiting { bytes_left } = self.stage { bytes_left } else { wait };
        self.stage = Stage::Waiting { bytes_left: if self.table.is_some() { bytes_left.min(wait) } else { wait } };
    }

    /// The bytes that its tables have ever saved. Only differences have a meaning.
    fn ever_saved_bytes(&self) -> u64 {
        self.tables().map(|table| table.ever_saved_bytes()).fold(0, u64::wrapping_add)
    }

    /// Notes bytes that the table is about to be tried on, and judges it now and then.
    fn try_table(&mut self, bytes: usize, is_node: bool) {
        if self.table.is_none() || !self.is_waiting() {
            return;
        }
        if self.trial.offered_bytes == 0 {
            self.trial.ever_saved_before = self.ever_saved_bytes();
        }
        if self.trial.offered_bytes < TRIAL_BYTES {
            self.trial.offered_bytes += bytes;
            return;
        }
        let saved = self.ever_saved_bytes().wrapping_sub(self.trial.ever_saved_before).cast_signed().max(0) as usize;
        let offered = std::mem::take(&mut self.trial.offered_bytes);
        // A walk saves too. Such a trial would set a mark that no later one can reach, and so call for another lesson.
        let has_walked = std::mem::take(&mut self.trial.walked_bytes) > offered / 8;
        let Some(share) = Some(saved * 256 / offered).filter(|share| *share < 256) else { return };
        let is_useless = share < 256 / 16;
        // The next collection may suit the table again.
        if is_useless && !is_node {
            self.rest = Some(0);
            self.trial = Trial::default();
            // Its sample had only what neighbouring keys share, and the next one would probably be the same.
            if !self.table_has_saved(SHORT_LIVED_BYTES) {
                self.setbacks += 1;
            }
            self.set_back();
        } else if is_useless || share < self.trial.best_share * 2 / 3 {
            if !std::mem::replace(&mut self.trial.has_failed, true) {
                self.set_back();
            }
        } else if !has_walked {
            self.trial.best_share = self.trial.best_share.max(share);
            if matches!(self.stage, Stage::Waiting { bytes_left: ..TRIAL_BYTES })
                && self.table_has_saved(REVIEW_WAIT_BYTES as u64 / 4)
            {
                self.setbacks = 0;
            }
        }
    }

    fn table_has_saved(&self, bytes: u64) -> bool {
        self.table.as_ref().is_some_and(|table| table.ever_saved_bytes() >= bytes)
    }

    /// Ends a sample that is too old. Returns its lesson if there is enough to learn from.
    pub fn tidy_sample(&mut self, saving: Saving) -> Option<Lesson> {
        let Stage::Sampling { sample, age, .. } = &mut self.stage else { return None };
        *age += 1;
        if *age < SAMPLE_AGE_MAX {
            return None;
        }
        if sample.text_bytes() >= SAMPLE_BYTES / 2 {
            return self.end_sample(saving);
        }
        self.stage = Stage::Learning;
        self.set_back();
        None
    }

    /// Whether all that its table has shrunk is gone, and has been for a while.
    pub fn has_ended(&mut self) -> bool {
        if self.former_tables.extract_if(.., |table| Arc::strong_count(table) == 1).count() > 0 {
            self.trial.offered_bytes = 0;
        }
        let is_unused = self.table.as_ref().is_some_and(|table| Arc::strong_count(table) == 1);
        self.unused_age = if is_unused { self.unused_age.saturating_add(1) } else { 0 };
        if self.unused_age < UNUSED_AGE_MAX {
            return false;
        }
        let has_served = self.table_has_saved(1);
        // The keys may still be there. A new kind would learn the same table from them, again and again.
        if !has_served && self.is_waiting() {
            self.retire_table();
            self.set_back();
        }
        has_served
    }
}

impl Drop for Kind {
    fn drop(&mut self) {
        self.retire_table();
    }
}
