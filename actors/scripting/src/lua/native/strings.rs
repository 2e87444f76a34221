//! `string.find`, `match`, `gmatch` and `gsub`, on the patterns of `pattern.rs`.

use super::super::EngineShared;
use super::super::meter::BYTES_PER_STEP;
use super::super::pattern::{Capture, Matcher, PatternError, has_specials};
use super::builder::Builder;
use super::frame::{Ending, Frame, JoinedText, Lookup, Replacement, entry};
use mlua::ffi::{LUA_TFUNCTION, LUA_TNUMBER, LUA_TSTRING, LUA_TTABLE};
use mlua::{Lua, Table, Value};
use std::ffi::c_int;
use std::ops::Range;
use std::rc::Rc;

/// Searching so many bytes for a plain text is a step.
const SEARCHED_BYTES_PER_STEP: usize = 32;

/// What the function of `gmatch` keeps.
const KEPT_TEXT: u8 = 0;
const KEPT_PATTERN: u8 = 1;
const KEPT_START: u8 = 2;

/// Puts these functions in the place of Lua's own.
pub(in super::super) fn replace_matching(lua: &Lua, shared: &Rc<EngineShared>) -> mlua::Result<()> {
    let strings: Table = lua.globals().raw_get("string")?;
    let all =
        [("find", entry!(find)), ("match", entry!(first_match)), ("gmatch", entry!(gmatch)), ("gsub", entry!(gsub))];
    for (name, entry) in all {
        strings.raw_set(name, entry.function(lua, shared, None, None)?)?;
    }
    strings.raw_set("gfind", strings.raw_get::<Value>("gmatch")?)
}

/// Raises the error, if there is one.
#[inline]
fn checked<T>(frame: &Frame<'_>, result: Result<T, PatternError>) -> T {
    match result {
        Ok(value) => value,
        Err(PatternError::Ended) => frame.call().end_run(),
        Err(PatternError::Malformed(text)) => frame.fail(format_args!("{}", text.to_str().unwrap_or_default())),
    }
}

/// A capture as a script gets it.
enum Captured<'a> {
    Text(&'a [u8]),
    /// It counts from 1.
    Position(usize),
}

impl Captured<'_> {
    fn push(self, values: &mut Builder<'_>) {
        match self {
            Self::Text(text) => values.push_text(text),
            Self::Position(at) => values.push_number(at as f64),
        }
    }
}

/// A match, as the functions hand it out.
struct Found<'a> {
    text: &'a [u8],
    matcher: &'a Matcher<'a>,
    whole: Range<usize>,
}

