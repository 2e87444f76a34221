//! Converts replies to Lua values (<https://redis.io/docs/latest/develop/programmability/lua-api/>, "Data type
//! conversion").

use super::super::raise::OF_COMMAND;
use super::builder::Builder;
use simurgh_protocol::Reply;
use simurgh_protocol::number::{parse_f64, parse_i64};
use simurgh_protocol::resp::Protocol;
use std::ffi::c_int;

/// How deep replies nest at most.
const DEPTH_MAX: usize = 64;

/// The outcome of converting a reply.
pub(super) enum ReplyRead<'a> {
    /// A value, which has been pushed.
    Value,
    /// An error, of which nothing has been pushed.
    Error(&'a [u8]),
    /// No reply, or one that nests too deep. Values pushed so far must be discarded.
    Nothing,
}

/// Pushes a reply as the script sees it. Raises.
pub(super) fn read<'a>(out: &mut Builder<'_>, reply: &'a Reply, protocol: Protocol) -> ReplyRead<'a> {
    let bytes = reply.bytes();
    let mut reader = ReplyReader { reply, bytes, at: 0, protocol };
    if matches!(bytes.first(), Some(b'-' | b'!')) {
        return reader.error().map_or(ReplyRead::Nothing, ReplyRead::Error);
    }
    match reader.push(out, 0) {
        Some(()) => ReplyRead::Value,
        None => ReplyRead::Nothing,
    }
}

/// Where in a reply we are. It has nothing to drop.
struct ReplyReader<'a> {
    reply: &'a Reply,
    bytes: &'a [u8],
    at: usize,
    protocol: Protocol,
}

impl<'a> ReplyReader<'a> {
    fn line(&mut self) -> Option<&'a [u8]> {
        let rest = self.bytes.get(self.at..)?;
        let end = rest.iter().position(|byte| *byte == b'\r')?;
        self.at += end + 2;
        Some(&rest[..end])
    }

    fn number(&mut self) -> Option<i64> {
        parse_i64(self.line()?)
    }

    /// The inside of a string whose length is told, but for one that is none.
    fn string(&mut self) -> Option<Option<&'a [u8]>> {
        let Ok(length) = usize::try_from(self.number()?) else { return Some(None) };
        if let Some(text) = self.reply.attachment_at(self.at) {
            self.at += 2;
            return Some(Some(text));
        }
        let text = self.bytes.get(self.at..self.at.checked_add(length)?)?;
        self.at += length + 2;
        Some(Some(text))
    }

    fn error(&mut self) -> Option<&'a [u8]> {
        let kind = *self.bytes.get(self.at)?;
        self.at += 1;
        if kind == b'!' { self.string()? } else { self.line() }
    }

    /// Pushes one value. Raises.
    fn push(&mut self, out: &mut Builder<'_>, depth: usize) -> Option<()> {
        let kind = *self.bytes.get(self.at).filter(|_| depth <= DEPTH_MAX)?;
        if matches!(kind, b'-' | b'!') {
            push_error(out, self.error()?);
            return Some(());
        }
        self.at += 1;
        match kind {
            b':' => out.push_number(self.number()? as f64),
            b'$' => match self.string()? {
                Some(text) => out.push_text(text),
                None => self.push_null(out),
            },
            b'+' => push_field(out, b"ok", self.line()?),
            b'(' => push_field(out, b"big_number", self.line()?),
            b'#' => out.push_boolean(self.line()? == b"t"),
            b'_' => {
                self.line()?;
                self.push_null(out);
            }
            b',' => self.push_double(out)?,
            b'=' => self.push_verbatim(out)?,
            b'*' | b'>' => self.push_array(out, depth)?,
            b'%' => self.push_pairs(out, depth, false)?,
            b'~' => self.push_pairs(out, depth, true)?,
            b'|' => self.push_without_attributes(out, depth)?,
            _ => return None,
        }
        Some(())
    }

    /// Pushes the value of a null reply.
    fn push_null(&self, out: &mut Builder<'_>) {
        match self.protocol {
            Protocol::Resp2 => out.push_boolean(false),
            Protocol::Resp3 => out.push_nil(),
        }
    }

    fn push_double(&mut self, out: &mut Builder<'_>) -> Option<()> {
        let text = self.line()?;
        open_field(out, b"double");
        out.push_number(parse_f64(text).unwrap_or(f64::NAN));
        out.set_pair();
        Some(())
    }

    fn push_verbatim(&mut self, out: &mut Builder<'_>) -> Option<()> {
        let text = self.string()??;
        open_field(out, b"verbatim_string");
        push_field(out, b"format", text.get(..3)?);
        out.push_text(b"string");
        out.push_text(text.get(4..)?);
        out.set_pair();
        out.set_pair();
        Some(())
    }

    /// Pushes the value behind attributes, which scripts are not shown.
    fn push_without_attributes(&mut self, out: &mut Builder<'_>, depth: usize) -> Option<()> {
        for _ in 0..self.count()?.unwrap_or(0) {
            self.push(out, depth + 1)?;
            self.push(out, depth + 1)?;
            out.pop(2);
        }
        self.push(out, depth + 1)
    }

    /// How many there are in what follows; nothing for an array that is none.
    fn count(&mut self) -> Option<Option<c_int>> {
        let count = self.number()?;
        if count < 0 { Some(None) } else { c_int::try_from(count).ok().map(Some) }
    }

    fn push_array(&mut self, out: &mut Builder<'_>, depth: usize) -> Option<()> {
        let Some(count) = self.count()? else {
            self.push_null(out);
            return Some(());
        };
        out.push_sized_table(count, 0);
        for index in 1..=count {
            self.push(out, depth + 1)?;
            out.set_item(index);
        }
        Some(())
    }

    /// Pushes a map, or a set as a map to `true`.
    fn push_pairs(&mut self, out: &mut Builder<'_>, depth: usize, is_set: bool) -> Option<()> {
        let count = self.count()?.unwrap_or(0);
        open_field(out, if is_set { b"set" } else { b"map" });
        out.push_table();
        for _ in 0..count {
            self.push(out, depth + 1)?;
            if is_set {
                out.push_boolean(true);
            } else {
                self.push(out, depth + 1)?;
            }
            out.set_pair();
        }
        out.set_pair();
        Some(())
    }
}

/// Pushes a table and the name of its one field. The caller pushes the value and sets the pair.
fn open_field(out: &mut Builder<'_>, name: &[u8]) {
    out.push_sized_table(0, 1);
    out.push_text(name);
}

/// Pushes `{name = text}`.
pub(super) fn push_field(out: &mut Builder<'_>, name: &[u8], text: &[u8]) {
    open_field(out, name);
    out.push_text(text);
    out.set_pair();
}

/// Pushes the error of a command. Besides its text it says that it has been counted, as Redis's do.
pub(super) fn push_error(out: &mut Builder<'_>, text: &[u8]) {
    push_field(out, b"err", text);
    out.push_text(OF_COMMAND.as_bytes());
    out.push_boolean(true);
    out.set_pair();
}
