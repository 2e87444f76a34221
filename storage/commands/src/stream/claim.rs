//! XCLAIM: a consumer takes over entries that were delivered before. Commands: <https://redis.io/docs/latest/commands/xclaim/>.
//!
//! Every change of a group's pending entries, also by a read, is recorded as an XCLAIM ([`ClaimRecords`]) with the
//! entry's consumer, delivery time and delivery count.

use super::edit_replying;
use super::manage::no_group;
use super::range::write_entry;
use crate::context::Context;
use simurgh_keyspace::notify::Class;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_values::primitives::key_hash::Key;
use simurgh_values::stream::id::StreamId;
use simurgh_values::stream::{ConsumerGroup, ConsumerId, PendingEntry};
use simurgh_values::stream::{Entries, Stream, StreamEntry};

/// XCLAIM's options.
#[derive(Debug, Default)]
struct XclaimOptions {
    /// The entries named.
    ids: Vec<StreamId>,
    /// `IDLE` and `TIME`: when they count as delivered.
    delivered_ms: Option<i64>,
    /// `RETRYCOUNT`.
    deliveries: Option<u64>,
    /// `FORCE`: also claim entries that are not pending.
    is_forced: bool,
    /// `JUSTID`: answer ids only, and do not count this as a delivery.
    only_ids: bool,
    /// `LASTID`.
    last_id: StreamId,
    /// It is the record of a change, which a replay makes again.
    is_record: bool,
}

impl XclaimOptions {
    fn read(args: &Args<'_>, now_ms: i64) -> Result<Self, CommandError> {
        let ids: Vec<StreamId> = args.from(5).map_while(|text| StreamId::parse(text, 0).ok()).collect();
        let mut at = 5 + ids.len();
        let mut options = Self { ids, ..Self::default() };
        while at < args.len() {
            at += options.read_one(args, at, now_ms)?;
        }
        Ok(options)
    }

    /// Reads the option at `at`. How many arguments it has.
    fn read_one(&mut self, args: &Args<'_>, at: usize, now_ms: i64) -> Result<usize, CommandError> {
        if args.is(at, "FORCE") {
            self.is_forced = true;
            return Ok(1);
        }
        if args.is(at, "JUSTID") {
            self.only_ids = true;
            return Ok(1);
        }
        let Some(value) = args.get(at + 1) else { return Err(unknown(args.at(at))) };
        let number = |text| parse_i64(value).ok_or(CommandError::Text(text));
        if args.is(at, "IDLE") {
            let idle = number("ERR Invalid IDLE option argument for XCLAIM")?;
            self.delivered_ms = Some(now_ms.wrapping_sub(idle));
        } else if args.is(at, "TIME") {
            self.delivered_ms = Some(number("ERR Invalid TIME option argument for XCLAIM")?);
        } else if args.is(at, "RETRYCOUNT") {
            let count = number("ERR Invalid RETRYCOUNT option argument for XCLAIM")?;
            self.deliveries = u64::try_from(count).ok();
        } else if args.is(at, "LASTID") {
            self.last_id = StreamId::parse(value, 0)?;
        } else {
            return Err(unknown(args.at(at)));
        }
        Ok(2)
    }
}

fn unknown(word: &[u8]) -> CommandError {
    CommandError::repeats("ERR Unrecognized XCLAIM option '", word, "'")
}

/// Reads the least idle time of XCLAIM and XAUTOCLAIM; a negative one counts as 0.
pub(super) fn read_min_idle(text: &[u8], error: &'static str) -> Result<i64, CommandError> {
    parse_i64(text).map(|idle| idle.max(0)).ok_or(CommandError::Text(error))
}

/// NOGROUP, as most commands tell it.
pub(super) fn no_key_or_group(key: &[u8], group: &[u8]) -> CommandError {
    no_group(["NOGROUP No such key '", "' or consumer group '", "'"], [key, group])
}

/// Changes of what a group holds, to be recorded by their outcome.
#[derive(Debug, Default)]
pub(super) struct ClaimRecords {
    /// Entries that now are held so.
    held: Vec<(StreamId, PendingEntry, Box<[u8]>)>,
    /// Released entries that were found deleted. An XCLAIM needs a consumer, so XACK removes them in a replay.
    dropped: Vec<StreamId>,
}

