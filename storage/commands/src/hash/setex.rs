//! HSETEX: fields that are set together with their expiry.

use super::expire::FieldExpiryChange;
use super::expired::forget_before_set;
use super::field_list::{FieldList, FieldTimeForm, record};
use super::limits_of;
use super::repeated::RepeatedLayout;
use crate::context::Context;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::entry::Expiry;
use simurgh_values::hash::Hash;
use simurgh_values::primitives::key_hash::Key;
use std::ops::Range;

/// Whether fields are set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum HsetexCondition {
    /// `FNX`: if none of them is there.
    NoneThere,
    /// `FXX`: if all of them are there.
    AllThere,
}

impl HsetexCondition {
    fn read(args: &Args<'_>, index: usize) -> Option<Self> {
        let words = [("FNX", Self::NoneThere), ("FXX", Self::AllThere)];
        words.into_iter().find(|(word, _)| args.is(index, word)).map(|(_, condition)| condition)
    }
}

/// The options of HSETEX, and the indexes of its fields and values.
struct HsetexOptions {
    condition: Option<HsetexCondition>,
    expiry: Option<Expiry>,
    pairs: Range<usize>,
}

impl HsetexOptions {
    fn read(args: &Args<'_>, cx: &Context<'_>) -> Result<Self, CommandError> {
        let (mut options, mut index) = (Self { condition: None, expiry: None, pairs: 0..0 }, 2);
        while index < args.len() {
            if args.is(index, "FIELDS") {
                options.pairs = first_field(args, index)?..args.len();
                return Ok(options);
            } else if let Some(condition) = HsetexCondition::read(args, index) {
                if options.condition.replace(condition).is_some() {
                    return Err(CommandError::Text("ERR Only one of FXX or FNX arguments can be specified"));
                }
                index += 1;
            } else {
                index += options.read_expiry(args, index, cx)?;
            }
        }
        Err(CommandError::WrongArity("hsetex"))
    }

    /// Of two expiries the last one counts. Valkey's NX and XX are about the key, and held where the command first ran.
    fn read_repeated(args: &Args<'_>, cx: &Context<'_>) -> Result<Self, CommandError> {
        let layout = RepeatedLayout::read(args, 2, 2)?;
        let mut options = Self { condition: None, expiry: None, pairs: layout.fields };
        for index in layout.options {
            if let Some(condition) = HsetexCondition::read(args, index) {
                options.condition = Some(condition);
            } else if !args.is(index, "NX") && !args.is(index, "XX") {
                options.expiry = None;
                options.read_expiry(args, index, cx)?;
            }
        }
        Ok(options)
    }

    /// Reads the option at `index`, which is about the expiry or none at all: how many arguments it takes.
    fn read_expiry(&mut self, args: &Args<'_>, index: usize, cx: &Context<'_>) -> Result<usize, CommandError> {
        let form = FieldTimeForm::read(args, index);
        if form.is_none() && !args.is(index, "KEEPTTL") {
            return Err(CommandError::repeats("ERR unknown argument: ", args.at(index), ""));
        }
        if self.expiry.is_some() {
            let text = "ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified";
            return Err(CommandError::Text(text));
        }
        let Some(form) = form else {
            self.expiry = Some(Expiry::Keep);
            return Ok(1);
        };
        let text = args.get(index + 1).ok_or(CommandError::WrongArity("hsetex"))?;
        self.expiry = Some(Expiry::At(form.instant(text, cx, "hsetex")?));
        Ok(2)
    }
}

/// Where the fields of `FIELDS numfields field value ...` at `index` begin; they are the rest of the command.
fn first_field(args: &Args<'_>, index: usize) -> Result<usize, CommandError> {
    let arity = CommandError::WrongArity("hsetex");
    let first = index + 2;
    if args.len() < first + 2 {
        return Err(arity);
    }
    let count = parse_i64(args.at(index + 1)).and_then(|count| i32::try_from(count).ok()).filter(|count| *count > 0);
    let count = count.ok_or(CommandError::Text("ERR invalid number of fields"))?;
    if usize::try_from(count) != Ok((args.len() - first) / 2) || !(args.len() - first).is_multiple_of(2) {
        return Err(arity);
    }
    Ok(first)
}

/// `HSETEX key [FNX | FXX] [EX seconds | PX milliseconds | EXAT seconds | PXAT milliseconds | KEEPTTL] FIELDS numfields field value ...`: 1 if
/// the fields were set, 0 if the condition does not hold.
pub fn hsetex(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let options =
        if cx.is_repeating() { HsetexOptions::read_repeated(args, cx)? } else { HsetexOptions::read(args, cx)? };
    let (key, pairs) = (cx.first_key(args), FieldList::within(args, options.pairs));
    cx.edit::<Hash>(&key)?;
    let has_forgotten = forget_before_set(cx, &key, pairs.iter().step_by(2));
    let is_met = holds(cx, &key, &pairs, options.condition)?;
    if is_met {
        set(cx, &key, &pairs, options.expiry.unwrap_or(Expiry::Clear))?;
    } else if has_forgotten {
        cx.notify_if_gone(&key);
    }
    cx.reply.integer(i64::from(is_met));
    Ok(())
}

fn holds(
    cx: &mut Context<'_>,
    key: &Key<'_>,
    pairs: &FieldList<'_>,
    condition: Option<HsetexCondition>,
) -> Result<bool, CommandError> {
    let Some(condition) = condition else { return Ok(true) };
    let hash = cx.edit::<Hash>(key)?;
    let mut is_there =
        pairs.iter().step_by(2).map(|field| hash.as_deref().is_some_and(|hash| hash.find(field).is_some()));
    Ok(match condition {
        HsetexCondition::NoneThere => !is_there.any(|is_there| is_there),
        HsetexCondition::AllThere => is_there.all(|is_there| is_there),
    })
}

/// Sets the fields; with an expiry that has passed they go again at once.
fn set(cx: &mut Context<'_>, key: &Key<'_>, pairs: &FieldList<'_>, expiry: Expiry) -> Result<(), CommandError> {
    let limits = limits_of(cx);
    let fields: Vec<&[u8]> = pairs.iter().step_by(2).collect();
    let is_over = matches!(expiry, Expiry::At(at) if at <= cx.past());
    let mut hash = cx.edit_or_create::<Hash>(key)?;
    hash.set_all(fields.iter().copied().zip(pairs.iter().skip(1).step_by(2)), expiry, &limits);
    if is_over {
        fields.iter().for_each(|field| _ = hash.remove(field));
    }
    drop(hash);
    cx.notify_fields("hset", key, fields.iter().copied());
    if is_over {
        FieldExpiryChange::Delete.tell(cx, key, &fields);
        return Ok(());
    }
    cx.changed(key);
    if let Expiry::At(at) = expiry {
        cx.notify_fields("hexpire", key, fields.iter().copied());
        let pairs: Vec<&[u8]> = pairs.iter().collect();
        let (mut at_text, mut count) = (itoa::Buffer::new(), itoa::Buffer::new());
        let front = [b"HSETEX", key.bytes, b"PXAT", at_text.format(at).as_bytes()];
        cx.log_instead(&record(&front, count.format(fields.len()), &pairs));
    }
    Ok(())
}
