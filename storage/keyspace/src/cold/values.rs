//! Turns entries into heads, and heads with their parts into values.

use super::paging::read_pieces;
use super::{Stub, Tier};
use crate::key_sizes::bin_of;
use bytes::Bytes;
use simurgh_engines::{Error, View};
use simurgh_formats::engine::head::{Form, Head, InnerExpiry, KeyFacts, Parts, ValuePlace, data_bytes};
use simurgh_formats::engine::{damaged, keys};
use simurgh_formats::rdb::TYPE_STRING;
use simurgh_formats::rdb::paged::value_of;
use simurgh_formats::rdb::value::{LoadOptions, LoadedValue, kind_of, read_packed_set, read_value, write_value};
use simurgh_protocol::config::Packing;
use simurgh_protocol::sometimes;
use simurgh_values::codec::cursor::Cursor;
use simurgh_values::collection::Collection;
use simurgh_values::entry::{Encoding, Entry, EntryRef, LENGTH_MAX};
use simurgh_values::list::ListLimit;
use simurgh_values::paged::{ElementType, PageHome, PageRef, PageSource, PageTree, StoredRoot, TreeKind};
use simurgh_values::primitives::key_hash::KeyHasher;
use simurgh_values::string::StringValue;
use std::borrow::Cow;
use std::sync::Arc;

/// A value outside any table.
#[derive(Debug)]
pub enum Value {
    /// A string.
    Text(Vec<u8>, Encoding),
    /// Anything else.
    Collection(Collection),
}

/// Runs the parts of a journal on a value. The handlers lie above the keyspace, so they are passed in.
pub type JournalReplay = fn(Value, &[Bytes], &Packing, &KeyHasher) -> Result<Value, Error>;

impl Value {
    pub fn into_entry(self, key: &[u8], expires_at: Option<i64>, access: u32) -> Entry {
        match self {
            Self::Text(bytes, encoding) => entry_of_text(key, &bytes, encoding, expires_at, access),
            Self::Collection(collection) => Entry::of_collection(key, collection, expires_at, access),
        }
    }

    pub fn of_entry(mut entry: Entry) -> Self {
        let text = |entry: &Entry| entry.view().string().map(|text| text.to_vec()).unwrap_or_default();
        let value = entry.take_collection().map_or_else(|| Self::Text(text(&entry), Encoding::Raw), Self::Collection);
        entry.free();
        value
    }
}

fn entry_of_text(key: &[u8], bytes: &[u8], encoding: Encoding, expires_at: Option<i64>, access: u32) -> Entry {
    let value = if encoding == Encoding::Int { StringValue::from_bytes(bytes) } else { StringValue::Bytes(bytes) };
    let encoding = if encoding == Encoding::Int { value.encoding() } else { encoding };
    Entry::new(key, value, encoding, expires_at, access)
}

pub(super) fn facts_of(entry: EntryRef<'_>) -> KeyFacts {
    let inner_expiry = entry.collection().and_then(|collection| {
        let field = collection.next_field_expiry().map(InnerExpiry::Field);
        field.or_else(|| collection.newest_stream_expiry().map(InnerExpiry::Producer))
    });
    let inner_expiry = inner_expiry.unwrap_or(InnerExpiry::None);
    KeyFacts { expires_at: entry.expires_at(), inner_expiry, bin: bin_of(entry.into()) }
}

/// About what an entry adds to the size of the data in an engine.
pub(crate) fn stored_bytes_of(entry: EntryRef<'_>) -> u64 {
    let of_stub = Stub::of(entry).map(|stub| stub.parts.live_bytes);
    let of_pages = || entry.collection()?.pages().map(PageTree::stored_bytes);
    let of_text = || entry.string().ok().map(|text| text.text_length() as u64);
    data_bytes(entry.key(), of_stub.or_else(of_pages).or_else(of_text).unwrap_or(entry.memory() as u64))
}

