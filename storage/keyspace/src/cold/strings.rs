//! Strings that go over to pages.
//!
//! A string that is only replaced and read whole is better off without pages, because its replies share its bytes. So it gets
//! them at a write to a part of it, or if it is huge.

use super::checkpoint::PART_BYTES;
use super::{LoadError, Tier};
use crate::database::Database;
use crate::occupied::Occupied;
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::sometimes;
use simurgh_values::collection::{Collection, CollectionKind};
use simurgh_values::paged::PageSource;
use simurgh_values::paged_string::PagedString;
use simurgh_values::primitives::key_hash::Key;
use simurgh_values::string::HYPERLOGLOG_MAGIC;
use simurgh_values::string::{StoredString, StringEdit};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// A string of so many parts is huge: 4 MiB.
const HUGE_PARTS: usize = 64;
/// A shorter one may be an integer or `embstr`, which tests with small pages must still see.
const PAGED_BYTES_MIN: usize = 45;

impl Tier {
    /// A string of this length goes over to pages, however it was written.
    #[must_use]
    pub fn huge_string_bytes(&self) -> usize {
        HUGE_PARTS * Knob::ValuePart.or(PART_BYTES)
    }

    /// Whether a string gets pages at a write to a part of it, after which it has this length.
    fn pages_edited(&self, text: StoredString<'_>, length: usize) -> bool {
        let is_long_in_tests = || {
            let small = Knob::ValuePart.or(PART_BYTES).saturating_mul(2);
            (length >= small || self.limits().has_smallest_pages) && !text.with_part(0..4, |it| it == HYPERLOGLOG_MAGIC)
        };
        length >= PAGED_BYTES_MIN && (length >= PART_BYTES || is_long_in_tests())
    }
}

impl Occupied<'_> {
    /// As [`Occupied::edit_value`], for a string that may be in pages or may go over to them.
    #[inline]
    pub fn edit_string<R>(&mut self, length: usize, with: impl FnOnce(StringEdit<'_>) -> R) -> R {
        let Some(mut value) = self.cold().is_some().then(|| self.take_paged_string(length)).flatten() else {
            return self.edit_value(length, |bytes| with(StringEdit::Bytes(bytes)));
        };
        let string = PagedString::of_mut(&mut value).expect("it was taken as one");
        string.grow(length);
        let result = with(StringEdit::Paged(string));
        self.put_collection(value);
        result
    }

    /// Takes the string out, if it is in pages or gets them at this length.
    #[inline(never)]
    fn take_paged_string(&mut self, length: usize) -> Option<Collection> {
        let text = self.view().string().ok()?;
        if let StoredString::Paged(_) = text {
            return self.take_collection();
        }
        let (tier, length) = (&self.cold()?.tier, length.max(text.text_length()));
        if !tier.pages_edited(text, length) {
            return None;
        }
        sometimes!(StringPaged);
        tier.uses_format_12.store(true, Relaxed);
        let (source, key): (Arc<dyn PageSource>, _) = (tier.clone(), self.view().key().into());
        let paged = Collection::from(text.with_text(|text| PagedString::new(text, length, &source)));
        let cold = self.cold_mut()?;
        // A value that the engine has in parts is written anew.
        source.note_changed(if cold.large.contains_key(&key) { paged.bytes() as u64 } else { 0 });
        cold.forgo_journal();
        cold.paged.insert(key);
        self.take_collection();
        Some(paged)
    }
}

impl Database {
    /// A string that `is_loaded` from a file may have had pages before. It gets them again if it would take far more room without.
    pub(super) fn page_whole_string(&mut self, key: &Key<'_>, is_loaded: bool) -> Option<()> {
        let tier = &self.cold.as_ref()?.tier;
        let Ok(StoredString::Bytes(text)) = self.get_plain(key)?.string() else { return None };
        let is_sparse = || text.iter().filter(|byte| **byte == 0).count() > text.len() / 2;
        let needs_pages = || text.len() >= PART_BYTES && (!tier.may_load(2 * text.len() as u64) || is_sparse());
        if text.len() < tier.huge_string_bytes() && !(is_loaded && needs_pages()) {
            return None;
        }
        let mut entry = self.resident(key)?;
        let paged = entry.take_paged_string(0)?;
        entry.put_collection(paged);
        Some(())
    }

    /// Refuses to copy more of a string in pages than one command may load. Its zeros have no pages, so those do not tell.
    pub fn check_copy(&self, key: &Key<'_>, copied: impl FnOnce(&PagedString) -> usize) -> Result<(), LoadError> {
        let bytes = self.with_pages(key, |value, _| PagedString::of(value).map(copied)).flatten().map(|it| it as u64);
        let too_many = bytes.filter(|bytes| self.cold.as_ref().is_some_and(|cold| !cold.tier.may_load(*bytes)));
        too_many.map_or(Ok(()), |bytes| Err(LoadError::too_large(key.bytes, bytes)))
    }
}
