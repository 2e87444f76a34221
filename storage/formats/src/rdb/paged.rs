//! What stands around the elements of a collection in pages: in a file, in a stream of commands, and in a stream's annex.

use super::dump::seal;
use super::value::stream::{kind_of_form, read_groups, read_id, write_groups};
use super::value::{LoadOptions, kind, kind_of, version_of};
use super::write::{Access, write_head};
use simurgh_protocol::resp::encode_command;
use simurgh_values::codec::cursor::Cursor;
use simurgh_values::codec::length::{read_length, write_length};
use simurgh_values::codec::string::Sink;
use simurgh_values::collection::Collection;
use simurgh_values::entry::EntryRef;
use simurgh_values::handover::RdbDialect;
use simurgh_values::paged::PageTree;
use simurgh_values::stream::encode::{StreamForm, write_counters, write_counters_after};
use simurgh_values::stream::{Entries, Stream};

/// How much of a collection is written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PagedSize {
    pub elements: u64,
    pub leaves: u64,
}

/// What a value has beside its tree. A stream has its RDB type, and all that follows the nodes in that form.
#[must_use]
pub fn annex_of(collection: &Collection) -> Vec<u8> {
    let Collection::Stream(stream) = collection else { return collection.annex() };
    let form = StreamForm::of(stream);
    let mut bytes = vec![kind_of_form(form)];
    let out = &mut Sink::new(&mut bytes, false);
    write_counters(out, &stream.entries);
    write_groups(out, stream, form);
    bytes
}

/// Returns `None` if the annex is malformed, or is not that of the tree.
#[must_use]
pub fn stream_of(tree: PageTree, annex: &[u8], loading: &LoadOptions<'_>) -> Option<Stream> {
    let cursor = &mut Cursor::new(annex);
    let (kind, length, last_id) = (cursor.byte().ok()?, read_length(cursor).ok()?, read_id(cursor).ok()?);
    let mut entries = Entries::of_pages(tree, read_id(cursor).ok()?);
    (entries.last_id, entries.max_deleted_id, entries.added) =
        (last_id, read_id(cursor).ok()?, read_length(cursor).ok()?);
    let mut stream = Stream::default();
    stream.entries = Some(entries).filter(|entries| entries.len() == length)?;
    read_groups(kind, cursor, loading, stream).ok()
}

/// Appends a key and what stands before its elements in a file. Returns what stands behind them.
pub fn write_front(
    out: &mut Vec<u8>,
    entry: EntryRef<'_>,
    access: Access,
    dialect: RdbDialect,
    size: PagedSize,
) -> Vec<u8> {
    let (collection, mut tail) = (entry.collection(), Vec::new());
    let soonest = collection.as_ref().and_then(|collection| collection.next_field_expiry());
    let (kind, count) = match collection.as_deref() {
        // The oldest form of a list counts elements. The newer ones count nodes, which pages are not.
        Some(Collection::List(_)) => (kind::LIST, size.elements),
        Some(Collection::Hash(_)) if soonest.is_some() && dialect == RdbDialect::Valkey => {
            (kind::HASH_2, size.elements)
        }
        Some(Collection::Stream(stream)) => {
            let is_too_new = |form: &StreamForm| *form == StreamForm::Active && dialect == RdbDialect::Redis7;
            let form = Some(StreamForm::of(stream)).filter(|form| !is_too_new(form)).unwrap_or(StreamForm::Plain);
            let out = &mut Sink::new(&mut tail, false);
            write_counters_after(out, size.elements, &stream.entries);
            write_groups(out, stream, form);
            (kind_of_form(form), size.leaves)
        }
        Some(_) | None => (kind_of(entry), entry.string().map_or(size.elements, |text| text.text_length() as u64)),
    };
    let mut out = write_head(out, entry, kind, access, false);
    soonest.filter(|_| kind == kind::HASH_METADATA).into_iter().for_each(|at| out.extend_from_slice(&at.to_le_bytes()));
    write_length(&mut out, count);
    tail
}

/// Appends the commands before the elements. Returns those behind them.
///
/// Only RESTORE makes a stream's groups with all that is known of them. So it brings those first, and XSETID the counters last.
pub fn write_first_commands(out: &mut Vec<u8>, entry: EntryRef<'_>) -> Vec<u8> {
    let (key, mut tail) = (entry.key(), Vec::new());
    if let Some(Collection::Stream(stream)) = entry.collection().as_deref() {
        let form = StreamForm::of(stream);
        let mut payload = vec![kind_of_form(form), 0];
        let sink = &mut Sink::new(&mut payload, false);
        write_counters(sink, &Entries::default());
        write_groups(sink, stream, form);
        seal(&mut payload, 0, version_of(kind_of_form(form)));
        encode_command(out, [&b"RESTORE"[..], key, b"0", &payload, b"REPLACE"].into_iter());
        let Entries { last_id, max_deleted_id, added, .. } = &stream.entries;
        let (last, deleted, added) = (last_id.to_text(), max_deleted_id.to_text(), added.to_string());
        let words = [&b"XSETID"[..], key, &last, b"ENTRIESADDED", added.as_bytes(), b"MAXDELETEDID", &deleted];
        encode_command(&mut tail, words.into_iter());
    }
    if let Some(at) = entry.expires_at() {
        encode_command(&mut tail, [&b"PEXPIREAT"[..], key, at.to_string().as_bytes()].into_iter());
    }
    tail
}
