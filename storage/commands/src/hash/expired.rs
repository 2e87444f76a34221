//! Removes expired hash fields: when a command names them, and on a timer in bounded steps.

use crate::context::Context;
use crate::context::sharing::repeat_unshared;
use simurgh_keyspace::edit::Edit;
use simurgh_keyspace::effects::Effects;
use simurgh_keyspace::notify::{Class, KeyspaceEvent};
use simurgh_keyspace::shard::Shard;
use simurgh_protocol::knobs::Knob;
use simurgh_values::hash::Hash;
use simurgh_values::primitives::key_hash::{Key, KeyHasher};

/// Fields that one command removes at most when it names none.
const FORGOTTEN_MAX: usize = 64;

/// Removes the expired ones among `fields`, with a record and an event. A handler that is about to look at or change
/// fields calls this first; where nothing is due in the whole database, that costs one comparison.
pub(super) fn forget_expired<'f>(cx: &mut Context<'_>, key: &Key<'_>, fields: impl Iterator<Item = &'f [u8]>) {
    if forget_before_set(cx, key, fields) {
        cx.notify_if_gone(key);
    }
}

/// Like `forget_expired`, without an event for an emptied key, which may be recreated at once. Returns whether any
/// field expired.
pub(super) fn forget_before_set<'f>(
    cx: &mut Context<'_>,
    key: &Key<'_>,
    fields: impl Iterator<Item = &'f [u8]>,
) -> bool {
    let now_ms = cx.now_ms;
    let Some(mut hash) = with_due(cx, key) else { return false };
    let is_over = |hash: &Hash, field: &[u8]| hash.find(field).is_some_and(|row| !row.is_live(now_ms));
    let gone: Vec<&[u8]> = fields.filter(|field| is_over(&hash, field) && hash.remove(field)).collect();
    drop(hash);
    report_expired_fields(cx, key, &gone, usize::MAX);
    !gone.is_empty()
}

/// [`forget_expired`] of a command that only reads, which leaves things as they are while the keyspace stands still.
pub(crate) fn forget_read<'f>(cx: &mut Context<'_>, key: &Key<'_>, fields: impl Iterator<Item = &'f [u8]>) {
    if !cx.effects.keeps_expired {
        forget_expired(cx, key, fields);
    }
}

/// As [`forget_read`], for a command that names no fields: removes the earliest expired ones.
pub(super) fn forget_some_expired(cx: &mut Context<'_>, key: &Key<'_>) {
    let now_ms = cx.now_ms;
    // A removal would move the ranks for which the pages have been loaded.
    if cx.effects.keeps_expired || cx.database_of(key).with_pages(key, |_, _| ()).is_some() {
        return;
    }
    let Some(mut hash) = with_due(cx, key) else { return };
    let gone: Vec<Vec<u8>> =
        std::iter::from_fn(|| hash.take_due(now_ms)).take(Knob::ExpiredFields.or(FORGOTTEN_MAX)).collect();
    drop(hash);
    // Redis records each field by itself. That repeats the key, so it is done only where the fields are few.
    report_expired_fields(cx, key, &gone.iter().map(Vec::as_slice).collect::<Vec<_>>(), 1);
    if !gone.is_empty() {
        cx.notify_if_gone(key);
    }
}

/// The hash to be changed, if some field's time may have come.
fn with_due<'c>(cx: &'c mut Context<'_>, key: &Key<'_>) -> Option<Edit<'c, Hash>> {
    let now_ms = cx.now_ms;
    if cx.shows_expired()
        || !cx.shards.view(cx.layout.shard_of(key)).database(cx.database).inner_expiries.has_field_due(now_ms)
    {
        return None;
    }
    if cx.effects.sharing.is_some() {
        repeat_unshared(cx.effects);
        return None;
    }
    cx.peek_stored(key)?;
    cx.database_of(key).occupied(key).and_then(Edit::new)
}

fn report_expired_fields(cx: &mut Context<'_>, key: &Key<'_>, gone: &[&[u8]], per_record: usize) {
    if gone.is_empty() {
        return;
    }
    let database = cx.database;
    cx.shard_of(key).stats.expired_fields += gone.len() as u64;
    for fields in gone.chunks(per_record) {
        cx.effects.record(database, &[&[b"HDEL", key.bytes][..], fields].concat());
    }
    cx.invalidate_watches(key);
    cx.notify_fields("hexpired", key, gone.iter().copied());
}

/// Removes at most `limit` fields that are due, with records and events; `events` are the enabled classes. Returns
/// whether more are due.
pub fn expire_fields(
    shard: &mut Shard,
    hasher: &KeyHasher,
    now_ms: i64,
    limit: usize,
    events: Class,
    effects: &mut Effects,
) -> bool {
    let (mut left, mut unreadable) = (limit, Vec::new());
    while let Some((database, bytes)) = next_due(shard, now_ms, &unreadable)
        && !shard.hidden.has_key(&bytes)
    {
        if left == 0 {
            return true;
        }
        let key = hasher.key(&bytes);
        if shard.database(database).awaits_checkpoint(&key) {
            break;
        }
        let Some(mut hash) = shard.database_mut(database).occupied(&key).and_then(Edit::<Hash>::new) else { break };
        let gone: Vec<Vec<u8>> = std::iter::from_fn(|| hash.take_due(now_ms)).take(left).collect();
        drop(hash);
        if gone.is_empty() {
            unreadable.push((database, bytes));
            continue;
        }
        left -= gone.len();
        shard.stats.expired_fields += gone.len() as u64;
        tell(shard, database, &key, &gone, events, effects);
    }
    false
}

/// The database and the key of a hash with an expired field. It is none of those whose page is `unreadable`.
fn next_due(shard: &Shard, now_ms: i64, unreadable: &[(usize, Vec<u8>)]) -> Option<(usize, Vec<u8>)> {
    if unreadable.is_empty() {
        let (_, number) = shard.databases.next_field_expiry()?;
        return shard.database(number).fields_due(now_ms).next().map(|key| (number, key));
    }
    let mut due =
        shard.used_databases().flat_map(|(number, database)| database.fields_due(now_ms).map(move |key| (number, key)));
    due.find(|found| !unreadable.contains(found))
}

/// Records the removal of fields, and tells watchers and subscribers.
fn tell(shard: &mut Shard, database: usize, key: &Key<'_>, gone: &[Vec<u8>], events: Class, effects: &mut Effects) {
    let mut words: Vec<&[u8]> = vec![b"HDEL", key.bytes];
    words.extend(gone.iter().map(Vec::as_slice));
    effects.record(database, &words);
    shard.key_changed(database, key.bytes);
    effects.lose(database, key.bytes);
    if events.meets(Class::HASH) {
        let mut fields = gone.iter().map(Vec::as_slice);
        effects.events.push(KeyspaceEvent::of_fields("hexpired", database, key.bytes, &mut fields, events));
    }
    if shard.database(database).get(key).is_none() {
        effects.tell(events, Class::GENERIC, "del", database, key.bytes);
    }
}
