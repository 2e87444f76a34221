//! XACK, XACKDEL: acknowledge pending entries. Commands: <https://redis.io/docs/latest/commands/xack/>.

use super::delete::delete_entries;
use super::delete::{DeleteOutcome, Selection, read_ids};
use crate::context::Context;
use simurgh_keyspace::notify::Class;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::stream::Stream;

/// `XACK key group id [id ...]`.
pub fn xack(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let stream = cx.edit::<Stream>(&key)?;
    let Some(mut stream) = stream.filter(|stream| stream.groups.get(args.at(2)).is_some()) else {
        cx.reply.integer(0);
        return Ok(());
    };
    let ids = read_ids(args, 3)?;
    let acknowledged = stream.groups.edit(args.at(2), |group| ids.iter().filter(|id| group.forget(**id)).count());
    drop(stream);
    let acknowledged = acknowledged.unwrap_or(0);
    if acknowledged > 0 {
        cx.changed_unwatched(&key);
    }
    cx.reply.count(acknowledged);
    Ok(())
}

/// `XACKDEL key group [KEEPREF|DELREF|ACKED] IDS numids id [id ...]`.
pub fn xackdel(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let has_group = cx.edit::<Stream>(&key)?.is_some_and(|stream| stream.groups.get(args.at(2)).is_some());
    let selection = Selection::read(args, 3)?;
    if !has_group {
        selection.reply_none(cx);
        return Ok(());
    }
    let mut ids = selection.ids(args)?;
    let Some(mut stream) = cx.edit::<Stream>(&key)? else { return Ok(()) };
    let were_pending = stream.groups.edit(args.at(2), |group| ids.iter().map(|id| group.forget(*id)).collect());
    let were_pending: Vec<bool> = were_pending.unwrap_or_default();
    let mut flags = were_pending.iter();
    ids.retain(|_| flags.next() == Some(&true));
    let outcomes = delete_entries(&mut stream, &ids, selection.references);
    drop(stream);
    if outcomes.contains(&DeleteOutcome::Deleted) {
        cx.notify(Class::STREAM, "xdel", &key);
        cx.changed_unawaited(&key);
    } else if !outcomes.is_empty() {
        cx.changed_unwatched(&key);
    }
    cx.reply.array(were_pending.len());
    let mut outcomes = outcomes.into_iter();
    for was_pending in were_pending {
        let outcome = match if was_pending { outcomes.next() } else { None } {
            None => DeleteOutcome::Absent,
            Some(DeleteOutcome::Spared) => DeleteOutcome::Spared,
            // An acknowledged entry counts as deleted even if it was already gone.
            Some(DeleteOutcome::Deleted | DeleteOutcome::Absent) => DeleteOutcome::Deleted,
        };
        cx.reply.integer(outcome.code());
    }
    Ok(())
}
