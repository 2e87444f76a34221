//! Values in the forms that Redis 5 and 6 read: element by element, because their packed forms are not ours.

use super::{TYPE_STRING, extension, hash, kind, set, sorted_set, stream, write_value_to};
use simurgh_values::codec::length::write_length;
use simurgh_values::codec::string::Sink;
use simurgh_values::collection::Collection;
use simurgh_values::entry::EntryRef;

/// The type byte; none for a value that this version cannot hold, such as a hash with expiring fields.
pub fn kind_of(entry: EntryRef<'_>) -> Option<u8> {
    let Some(collection) = entry.collection().filter(|_| entry.string().is_err()) else { return Some(TYPE_STRING) };
    match &*collection {
        Collection::List(_) => Some(kind::LIST),
        Collection::Set(set) => Some(set::kind_of(set)),
        Collection::SortedSet(_) => Some(kind::ZSET_2),
        Collection::Hash(hash) => hash.next_field_expiry().is_none().then_some(kind::HASH),
        Collection::Stream(stream) => (stream.groups.released() == 0).then_some(kind::STREAM_LISTPACKS),
        Collection::Extension(value) => Some(extension::kind_of(value)).filter(|byte| *byte == kind::MODULE_2),
    }
}

/// Writes what follows the key.
pub fn write(out: &mut Sink<'_>, entry: EntryRef<'_>) {
    let Some(collection) = entry.collection().filter(|_| entry.string().is_err()) else {
        return write_value_to(out, entry);
    };
    match &*collection {
        Collection::List(list) => {
            write_length(out, list.len() as u64);
            list.for_each(&mut |parts| out.string(parts[0]));
        }
        Collection::Set(set) => set::write(out, set),
        Collection::SortedSet(set) => sorted_set::write_members(out, set),
        Collection::Hash(hash) => hash::write_rows(out, hash),
        Collection::Stream(stream) => stream::write_oldest(out, stream),
        Collection::Extension(value) => extension::write(out, value),
    }
}