fn form_named(encoding: &str) -> Form {
    match encoding {
        "int" | "intset" => Form::Integers,
        "embstr" | "listpack" => Form::Packed,
        "listpackex" => Form::Expiring,
        _ => Form::Plain,
    }
}

fn encoding_of(form: Form) -> Encoding {
    match form {
        Form::Plain => Encoding::Raw,
        Form::Packed | Form::Expiring => Encoding::Embstr,
        Form::Integers => Encoding::Int,
    }
}

/// Calls `with` for the entry's head. It lacks the value, unless that is a stub's.
pub(super) fn with_head<R>(entry: EntryRef<'_>, with: impl FnOnce(Head<'_>) -> R) -> R {
    if let Some(stub) = Stub::of(entry) {
        return with(head_of_stub(entry, &stub));
    }
    let (key, access, facts) = (entry.key(), entry.access(), facts_of(entry));
    let (rdb_type, form) = (kind_of(entry), form_named(entry.encoding_name()));
    entry.with_shown_type(|type_name| {
        with(Head { key, type_name, rdb_type, form, access, facts, parts: None, place: ValuePlace::InHead, value: &[] })
    })
}

pub(super) fn head_of_stub<'a>(entry: EntryRef<'a>, stub: &Stub) -> Head<'a> {
    Head {
        key: entry.key(),
        type_name: stub.type_name(),
        rdb_type: stub.rdb_type,
        form: stub.form,
        access: entry.access(),
        facts: facts_of(entry),
        parts: Some(stub.parts),
        place: ValuePlace::InHead,
        value: &[],
    }
}

/// Limits under which a collection is built in the form that it had. Those of the configuration would pack one that has shrunk.
fn packing_for(form: Form, configured: &Packing) -> Packing {
    let (packed, integers) = match form {
        Form::Plain => (0, 0),
        Form::Packed | Form::Expiring => (u32::MAX.into(), 0),
        Form::Integers => (0, u32::MAX.into()),
    };
    Packing {
        hash_entries: packed,
        hash_value: packed,
        set_entries: packed,
        set_value: packed,
        set_integers: integers,
        sorted_set_entries: packed,
        sorted_set_value: packed,
        ..configured.clone()
    }
}

impl Tier {
    /// Builds the value of a head. This reads the parts of a large one, and takes as long as loading it from a file.
    pub(super) fn build(self: &Arc<Self>, view: &dyn View, space: u64, head: &Head<'_>) -> Result<Value, Error> {
        match head.place {
            ValuePlace::InHead => {}
            ValuePlace::Apart(_) => {
                let record = view.get(&keys::value(space, &self.hasher.key(head.key)))?.unwrap_or_default();
                let whole = Head::decode(head.key, &record)?;
                return self.decode(&whole, Cow::Borrowed(whole.value));
            }
            ValuePlace::Pages(_) => return self.build_root(view, space, head).map(Value::Collection),
        }
        let Some(parts) = head.parts else { return self.decode(head, Cow::Borrowed(head.value)) };
        let (base, journal) = read_parts(view, space, &parts)?;
        let value = self.decode(head, Cow::Owned(base))?;
        if journal.is_empty() {
            return Ok(value);
        }
        match (self.replay)(value, &journal, &self.limits().packing, &self.hasher)? {
            Value::Text(bytes, _) => Ok(Value::Text(bytes, encoding_of(head.form))),
            Value::Collection(collection) if form_named(collection.encoding_name()) != head.form => {
                self.reform(head, collection)
            }
            value @ Value::Collection(_) => Ok(value),
        }
    }

