//! DEBUG DIGEST: 40 hexadecimal digits that depend on the data, but not on its insertion order or its shards.
//!
//! The digest of a database is the exclusive or of the digests of its keys. The digits are not those of Redis.
//!
//! Nodes remove expired keys and fields at different moments, so a digest leaves out all that has expired, removed or not.

use simurgh_node::client::Client;
use simurgh_node::execution::commit::catch_up_indexes;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::cold::{LoadError, Need, read_checked};
use simurgh_storage::values::stream::Stream;
use simurgh_storage::{Collection, EntryRef, Shards, StoredRef};
use simurgh_store::indexes::encode_catalog;
use xxhash_rust::xxh3::{xxh3_64_with_seed, xxh3_128};

/// A digest of 160 bits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Digest(u128, u32);

impl Digest {
    fn of(bytes: &[u8]) -> Self {
        Self(xxh3_128(bytes), xxh3_64_with_seed(bytes, 1) as u32)
    }

    fn toggle(&mut self, other: Self) {
        self.0 ^= other.0;
        self.1 ^= other.1;
    }

    fn text(self) -> String {
        format!("{:032x}{:08x}", self.0, self.1)
    }
}

fn push(bytes: &mut Vec<u8>, part: &[u8]) {
    bytes.extend_from_slice(&(part.len() as u64).to_le_bytes());
    bytes.extend_from_slice(part);
}

/// Whether these parts of a hash's field name a time that has passed.
fn has_expired(parts: &[&[u8]], now_ms: i64) -> bool {
    parts.get(2).and_then(|at| parse_i64(at)).is_some_and(|at| at <= now_ms)
}

/// Whether the key is still there at `now_ms`. A hash ends with its last field.
fn is_live(entry: EntryRef<'_>, now_ms: i64) -> bool {
    let mut has_no_fields = false;
    // A count of the live fields would need their pages in memory.
    if let Some(collection) = entry.collection().filter(|it| it.next_field_expiry().is_some_and(|at| at <= now_ms)) {
        has_no_fields = true;
        collection.for_each(&mut |parts| has_no_fields &= has_expired(parts, now_ms));
    }
    entry.expires_at().is_none_or(|at| at > now_ms) && !has_no_fields
}

/// The digest of an entry's value, with whether it has an expiry.
fn of_value(entry: EntryRef<'_>, mut bytes: Vec<u8>, now_ms: i64) -> Digest {
    push(&mut bytes, entry.type_name().as_bytes());
    if let Ok(value) = entry.string() {
        value.with_text(|text| push(&mut bytes, text));
    }
    bytes.push(u8::from(entry.expires_at().is_some()));
    let mut digest = Digest::of(&bytes);
    if let Some(collection) = entry.collection().filter(|_| entry.string().is_err()) {
        digest.toggle(of_elements(&collection, now_ms));
    }
    digest
}

/// The digest of a collection's elements: their order counts where a client sees one.
fn of_elements(collection: &Collection, now_ms: i64) -> Digest {
    let is_ordered = matches!(collection, Collection::List(_) | Collection::Stream(_));
    let (mut digest, mut chain) = (Digest::default(), Vec::new());
    collection.for_each(&mut |parts| {
        if matches!(collection, Collection::Hash(_)) && has_expired(parts, now_ms) {
            return;
        }
        let mut bytes = std::mem::take(&mut chain);
        parts.iter().for_each(|part| push(&mut bytes, part));
        let element = Digest::of(&bytes);
        if is_ordered {
            chain = element.text().into_bytes();
            digest = element;
        } else {
            digest.toggle(element);
        }
    });
    digest
}

/// Adds a stream's consumer groups, without the times and counts that a replica may keep differently.
fn push_groups(bytes: &mut Vec<u8>, stream: &Stream) {
    for (name, group) in stream.groups.iter() {
        push(bytes, name);
        push(bytes, &group.last_id.to_text());
        for (id, pending) in group.pending().iter() {
            push(bytes, &id.to_text());
            push(bytes, group.holder_name(&pending));
        }
        group.released().iter().for_each(|id| push(bytes, &id.to_bytes()));
    }
}

