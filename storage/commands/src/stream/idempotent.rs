//! XCFGSET, XIDMPRECORD, and the part of XADD that finds duplicates:
//! <https://redis.io/docs/latest/develop/data-types/streams/idempotency/>.
//!
//! Only a client's command looks for a duplicate. A new entry is recorded as a plain XADD and an XIDMPRECORD, so neither a replay
//! nor a replica can take it for a duplicate, whichever records they still have.

use crate::context::Context;
use simurgh_keyspace::edit::Edit;
use simurgh_keyspace::shard::Shard;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::primitives::key_hash::{Key, KeyHasher};
use simurgh_values::stream::{ProducerLimits, Producers, Stream, StreamId};
use std::borrow::Cow;
use std::ops::RangeInclusive;
use xxhash_rust::xxh3::xxh3_128;

/// XADD's option `IDMP` or `IDMPAUTO`.
#[derive(Clone, Copy, Debug)]
pub(super) struct IdempotentOption {
    /// The argument that names the producer.
    producer_at: usize,
    /// `IDMPAUTO`: the message's id is a hash of its fields and values.
    is_automatic: bool,
}

impl IdempotentOption {
    /// The option at argument `at`, if it is one and has all its arguments.
    pub fn at(args: &Args<'_>, at: usize) -> Option<Self> {
        let is_automatic = args.is(at, "IDMPAUTO");
        let option = Self { producer_at: at + 1, is_automatic };
        ((is_automatic || args.is(at, "IDMP")) && option.last() < args.len()).then_some(option)
    }

    /// The option's last argument.
    pub fn last(self) -> usize {
        self.producer_at + usize::from(!self.is_automatic)
    }

    /// Refuses empty ids.
    pub fn check(self, args: &Args<'_>) -> Result<(), CommandError> {
        let has_producer = !args.at(self.producer_at).is_empty();
        Err(CommandError::Text(match (has_producer, self.is_automatic) {
            (false, true) => "ERR syntax error, IDMPAUTO requires a non-empty producer ID",
            (false, false) => "ERR syntax error, IDMP requires a non-empty producer ID",
            (true, _) if args.at(self.last()).is_empty() => "ERR syntax error, IDMP requires a non-empty idempotent ID",
            (true, _) => return Ok(()),
        }))
    }

    /// The message that the option names. Its fields and values begin at argument `pairs_at`.
    pub fn message<'a>(self, args: &Args<'a>, pairs_at: usize) -> Message<'a> {
        let id =
            if self.is_automatic { content_id(args, pairs_at).to_vec().into() } else { args.at(self.last()).into() };
        Message { producer: args.at(self.producer_at), id }
    }
}

/// A hash of fields and values that does not depend on the order of the pairs. It equals the id that Redis 8.8 shows in DUMP, so a
/// message is still a duplicate after a move. Files hold it, so it must never change.
fn content_id(args: &Args<'_>, pairs_at: usize) -> [u8; 16] {
    let (mut low_sum, mut high_sum, mut xor) = (0_u64, 0_u64, 0_u128);
    for at in (pairs_at..args.len()).step_by(2) {
        let field = args.at(at);
        let hash = xxh3_128(&[field, &(field.len() as u64).to_le_bytes(), args.at(at + 1)].concat());
        low_sum = low_sum.wrapping_add(hash as u64);
        high_sum = high_sum.wrapping_add((hash >> 64) as u64);
        xor ^= hash;
    }
    let low = low_sum ^ ((xor >> 64) as u64).rotate_left(1);
    let high = high_sum ^ (xor as u64).rotate_left(1);
    (u128::from(high) << 64 | u128::from(low)).to_le_bytes()
}

/// A producer's message.
pub(super) struct Message<'a> {
    producer: &'a [u8],
    id: Cow<'a, [u8]>,
}

/// The limits for a stream that has none of its own yet.
fn configured_limits(cx: &Context<'_>) -> ProducerLimits {
    let packing = &cx.settings.packing;
    ProducerLimits { seconds: packing.stream_producer_seconds, records: packing.stream_producer_records }
}

impl Message<'_> {
    /// Answers XADD if the message is a duplicate. Returns whether it is one.
    ///
    /// A duplicate is recorded as an XCFGSET that changes nothing, so that WAIT covers the original. Redis records the XADD with
    /// `*` for its id, but a Redis replica that has forgotten the message would add an entry for that.
    pub fn answer_duplicate(&self, cx: &mut Context<'_>, key: &Key<'_>) -> Result<bool, CommandError> {
        let (now_ms, is_repeating) = (cx.now_ms, cx.is_repeating());
        let mut stream = cx.edit::<Stream>(key)?;
        let producers = stream.as_mut().and_then(|stream| stream.producers.as_mut());
        let original = producers.as_ref().and_then(|producers| producers.find(self.producer, &self.id, now_ms));
        let is_duplicate = is_repeating || original.is_some();
        let limits = producers.filter(|_| is_duplicate).map(|producers| {
            producers.duplicates = producers.duplicates.wrapping_add(1);
            producers.limits()
        });
        drop(stream);
        if is_duplicate {
            original.unwrap_or_default().write_to(cx.reply);
        }
        if let Some(limits) = limits {
            log_limits(cx, key, limits);
            cx.changed_unwatched(key);
        }
        Ok(is_duplicate)
    }

    /// Remembers that the message became the entry `id` of an existing stream, and records that.
    pub fn remember(&self, cx: &mut Context<'_>, key: &Key<'_>, id: StreamId) -> Result<(), CommandError> {
        let configured = configured_limits(cx);
        let mut stream = cx.edit::<Stream>(key)?.ok_or(CommandError::NoSuchKey)?;
        let producers = stream.producers.get_or_insert_with(|| Box::new(Producers::new(configured)));
        // The limits may come from the configuration, which a replay need not share.
        let first_limits = (producers.added == 0).then_some(producers.limits());
        producers.record(self.producer, &self.id, id);
        drop(stream);
        if let Some(limits) = first_limits {
            log_limits(cx, key, limits);
        }
        cx.log_instead(&[b"XIDMPRECORD", key.bytes, self.producer, &self.id, &id.to_text()]);
        Ok(())
    }
}

