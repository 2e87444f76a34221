//! The copy of a key that leaves its shard, for an index or for a query's reply.

use simurgh_json::Json;
use simurgh_protocol::HashSlot;
use simurgh_search::{Content, Definition, HashFields};
use simurgh_storage::cold::{LoadError, Need};
use simurgh_storage::values::hash::{Hash, HashRow};
use simurgh_storage::{Collection, CollectionKind, Database, EntryRef, Key};
use std::sync::Arc;

/// About what a queued document takes beside its key and its content, and what applying an empty one costs.
const DOCUMENT_BYTES: usize = 128;
/// A hash with so few fields is read in one pass, however many of them are wanted.
const SCANNED_FIELDS_MAX: usize = 64;

/// The fields of a hash that are copied. A JSON document is always shared whole.
#[derive(Clone, Debug)]
pub enum WantedFields {
    All,
    /// Sorted, and each once.
    Named(Arc<[Box<[u8]>]>),
}

impl WantedFields {
    pub fn named<'a>(names: impl Iterator<Item = &'a [u8]>) -> Self {
        let mut names: Vec<Box<[u8]>> = names.map(Box::from).collect();
        names.sort_unstable();
        names.dedup();
        Self::Named(names.into())
    }

    /// What these indexes read together.
    pub fn of_indexes<'a>(definitions: impl Iterator<Item = &'a Definition>) -> Self {
        Self::named(definitions.flat_map(Definition::hash_fields).map(Vec::as_slice))
    }

    fn each_row(&self, hash: &Hash, mut with: impl FnMut(HashRow<'_>)) {
        match self {
            Self::All => hash.each_row(with),
            Self::Named(names) if hash.len() <= SCANNED_FIELDS_MAX && hash.pages().is_none() => hash.each_row(|row| {
                if row.field.with_text(|field| names.binary_search_by(|name| (**name).cmp(field)).is_ok()) {
                    with(row);
                }
            }),
            Self::Named(names) => names.iter().filter_map(|name| hash.find(name)).for_each(with),
        }
    }

    /// Uses each page of a hash that a copy will need.
    fn touch(&self, collection: &Collection) {
        match (self, Hash::of(collection)) {
            (Self::All, Some(hash)) => hash.pages().into_iter().for_each(|pages| pages.touch_all()),
            (Self::Named(names), Some(hash)) => names.iter().for_each(|name| _ = hash.find(name)),
            (_, None) => {}
        }
    }
}

/// A key as an index gets it.
#[derive(Debug)]
pub struct Document {
    pub key: Box<[u8]>,
    pub expires_at: Option<i64>,
    /// `None` if the key is gone, or has a type that no index takes.
    pub content: Option<Content>,
}

impl Document {
    pub(super) fn slot(&self) -> u16 {
        HashSlot::of_key(&self.key).index() as u16
    }

    /// Its memory at most, which also stands for the work of indexing it.
    pub fn weight(&self) -> usize {
        DOCUMENT_BYTES + self.key.len() + self.content.as_ref().map_or(0, Content::bytes)
    }
}

/// Whether [`content_of`] may read an entry as it is. Otherwise some of its pages are on the disk.
pub fn is_whole(entry: EntryRef<'_>) -> bool {
    entry.collection().is_none_or(|collection| collection.pages().is_none_or(|pages| pages.is_whole()))
}

/// Copies a hash or a JSON document. Expired fields are copied too, with their times.
pub fn content_of(entry: EntryRef<'_>, wanted: &WantedFields) -> Option<Content> {
    let collection = entry.collection()?;
    let Some(hash) = Hash::of(&collection) else { return Json::of(&collection).cloned().map(Content::Json) };
    let mut fields = HashFields::default();
    wanted.each_row(hash, |row| {
        row.field.with_text(|name| row.value.with_text(|value| fields.push(name, value, row.expires_at)));
    });
    Some(Content::Hash(fields))
}

/// When a key ends. A hash ends with its last field, but a large one is not searched for that: it counts until it is deleted.
fn end_of(entry: EntryRef<'_>) -> Option<i64> {
    let (collection, mut last) = (entry.collection(), None);
    let hash = collection.as_deref().and_then(Hash::of).filter(|hash| hash.next_field_expiry().is_some());
    if let Some(hash) = hash.filter(|hash| hash.len() <= SCANNED_FIELDS_MAX && hash.pages().is_none()) {
        hash.each_row(|row| last = last.max(Some(row.expires_at.unwrap_or(i64::MAX))));
    }
    last.filter(|at| *at < i64::MAX).into_iter().chain(entry.expires_at()).min()
}

/// Copies a key, expired or not. The shard waits for the disk if a part of it is not in memory.
pub fn read_document(database: &mut Database, key: &Key<'_>, wanted: &WantedFields) -> Result<Document, LoadError> {
    if database.has_engine() {
        database.load_without_pages(key, Need::Head)?;
        if database.get(key).is_some_and(|entry| entry.type_name() == "hash") {
            database.load_without_pages(key, Need::ValueAtAnySize)?;
            database.load_pages(key, true, &|collection| wanted.touch(collection))?;
        }
    }
    let plain = database.get(key).map(|entry| entry.expand());
    let entry = plain.as_ref().map(|plain| plain.view());
    let (expires_at, content) = entry.map_or((None, None), |entry| (end_of(entry), content_of(entry, wanted)));
    Ok(Document { key: key.bytes.into(), expires_at, content })
}
