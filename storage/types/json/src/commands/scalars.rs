//! The commands that change numbers, strings and booleans.

use super::access::{Context, NO_KEY, PathArgument, at_most, edit, with_code, wrong_value};
use super::answers::{Update, answer_each, is_resp3};
use super::get::write_resp;
use crate::editor::Editor;
use crate::error::JsonError;
use crate::number::{Arithmetic, Number};
use crate::precision::Precision;
use crate::text::{self, TextWriter};
use crate::value::{Change, Node, Value};
use simurgh_extension::Author;
use simurgh_protocol::{Args, CommandError, Reply};

/// `JSON.NUMINCRBY key path number`: adds to each number, and answers the results.
pub fn numincrby(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    calculate(cx, args, Arithmetic::Add, "json.numincrby")
}

/// `JSON.NUMMULTBY key path number`: multiplies each number, and answers the results.
pub fn nummultby(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    calculate(cx, args, Arithmetic::Multiply, "json.nummultby")
}

/// `JSON.NUMPOWBY key path number`: raises each number to a power, and answers the results.
pub fn numpowby(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    calculate(cx, args, Arithmetic::Power, "json.numpowby")
}

fn calculate(
    cx: &mut Context<'_>,
    args: &Args<'_>,
    operator: Arithmetic,
    name: &'static str,
) -> Result<(), CommandError> {
    let path = PathArgument::after_key(cx.author(), args, 4, name)?;
    let operand = text::parse_as(path.path.author, args.at(3)).map_err(with_code)?;
    let results = edit(cx, args.at(1), name, |editor| {
        let locations = editor.locate(&path.path)?;
        editor.each(&locations, |editor, location| {
            let Some(number) = editor.root().at(location).number() else { return Ok(None) };
            let operand = operand.value().number().ok_or(CommandError::Text("bad input number"))?;
            let result = result_at(editor, location, path.path.author, operator, [number, operand])?;
            if path.path.author.may_be_redis_8() {
                check_unrounded(editor, location, number, result)?;
            }
            editor.apply(location, &Change::Replace(Node::of(Value::Number(result))))?;
            Ok(Some(result))
        })
    });
    answer_numbers(cx.reply(), &path, results?.ok_or(NO_KEY)?)
}

/// At the ends of the ranges, Redis 8 has other rules for an array that holds only integers or only floats.
fn result_at(
    editor: &mut Editor<'_>,
    location: &[usize],
    author: Author,
    operator: Arithmetic,
    [number, operand]: [Number; 2],
) -> Result<Number, JsonError> {
    let are_integers = !number.is_float() && !operand.is_float();
    let is_in_range = operator.apply(number, operand).is_ok_and(|result| result.is_float() != are_integers);
    if is_in_range
        || !matches!(author, Author::Simurgh | Author::EarlyRedis8 | Author::Redis8)
        || !is_among_its_kind(editor, location, number)?
    {
        return operator.apply_as(author, number, operand);
    }
    match are_integers.then(|| operator.widening(number, operand)).flatten() {
        Some(result) => Ok(result),
        // A release without these rules has run the command, and it must not fail now.
        None if author.is_foreign() || editor.is_repeating() => operator.apply_as(author, number, operand),
        None if operand.is_float() && !number.is_float() => Err(JsonError::NotFinite),
        None => Err(JsonError::IntegerOverflow),
    }
}

/// Redis 8 rounds a result to the precision of its array. That depends on the release and on the array's past, so the result must
/// suit every precision that the array may have.
fn check_unrounded(editor: &mut Editor<'_>, location: &[usize], old: Number, new: Number) -> Result<(), JsonError> {
    let Some((_, parent)) = location.split_last() else { return Ok(()) };
    for precision in Precision::NARROW {
        let fits = |number: Number| number.is_float() && precision.holds(number.to_f64());
        if !fits(old) || fits(new) {
            continue;
        }
        let Some(array) = editor.root().at(parent).array() else { return Ok(()) };
        let wider = array.values().position(|value| !value.number().is_some_and(fits));
        editor.spend(wider.ok_or(JsonError::UncertainResult)?)?;
    }
    Ok(())
}

fn is_among_its_kind(editor: &mut Editor<'_>, location: &[usize], number: Number) -> Result<bool, JsonError> {
    let Some(array) = location.split_last().and_then(|(_, parent)| editor.root().at(parent).array()) else {
        return Ok(false);
    };
    let is_uniform = array.values().all(|value| value.number().map(Number::is_float) == Some(number.is_float()));
    let steps = array.len() / 4;
    editor.spend(steps).map(|()| is_uniform)
}

/// RESP3 has an array for either dialect, and RESP2 has JSON text.
fn answer_numbers(
    reply: &mut Reply,
    path: &PathArgument<'_>,
    results: Vec<Option<Number>>,
) -> Result<(), CommandError> {
    let values = results.into_iter().map(|result| result.map(Value::Number));
    if is_resp3(reply) {
        answer_each(reply, values, write_resp);
        return Ok(());
    }
    let mut writer = TextWriter::compact();
    if path.path.is_legacy() {
        writer.value(values.flatten().next_back().ok_or_else(|| path.missing(" or does not contains a number"))?);
    } else {
        writer.array(values.map(|value| value.unwrap_or(Value::Null)));
    }
    reply.bulk(&writer.text);
    Ok(())
}

/// `JSON.STRAPPEND key [path] string`: extends each string, and answers the new lengths in bytes.
pub fn strappend(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    at_most(args, 4, "json.strappend")?;
    let path = PathArgument::parse(cx.author(), args, args.get(2).filter(|_| args.len() == 4))?;
    let operand = text::parse(args.at(args.len() - 1)).map_err(with_code)?;
    let not_a_string = || wrong_value("string", &String::from_utf8_lossy(&operand.value().to_text()));
    let update = Update { key: args.at(1), path: &path, event: "json.strappend" };
    let lengths = update.run(cx, |value| {
        let Some(string) = value.string() else { return Ok((None, None)) };
        let more = operand.value().string().ok_or_else(not_a_string)?;
        Ok((Some(Change::Append(more)), Some(string.len() + more.len())))
    })?;
    update.answer(cx.reply(), lengths, || path.missing(" or not a string"), Reply::count)
}

/// `JSON.TOGGLE key path`: negates each boolean, and answers the results. A legacy path gets a word, and a JSONPath numbers.
pub fn toggle(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let path = PathArgument::after_key(cx.author(), args, 3, "json.toggle")?;
    let update = Update { key: args.at(1), path: &path, event: "json.toggle" };
    let flags = update.run(cx, |value| {
        let Value::Boolean(flag) = value else { return Ok((None, None)) };
        Ok((Some(Change::Replace(Node::of(Value::Boolean(!flag)))), Some(!flag)))
    })?;
    let write = |reply: &mut Reply, flag: bool| {
        if path.path.is_legacy() { reply.bulk(&Value::Boolean(flag).to_text()) } else { reply.integer(flag.into()) }
    };
    update.answer(cx.reply(), flags, || path.missing(" or not a bool"), write)
}
