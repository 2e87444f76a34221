//! The commands that describe values: their types, lengths, names and memory.

use super::access::{Context, NO_KEY, PathArgument, at_most, look, wrong_value};
use super::answers::{answer_each, check_reply_size, is_resp3};
use super::arrays::NOT_AN_ARRAY;
use crate::document::Json;
use crate::value::{Container, Value};
use simurgh_extension::Extension;
use simurgh_protocol::{Args, CommandError, Reply};

const NOT_AN_OBJECT: &str = " or not an object";

/// `JSON.TYPE key [path]`: the type of each match. RESP3 has one more array around the reply.
pub fn type_of(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let path = PathArgument::after_key(cx.author(), args, 3, "json.type")?.path;
    look(cx, args.at(1), |document, reply| {
        let matches = document.map(|document| document.select(&path)).transpose()?;
        let write = |reply: &mut Reply, value: &Value<'_>| reply.bulk(value.type_name().as_bytes());
        if is_resp3(reply) {
            reply.array(1);
        }
        match (matches.as_deref(), path.is_legacy()) {
            (None, _) | (Some([]), true) => reply.null(),
            (Some([first, ..]), true) => write(reply, first),
            (Some(matches), false) => answer_each(reply, matches.iter().map(Some), write),
        }
        Ok(())
    })
}

/// A command that describes each match of one type. The commands differ in how they fail.
struct Description {
    /// Writes the description and returns true, if the value has the type.
    write: fn(&mut Reply, Value<'_>) -> bool,
    /// For a JSONPath. A legacy path gets a null.
    without_key: fn(&PathArgument<'_>) -> CommandError,
    /// For a legacy path. `None` is a null.
    without_match: fn(&PathArgument<'_>) -> Option<CommandError>,
    /// For a legacy path, whose first match has the named type.
    other_type: fn(&PathArgument<'_>, &str) -> CommandError,
    /// Whether a description grows with its value.
    is_long: bool,
}

impl Description {
    fn answer(&self, cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
        // As in Redis, further arguments are skipped.
        let path = PathArgument::parse(cx.author(), args, args.get(2))?;
        look(cx, args.at(1), |document, reply| match document {
            Some(document) if path.path.is_legacy() => self.describe_first(document, &path, reply),
            Some(document) => self.describe_all(document, &path, reply),
            None => null_or((!path.path.is_legacy()).then(|| (self.without_key)(&path)), reply),
        })
    }

    fn describe_first(&self, document: &Json, path: &PathArgument<'_>, reply: &mut Reply) -> Result<(), CommandError> {
        match document.select(&path.path)?.first() {
            Some(first) if (self.write)(reply, *first) => Ok(()),
            Some(first) => Err((self.other_type)(path, first.type_name())),
            None => null_or((self.without_match)(path), reply),
        }
    }

    fn describe_all(&self, document: &Json, path: &PathArgument<'_>, reply: &mut Reply) -> Result<(), CommandError> {
        let matches = document.select(&path.path)?;
        if self.is_long {
            check_reply_size(document.root(), matches.iter().copied())?;
        }
        reply.array(matches.len());
        for value in matches {
            if !(self.write)(reply, value) {
                reply.null();
            }
        }
        Ok(())
    }
}

fn null_or(error: Option<CommandError>, reply: &mut Reply) -> Result<(), CommandError> {
    error.map_or(Ok(()), Err)?;
    reply.null();
    Ok(())
}

fn write_length(reply: &mut Reply, length: Option<usize>) -> bool {
    length.inspect(|length| reply.count(*length)).is_some()
}

/// `JSON.STRLEN key [path]`: the length of each string, in bytes.
pub fn strlen(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let description = Description {
        write: |reply, value| write_length(reply, value.string().map(<[u8]>::len)),
        without_key: |_| NO_KEY,
        without_match: |path| Some(path.missing("")),
        other_type: |_, found| wrong_value("string", found),
        is_long: false,
    };
    description.answer(cx, args)
}

/// `JSON.ARRLEN key [path]`: the number of elements in each array.
pub fn arrlen(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let description = Description {
        write: |reply, value| write_length(reply, value.array().map(Container::len)),
        without_key: |_| NO_KEY,
        without_match: |path| Some(path.missing_as_written("")),
        other_type: |path, _| path.missing_as_written(NOT_AN_ARRAY),
        is_long: false,
    };
    description.answer(cx, args)
}

/// `JSON.OBJLEN key [path]`: the number of members in each object.
pub fn objlen(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let description = Description {
        write: |reply, value| write_length(reply, value.object().map(Container::len)),
        without_key: |path| path.missing_as_written(NOT_AN_OBJECT),
        without_match: |_| None,
        other_type: |_, found| wrong_value("object", found),
        is_long: false,
    };
    description.answer(cx, args)
}

/// `JSON.OBJKEYS key [path]`: the names in each object.
pub fn objkeys(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let description = Description {
        write: |reply, value| value.object().inspect(|object| write_names(reply, *object)).is_some(),
        without_key: |_| NO_KEY,
        without_match: |_| None,
        other_type: |path, _| path.missing(NOT_AN_OBJECT),
        is_long: true,
    };
    description.answer(cx, args)
}

fn write_names(reply: &mut Reply, object: Container<'_>) {
    reply.array(object.len());
    object.items().for_each(|(name, _)| reply.bulk(name));
}

/// `JSON.DEBUG MEMORY key [path]` and `JSON.DEBUG HELP`.
pub fn debug(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    if args.is(1, "MEMORY") {
        return memory(cx, args);
    }
    if !args.is(1, "HELP") {
        return Err(CommandError::Text("ERR unknown subcommand - try `JSON.DEBUG HELP`"));
    }
    at_most(args, 2, "json.debug")?;
    let lines = ["MEMORY <key> [path]: the bytes that each match takes", "HELP: these lines"];
    answer_each(cx.reply(), lines.into_iter().map(Some), |reply, line| reply.bulk(line.as_bytes()));
    Ok(())
}

fn memory(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    at_most(args, 4, "json.debug")?;
    let key = args.get(2).ok_or(CommandError::WrongArity("json.debug"))?;
    let path = PathArgument::parse(cx.author(), args, args.get(3))?;
    look(cx, key, |document, reply| {
        let sizes: Vec<usize> = match document {
            Some(document) if path.path.is_root() => vec![document.bytes()],
            Some(document) => document.select(&path.path)?.into_iter().map(Value::bytes).collect(),
            None => Vec::new(),
        };
        match (sizes.first(), path.path.is_legacy()) {
            (_, false) => answer_each(reply, sizes.iter().copied().map(Some), Reply::count),
            (None, true) if document.is_some() => return Err(path.missing("")),
            (first, true) => reply.count(first.copied().unwrap_or(0)),
        }
        Ok(())
    })
}
