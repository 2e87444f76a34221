//! The commands that change numbers, strings and booleans.

use super::access::{Context, PathArgument, at_most, with_code, wrong_value};
use super::answers::{Update, answer_each, is_resp3};
use super::get::write_resp;
use crate::number::{Arithmetic, Number};
use crate::text::{self, TextWriter};
use crate::value::{Change, Node, Value};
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
    let path = PathArgument::after_key(args, 4, name)?;
    let operand = text::parse(args.at(3)).map_err(with_code)?;
    let results = Update { key: args.at(1), path: &path, event: name }.run(cx, |value| {
        let Some(number) = value.number() else { return Ok((None, None)) };
        let result = operator.apply(number, operand.value().number().ok_or(CommandError::Text("bad input number"))?)?;
        Ok((Some(Change::Replace(Node::of(Value::Number(result)))), Some(result)))
    })?;
    answer_numbers(cx.reply(), &path, results)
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
    let path = PathArgument::parse(args.get(2).filter(|_| args.len() == 4))?;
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
    let path = PathArgument::after_key(args, 3, "json.toggle")?;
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