fn log_limits(cx: &mut Context<'_>, key: &Key<'_>, limits: ProducerLimits) {
    let (seconds, records) = (limits.seconds.to_string(), limits.records.to_string());
    cx.log_instead(&[b"XCFGSET", key.bytes, b"IDMP-DURATION", seconds.as_bytes(), b"IDMP-MAXSIZE", records.as_bytes()]);
}

/// `XIDMPRECORD key producer message-id entry-id`.
pub fn xidmprecord(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let id = StreamId::parse(args.at(4), 0)?;
    let message = Message { producer: args.at(2), id: args.at(3).into() };
    if message.producer.is_empty() {
        return Err(CommandError::Text("ERR producer ID must be non-empty"));
    }
    if message.id.is_empty() {
        return Err(CommandError::Text("ERR idempotent ID must be non-empty"));
    }
    let (key, now_ms) = (cx.first_key(args), cx.now_ms);
    let mut known = None;
    if !cx.is_repeating() {
        let stream = cx.edit::<Stream>(&key)?.ok_or(CommandError::NoSuchKey)?;
        stream.entries.get(id).ok_or(CommandError::Text("ERR No such message in stream"))?;
        known = stream.producers.as_ref().and_then(|all| all.find(message.producer, &message.id, now_ms));
    }
    match known {
        Some(known) if known == id => {}
        Some(_) => {
            return Err(CommandError::Text("ERR IID already exists for this producer with a different stream ID"));
        }
        None => {
            message.remember(cx, &key, id)?;
            cx.changed_unawaited(&key);
        }
    }
    cx.reply.ok();
    Ok(())
}

/// Reads XCFGSET's options. Limits that they do not name stay as in `before`.
fn read_limits(args: &Args<'_>, before: ProducerLimits) -> Result<ProducerLimits, CommandError> {
    if args.len() == 2 {
        return Err(CommandError::Text("ERR At least one parameter must be specified"));
    }
    let (mut seconds, mut records) = (None, None);
    for at in (2..args.len()).step_by(2) {
        let text = args.get(at + 1).ok_or(CommandError::Syntax)?;
        if args.is(at, "IDMP-DURATION") {
            if seconds.is_some() {
                return Err(CommandError::Text("ERR IDMP-DURATION specified multiple times"));
            }
            let error = "ERR IDMP-DURATION must be between 1 and 86400 seconds";
            seconds = Some(read_limit(text, ProducerLimits::SECONDS, error)?);
        } else if args.is(at, "IDMP-MAXSIZE") {
            if records.is_some() {
                return Err(CommandError::Text("ERR IDMP-MAXSIZE specified multiple times"));
            }
            let error = "ERR IDMP-MAXSIZE must be between 1 and 10000 entries";
            records = Some(read_limit(text, ProducerLimits::RECORDS, error)?);
        } else {
            return Err(CommandError::Syntax);
        }
    }
    Ok(ProducerLimits { seconds: seconds.unwrap_or(before.seconds), records: records.unwrap_or(before.records) })
}

fn read_limit(text: &[u8], valid: RangeInclusive<u64>, error: &'static str) -> Result<u64, CommandError> {
    let number = parse_i64(text).ok_or(CommandError::NotAnInteger)?;
    u64::try_from(number).ok().filter(|number| valid.contains(number)).ok_or(CommandError::Text(error))
}

/// `XCFGSET key [IDMP-DURATION seconds] [IDMP-MAXSIZE records]`. Other limits than before remove all records.
pub fn xcfgset(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let (key, configured) = (cx.first_key(args), configured_limits(cx));
    let mut stream = cx.edit::<Stream>(&key)?.ok_or(CommandError::NoSuchKey)?;
    let own = stream.producers.as_ref().map(|producers| producers.limits());
    let limits = read_limits(args, own.unwrap_or(configured))?;
    let is_changed = own != Some(limits);
    if is_changed {
        let restarted = stream.producers.as_ref().map_or_else(|| Producers::new(limits), |all| all.restarted(limits));
        stream.producers = Some(Box::new(restarted));
    }
    drop(stream);
    if is_changed {
        log_limits(cx, &key, limits);
        cx.changed_unawaited(&key);
    }
    cx.reply.ok();
    Ok(())
}

/// Removes at most `limit` expired records of the producers of a shard's streams. Returns whether more may be due.
pub fn expire_producers(shard: &mut Shard, hasher: &KeyHasher, now_ms: i64, limit: usize) -> bool {
    let mut left = limit;
    while left > 0 {
        let due = shard.used_databases().find_map(|(number, part)| Some((number, part.newest_stream_due(now_ms)?)));
        let Some((database, key)) = due.filter(|(_, key)| !shard.hidden.has_key(key)) else { return false };
        let stream = shard.database_mut(database).occupied(&hasher.key(&key)).and_then(Edit::<Stream>::new);
        let removed = stream.and_then(|mut stream| Some(stream.producers.as_mut()?.expire(now_ms, left)));
        debug_assert!(removed > Some(0), "the index knows what is due");
        left -= removed.unwrap_or(0).max(1);
    }
    true
}
