//! XAUTOCLAIM: transfers idle pending entries to a consumer. Commands:
//! <https://redis.io/docs/latest/commands/xautoclaim/>.

use super::claim::position_of;
use super::claim::see_consumer;
use super::claim::{
    ClaimRecords, FoundConsumer, Position, no_key_or_group, read_min_idle, report_new_consumer, write_claimed,
};
use super::edit_replying;
use crate::context::Context;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_values::stream::id::StreamId;
use simurgh_values::stream::{ConsumerGroup, PendingEntry};
use simurgh_values::stream::{Entries, Stream};

/// How many entries are looked at for each that may be claimed.
const LOOKS: u64 = 10;
/// The greatest `COUNT`.
const COUNT_MAX: i64 = i64::MAX / 16;

/// XAUTOCLAIM's arguments.
pub(crate) struct XautoclaimOptions {
    pub min_idle: i64,
    pub start: StreamId,
    pub count: u64,
    only_ids: bool,
}

impl XautoclaimOptions {
    /// The most pending entries that it looks at.
    pub fn looks(&self) -> u64 {
        self.count.saturating_mul(LOOKS)
    }

    pub fn read(args: &Args<'_>) -> Result<Self, CommandError> {
        let min_idle = read_min_idle(args.at(4), "ERR Invalid min-idle-time argument for XAUTOCLAIM")?;
        let start = StreamId::parse_start(args.at(5))?;
        let (mut options, mut at) = (Self { min_idle, start, count: 100, only_ids: false }, 6);
        while at < args.len() {
            if let Some(count) = args.get(at + 1).filter(|_| args.is(at, "COUNT")) {
                let count = parse_i64(count).filter(|count| (1..=COUNT_MAX).contains(count));
                let count = count.ok_or(CommandError::Text("ERR COUNT must be > 0"))?;
                options.count = count.unsigned_abs();
                at += 2;
            } else if args.is(at, "JUSTID") {
                options.only_ids = true;
                at += 1;
            } else {
                return Err(CommandError::Syntax);
            }
        }
        Ok(options)
    }
}

/// The outcome of XAUTOCLAIM.
struct XautoclaimResult {
    member: FoundConsumer,
    claims: ClaimRecords,
    position: Position,
}

/// `XAUTOCLAIM key group consumer min-idle-time start [COUNT count] [JUSTID]`: the next cursor, the claimed entries and
/// the deleted ids.
pub fn xautoclaim(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let options = XautoclaimOptions::read(args)?;
    let (key, group, name, now_ms) = (cx.first_key(args), args.at(2), args.at(3), cx.now_ms);
    let done = edit_replying(cx, &key, |stream, reply| {
        let Stream { entries, groups, .. } = stream;
        groups.edit(group, |group| claim(entries, group, name, &options, now_ms, reply))
    })?;
    let done = done.flatten().ok_or_else(|| no_key_or_group(key.bytes, group))?;
    if done.member.is_new {
        report_new_consumer(cx, &key, group, name, !done.claims.make(done.member.id));
    }
    done.claims.log(cx, &key, group, done.position.last_id);
    if !done.claims.is_empty() {
        cx.changed_unwatched(&key);
    }
    Ok(())
}

fn claim(
    entries: &Entries,
    group: &mut ConsumerGroup,
    name: &[u8],
    options: &XautoclaimOptions,
    now_ms: i64,
    reply: &mut Reply,
) -> XautoclaimResult {
    let (member, mut claims) = (see_consumer(group, name, now_ms), ClaimRecords::default());
    let (mut looks, mut left) = (options.looks(), options.count);
    let (mut claimed, mut gone, mut next) = (Vec::new(), Vec::new(), Some(options.start));
    while let Some(from) = next {
        let Some((id, before)) = group.pending_in(from..=StreamId::MAX).next() else {
            next = None;
            break;
        };
        next = Some(id);
        if looks == 0 || left == 0 {
            break;
        }
        looks -= 1;
        next = id.next();
        if entries.get(id).is_none() {
            claims.note(group, id, before);
            group.forget(id);
            gone.push(id);
            left -= 1;
        } else if before.is_idle_for(options.min_idle, now_ms) {
            let deliveries = if options.only_ids { before.deliveries } else { before.one_more_delivery() };
            let after = PendingEntry { consumer: Some(member.id), delivered_ms: now_ms, deliveries };
            group.assign(id, after);
            group.consumer_mut(member.id).active_ms = Some(now_ms);
            claims.note(group, id, after);
            claimed.push(id);
            left -= 1;
        }
    }
    reply.array(3);
    next.unwrap_or_default().write_to(reply);
    reply.array(claimed.len());
    for id in claimed {
        let entry = if options.only_ids { None } else { entries.get(id) };
        write_claimed(reply, id, entry);
    }
    reply.array(gone.len());
    gone.iter().for_each(|id| id.write_to(reply));
    XautoclaimResult { member, claims, position: position_of(group) }
}
