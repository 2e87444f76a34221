//! What a stream knows beyond the records of its commands. Each part of its journal ends with these notes.
//!
//! ```text
//! "" group consumer seen-time active-time
//! "" duplicates
//! ```
//!
//! A note has the form of a command without a name. Its numbers are eight bytes, little-endian. A consumer that was never active
//! has an empty word for that time.

use simurgh_formats::engine::journal;
use simurgh_protocol::Args;
use simurgh_values::collection::CollectionKind;
use simurgh_values::entry::EntryRef;
use simurgh_values::stream::Stream;

/// Appends the notes of an entry to a part. Only a stream has any.
pub(super) fn append(part: &mut Vec<u8>, entry: EntryRef<'_>) {
    let collection = entry.collection();
    let Some(stream) = collection.as_deref().and_then(Stream::of) else { return };
    let mut note = |words: &[&[u8]]| journal::append(part, entry.key(), 0, words.iter().copied());
    for (name, group) in stream.groups.iter() {
        for consumer in group.consumers() {
            let active = consumer.active_ms.map(i64::to_le_bytes);
            note(&[b"", name, &consumer.name, &consumer.seen_ms.to_le_bytes(), active.as_slice().as_flattened()]);
        }
    }
    if let Some(producers) = &stream.producers {
        note(&[b"", &producers.duplicates.to_le_bytes()]);
    }
}

/// Whether these words of a journal are a note.
pub fn is_note(words: &Args<'_>) -> bool {
    words.at(0).is_empty()
}

/// Applies a note. Returns `None` if it is malformed.
pub fn apply(stream: &mut Stream, words: &Args<'_>) -> Option<()> {
    let number_at = |index: usize| <[u8; 8]>::try_from(words.get(index)?).ok();
    if words.len() == 2 {
        let duplicates = u64::from_le_bytes(number_at(1)?);
        stream.producers.iter_mut().for_each(|producers| producers.duplicates = duplicates);
        return Some(());
    }
    let (seen_ms, active_ms) = (i64::from_le_bytes(number_at(3)?), number_at(4).map(i64::from_le_bytes));
    stream.groups.edit(words.at(1), |group| {
        // A claim that finds nothing may make a consumer without a record.
        let id = group.consumer_named(words.at(2)).or_else(|| group.create_consumer(words.at(2), seen_ms))?;
        let consumer = group.consumer_mut(id);
        (consumer.seen_ms, consumer.active_ms) = (seen_ms, active_ms);
        Some(())
    })?
}
