//! XREADGROUP: delivers new entries to a consumer, or its pending entries again. Commands:
//! <https://redis.io/docs/latest/commands/xreadgroup/>.
//!
//! The outcome is recorded: XCLAIM for the delivered entries, and XGROUP SETID for the group's position.

use super::claim::{ClaimRecords, FoundConsumer, Position, log_position, report_new_consumer};
use super::edit_replying;
use super::manage::no_group;
use super::range::write_entry;
use super::read::{Membership, ReadPosition, StreamRead, close_answers, open_answer, wait_or_reply};
use crate::context::Context;
use crate::primitives::key_hash::Key;
use crate::values::stream::group::{ConsumerGroup, ConsumerId, PendingEntry};
use crate::values::stream::id::StreamId;
use crate::values::stream::{Entries, Stream};
use simurgh_protocol::{Args, CommandError, Reply};

/// NOGROUP, as XREADGROUP tells it.
pub(super) fn no_key_or_group(key: &[u8], group: &[u8]) -> CommandError {
    no_group(["NOGROUP No such key '", "' or consumer group '", "' in XREADGROUP with GROUP option"], [key, group])
}

/// `XREADGROUP GROUP group consumer [COUNT count] [BLOCK milliseconds] [NOACK] STREAMS key [key ...] id [id ...]`.
pub fn xreadgroup(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let reading = StreamRead::of_xreadgroup(cx, args)?;
    if !serve(cx, &reading)? {
        wait_or_reply(cx, &reading);
    }
    Ok(())
}

/// Answers a reading of a group if there is anything to answer it with. Whether there was. The consumer has come to be either way.
pub fn serve(cx: &mut Context<'_>, reading: &StreamRead<'_>) -> Result<bool, CommandError> {
    let Some(membership) = &reading.membership else { return super::read::serve(cx, reading) };
    // The outcome is recorded instead of the request, and a read that delivers nothing is no change.
    cx.effects.suppress();
    let mark = cx.reply.len();
    let mut answered = 0;
    for source in &reading.sources {
        let key = cx.key(source.key);
        let done = serve_source(cx, &key, source.from, reading.count, membership)?;
        answered += usize::from(done.is_answered);
        record(cx, &key, membership, &done);
    }
    close_answers(cx.reply, mark, answered);
    Ok(answered > 0)
}

/// The outcome of reading one stream.
struct GroupReadResult {
    is_answered: bool,
    member: FoundConsumer,
    claims: ClaimRecords,
    /// The group's new position, if it moved.
    moved_to: Option<Position>,
    last_id: StreamId,
}

fn serve_source(
    cx: &mut Context<'_>,
    key: &Key<'_>,
    from: ReadPosition,
    count: usize,
    membership: &Membership<'_>,
) -> Result<GroupReadResult, CommandError> {
    let now_ms = cx.now_ms;
    let done = edit_replying(cx, key, |stream, reply| {
        let Stream { entries, groups } = stream;
        groups.edit(membership.group, |group| {
            let member = group.member(membership.consumer, now_ms);
            let mut delivery = ConsumerDelivery {
                entries,
                group,
                consumer: member.id,
                count,
                now_ms,
                claims: ClaimRecords::default(),
            };
            let before = delivery.group.position();
            let is_answered = delivery.serve(key.bytes, from, !membership.is_unacknowledged, reply);
            let (claims, after) = (delivery.claims, group.position());
            GroupReadResult {
                is_answered,
                member,
                claims,
                moved_to: (after != before).then_some(after),
                last_id: after.last_id,
            }
        })
    })?;
    done.flatten().ok_or_else(|| no_key_or_group(key.bytes, membership.group))
}

fn record(cx: &mut Context<'_>, key: &Key<'_>, membership: &Membership<'_>, done: &GroupReadResult) {
    if done.member.is_new {
        report_new_consumer(cx, key, membership.group, membership.consumer, !done.claims.make(done.member.id));
    }
    done.claims.log(cx, key, membership.group, done.last_id);
    if let Some(position) = done.moved_to {
        log_position(cx, key, membership.group, position);
    }
    // A redelivery is recorded, but counts as no change, as in Redis.
    if done.moved_to.is_some() {
        cx.effects.change();
    }
}

/// A delivery from one stream to one consumer.
struct ConsumerDelivery<'a> {
    entries: &'a Entries,
    group: &'a mut ConsumerGroup,
    consumer: ConsumerId,
    count: usize,
    now_ms: i64,
    claims: ClaimRecords,
}

impl ConsumerDelivery<'_> {
    /// Replies with the entries. A read of pending entries replies even if there are none.
    fn serve(&mut self, key: &[u8], from: ReadPosition, is_acknowledged: bool, reply: &mut Reply) -> bool {
        match from {
            // The greatest id stands for `>`, as in Redis.
            ReadPosition::After(id) if id != StreamId::MAX => {
                open_answer(reply, key);
                self.give_again(id, reply);
                true
            }
            ReadPosition::After(_) | ReadPosition::New | ReadPosition::Last => {
                let has_more = !self.entries.is_empty() && self.entries.greatest_id() > self.group.last_id;
                if has_more {
                    open_answer(reply, key);
                    self.give(is_acknowledged, reply);
                }
                has_more
            }
        }
    }

    /// Gives entries that the group was not given yet.
    fn give(&mut self, is_acknowledged: bool, reply: &mut Reply) {
        let Some(first) = self.group.last_id.next() else { return reply.array(0) };
        let (mark, mut count) = (reply.open_array(), 0);
        for entry in self.entries.range(first, StreamId::MAX).take(self.count) {
            self.entries.advance(self.group, entry.id);
            write_entry(reply, &entry);
            count += 1;
            if is_acknowledged {
                self.hold(entry.id, 1);
                self.group.consumer_mut(self.consumer).active_ms = Some(self.now_ms);
            }
        }
        reply.close_array(mark, count);
    }

    /// Gives entries again that the consumer holds; those that are deleted are told by their ids.
    fn give_again(&mut self, behind: StreamId, reply: &mut Reply) {
        let first = behind.next().unwrap_or(StreamId::MAX);
        let held = self.group.held_in(self.consumer, first..=StreamId::MAX).take(self.count);
        let held: Vec<(StreamId, PendingEntry)> = held.collect();
        reply.array(held.len());
        for (id, pending) in held {
            if let Some(entry) = self.entries.get(id) {
                write_entry(reply, &entry);
                self.hold(id, pending.deliveries.saturating_add(1));
            } else {
                reply.array(2);
                id.write_to(reply);
                reply.null_array();
            }
        }
    }

    /// The consumer holds the entry, given to it now.
    fn hold(&mut self, id: StreamId, deliveries: u64) {
        let pending = PendingEntry { consumer: self.consumer, delivered_ms: self.now_ms, deliveries };
        self.group.assign(id, pending);
        self.claims.note(self.group, id, pending);
    }
}
