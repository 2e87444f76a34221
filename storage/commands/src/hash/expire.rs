//! HEXPIRE, HPEXPIRE, HEXPIREAT, HPEXPIREAT and HPERSIST.
//!
//! The outcome is recorded: `HPEXPIREAT key ms [condition] FIELDS n field ...` with the fields whose expiry was set, or
//! `HDEL` with those that are gone because the time has passed.

use super::expired::forget_expired;
use super::field_list::{FieldList, FieldTimeForm, record};
use super::repeated::RepeatedLayout;
use crate::context::Context;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::hash::{Hash, HashRow};
use simurgh_values::primitives::key_hash::Key;

/// The reply for a missing field.
pub(super) const NO_FIELD: i64 = -2;
/// The field has no expiry.
pub(super) const NO_EXPIRY: i64 = -1;
/// The condition does not hold.
const UNMET: i64 = 0;
/// The expiry was set or removed.
const DONE: i64 = 1;
/// The time has passed, and the field is gone.
const DELETED: i64 = 2;

/// `HEXPIRE key seconds [NX | XX | GT | LT] FIELDS numfields field ...`: what became of each field.
pub fn hexpire(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    expire(cx, args, FieldTimeForm::Seconds, "hexpire")
}

/// `HPEXPIRE key milliseconds [NX | XX | GT | LT] FIELDS numfields field ...`.
pub fn hpexpire(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    expire(cx, args, FieldTimeForm::Milliseconds, "hpexpire")
}

/// `HEXPIREAT key unix-time-seconds [NX | XX | GT | LT] FIELDS numfields field ...`.
pub fn hexpireat(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    expire(cx, args, FieldTimeForm::AtSeconds, "hexpireat")
}

/// `HPEXPIREAT key unix-time-milliseconds [NX | XX | GT | LT] FIELDS numfields field ...`.
pub fn hpexpireat(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    expire(cx, args, FieldTimeForm::AtMilliseconds, "hpexpireat")
}

/// When a new expiry is taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FieldExpiryCondition {
    Absent,
    Present,
    Later,
    Sooner,
}

impl FieldExpiryCondition {
    fn read(args: &Args<'_>, index: usize) -> Option<Self> {
        let words = [("NX", Self::Absent), ("XX", Self::Present), ("GT", Self::Later), ("LT", Self::Sooner)];
        words.into_iter().find(|(word, _)| args.is(index, word)).map(|(_, condition)| condition)
    }

    /// Whether an expiry at `new` may replace the present one. No expiry counts as one that never comes.
    fn holds(self, present: Option<i64>, new: i64) -> bool {
        match self {
            Self::Absent => present.is_none(),
            Self::Present => present.is_some(),
            Self::Later => present.is_some_and(|at| new > at),
            Self::Sooner => present.is_none_or(|at| new < at),
        }
    }
}

fn expire(
    cx: &mut Context<'_>,
    args: &Args<'_>,
    form: FieldTimeForm,
    command: &'static str,
) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let is_there = cx.edit::<Hash>(&key)?.is_some();
    let at = form.instant(args.at(2), cx, command)?;
    let (conditions, fields) = if cx.is_repeating() { read_repeated(args)? } else { read_request(args)? };
    let condition_word = FieldExpiryCondition::read(args, 3).map(|_| args.at(3));
    if !is_there {
        reply_each(cx, std::iter::repeat_n(NO_FIELD, fields.len()));
        return Ok(());
    }
    forget_expired(cx, &key, fields.iter());
    let (mut touched, mut answers) = (Vec::new(), Vec::with_capacity(fields.len()));
    let change = FieldExpiryChange::to(cx, Some(at));
    if let Some(mut hash) = cx.edit::<Hash>(&key)? {
        let done = if change == FieldExpiryChange::Delete { DELETED } else { DONE };
        let judge = |field, row: Option<HashRow<'_>>| {
            let is_met = |row: HashRow<'_>| conditions.iter().all(|condition| condition.holds(row.expires_at, at));
            let answer = row.map_or(NO_FIELD, |row| if is_met(row) { done } else { UNMET });
            answers.push(answer);
            touched.extend((answer == done).then_some(field));
            answer == done
        };
        hash.make_expiring();
        change.make(&mut hash, fields.iter(), judge);
    } else {
        answers.resize(fields.len(), NO_FIELD);
    }
    reply_each(cx, answers.into_iter());
    change.tell_with(cx, &key, condition_word, &touched);
    Ok(())
}