impl<'a> Found<'a> {
    fn capture(&self, frame: &Frame<'_>, index: usize) -> Captured<'a> {
        match checked(frame, self.matcher.capture(index, &self.whole)) {
            Capture::Text(start, end) => {
                frame.spend((end - start) / BYTES_PER_STEP);
                Captured::Text(&self.text[start..end])
            }
            Capture::Position(at) | Capture::Open(at) => Captured::Position(at + 1),
        }
    }

    /// Makes all captures results, or at least `least`.
    fn push_captures(&self, frame: &mut Frame<'_>, least: usize) -> Ending {
        for index in 0..self.matcher.count().max(least) {
            self.capture(frame, index).push(&mut frame.results);
        }
        Ending::Results
    }

    /// Adds what argument 3 of `gsub` makes of this match.
    fn add_replacement(&self, frame: &Frame<'_>, out: &mut JoinedText) {
        let (lookup, count) = match frame.type_of(3) {
            LUA_TFUNCTION => (Lookup::Call, self.matcher.count().max(1)),
            LUA_TTABLE => (Lookup::Index, 1),
            _ => return self.add_template(frame, out, frame.text(3)),
        };
        let push = |values: &mut Builder<'_>| (0..count).for_each(|index| self.capture(frame, index).push(values));
        match out.add_from(3, lookup, push) {
            Replacement::Added(bytes) => frame.spend(bytes / BYTES_PER_STEP),
            Replacement::None => add(frame, out, &self.text[self.whole.clone()]),
            Replacement::Invalid(name) => frame.fail(format_args!("invalid replacement value (a {name})")),
        }
    }

    fn add_template(&self, frame: &Frame<'_>, out: &mut JoinedText, mut template: &[u8]) {
        while let Some(at) = memchr::memchr(b'%', template) {
            add(frame, out, &template[..at]);
            // Lua reads the zero behind a last `%`.
            match template.get(at + 1).copied().unwrap_or(0) {
                b'0' => add(frame, out, &self.text[self.whole.clone()]),
                digit @ b'1'..=b'9' => match self.capture(frame, usize::from(digit - b'1')) {
                    Captured::Text(text) => out.add(text),
                    Captured::Position(at) => out.add(itoa::Buffer::new().format(at).as_bytes()),
                },
                other => add(frame, out, &[other]),
            }
            template = template.get(at + 2..).unwrap_or_default();
        }
        add(frame, out, template);
    }
}

/// Pays for bytes, and adds them to the result of `gsub`.
fn add(frame: &Frame<'_>, out: &mut JoinedText, bytes: &[u8]) {
    frame.spend(1 + bytes.len() / BYTES_PER_STEP);
    out.add(bytes);
}

fn find(frame: &mut Frame<'_>) -> Ending {
    search(frame, true)
}

fn first_match(frame: &mut Frame<'_>) -> Ending {
    search(frame, false)
}

fn push_place(frame: &mut Frame<'_>, place: &Range<usize>) {
    frame.results.push_number((place.start + 1) as f64);
    frame.results.push_number(place.end as f64);
}

/// `find` answers with the place first, and `match` without.
fn search(frame: &mut Frame<'_>, tells_place: bool) -> Ending {
    let shared = frame.shared();
    let text = frame.text(1);
    let pattern = frame.text(2);
    let first = frame.integer_or(3, 1);
    let length = text.len() as i64;
    let from = (if first < 0 { first.saturating_add(length) } else { first - 1 }).clamp(0, length) as usize;
    if tells_place && (frame.is_true(4) || !has_specials(pattern)) {
        let at = memchr::memmem::find(&text[from..], pattern);
        frame.call().spend(shared, (at.unwrap_or(text.len() - from) + pattern.len()) / SEARCHED_BYTES_PER_STEP);
        if let Some(at) = at {
            push_place(frame, &(from + at..from + at + pattern.len()));
            return Ending::Results;
        }
    } else {
        let meter = |steps| shared.spend(steps);
        let mut matcher = checked(frame, Matcher::new(text, pattern, &meter));
        let last = if matcher.take_anchor() { from } else { text.len() };
        if let Some(whole) = checked(frame, matcher.search(from..last + 1)) {
            if tells_place {
                push_place(frame, &whole);
            }
            return Found { text, matcher: &matcher, whole }.push_captures(frame, (!tells_place).into());
        }
    }
    frame.results.push_nil();
    Ending::Results
}

fn gmatch(frame: &mut Frame<'_>) -> Ending {
    // Reading them checks their types.
    frame.text(1);
    frame.text(2);
    frame.push_function(entry!(next_match), &[1, 2]);
    Ending::Results
}

fn next_match(frame: &mut Frame<'_>) -> Ending {
    let shared = frame.shared();
    let text = frame.kept_text(KEPT_TEXT);
    let from = frame.kept_number(KEPT_START) as usize;
    let meter = |steps| shared.spend(steps);
    let mut matcher = checked(frame, Matcher::new(text, frame.kept_text(KEPT_PATTERN), &meter));
    let Some(whole) = checked(frame, matcher.search(from..text.len() + 1)) else { return Ending::Results };
    frame.keep_number(KEPT_START, (whole.end + usize::from(whole.is_empty())) as f64);
    Found { text, matcher: &matcher, whole }.push_captures(frame, 1)
}

fn gsub(frame: &mut Frame<'_>) -> Ending {
    let shared = frame.shared();
    let text = frame.text(1);
    let pattern = frame.text(2);
    let most = frame.integer_or(4, text.len() as i64 + 1) as c_int;
    if ![LUA_TNUMBER, LUA_TSTRING, LUA_TFUNCTION, LUA_TTABLE].contains(&frame.type_of(3)) {
        frame.bad_argument(3, c"string/function/table expected");
    }
    let meter = |steps| shared.spend(steps);
    let mut matcher = checked(frame, Matcher::new(text, pattern, &meter));
    let last = if matcher.take_anchor() { 0 } else { text.len() };
    let mut count = 0;
    frame.push_joined(|frame, out| {
        let mut copied = 0;
        let mut from = 0;
        while count < most
            && let Some(whole) = checked(frame, matcher.search(from..last + 1))
        {
            add(frame, out, &text[copied..whole.start]);
            copied = whole.end;
            from = whole.end + usize::from(whole.is_empty());
            count += 1;
            Found { text, matcher: &matcher, whole }.add_replacement(frame, out);
        }
        add(frame, out, &text[copied..]);
    });
    frame.results.push_number(count.into());
    Ending::Results
}