impl ClaimRecords {
    /// An entry is held as `pending` says, or was until it went, in which case a replay finds that there is none.
    pub(super) fn note(&mut self, group: &ConsumerGroup, entry: StreamId, pending: PendingEntry) {
        let Some(consumer) = pending.consumer else { return self.dropped.push(entry) };
        let same = self.held.last().filter(|(_, last, _)| last.consumer == pending.consumer);
        let name = same.map_or_else(|| group.consumer(consumer).name.clone(), |(_, _, name)| name.clone());
        self.held.push((entry, pending, name));
    }

    /// Whether nothing has changed.
    pub(super) fn is_empty(&self) -> bool {
        self.held.is_empty() && self.dropped.is_empty()
    }

    /// Whether the consumer holds something by one of the changes, so that their replay makes it.
    pub(super) fn make(&self, consumer: ConsumerId) -> bool {
        self.held.iter().any(|(_, pending, _)| pending.consumer == Some(consumer))
    }

    /// Records the changes, those of a kind together. `last_id` is what the group was given last.
    pub(super) fn log(&self, cx: &mut Context<'_>, key: &Key<'_>, group: &[u8], last_id: StreamId) {
        let last_id = last_id.to_text();
        for run in self.held.chunk_by(|(_, one, _), (_, other, _)| one == other) {
            let [(_, pending, consumer), ..] = run else { continue };
            let (time, count) = (pending.delivered_ms.to_string(), pending.deliveries.to_string());
            let ids: Vec<Vec<u8>> = run.iter().map(|(id, ..)| id.to_text()).collect();
            let mut words: Vec<&[u8]> = vec![b"XCLAIM", key.bytes, group, consumer, b"0"];
            words.extend(ids.iter().map(Vec::as_slice));
            words.extend([&b"TIME"[..], time.as_bytes(), b"RETRYCOUNT", count.as_bytes()]);
            words.extend([&b"FORCE"[..], b"JUSTID", b"LASTID", &last_id]);
            cx.log_instead(&words);
        }
        if !self.dropped.is_empty() {
            let ids: Vec<Vec<u8>> = self.dropped.iter().map(|id| id.to_text()).collect();
            let mut words: Vec<&[u8]> = vec![b"XACK", key.bytes, group];
            words.extend(ids.iter().map(Vec::as_slice));
            cx.log_instead(&words);
        }
    }
}

/// A consumer that a command found, or made because it was not there.
#[derive(Clone, Copy, Debug)]
pub(super) struct FoundConsumer {
    pub id: ConsumerId,
    pub is_new: bool,
}

/// The consumer of this name, made if it is not there; it has been seen now.
pub(super) fn see_consumer(group: &mut ConsumerGroup, name: &[u8], now_ms: i64) -> FoundConsumer {
    let (id, is_new) = match group.consumer_named(name) {
        Some(id) => (id, false),
        None => (group.create_consumer(name, now_ms).expect("there is none of this name"), true),
    };
    group.consumer_mut(id).seen_ms = now_ms;
    FoundConsumer { id, is_new }
}

/// Tells and records that a consumer was made; the record is needed only where nothing else makes it in a replay.
pub(super) fn report_new_consumer(cx: &mut Context<'_>, key: &Key<'_>, group: &[u8], name: &[u8], is_recorded: bool) {
    cx.notify(Class::STREAM, "xgroup-createconsumer", key);
    if is_recorded {
        cx.log_instead(&[b"XGROUP", b"CREATECONSUMER", key.bytes, group, name]);
        cx.changed_unwatched(key);
    }
}

/// Records up to where a group was given entries.
pub(super) fn log_position(cx: &mut Context<'_>, key: &Key<'_>, group: &[u8], position: Position) {
    let (id, read) =
        (position.last_id.to_text(), position.entries_read.map_or_else(|| "-1".into(), |read| read.to_string()));
    cx.log_instead(&[b"XGROUP", b"SETID", key.bytes, group, &id, b"ENTRIESREAD", read.as_bytes()]);
}

/// A group's delivery position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Position {
    pub last_id: StreamId,
    pub entries_read: Option<u64>,
}

pub(super) fn position_of(group: &ConsumerGroup) -> Position {
    Position { last_id: group.last_id, entries_read: group.entries_read }
}

