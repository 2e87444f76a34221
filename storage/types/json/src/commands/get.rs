//! The commands that answer whole values.

use super::access::{Context, at_most, look, missing_path};
use super::answers::{check_reply_size, is_resp3, reply_bytes_max};
use super::format::Format;
use crate::document::Json;
use crate::error::JsonError;
use crate::number::Number;
use crate::path::{Projection, Term, Work};
use crate::text::{Layout, TextWriter};
use crate::value::{Kind, Value};
use simurgh_protocol::{Args, CommandError, Reply};
use std::collections::BTreeSet;

/// A path as the client wrote it, and parsed.
type NamedPath<'a> = (&'a [u8], Projection);

/// `JSON.GET key [INDENT text] [NEWLINE text] [SPACE text] [FORMAT format] [path ...]`: the matches as text.
/// Several paths give an object.
pub fn get(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let (layout, format, paths) = get_arguments(args, cx.reply())?;
    look(cx, args.at(1), |document, reply| {
        let Some(root) = document.map(Json::root) else {
            reply.null();
            return Ok(());
        };
        if format != Format::Text {
            return Ok(answer_in_format(root, &paths, format, layout, reply)?);
        }
        let text = match &paths[..] {
            [] => write(root, layout, reply, root.weight(), |writer| writer.value(root))?,
            [(text, path)] => text_of_one(root, path, layout, reply, &mut Work::for_request())?
                .ok_or_else(|| missing_path(text, ""))?,
            _ => text_of_several(root, &paths, layout, reply)?,
        };
        reply.bulk(&text);
        Ok(())
    })
}

fn get_arguments<'a>(args: &Args<'a>, reply: &Reply) -> Result<(Layout<'a>, Format, Vec<NamedPath<'a>>), CommandError> {
    let (mut layout, mut paths) = (Layout::default(), Vec::new());
    let mut format = Format::Text;
    let mut words = args.from(2);
    while let Some(word) = words.next() {
        let is = |option: &str| word.eq_ignore_ascii_case(option.as_bytes());
        let mut operand = || words.next().ok_or(CommandError::WrongArity("json.get"));
        match word {
            _ if is("INDENT") => layout.indent = operand()?,
            _ if is("NEWLINE") => layout.newline = operand()?,
            _ if is("SPACE") => layout.space = operand()?,
            // After a path, Redis lets the option pass in RESP2, and answers text.
            _ if is("FORMAT") && !paths.is_empty() && !is_resp3(reply) => _ = operand()?,
            _ if is("FORMAT") => format = Format::named(operand()?, "STRING", reply)?,
            // It asks that characters beyond ASCII stay as they are, which they always do.
            _ if is("NOESCAPE") => {}
            _ => paths.push((word, Projection::parse(word)?)),
        }
    }
    if paths.is_empty() && format != Format::Text {
        paths.push((b"$", Projection::parse(b"$")?));
    }
    Ok((layout, format, paths))
}

/// An array of matches for each path, in either dialect.
fn answer_in_format(
    root: Value<'_>,
    paths: &[NamedPath<'_>],
    format: Format,
    layout: Layout<'_>,
    reply: &mut Reply,
) -> Result<(), JsonError> {
    let mut work = Work::for_document(root);
    let matches = paths.iter().map(|(_, path)| path.terms(root, &mut work)).collect::<Result<Vec<_>, _>>()?;
    check_reply_size(root, matches.iter().flatten().map(Term::value))?;
    let end = reply.len() + reply_bytes_max(root);
    reply.array(matches.len());
    for terms in &matches {
        reply.array(terms.len());
        for term in terms {
            if reply.is_stopped() {
                return Ok(());
            }
            if reply.len() > end {
                return Err(JsonError::ReplyTooLarge);
            }
            format.answer(reply, term.value(), layout)?;
        }
    }
    Ok(())
}

/// The text stops where the reply would, so that it never takes much more memory than the client may have.
pub(super) fn write(
    root: Value<'_>,
    layout: Layout<'_>,
    reply: &mut Reply,
    weight: usize,
    content: impl FnOnce(&mut TextWriter<'_>),
) -> Result<Vec<u8>, JsonError> {
    let length_max = reply_bytes_max(root);
    if weight > length_max {
        return Err(JsonError::ReplyTooLarge);
    }
    let mut writer = TextWriter::new(layout, length_max.min(reply.end()));
    writer.text.reserve((weight + weight / 2 + 32).min(reply.end()));
    content(&mut writer);
    match writer.finish() {
        Err(_) if reply.end() < length_max => {
            reply.stop();
            Ok(Vec::new())
        }
        text => text,
    }
}

fn weight_of(terms: &[Term<'_>]) -> usize {
    terms.iter().map(|term| term.value().weight()).sum()
}

/// An array of the matches, or the first match of a legacy path.
fn write_matches(writer: &mut TextWriter<'_>, terms: &[Term<'_>], is_legacy: bool) {
    if is_legacy { writer.value(terms[0].value()) } else { writer.array(terms.iter().map(Term::value)) }
}

/// The terms that a reply shows, or `None` if a legacy path has no match.
fn shown_terms<'a>(
    root: Value<'a>,
    path: &'a Projection,
    is_legacy: bool,
    work: &mut Work,
) -> Result<Option<Vec<Term<'a>>>, JsonError> {
    let mut terms = path.terms(root, work)?;
    if is_legacy {
        terms.truncate(1);
    }
    Ok(Some(terms).filter(|terms| !is_legacy || !terms.is_empty()))
}