    /// A collection in pages, with none of them in memory but those of its sides.
    fn build_root(self: &Arc<Self>, view: &dyn View, space: u64, head: &Head<'_>) -> Result<Collection, Error> {
        let malformed = || damaged("the root of a value");
        let (mut root, of) =
            StoredRoot::decode(head.value).ok().zip(ElementType::of_paged(head.type_name)).ok_or_else(malformed)?;
        let annex = match root.annex_page {
            Some(page) => read_pieces(view, root.home(space), page)?,
            None => std::mem::take(&mut root.inline_annex),
        };
        let source: Arc<dyn PageSource> = self.clone();
        let mut sides = Vec::new();
        for side in std::mem::take(&mut root.sides) {
            let mut side = side.into_tree(TreeKind::Map, space, &source);
            side.load_with(&|| side.touch_all(), &|page| self.read_page(view, page))?;
            side.settle();
            sometimes!(PendingPagesLoaded);
            sides.push(side);
        }
        self.collection_of(of, (root.into_tree(of.tree_kind(), space, &source), sides), &annex).ok_or_else(malformed)
    }

    pub(super) fn collection_of(
        &self,
        of: ElementType,
        trees: (PageTree, Vec<PageTree>),
        annex: &[u8],
    ) -> Option<Collection> {
        value_of(of, trees, annex, &self.load_options(&self.limits().packing))
    }

    /// Gives a collection the form in its head. A journal leads to another one if the limits of packing have changed.
    fn reform(&self, head: &Head<'_>, collection: Collection) -> Result<Value, Error> {
        let (entry, mut bytes) = (Entry::of_collection(head.key, collection, None, 0), Vec::new());
        let rdb_type = kind_of(entry.view());
        write_value(&mut bytes, entry.view());
        entry.free();
        self.decode(&Head { rdb_type, ..*head }, Cow::Owned(bytes))
    }

    /// The same as an entry, which the caller frees.
    pub(super) fn build_entry(self: &Arc<Self>, view: &dyn View, space: u64, head: &Head<'_>) -> Result<Entry, Error> {
        Ok(self.build(view, space, head)?.into_entry(head.key, head.facts.expires_at, head.access))
    }

    fn decode(&self, head: &Head<'_>, bytes: Cow<'_, [u8]>) -> Result<Value, Error> {
        if head.rdb_type == TYPE_STRING {
            return Ok(Value::Text(bytes.into_owned(), encoding_of(head.form)));
        }
        let packing = packing_for(head.form, &self.limits().packing);
        if (head.type_name, head.form) == ("set", Form::Packed) {
            let set = read_packed_set(head.rdb_type, &mut Cursor::new(&bytes), &self.load_options(&packing));
            return set.map(|set| Value::Collection(Collection::Set(set))).map_err(|_| damaged("a value"));
        }
        let mut collection = self.read_collection(head.rdb_type, &bytes, &packing)?;
        if let Collection::List(list) = &mut collection {
            list.set_packed(head.form == Form::Packed, ListLimit::new(&packing));
        }
        if let (Collection::Hash(hash), Form::Expiring) = (&mut collection, head.form) {
            hash.make_expiring();
        }
        Ok(Value::Collection(collection))
    }

    fn load_options<'a>(&'a self, packing: &'a Packing) -> LoadOptions<'a> {
        LoadOptions { packing, hasher: &self.hasher, string_bytes_max: LENGTH_MAX }
    }

    fn read_collection(&self, rdb_type: u8, bytes: &[u8], packing: &Packing) -> Result<Collection, Error> {
        match read_value(rdb_type, &mut Cursor::new(bytes), &self.load_options(packing)) {
            Ok(LoadedValue::Collection(collection)) => Ok(collection),
            Ok(LoadedValue::String(_)) | Err(_) => Err(damaged("a value")),
        }
    }
}

/// The value as it was written whole, and the parts of its journal.
fn read_parts(view: &dyn View, space: u64, parts: &Parts) -> Result<(Vec<u8>, Vec<Bytes>), Error> {
    let home = PageHome { space, value: parts.id };
    let base = read_pieces(view, home, PageRef { number: 0, pieces: parts.base_count })?;
    if base.len() as u64 != parts.base_bytes {
        return Err(damaged("a large value"));
    }
    let read_part =
        |number: u32| read_pieces(view, home, PageRef { number: number.into(), pieces: 1 }).map(Bytes::from);
    Ok((base, (parts.base_count..parts.count).map(read_part).collect::<Result<_, _>>()?))
}
