//! XNACK: gives pending entries back to their group, for any consumer to claim at once. Commands:
//! <https://redis.io/docs/latest/commands/xnack/>.

use super::claim::no_key_or_group;
use crate::context::Context;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::stream::{PendingEntry, Stream, StreamId};
use std::ops::Range;

/// What a release does to an entry's count of deliveries.
#[derive(Clone, Copy, Debug)]
enum Deliveries {
    /// `SILENT`: the last delivery does not count.
    OneLess,
    /// `FAIL`.
    Same,
    /// `FATAL` and `RETRYCOUNT`.
    Exactly(u64),
}

/// XNACK's arguments behind the group.
struct XnackOptions {
    deliveries: Deliveries,
    /// `FORCE`: entries that are not pending become so.
    is_forced: bool,
    ids: Vec<StreamId>,
}

impl XnackOptions {
    fn read(args: &Args<'_>) -> Result<Self, CommandError> {
        let modes = [
            ("SILENT", Deliveries::OneLess),
            ("FAIL", Deliveries::Same),
            ("FATAL", Deliveries::Exactly(PendingEntry::DELIVERIES_MAX)),
        ];
        let mode = modes.into_iter().find(|(name, _)| args.is(3, name));
        let (_, mut deliveries) = mode.ok_or(CommandError::Text("ERR mode must be SILENT, FAIL, or FATAL"))?;
        let (mut ids, mut is_forced, mut at) = (None, false, 4);
        while at < args.len() {
            let has_more = at + 1 < args.len();
            if has_more && args.is(at, "IDS") {
                at = ids.insert(read_id_places(args, at + 1)?).end;
            } else if has_more && args.is(at, "RETRYCOUNT") {
                let count = parse_i64(args.at(at + 1)).ok_or(CommandError::NotAnInteger)?;
                let negative = CommandError::Text("ERR Invalid RETRYCOUNT value, must be >= 0");
                deliveries = Deliveries::Exactly(u64::try_from(count).map_err(|_| negative)?);
                at += 2;
            } else if args.is(at, "FORCE") {
                is_forced = true;
                at += 1;
            } else {
                return Err(CommandError::repeats("ERR Unrecognized XNACK option '", args.at(at), "'"));
            }
        }
        let ids = ids.ok_or(CommandError::Text("ERR syntax error, expected IDS keyword"))?;
        let ids = ids.map(|at| StreamId::parse(args.at(at), 0)).collect::<Result<_, _>>()?;
        Ok(Self { deliveries, is_forced, ids })
    }
}

/// The arguments that are ids, from their number at `at`.
fn read_id_places(args: &Args<'_>, at: usize) -> Result<Range<usize>, CommandError> {
    let count = parse_i64(args.at(at)).and_then(|count| usize::try_from(count).ok()).filter(|count| *count > 0);
    let count = count.ok_or(CommandError::Text("ERR numids must be a positive integer"))?;
    if count > args.len() - at - 1 {
        return Err(CommandError::Text("ERR number of IDs doesn't match numids"));
    }
    Ok(at + 1..at + 1 + count)
}

/// `XNACK key group SILENT|FAIL|FATAL IDS numids id [id ...] [RETRYCOUNT count] [FORCE]`: how many entries were released.
pub fn xnack(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let (key, name) = (cx.first_key(args), args.at(2));
    let stream = cx.edit::<Stream>(&key)?.filter(|stream| stream.groups.get(name).is_some());
    let mut stream = stream.ok_or_else(|| no_key_or_group(key.bytes, name))?;
    let options = XnackOptions::read(args)?;
    let Stream { entries, groups, .. } = &mut *stream;
    let mut released = 0;
    groups.edit(name, |group| {
        for id in options.ids {
            let before = match group.pending().get(id) {
                Some(pending) => pending.deliveries,
                None if options.is_forced && entries.get(id).is_some() => 0,
                None => continue,
            };
            let deliveries = match options.deliveries {
                Deliveries::OneLess => before.saturating_sub(1),
                Deliveries::Same => before,
                Deliveries::Exactly(count) => count,
            };
            group.assign(id, PendingEntry { consumer: None, delivered_ms: 0, deliveries });
            released += 1;
        }
    });
    drop(stream);
    if released > 0 {
        cx.changed_unwatched(&key);
        cx.signal_ready(&key);
    }
    cx.reply.count(released);
    Ok(())
}
