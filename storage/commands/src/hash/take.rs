//! HGETEX and HGETDEL: return fields, then change their expiry or delete them.

use super::expire::FieldExpiryChange;
use super::expired::forget_expired;
use super::field_clock;
use super::field_list::{FieldList, FieldTimeForm};
use super::read::reply_value;
use crate::context::Context;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::hash::{Hash, HashRow};
use simurgh_values::primitives::key_hash::Key;

/// `HGETDEL key FIELDS numfields field ...`: the values, whose fields are gone afterwards; null where there is none.
pub fn hgetdel(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    cx.edit::<Hash>(&key)?;
    let fields = FieldList::at(args, 2)?;
    forget_expired(cx, &key, fields.iter());
    let gone = answer_and_change(cx, &key, &fields, FieldExpiryChange::Delete);
    if !gone.is_empty() {
        cx.changed(&key);
        // Redis records every named field, and its event names the removed ones.
        cx.log_instead(&[&b"HDEL"[..], key.bytes].into_iter().chain(fields.iter()).collect::<Vec<_>>());
        cx.notify_fields("hdel", &key, gone);
        cx.notify_if_gone(&key);
    }
    Ok(())
}

/// `HGETEX key [EX seconds | PX milliseconds | EXAT seconds | PXAT milliseconds | PERSIST] FIELDS numfields field ...`: the values, null
/// where there is none.
pub fn hgetex(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    cx.edit::<Hash>(&key)?;
    let (change, index) = if let Some(form) = FieldTimeForm::read(args, 2) {
        let at = form.instant(args.at(3), cx, "hgetex")?;
        (Some(FieldExpiryChange::to(cx, Some(at))), 4)
    } else if args.is(2, "PERSIST") {
        (Some(FieldExpiryChange::Persist), 3)
    } else {
        (None, 2)
    };
    if index + 1 >= args.len() {
        return Err(CommandError::WrongArity("hgetex"));
    }
    let fields = FieldList::at(args, index)?;
    if let (Some(_), Some(mut hash)) = (change, cx.edit::<Hash>(&key)?) {
        hash.make_expiring();
    }
    forget_expired(cx, &key, fields.iter());
    let Some(change) = change else { return answer(cx, &key, &fields) };
    let touched = answer_and_change(cx, &key, &fields, change);
    change.tell(cx, &key, &touched);
    Ok(())
}

/// Answers the value of each field, and makes the change to each in turn (so that a field named twice may be gone the second time).
/// Returns the changed fields.
fn answer_and_change<'f>(
    cx: &mut Context<'_>,
    key: &Key<'_>,
    fields: &FieldList<'f>,
    change: FieldExpiryChange,
) -> Vec<&'f [u8]> {
    let mut reply = std::mem::take(cx.reply);
    let mut touched = Vec::new();
    reply.array(fields.len());
    let mut answer_one = |field, row: Option<HashRow<'_>>| {
        reply_value(&mut reply, row);
        let is_changed = row.is_some_and(|row| change != FieldExpiryChange::Persist || row.expires_at.is_some());
        touched.extend(is_changed.then_some(field));
        is_changed
    };
    // The type was checked above.
    match cx.edit::<Hash>(key).ok().flatten() {
        Some(mut hash) => change.make(&mut hash, fields.iter(), answer_one),
        None => fields.iter().for_each(|field| _ = answer_one(field, None)),
    }
    *cx.reply = reply;
    touched
}

fn answer(cx: &mut Context<'_>, key: &Key<'_>, fields: &FieldList<'_>) -> Result<(), CommandError> {
    let now_ms = field_clock(cx);
    let (hash, reply) = cx.look::<Hash>(key)?;
    reply.array(fields.len());
    let mut get = hash.as_deref().map(|hash| hash.getter(fields.len(), now_ms));
    for field in fields.iter() {
        reply_value(reply, get.as_mut().and_then(|get| get(field)));
    }
    Ok(())
}