/// The outcome of XCLAIM.
struct XclaimResult {
    member: FoundConsumer,
    has_moved: bool,
    claims: ClaimRecords,
    position: Position,
}

/// `XCLAIM key group consumer min-idle-time id [id ...] [IDLE ms] [TIME ms] [RETRYCOUNT count] [FORCE] [JUSTID] [LASTID id]`.
pub fn xclaim(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let (key, group, name, now_ms) = (cx.first_key(args), args.at(2), args.at(3), cx.now_ms);
    let has_group = cx.edit::<Stream>(&key)?.is_some_and(|stream| stream.groups.get(group).is_some());
    if !has_group {
        return Err(no_key_or_group(key.bytes, group));
    }
    let min_idle = read_min_idle(args.at(4), "ERR Invalid min-idle-time argument for XCLAIM")?;
    let mut options = XclaimOptions::read(args, now_ms)?;
    options.is_record = cx.is_repeating() && options.is_forced;
    // A replay keeps the recorded time. A client's time must be between 0 and now.
    options.delivered_ms = options.delivered_ms.filter(|at| cx.is_repeating() || (0..=now_ms).contains(at));
    let done = edit_replying(cx, &key, |stream, reply| {
        let Stream { entries, groups, .. } = stream;
        groups.edit(group, |group| claim(entries, group, name, &options, min_idle, now_ms, reply))
    })?;
    let Some(done) = done.flatten() else { return Ok(()) };
    if done.member.is_new {
        report_new_consumer(cx, &key, group, name, !done.claims.make(done.member.id));
    }
    done.claims.log(cx, &key, group, done.position.last_id);
    if done.has_moved && done.claims.held.is_empty() {
        log_position(cx, &key, group, done.position);
    }
    if done.has_moved || !done.claims.is_empty() {
        cx.changed_unwatched(&key);
    }
    if options.delivered_ms.is_some() && !done.claims.is_empty() {
        // A read that waits to claim entries may now be due sooner.
        cx.signal_ready(&key);
    }
    Ok(())
}

fn claim(
    entries: &Entries,
    group: &mut ConsumerGroup,
    name: &[u8],
    options: &XclaimOptions,
    min_idle: i64,
    now_ms: i64,
    reply: &mut Reply,
) -> XclaimResult {
    let has_moved = options.last_id > group.last_id;
    group.last_id = group.last_id.max(options.last_id);
    let (member, mut claims) = (see_consumer(group, name, now_ms), ClaimRecords::default());
    let (mark, mut count) = (reply.open_array(), 0);
    for id in &options.ids {
        let entry = entries.get(*id);
        // Redis 6.2 claims a deleted entry like any other. Later servers drop it, and record that under its old consumer.
        let was_claimed =
            |pending: PendingEntry| options.is_record && pending.consumer.is_some_and(|old| old != member.id);
        let before = match group.pending().get(*id) {
            Some(pending) if entry.is_none() && !was_claimed(pending) => {
                claims.note(group, *id, pending);
                group.forget(*id);
                continue;
            }
            Some(pending) if !pending.is_idle_for(min_idle, now_ms) => continue,
            Some(pending) => pending,
            None if options.is_forced && entry.is_some() => {
                PendingEntry { consumer: Some(member.id), delivered_ms: now_ms, deliveries: 1 }
            }
            None => continue,
        };
        let one_more = if options.only_ids { before.deliveries } else { before.one_more_delivery() };
        let after = PendingEntry {
            consumer: Some(member.id),
            delivered_ms: options.delivered_ms.unwrap_or(now_ms),
            deliveries: options.deliveries.unwrap_or(one_more),
        };
        group.assign(*id, after);
        group.consumer_mut(member.id).active_ms = Some(now_ms);
        claims.note(group, *id, after);
        write_claimed(reply, *id, entry.filter(|_| !options.only_ids));
        count += 1;
    }
    reply.close_array(mark, count);
    XclaimResult { member, has_moved, claims, position: position_of(group) }
}

/// Writes a claimed entry, or only its id.
pub(super) fn write_claimed(reply: &mut Reply, id: StreamId, entry: Option<StreamEntry<'_>>) {
    match entry {
        Some(entry) => write_entry(reply, &entry),
        None => id.write_to(reply),
    }
}