fn read_request<'a>(args: &Args<'a>) -> Result<(Vec<FieldExpiryCondition>, FieldList<'a>), CommandError> {
    let conditions = Vec::from_iter(FieldExpiryCondition::read(args, 3));
    let fields = FieldList::read(args, 3 + conditions.len(), "ERR Parameter `numFields` should be greater than 0")?;
    Ok((conditions, fields))
}

fn read_repeated<'a>(args: &Args<'a>) -> Result<(Vec<FieldExpiryCondition>, FieldList<'a>), CommandError> {
    let layout = RepeatedLayout::read(args, 3, 1)?;
    let conditions: Option<_> = layout.options.iter().map(|&index| FieldExpiryCondition::read(args, index)).collect();
    Ok((conditions.ok_or(CommandError::Syntax)?, FieldList::within(args, layout.fields)))
}

fn reply_each(cx: &mut Context<'_>, answers: impl ExactSizeIterator<Item = i64>) {
    cx.reply.array(answers.len());
    answers.for_each(|answer| cx.reply.integer(answer));
}

/// A change to the expiry of fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FieldExpiryChange {
    /// Removes the expiry.
    Persist,
    /// Sets the expiry.
    Expire(i64),
    /// The new time has passed, so the fields are deleted.
    Delete,
}

impl FieldExpiryChange {
    /// The change to this expiry, by the time at which the command runs.
    pub fn to(cx: &Context<'_>, expires_at: Option<i64>) -> Self {
        match expires_at {
            None => Self::Persist,
            Some(at) if at <= cx.past() => Self::Delete,
            Some(at) => Self::Expire(at),
        }
    }

    /// Makes it to each field in turn for which `is_wanted` holds. That gets the field's row, and must refuse a field without one.
    pub fn make<'f>(
        self,
        hash: &mut Hash,
        fields: impl ExactSizeIterator<Item = &'f [u8]>,
        mut is_wanted: impl FnMut(&'f [u8], Option<HashRow<'_>>) -> bool,
    ) {
        match self {
            Self::Expire(at) => hash.set_expiries(fields, Some(at), is_wanted),
            Self::Persist => hash.set_expiries(fields, None, is_wanted),
            Self::Delete => {
                for field in fields {
                    if is_wanted(field, hash.find(field)) {
                        hash.remove(field);
                    }
                }
            }
        }
    }

    /// Records the change of `fields` and emits its event.
    pub fn tell(self, cx: &mut Context<'_>, key: &Key<'_>, fields: &[&[u8]]) {
        self.tell_with(cx, key, None, fields);
    }

    /// The same for fields that have met `condition`.
    fn tell_with(self, cx: &mut Context<'_>, key: &Key<'_>, condition: Option<&[u8]>, fields: &[&[u8]]) {
        if fields.is_empty() {
            return;
        }
        cx.changed(key);
        let (mut count, mut at_text) = (itoa::Buffer::new(), itoa::Buffer::new());
        let count = count.format(fields.len());
        match self {
            Self::Persist => {
                cx.log_instead(&record(&[b"HPERSIST", key.bytes], count, fields));
                cx.notify_fields("hpersist", key, fields.iter().copied());
            }
            Self::Expire(at) => {
                let at = at_text.format(at).as_bytes();
                let front = [b"HPEXPIREAT", key.bytes, at, condition.unwrap_or_default()];
                cx.log_instead(&record(&front[..3 + usize::from(condition.is_some())], count, fields));
                cx.notify_fields("hexpire", key, fields.iter().copied());
            }
            Self::Delete => {
                cx.log_instead(&[&[b"HDEL", key.bytes][..], fields].concat());
                cx.notify_fields("hdel", key, fields.iter().copied());
                cx.notify_if_gone(key);
            }
        }
    }
}

/// `HPERSIST key FIELDS numfields field ...`: for each field 1, -1 if it had no expiry, -2 if there is none.
pub fn hpersist(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    cx.edit::<Hash>(&key)?;
    let fields = FieldList::at(args, 2)?;
    forget_expired(cx, &key, fields.iter());
    let (mut touched, mut answers) = (Vec::new(), Vec::with_capacity(fields.len()));
    match cx.edit::<Hash>(&key)? {
        Some(mut hash) => FieldExpiryChange::Persist.make(&mut hash, fields.iter(), |field, row| {
            let answer = row.map_or(NO_FIELD, |row| if row.expires_at.is_some() { DONE } else { NO_EXPIRY });
            answers.push(answer);
            touched.extend((answer == DONE).then_some(field));
            answer == DONE
        }),
        None => answers.resize(fields.len(), NO_FIELD),
    }
    reply_each(cx, answers.into_iter());
    FieldExpiryChange::Persist.tell(cx, &key, &touched);
    Ok(())
}
