//! XREADGROUP: delivers new entries to a consumer, or its pending entries again. Commands:
//! <https://redis.io/docs/latest/commands/xreadgroup/>.
//!
//! The outcome is recorded: XCLAIM for the delivered entries, and XGROUP SETID for the group's position.

use super::claim::position_of;
use super::claim::see_consumer;
use super::claim::{ClaimRecords, FoundConsumer, Position, log_position, report_new_consumer};
use super::edit_replying;
use super::manage::no_group;
use super::range::{write_entry, write_entry_parts};
use super::read::{Membership, ReadPosition, StreamRead, close_answers, open_answer, wait_or_reply};
use super::read_limits::ReadBudget;
use crate::context::Context;
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_values::primitives::key_hash::Key;
use simurgh_values::stream::id::StreamId;
use simurgh_values::stream::{ConsumerGroup, ConsumerId, PendingEntry};
use simurgh_values::stream::{Entries, Stream, StreamEntry};

/// A read that waits to claim entries looks for new deliveries to other consumers at most this often.
const CLAIM_POLL_MS_MIN: i64 = 100;

/// NOGROUP, as XREADGROUP tells it.
pub(super) fn no_key_or_group(key: &[u8], group: &[u8]) -> CommandError {
    no_group(["NOGROUP No such key '", "' or consumer group '", "' in XREADGROUP with GROUP option"], [key, group])
}

/// `XREADGROUP GROUP group consumer [COUNT count] [MAXCOUNT count] [MAXSIZE bytes] [BLOCK milliseconds] [CLAIM min-idle-time]
/// [NOACK] STREAMS key [key ...] id [id ...]`.
pub fn xreadgroup(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let reading = StreamRead::of_xreadgroup(cx, args)?;
    if !serve(cx, &reading)? {
        let retry_in_ms = time_to_next_claim(cx, &reading)?;
        wait_or_reply(cx, &reading, retry_in_ms);
    }
    Ok(())
}

/// The milliseconds after which a waiting read with `CLAIM` runs again. No change of a key marks that moment.
fn time_to_next_claim(cx: &mut Context<'_>, reading: &StreamRead<'_>) -> Result<Option<i64>, CommandError> {
    let Some(Membership { group, min_idle: Some(min_idle), .. }) = reading.membership.filter(|_| reading.waits) else {
        return Ok(None);
    };
    // An entry that is delivered from now on is idle enough no sooner than this.
    let (mut soonest, now_ms) = (min_idle.max(CLAIM_POLL_MS_MIN), cx.now_ms);
    for source in &reading.sources {
        let key = cx.key(source.key);
        let Some(mut stream) = cx.edit::<Stream>(&key)? else { continue };
        let Stream { entries, groups, .. } = &mut *stream;
        let first = groups.edit(group, |group| group.claim_order().find(|(id, _)| entries.get(*id).is_some()));
        if let Some((_, pending)) = first.flatten() {
            soonest = soonest.min(min_idle.saturating_sub(now_ms.saturating_sub(pending.delivered_ms)));
        }
    }
    Ok(Some(soonest.max(1)))
}