fn text_of_one(
    root: Value<'_>,
    path: &Projection,
    layout: Layout<'_>,
    reply: &mut Reply,
    work: &mut Work,
) -> Result<Option<Vec<u8>>, JsonError> {
    work.allow_for(root);
    let is_legacy = path.is_legacy();
    let Some(terms) = shown_terms(root, path, is_legacy, work)? else { return Ok(None) };
    write(root, layout, reply, weight_of(&terms), |writer| write_matches(writer, &terms, is_legacy)).map(Some)
}

/// One JSONPath among the paths gives all of them its form of reply. A computed value has that form by itself.
fn text_of_several(
    root: Value<'_>,
    paths: &[NamedPath<'_>],
    layout: Layout<'_>,
    reply: &mut Reply,
) -> Result<Vec<u8>, CommandError> {
    let has_json_path = paths.iter().any(|(text, path)| !path.is_legacy() && text.contains(&b'$'));
    let mut work = Work::for_document(root);
    let (mut seen, mut members) = (BTreeSet::new(), Vec::new());
    for (text, path) in paths.iter().filter(|(text, _)| seen.insert(*text)) {
        let is_legacy = path.is_legacy() && !has_json_path;
        let terms = shown_terms(root, path, is_legacy, &mut work)?;
        let terms = terms.ok_or_else(|| CommandError::repeats("ERR Path '", text, "' does not exist"))?;
        members.push((*text, (terms, is_legacy)));
    }
    let weight = members.iter().map(|(_, (terms, _))| weight_of(terms)).sum();
    Ok(write(root, layout, reply, weight, |writer| {
        writer.container(Kind::Object, members.into_iter(), |writer, (terms, is_legacy)| {
            write_matches(writer, &terms, is_legacy)
        });
    })?)
}

/// `JSON.MGET key [key ...] path`: the matches in each key as text. A null stands for a key without a document.
pub fn mget(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let keys = args.from(1).take(args.len() - 2);
    cx.reply().array(keys.len());
    let path = match Projection::parse(args.at(args.len() - 1)) {
        // As in Redis, a malformed path matches in no key.
        Err(JsonError::Path { .. }) => {
            keys.for_each(|_| cx.reply().null());
            return Ok(());
        }
        path => path?,
    };
    let mut work = Work::for_request();
    for key in keys {
        let text = cx.look(key, |document: Option<&Json>, reply| match document.filter(|_| !reply.is_stopped()) {
            Some(document) => Ok(text_of_one(document.root(), &path, Layout::default(), reply, &mut work)?),
            None => Ok(None),
        });
        match text {
            Ok(Some(text)) => cx.reply().bulk(&text),
            Ok(None) | Err(CommandError::WrongType) => cx.reply().null(),
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// `JSON.RESP key [path]`: the matches as nested replies. An array begins with `[`, and an object with `{`.
pub fn resp(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    at_most(args, 3, "json.resp")?;
    let text = args.get(2).unwrap_or(b".");
    let path = Projection::parse(text)?;
    look(cx, args.at(1), |document, reply| {
        let Some(root) = document.map(Json::root) else {
            reply.null();
            return Ok(());
        };
        let terms = shown_terms(root, &path, path.is_legacy(), &mut Work::for_document(root))?;
        let terms = terms.ok_or_else(|| missing_path(text, ""))?;
        check_reply_size(root, terms.iter().map(Term::value))?;
        if !path.is_legacy() {
            reply.array(terms.len());
        }
        terms.iter().for_each(|term| write_resp(reply, term.value()));
        Ok(())
    })
}

pub(super) fn write_resp(reply: &mut Reply, value: Value<'_>) {
    match value {
        Value::Null => reply.null(),
        Value::Boolean(flag) => reply.simple(if flag { "true" } else { "false" }),
        Value::Number(Number::Integer(number)) => reply.integer(number),
        Value::Number(number) => reply.double(number.to_f64()),
        Value::String(string) => reply.bulk(string),
        Value::Array(array) => {
            reply.array(1 + array.len());
            reply.simple("[");
            array.values().for_each(|element| write_resp(reply, element));
        }
        Value::Object(object) => {
            reply.array(1 + 2 * object.len());
            reply.simple("{");
            for (name, member) in object.items() {
                reply.bulk(name);
                write_resp(reply, member);
            }
        }
    }
}
