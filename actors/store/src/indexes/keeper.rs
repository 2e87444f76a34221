//! Old copies of the keys that change while a query runs. A query has a keeper only once a hit has changed under it.

use super::{Document, Member, WantedFields, content_of, is_whole};
use simurgh_kernel::lock::Lock;
use simurgh_search::Content;
use simurgh_storage::EntryRef;
use simurgh_storage::feed::Keeper;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A hash of this size is copied in a few milliseconds.
const COPIED_BYTES_MAX: usize = 16 << 20;

/// What a keeper knows of a key at its version.
pub enum Kept {
    Unchanged,
    Old(Content),
    /// It has changed, and was not in memory then, or the keeper was full.
    Lost,
}

#[derive(Default)]
struct Copies {
    /// `None` for a key that has no copy.
    by_key: BTreeMap<Box<[u8]>, Option<Content>>,
    bytes: usize,
}

pub struct OldDocuments {
    member: Member,
    bytes_max: usize,
    copies: Lock<Copies>,
}

impl OldDocuments {
    pub fn new(member: Member, bytes_max: usize) -> Self {
        Self { member, bytes_max, copies: Lock::default() }
    }

    pub fn is_for(&self, member: &Member) -> bool {
        Arc::ptr_eq(&self.member.life, &member.life)
    }

    pub fn get(&self, key: &[u8]) -> Kept {
        let copies = self.copies.lock();
        match copies.by_key.get(key) {
            Some(Some(content)) => Kept::Old(content.clone()),
            None if copies.bytes <= self.bytes_max => Kept::Unchanged,
            Some(None) | None => Kept::Lost,
        }
    }
}

impl Keeper for OldDocuments {
    fn keep(&self, key: &[u8], old: Option<EntryRef<'_>>) {
        let mut copies = self.copies.lock();
        if copies.bytes > self.bytes_max || !self.member.definition.covers(key) || copies.by_key.contains_key(key) {
            return;
        }
        // The writer waits for this copy, so a huge hash is left out.
        let is_cheap = |entry: &EntryRef<'_>| entry.type_name() != "hash" || entry.memory() <= COPIED_BYTES_MAX;
        let content = old.filter(|entry| is_whole(*entry)).filter(is_cheap);
        let content = content.and_then(|entry| content_of(entry, &WantedFields::All));
        let copy = Document { key: key.into(), expires_at: None, content };
        copies.bytes += copy.weight();
        copies.by_key.insert(copy.key, copy.content);
    }
}
