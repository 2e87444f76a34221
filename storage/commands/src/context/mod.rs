//! A handler's context: the held shards, the time, and the buffers for its reply and effects.
//!
//! All access to keys goes through the context. It removes expired keys, updates the access field, invalidates watches
//! and counts memory, so a handler cannot forget any of these.
//!
//! ```ignore
//! pub fn get(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
//!     let key = cx.first_key(args);
//!     match cx.lookup(&key) {
//!         (Some(entry), reply) => reply_value(reply, entry.string()?),
//!         (None, reply) => reply.null(),
//!     }
//!     Ok(())
//! }
//! ```

mod block;
mod changes;
mod find;
mod large_reply;
mod notify;
pub(crate) mod sharing;

use changes::invalidate_watches_in;
use find::{Finding, Traces};
use simurgh_keyspace::database::Database;
use simurgh_keyspace::discarded::Discarded;
use simurgh_keyspace::edit::Edit;
use simurgh_keyspace::effects::{Effects, deletion};
use simurgh_keyspace::expiry::remove_expired;
use simurgh_keyspace::notify::Class;
use simurgh_keyspace::occupied::{Found, Occupied};
use simurgh_keyspace::shard::{Layout, Shard, Shards};
use simurgh_protocol::CommandError;
use simurgh_protocol::command::Origin;
use simurgh_protocol::config::Packing;
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::resp::{Args, Reply};
use simurgh_protocol::shared_bytes::RequestBuffer;
use simurgh_values::access::AccessPolicy;
use simurgh_values::collection::{Collection, CollectionKind, EmptyCollection, View};
use simurgh_values::entry::{Encoding, Entry, EntryRef, Expiry, PlainCopy, StoredRef};
use simurgh_values::primitives::key_hash::Key;
use simurgh_values::primitives::random::Random;
use simurgh_values::string::StringValue;
use std::sync::Arc;

/// The settings that handlers read.
#[derive(Clone, Debug)]
pub struct HandlerSettings {
    /// The meaning of the access field, by `maxmemory-policy`.
    pub access: AccessPolicy,
    /// `proto-max-bulk-len`: the longest string, in bytes.
    pub bulk_max: u64,
    /// `maxmemory` in bytes, or 0. It bounds a value that a command allocates from a number.
    pub memory_max: u64,
    /// The kernel kills the process soon beyond `memory_max`, so no string may be longer than that.
    pub is_in_container: bool,
    /// `lazyfree-lazy-user-flush`: FLUSHALL and FLUSHDB without an option free in the background.
    pub lazy_flush: bool,
    /// `lazyexpire-nested-arbitrary-keys`.
    pub expires_nested: bool,
    /// The size limits of packed collections.
    pub packing: Packing,
    /// `notify-keyspace-events`: the enabled classes and channels.
    pub events: Class,
    /// The defaults of new Bloom and cuckoo filters.
    pub filters: simurgh_protocol::config::FilterDefaults,
    /// The defaults of new time series.
    pub series: simurgh_series::Defaults,
    /// The checks that RESTORE skips.
    pub trust: simurgh_formats::rdb::dump::Trust,
}

/// A collection that takes more allocations than this is freed in the background, as with Redis's lazy freeing.
const FREED_IN_PLACE_MAX: usize = 64;

/// Everything a handler may use.
pub struct Context<'a> {
    /// Where the reply goes.
    pub reply: &'a mut Reply,
    /// Where the effects go.
    pub effects: &'a mut Effects,
    /// The client's database.
    pub database: usize,
    /// The time at which the command runs, in milliseconds of Unix time; the same for all of a transaction.
    pub now_ms: i64,
    /// Settings.
    pub settings: &'a HandlerSettings,
    /// Slots, shards and the hash.
    pub layout: &'a Layout,
    /// Random numbers.
    pub random: &'a mut Random,
    /// The hash of argument 1, when the first pass over the batch has computed it.
    pub first_hash: Option<u64>,
    /// The client asked that its reads leave the access field alone (`CLIENT NO-TOUCH`).
    pub no_touch: bool,
    /// Where the command comes from.
    pub origin: Origin,
    /// Values to be freed in the background.
    pub discarded: &'a mut Vec<Discarded>,
    /// The shards that are held.
    pub shards: &'a mut dyn Shards,
    /// The plain form of the shrunk key that was read last. It begins as `None`.
    pub copy: Option<PlainCopy>,
}

