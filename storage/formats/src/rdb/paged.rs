//! What stands around the elements of a collection in pages: in a file, in a stream of commands, and in its annex.

use super::dump::seal;
use super::value::extension::CursorInput;
use super::value::stream::{kind_of_form, read_groups, read_id, write_groups, write_groups_as};
use super::value::{self, LoadOptions, kind, kind_of, version_of};
use super::write::{Access, write_head};
use simurgh_protocol::resp::encode_command;
use simurgh_series::Series;
use simurgh_values::codec::cursor::Cursor;
use simurgh_values::codec::length::{read_length, write_length};
use simurgh_values::codec::string::{Sink, read_string};
use simurgh_values::collection::{Collection, CollectionKind};
use simurgh_values::entry::EntryRef;
use simurgh_values::handover::RdbDialect;
use simurgh_values::paged::{ElementType, PageTree};
use simurgh_values::stream::encode::{StreamForm, write_counters, write_counters_after};
use simurgh_values::stream::{ConsumerGroup, Entries, Stream};

/// How much of a collection is written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PagedSize {
    pub elements: u64,
    pub leaves: u64,
}

/// What a value has beside its tree. A stream has its RDB type, and all that follows the nodes in that form.
#[must_use]
pub fn annex_of(collection: &Collection) -> Vec<u8> {
    annex_with(collection, |_| None)
}

/// The same without what its side trees hold. For each of those, the name and the notes of its group follow.
#[must_use]
pub fn annex_beside_sides(collection: &Collection) -> Vec<u8> {
    let mut bytes = annex_with(collection, ConsumerGroup::without_paged);
    let groups = Stream::of(collection).into_iter().flat_map(|stream| stream.groups.iter());
    for (name, group) in groups.filter(|(_, group)| group.pending().pages().is_some()) {
        Sink::new(&mut bytes, false).string(name);
        group.write_page_notes(&mut bytes);
    }
    bytes
}

fn annex_with(collection: &Collection, stand_in: fn(&ConsumerGroup) -> Option<ConsumerGroup>) -> Vec<u8> {
    let mut bytes = collection.annex();
    let out = &mut Sink::new(&mut bytes, false);
    if let Some(series) = Series::of(collection) {
        series.write_annex(out);
    } else if let Some(stream) = Stream::of(collection) {
        let form = StreamForm::of(stream);
        out.push(kind_of_form(form));
        write_counters(out, &stream.entries);
        write_groups_as(out, stream, form, stand_in);
    }
    bytes
}

/// The value of a tree. Its sides are whole in memory. Returns `None` if the annex is malformed, or is not that of the trees.
#[must_use]
pub fn value_of(
    of: ElementType,
    (tree, sides): (PageTree, Vec<PageTree>),
    annex: &[u8],
    loading: &LoadOptions<'_>,
) -> Option<Collection> {
    let cursor = &mut Cursor::new(annex);
    if of == ElementType::Stream {
        let mut stream = stream_of(tree, cursor, loading)?;
        for side in sides {
            let name = read_string(cursor, loading.string_bytes_max).ok()?;
            stream.groups.edit(&name, |group| group.attach_pages(side, cursor))??;
        }
        Some(Collection::Stream(Box::new(stream)))
    } else if of == ElementType::Series {
        let series =
            CursorInput::run(cursor, loading.string_bytes_max, |input| Series::of_annex(input, Box::new(tree)));
        series.ok().map(Collection::from)
    } else {
        Collection::of_pages(of, tree, annex).filter(|collection| !collection.is_empty())
    }
}

fn stream_of(tree: PageTree, cursor: &mut Cursor<'_>, loading: &LoadOptions<'_>) -> Option<Stream> {
    let (kind, length, last_id) = (cursor.byte().ok()?, read_length(cursor).ok()?, read_id(cursor).ok()?);
    let mut entries = Entries::of_pages(tree, read_id(cursor).ok()?);
    (entries.last_id, entries.max_deleted_id, entries.added) =
        (last_id, read_id(cursor).ok()?, read_length(cursor).ok()?);
    let mut stream = Stream::default();
    stream.entries = Some(entries).filter(|entries| entries.len() == length)?;
    read_groups(kind, cursor, loading, stream).ok()
}

/// Appends what stands before the chunks of a series' pages: with its key for a file, or with `None` for RESTORE. Returns what stands
/// behind those chunks.
pub fn write_series_front(out: &mut Vec<u8>, entry: EntryRef<'_>, access: Option<Access>, size: PagedSize) -> Vec<u8> {
    let (collection, mut tail) = (entry.collection(), Vec::new());
    let Some((collection, series)) = collection.as_deref().and_then(|it| Some((it, Series::of(it)?))) else {
        return tail;
    };
    match access {
        Some(access) => _ = write_head(out, entry, kind_of(entry), access, false),
        None => out.push(kind_of(entry)),
    }
    value::write_front(out, collection);
    series.write_description(&mut Sink::new(out, false), size.elements, size.leaves);
    series.write_recent_chunks(&mut Sink::new(&mut tail, false));
    value::write_tail(&mut tail, entry);
    tail
}

/// Appends the RESTORE of a series, from all that [`write_series_front`] has begun.
pub fn write_series_command(out: &mut Vec<u8>, key: &[u8], expires_at: Option<i64>, mut payload: Vec<u8>) {
    seal(&mut payload, 0, version_of(kind::MODULE_2));
    // RESTORE takes 0 for no expiry.
    let at = expires_at.map_or(0, |at| at.max(1)).to_string();
    encode_command(out, [&b"RESTORE"[..], key, at.as_bytes(), &payload, b"REPLACE", b"ABSTTL"].into_iter());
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