/// Adds a stream's limits and counters for producers, and their records that are live at `now_ms`.
fn push_producers(bytes: &mut Vec<u8>, stream: &Stream, now_ms: i64) {
    let Some(producers) = stream.producers.as_ref().filter(|producers| !producers.is_unused()) else { return };
    for number in [producers.limits().seconds, producers.limits().records, producers.added] {
        push(bytes, &number.to_le_bytes());
    }
    for (name, producer) in producers.iter() {
        for (message, id) in producer.records().filter(|(_, id)| producers.expiry_of(*id) > now_ms) {
            [name, message, &id.to_bytes()].into_iter().for_each(|part| push(bytes, part));
        }
    }
}

/// The digest of a key with its database, the time of its expiry, and its value.
fn of_key(database: usize, entry: EntryRef<'_>, now_ms: i64) -> Digest {
    let mut bytes = (database as u64).to_le_bytes().to_vec();
    push(&mut bytes, entry.key());
    if let Some(at) = entry.expires_at() {
        push(&mut bytes, &at.to_le_bytes());
    }
    if let Some(Collection::Stream(stream)) = entry.collection().as_deref() {
        push_groups(&mut bytes, stream);
        push_producers(&mut bytes, stream, now_ms);
    }
    of_value(entry, bytes, now_ms)
}

/// DEBUG DIGEST \[unix-time-milliseconds\].
pub(super) fn all(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    catch_up_indexes(client, shards);
    let (layout, catalog) =
        (client.node.store().layout(), encode_catalog(&client.node.store().indexes().index_set().catalog));
    let now_ms = args.get(2).map_or(Some(client.batch.now_ms), parse_i64).ok_or(CommandError::NotAnInteger)?;
    let mut digest = if catalog.is_empty() { Digest::default() } else { Digest::of(&catalog) };
    for index in 0..layout.shards {
        for database in 0..layout.databases {
            shards.shard(index).database(database).for_each_value(|entry| {
                if is_live(entry, now_ms) {
                    digest.toggle(of_key(database, entry, now_ms));
                }
            })?;
        }
    }
    client.reply.simple(&digest.text());
    Ok(())
}

/// DEBUG DIGEST-VALUE key \[key ...\].
pub(super) fn values(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    let mut digests = Vec::new();
    for key in args.from(2) {
        let key = client.node.store().layout().hasher.key(key);
        let index = client.node.store().layout().shard_of(&key);
        shards.shard(index).database_mut(client.session.database).load(&key, Need::Value)?;
        let entry = shards.shard(index).database(client.session.database).get(&key).map(StoredRef::expand);
        let now_ms = client.batch.now_ms;
        let of_live = |entry: EntryRef<'_>| is_live(entry, now_ms).then(|| of_value(entry, Vec::new(), now_ms));
        let digest = entry.map(|entry| read_checked(entry.view(), of_live)).transpose().map_err(LoadError::from)?;
        digests.push(digest.flatten().unwrap_or_default());
    }
    // A key that cannot be read gives an error in place of the whole array.
    client.reply.array(digests.len());
    digests.into_iter().for_each(|digest| client.reply.simple(&digest.text()));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_order_does_not_matter_and_the_length_is_forty() {
        let (mut one, mut other) = (Digest::default(), Digest::default());
        assert_eq!(one.text(), "0".repeat(40));
        one.toggle(Digest::of(b"a"));
        one.toggle(Digest::of(b"b"));
        other.toggle(Digest::of(b"b"));
        assert_ne!(one, other);
        other.toggle(Digest::of(b"a"));
        assert_eq!(one, other);
        assert_eq!(one.text().len(), 40);
    }
}