/// Answers a reading of a group if there is anything to answer it with. Whether there was. The consumer has come to be either way.
pub fn serve(cx: &mut Context<'_>, reading: &StreamRead<'_>) -> Result<bool, CommandError> {
    let Some(membership) = &reading.membership else { return super::read::serve(cx, reading) };
    // The outcome is recorded instead of the request, and a read that delivers nothing is no change.
    cx.effects.suppress();
    let mark = cx.reply.len();
    let (mut answered, mut budget) = (0, ReadBudget::new(reading.limits, cx.reply));
    for source in &reading.sources {
        if !budget.begin_stream(cx.reply) {
            break;
        }
        let key = cx.key(source.key);
        let done = serve_source(cx, &key, source.from, &mut budget, membership)?;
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
    /// Whether `CLAIM` took an entry.
    has_claimed: bool,
    last_id: StreamId,
}

fn serve_source(
    cx: &mut Context<'_>,
    key: &Key<'_>,
    from: ReadPosition,
    budget: &mut ReadBudget,
    membership: &Membership<'_>,
) -> Result<GroupReadResult, CommandError> {
    let now_ms = cx.now_ms;
    let done = edit_replying(cx, key, |stream, reply| {
        let Stream { entries, groups, .. } = stream;
        groups.edit(membership.group, |group| {
            let member = see_consumer(group, membership.consumer, now_ms);
            let mut delivery = ConsumerDelivery {
                entries,
                group,
                consumer: member.id,
                budget,
                now_ms,
                claims: ClaimRecords::default(),
                has_claimed: false,
            };
            let before = position_of(delivery.group);
            let is_answered = delivery.serve(key.bytes, from, membership, reply);
            let (claims, has_claimed) = (delivery.claims, delivery.has_claimed);
            let after = position_of(group);
            GroupReadResult {
                is_answered,
                member,
                claims,
                has_claimed,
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
    if done.moved_to.is_some() || done.has_claimed {
        cx.changed_unwatched(key);
    }
}

/// A delivery from one stream to one consumer.
struct ConsumerDelivery<'a> {
    entries: &'a Entries,
    group: &'a mut ConsumerGroup,
    consumer: ConsumerId,
    budget: &'a mut ReadBudget,
    now_ms: i64,
    claims: ClaimRecords,
    has_claimed: bool,
}

impl ConsumerDelivery<'_> {
    /// Replies with the entries. A read of pending entries replies even if there are none.
    fn serve(&mut self, key: &[u8], from: ReadPosition, membership: &Membership<'_>, reply: &mut Reply) -> bool {
        let history = match from {
            // The greatest id stands for `>`, as in Redis.
            ReadPosition::After(id) => id.next(),
            ReadPosition::New | ReadPosition::Last => None,
        };
        let has_new = !self.entries.is_empty() && self.entries.greatest_id() > self.group.last_id;
        let min_idle = membership.min_idle.filter(|_| history.is_none());
        let idle = min_idle.map(|min_idle| self.idle_entries(min_idle)).unwrap_or_default();
        if history.is_none() && !has_new && idle.is_empty() {
            return false;
        }
        open_answer(reply, key);
        let mark = reply.open_array();
        match history {
            Some(first) => self.give_again(first, reply),
            None => {
                self.claim(idle, reply);
                self.give(membership, reply);
            }
        }
        reply.close_array(mark, self.budget.given_of_stream());
        true
    }

    /// The pending entries that `CLAIM` takes. Deleted ones stay pending, as in Redis.
    fn idle_entries(&mut self, min_idle: i64) -> Vec<(StreamId, PendingEntry)> {
        let (entries, now_ms) = (self.entries, self.now_ms);
        let is_idle = |pending: &PendingEntry| min_idle == 0 || now_ms.saturating_sub(pending.delivered_ms) >= min_idle;
        let idle = self.group.claim_order().take_while(|(_, pending)| is_idle(pending));
        idle.filter(|(id, _)| entries.get(*id).is_some()).take(self.budget.entries_that_may_fit()).collect()
    }

    /// Takes over idle entries. They stay pending even with `NOACK`.
    fn claim(&mut self, idle: Vec<(StreamId, PendingEntry)>, reply: &mut Reply) {
        for (id, pending) in idle {
            let Some(entry) = self.entries.get(id).filter(|_| self.budget.take(reply)) else { break };
            write_with_history(reply, &entry, self.now_ms.saturating_sub(pending.delivered_ms), pending.deliveries);
            self.hold(id, pending.one_more_delivery());
            self.group.consumer_mut(self.consumer).active_ms = Some(self.now_ms);
            self.has_claimed = true;
        }
    }

    /// Gives entries that the group was not given yet.
    fn give(&mut self, membership: &Membership<'_>, reply: &mut Reply) {
        let Some(first) = self.group.last_id.next() else { return };
        for entry in self.entries.range(first, StreamId::MAX) {
            if !self.budget.take(reply) {
                break;
            }
            self.entries.advance(self.group, entry.id);
            match membership.min_idle {
                Some(_) => write_with_history(reply, &entry, 0, 0),
                None => write_entry(reply, &entry),
            }
            if !membership.is_unacknowledged {
                self.hold(entry.id, 1);
                self.group.consumer_mut(self.consumer).active_ms = Some(self.now_ms);
            }
        }
    }

    /// Gives entries again that the consumer holds; those that are deleted are told by their ids.
    fn give_again(&mut self, first: StreamId, reply: &mut Reply) {
        let held = self.group.held_in(self.consumer, first..=StreamId::MAX).take(self.budget.entries_that_may_fit());
        for (id, pending) in held.collect::<Vec<_>>() {
            if !self.budget.take(reply) {
                break;
            }
            if let Some(entry) = self.entries.get(id) {
                write_entry(reply, &entry);
                self.hold(id, pending.one_more_delivery());
            } else {
                reply.array(2);
                id.write_to(reply);
                reply.null_array();
            }
        }
    }

    /// The consumer holds the entry, given to it now.
    fn hold(&mut self, id: StreamId, deliveries: u64) {
        let pending = PendingEntry { consumer: Some(self.consumer), delivered_ms: self.now_ms, deliveries };
        self.group.assign(id, pending);
        self.claims.note(self.group, id, pending);
    }
}

/// Writes an entry as a read with `CLAIM` does: followed by its idle time and its earlier deliveries.
fn write_with_history(reply: &mut Reply, entry: &StreamEntry<'_>, idle_ms: i64, deliveries: u64) {
    reply.array(4);
    write_entry_parts(reply, entry);
    reply.integer(idle_ms.max(0));
    reply.integer(i64::try_from(deliveries).unwrap_or(i64::MAX));
}