/// Returns the type of the entry, and its collection.
#[inline]
fn remove_entry(entry: Found<'_>) -> (&'static str, Option<Collection>) {
    (entry.stored().type_name(), entry.remove_keeping_collection())
}

impl<'a> Context<'a> {
    /// Whether a record is replayed: no key expires, and no event is sent.
    #[inline]
    pub(crate) fn is_replaying(&self) -> bool {
        self.origin == Origin::Replay
    }

    /// Whether the command has run before, here or on another node. It must have the same result whatever the limits and the clock.
    pub(crate) fn is_repeating(&self) -> bool {
        matches!(self.origin, Origin::Replay | Origin::Primary | Origin::Import)
    }

    /// Whether the command gets its values and pages even beyond `maxmemory`.
    pub(crate) fn takes_any_size(&self) -> bool {
        self.is_repeating() || self.effects.must_run
    }

    /// Argument 1 as a key, hashed at most once.
    #[must_use]
    #[inline]
    pub fn first_key<'k>(&self, args: &Args<'k>) -> Key<'k> {
        let bytes = args.at(1);
        match self.first_hash {
            Some(hash) => Key { bytes, hash },
            None => self.key(bytes),
        }
    }

    /// A key with its hash. Not inlined, so that `first_key` stays small.
    #[must_use]
    #[inline(never)]
    pub fn key<'k>(&self, bytes: &'k [u8]) -> Key<'k> {
        self.layout.hasher.key(bytes)
    }

    /// The shard of a key.
    #[inline]
    pub fn shard_of(&mut self, key: &Key<'_>) -> &mut Shard {
        let index = self.layout.shard_of(key);
        self.shards.shard(index)
    }

    /// The part of the client's database that holds `key`.
    #[inline]
    pub fn database_of(&mut self, key: &Key<'_>) -> &mut Database {
        let database = self.database;
        self.shard_of(key).database_mut(database)
    }

    /// The access field of a key that is stored now.
    fn fresh_access(&mut self, key: &Key<'_>) -> u32 {
        let database = self.shards.shard(self.layout.shard_of(key)).database(self.database);
        database.fresh_access(key, self.settings.access, self.now_ms, &self.layout.turnover)
    }

    /// All shards, which must be held.
    pub fn each_shard(&mut self, mut with: impl FnMut(&mut Shard)) {
        for index in 0..self.layout.shards {
            with(self.shards.shard(index));
        }
    }

    /// Looks a key up to answer a read: notes the access, counts the hit or miss.
    #[inline]
    pub fn read(&mut self, key: &Key<'_>) -> Option<EntryRef<'_>> {
        self.lookup(key).0
    }

    /// [`Context::read`], with the reply at hand: for handlers that write what they found.
    #[inline]
    pub fn lookup(&mut self, key: &Key<'_>) -> (Option<EntryRef<'_>>, &mut Reply) {
        self.lookup_inline(key)
    }

    /// [`Context::lookup`] without a call. For GET alone: a copy in every handler would crowd the instruction cache.
    #[inline(always)]
    pub(crate) fn lookup_inline(&mut self, key: &Key<'_>) -> (Option<EntryRef<'_>>, &mut Reply) {
        self.find_to_read(key, Traces::READ)
    }

    /// Looks a key up to tell something about it: counts the hit or miss, but leaves the access field alone (TYPE, TTL, EXISTS).
    pub fn inspect(&mut self, key: &Key<'_>) -> Option<StoredRef<'_>> {
        self.find_to_inspect(key, Traces { access: false, ..Traces::READ })
    }

    /// [`Context::inspect`] without the event of a miss (OBJECT, MEMORY).
    pub fn inspect_untold(&mut self, key: &Key<'_>) -> Option<StoredRef<'_>> {
        self.find(key, Traces { count: true, ..Traces::NONE }).entry.map(Found::into_stored)
    }

    /// Looks a key up without any trace: no access noted, no hit or miss counted.
    pub fn peek(&mut self, key: &Key<'_>) -> Option<EntryRef<'_>> {
        let Finding { entry, copy, .. } = self.find(key, Traces::NONE);
        Some(entry?.into_stored().expand_into(key.bytes, copy))
    }

    /// [`Context::peek`] for a caller that needs no value.
    pub fn peek_stored(&mut self, key: &Key<'_>) -> Option<StoredRef<'_>> {
        self.find(key, Traces::NONE).entry.map(Found::into_stored)
    }

    /// Looks a key up to change it. Call [`Context::changed`] after the change.
    #[inline]
    pub fn write(&mut self, key: &Key<'_>) -> Option<Occupied<'_>> {
        self.write_stored(key).map(|found| found.expand(key))
    }

    /// [`Context::write`] for a caller that needs no value.
    #[inline]
    pub fn write_stored(&mut self, key: &Key<'_>) -> Option<Found<'_>> {
        self.find(key, Traces::WRITE).entry
    }

    /// Looks a collection up to answer a read, with the reply at hand: notes the access, counts the hit or miss.
    #[inline]
    pub fn look<T: CollectionKind>(
        &mut self,
        key: &Key<'_>,
    ) -> Result<(Option<View<'_, T>>, &mut Reply), CommandError> {
        let (entry, reply) = self.lookup(key);
        let Some(entry) = entry else { return Ok((None, reply)) };
        let view = entry.collection().and_then(View::new).ok_or(CommandError::WrongType)?;
        Ok((Some(view), reply))
    }

    /// Looks a collection up to change it. Call [`Context::changed`] after the change; an emptied one is gone by then.
    #[inline]
    pub fn edit<T: CollectionKind>(&mut self, key: &Key<'_>) -> Result<Option<Edit<'_, T>>, CommandError> {
        match self.write(key) {
            Some(entry) => Edit::new(entry).map(Some).ok_or(CommandError::WrongType),
            None => Ok(None),
        }
    }

    /// [`Context::edit`], with the reply at hand: for handlers that write what they take out.
    #[inline]
    pub fn edit_with_reply<T: CollectionKind>(
        &mut self,
        key: &Key<'_>,
    ) -> Result<(Option<Edit<'_, T>>, &mut Reply), CommandError> {
        let Finding { entry, reply, .. } = self.find(key, Traces::WRITE);
        let edit = entry.map(|entry| Edit::new(entry.expand(key)).ok_or(CommandError::WrongType)).transpose()?;
        Ok((edit, reply))
    }

    /// [`Context::edit`], of a collection that comes to be if it is not there; one left empty does not stay.
    #[inline]
    pub fn edit_or_create<T: EmptyCollection>(&mut self, key: &Key<'_>) -> Result<Edit<'_, T>, CommandError> {
        if self.write_stored(key).is_none() {
            let access = self.fresh_access(key);
            self.database_of(key).insert_entry(key, Entry::of_collection(key.bytes, T::empty(), None, access));
            self.notify(Class::NEW, "new", key);
        }
        let entry = self.database_of(key).occupied(key).expect("it was there or came to be just now");
        Edit::new(entry).ok_or(CommandError::WrongType)
    }

    /// Puts a collection under its key in place of whatever was there, without expiry; an empty one removes the key. Whether there
    /// was or is anything: then the caller calls [`Context::changed`], as after every change.
    pub fn replace(&mut self, key: &Key<'_>, collection: Collection) -> bool {
        let access = self.fresh_access(key);
        let old_type = self.free(key);
        if collection.is_void() {
            return old_type.is_some();
        }
        self.notify_stored(key, old_type, collection.type_name());
        self.database_of(key).insert_entry(key, Entry::of_collection(key.bytes, collection, None, access));
        true
    }

    /// Takes the key's entry out of the table unless it has expired. The caller reports the change.
    pub(crate) fn take(&mut self, key: &Key<'_>) -> Option<Entry> {
        self.find(key, Traces::NONE).entry.map(|found| found.expand(key).take())
    }

    /// Removes the key unless it has expired, and frees a large collection in the background. Returns its type. The caller reports
    /// the change.
    fn free(&mut self, key: &Key<'_>) -> Option<&'static str> {
        let (type_name, collection) = remove_entry(self.find(key, Traces::NONE).entry?);
        if let Some(collection) = collection {
            self.discard(collection);
        }
        Some(type_name)
    }

    /// Frees a collection, a large one in the background.
    pub fn discard(&mut self, collection: Collection) {
        if collection.free_effort() > Knob::FreedInPlace.or(FREED_IN_PLACE_MAX) {
            self.discarded.push(Discarded::Collection(collection));
        }
    }

    /// Notes a use of the key; whether it is there.
    pub fn touch(&mut self, key: &Key<'_>) -> bool {
        self.write_stored(key).is_some()
    }

    /// Whether the command sees expired keys as live.
    #[inline]
    pub(crate) fn shows_expired(&self) -> bool {
        self.is_replaying() || self.effects.shows_expired
    }

    /// The time that expiries are compared with. If expired keys are shown, it is earlier than all of them.
    #[inline]
    pub(crate) fn expiry_clock(&self) -> i64 {
        if self.shows_expired() { i64::MIN } else { self.now_ms }
    }

    /// Until when an expiry that is set now has passed, so that it removes: where it is set all the same, before all of them.
    #[inline]
    pub(crate) fn past(&self) -> i64 {
        if self.effects.is_importing { i64::MIN } else { self.expiry_clock() }
    }

    /// Stores a value under a key, new or not; where it is there, in place, with one look at the table.
    #[inline]
    pub fn store(&mut self, key: &Key<'_>, value: StringValue<'_>, expiry: Expiry) {
        self.store_as(key, value, value.encoding(), expiry);
    }

    /// Stores a value with a chosen encoding.
    #[inline]
    pub fn store_as(&mut self, key: &Key<'_>, value: StringValue<'_>, encoding: Encoding, expiry: Expiry) {
        let old_type = self.store_update(key, value, encoding, expiry);
        if old_type.is_some() {
            self.notify_overwritten(key, old_type, "string");
        }
    }

    /// Stores a string that the command has built, without an expiry. A large one keeps its buffer, as that of a request does.
    pub(crate) fn store_built(&mut self, key: &Key<'_>, bytes: Vec<u8>) {
        let bytes = Arc::new(bytes);
        let request = std::mem::replace(&mut self.effects.request, RequestBuffer::of(&bytes));
        self.store_as(key, StringValue::Bytes(&bytes), Encoding::Raw, Expiry::Clear);
        self.effects.request = request;
    }

    /// Stores a value derived from the old one, so no `overwritten` event is emitted. Returns the old type.
    pub fn store_update(
        &mut self,
        key: &Key<'_>,
        value: StringValue<'_>,
        encoding: Encoding,
        expiry: Expiry,
    ) -> Option<&'static str> {
        self.store_inline(key, value, encoding, expiry)
    }

    /// [`Context::store_update`] without a call, for SET without options.
    #[inline(always)]
    pub(crate) fn store_inline(
        &mut self,
        key: &Key<'_>,
        value: StringValue<'_>,
        encoding: Encoding,
        expiry: Expiry,
    ) -> Option<&'static str> {
        let (database, now_ms, policy) = (self.database, self.now_ms, &self.settings.access);
        let shard = self.shards.shard(self.layout.shard_of(key));
        let entries = shard.database_mut(database);
        let Some(entry) = entries.found(key) else {
            let expires_at = if let Expiry::At(at) = expiry { Some(at) } else { None };
            let access = entries.fresh_access(key, *policy, now_ms, &self.layout.turnover);
            let request = &self.effects.request;
            entries.insert_entry(key, Entry::received(key.bytes, value, encoding, expires_at, access, request));
            self.changed(key);
            self.notify(Class::NEW, "new", key);
            return None;
        };
        let (old_access, old_expiry) = (entry.stored().access(), entry.stored().expires_at());
        if old_expiry.is_some_and(|at| at <= now_ms) && !(self.origin == Origin::Replay || self.effects.shows_expired) {
            remove_expired(shard, self.effects, self.settings.events, database, key);
            return self.store_update(key, value, encoding, expiry);
        }
        let expires_at = match expiry {
            Expiry::Keep => old_expiry,
            Expiry::Clear => None,
            Expiry::At(at) => Some(at),
        };
        let mut access = old_access;
        if !self.no_touch {
            access = policy.used_at(old_access, now_ms, &self.layout.turnover, self.random);
        }
        let (old_type, collection) = entry.store(key, value, encoding, expires_at, access, &self.effects.request);
        self.effects.change();
        invalidate_watches_in(shard, self.effects, database, key);
        if let Some(collection) = collection {
            self.discard(collection);
        }
        Some(old_type)
    }

    /// Stores another form of the same value: it is recorded, but invalidates neither caches nor watches.
    pub fn recast(&mut self, key: &Key<'_>, value: StringValue<'_>, encoding: Encoding) {
        if let Some(mut entry) = self.database_of(key).occupied(key) {
            entry.set_value(value, encoding);
            self.effects.change();
        }
    }

    /// Stores an entry and returns the type of the value that it replaces. Watches are invalidated. The caller counts
    /// the change, since it may have done so at the entry's source.
    pub(crate) fn put(&mut self, key: &Key<'_>, mut entry: Entry) -> Option<&'static str> {
        crate::series::name_after_key(&mut entry);
        let (old_type, collection) = self.database_of(key).found(key).map(remove_entry).unzip();
        if let Some(collection) = collection.flatten() {
            self.discard(collection);
        }
        self.database_of(key).receive(key, entry);
        self.invalidate_watches(key);
        self.notify(Class::NEW, "new", key);
        old_type
    }

    /// Runs `with` in another database than the client's, for commands that name two.
    pub fn in_database<R>(&mut self, database: usize, with: impl FnOnce(&mut Self) -> R) -> R {
        let own = std::mem::replace(&mut self.database, database);
        let result = with(self);
        self.database = own;
        result
    }

    /// Sets or removes the expiry of a key that is there.
    pub fn set_expiry(&mut self, key: &Key<'_>, expires_at: Option<i64>) {
        if let Some(mut entry) = self.database_of(key).found(key) {
            entry.set_expiry(expires_at);
            self.changed_unawaited(key);
        }
    }

    /// Removes a key; whether it was there (and not expired).
    pub fn remove(&mut self, key: &Key<'_>) -> bool {
        if self.free(key).is_none() {
            return false;
        }
        self.changed(key);
        true
    }

    /// Whether SCAN and RANDOMKEY remove the expired keys that they meet. In a transaction or script, those deletions join its
    /// records, which may then span slots.
    pub(crate) fn expires_unnamed_keys(&self) -> bool {
        !self.effects.keeps_expired
            && (self.settings.expires_nested || !matches!(self.origin, Origin::Transaction | Origin::Script))
    }

    /// Records DEL or UNLINK in place of the command.
    pub(crate) fn log_deletion(&mut self, key: &Key<'_>, is_lazy: bool) {
        self.log_instead(&deletion(key.bytes, is_lazy));
    }

    /// Records `words` in the log in place of the command as it was sent.
    pub fn log_instead(&mut self, words: &[&[u8]]) {
        self.effects.replace(self.database, words);
    }
}
