//! The patterns of Lua 5.1's `string` library (<https://www.lua.org/manual/5.1/manual.html#5.4.1>).
//!
//! Matching backtracks, so its time can grow with a power of the text's length. Unlike Lua's own code, this one counts its steps.
//! Nothing here needs dropping, so a caller may raise an error while it has a [`Matcher`].

use std::ffi::CStr;
use std::ops::Range;

const CAPTURES_MAX: usize = 32;
/// Matching goes one frame deeper for each part of the pattern.
const PATTERN_BYTES_MAX: usize = 4096;
/// Steps are reported in portions of this size.
const STEPS_PER_REPORT: usize = 1024;

/// Why matching has ended without an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PatternError {
    /// With Lua's words for it.
    Malformed(&'static CStr),
    /// The meter has ended it.
    Ended,
}

use PatternError::Malformed;

const BAD_INDEX: PatternError = Malformed(c"invalid capture index");

/// What a pair of parentheses has taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Capture {
    /// From here to a `)` that has not been reached.
    Open(usize),
    /// `()`.
    Position(usize),
    Text(usize, usize),
}

/// The end of a match, if there is one.
type Matched = Result<Option<usize>, PatternError>;

/// Whether a pattern has a byte with a meaning of its own. As in Lua, a pattern ends at a zero byte.
pub(super) fn has_specials(pattern: &[u8]) -> bool {
    pattern.iter().take_while(|byte| **byte != 0).any(|byte| b"^$*+?.([%-".contains(byte))
}

fn is_in_class(byte: u8, class: u8) -> bool {
    let is_member = match class.to_ascii_lowercase() {
        b'a' => byte.is_ascii_alphabetic(),
        b'c' => byte.is_ascii_control(),
        b'd' => byte.is_ascii_digit(),
        b'l' => byte.is_ascii_lowercase(),
        b'p' => byte.is_ascii_punctuation(),
        b's' => matches!(byte, b' ' | b'\t'..=b'\r'),
        b'u' => byte.is_ascii_uppercase(),
        b'w' => byte.is_ascii_alphanumeric(),
        b'x' => byte.is_ascii_hexdigit(),
        b'z' => byte == 0,
        _ => return byte == class,
    };
    is_member == class.is_ascii_lowercase()
}

/// `set` stands between the brackets.
fn is_in_set(byte: u8, set: &[u8]) -> bool {
    let (is_negated, mut rest) = set.strip_prefix(b"^").map_or((false, set), |rest| (true, rest));
    loop {
        let is_member;
        (is_member, rest) = match rest {
            [] => return is_negated,
            [b'%', class, rest @ ..] => (is_in_class(byte, *class), rest),
            // A range may have taken the `%` before it, and then this one escapes the bracket.
            [b'%'] => (byte == b']', &[][..]),
            [low, b'-', high, rest @ ..] => ((*low..=*high).contains(&byte), rest),
            [own, rest @ ..] => (*own == byte, rest),
        };
        if is_member {
            return !is_negated;
        }
    }
}

/// Splits a pattern behind its first item, which stands for one byte.
fn split_item(pattern: &[u8]) -> Result<(&[u8], &[u8]), PatternError> {
    let length = match pattern {
        [b'%'] => return Err(Malformed(c"malformed pattern (ends with '%')")),
        [b'%', ..] => 2,
        [b'[', ..] => {
            // The first member may be a `]`.
            let mut at = if pattern.get(1) == Some(&b'^') { 2 } else { 1 };
            loop {
                at +=
                    if *pattern.get(at).ok_or(Malformed(c"malformed pattern (missing ']')"))? == b'%' { 2 } else { 1 };
                if pattern.get(at) == Some(&b']') {
                    break at + 1;
                }
            }
        }
        _ => 1,
    };
    Ok(pattern.split_at(length))
}

#[inline]
fn is_item(byte: u8, item: &[u8]) -> bool {
    match item {
        [b'.'] => true,
        [own] => *own == byte,
        [b'%', class] => is_in_class(byte, *class),
        [_, set @ .., _] => is_in_set(byte, set),
        [] => false,
    }
}

/// Matches one pattern in one text.
pub(super) struct Matcher<'a> {
    text: &'a [u8],
    pattern: &'a [u8],
    captures: [Capture; CAPTURES_MAX],
    count: usize,
    steps: usize,
    /// Takes steps, and returns whether matching must end.
    meter: &'a dyn Fn(usize) -> bool,
}

impl<'a> Matcher<'a> {
    pub fn new(text: &'a [u8], pattern: &'a [u8], meter: &'a dyn Fn(usize) -> bool) -> Result<Self, PatternError> {
        if pattern.len() > PATTERN_BYTES_MAX {
            return Err(Malformed(c"pattern too complex"));
        }
        let pattern = &pattern[..memchr::memchr(0, pattern).unwrap_or(pattern.len())];
        Ok(Self { text, pattern, captures: [Capture::Open(0); CAPTURES_MAX], count: 0, steps: 0, meter })
    }

    /// Takes a `^` from the front of the pattern. Returns whether there was one.
    pub fn take_anchor(&mut self) -> bool {
        self.pattern.strip_prefix(b"^").map(|rest| self.pattern = rest).is_some()
    }

    /// The first match that begins at one of `starts`.
    pub fn search(&mut self, starts: Range<usize>) -> Result<Option<Range<usize>>, PatternError> {
        let mut found = None;
        for start in starts {
            self.count = 0;
            found = self.rest_from(start, self.pattern)?.map(|end| start..end);
            if found.is_some() {
                break;
            }
        }
        self.report().map(|()| found)
    }

    /// The number of captures of the last match.
    pub fn count(&self) -> usize {
        self.count
    }

    /// A capture of the match `whole`. In a pattern without any, the first is the whole match.
    pub fn capture(&self, index: usize, whole: &Range<usize>) -> Result<Capture, PatternError> {
        match self.captures[..self.count].get(index) {
            None if index == 0 => Ok(Capture::Text(whole.start, whole.end)),
            None => Err(BAD_INDEX),
            Some(Capture::Open(_)) => Err(Malformed(c"unfinished capture")),
            Some(capture) => Ok(*capture),
        }
    }

    #[inline]
    fn spend(&mut self, steps: usize) -> Result<(), PatternError> {
        self.steps += steps;
        if self.steps < STEPS_PER_REPORT { Ok(()) } else { self.report() }
    }

    fn report(&mut self) -> Result<(), PatternError> {
        if (self.meter)(std::mem::take(&mut self.steps)) { Err(PatternError::Ended) } else { Ok(()) }
    }

    #[inline]
    fn has_item_at(&mut self, at: usize, item: &[u8]) -> Result<bool, PatternError> {
        self.spend(1 + item.len() / 8)?;
        Ok(self.text.get(at).is_some_and(|byte| is_item(*byte, item)))
    }

    /// Matches the rest of the pattern with the text from `at` on.
    fn rest_from(&mut self, mut at: usize, mut pattern: &[u8]) -> Matched {
        loop {
            self.spend(1)?;
            let (end, rest) = match pattern {
                [] => return Ok(Some(at)),
                [b'$'] => return Ok((at == self.text.len()).then_some(at)),
                [b'(', b')', rest @ ..] => return self.open(Capture::Position(at), at, rest),
                [b'(', rest @ ..] => return self.open(Capture::Open(at), at, rest),
                [b')', rest @ ..] => return self.close(at, rest),
                [b'%', b'b', opening, closing, rest @ ..] => (self.balanced(at, *opening, *closing)?, rest),
                [b'%', b'b', ..] => return Err(Malformed(c"unbalanced pattern")),
                [b'%', b'f', rest @ ..] => self.frontier(at, rest)?,
                [b'%', digit @ b'0'..=b'9', rest @ ..] => (self.repeated(at, *digit)?, rest),
                _ => match split_item(pattern)? {
                    (item, [b'?', rest @ ..]) => {
                        if self.has_item_at(at, item)?
                            && let Some(end) = self.rest_from(at + 1, rest)?
                        {
                            return Ok(Some(end));
                        }
                        (Some(at), rest)
                    }
                    (item, [b'*', rest @ ..]) => return self.longest(at, item, 0, rest),
                    (item, [b'+', rest @ ..]) => return self.longest(at, item, 1, rest),
                    (item, [b'-', rest @ ..]) => return self.shortest(at, item, rest),
                    (item, rest) => (self.has_item_at(at, item)?.then_some(at + 1), rest),
                },
            };
            let Some(end) = end else { return Ok(None) };
            (at, pattern) = (end, rest);
        }
    }

    fn longest(&mut self, at: usize, item: &[u8], least: usize, rest: &[u8]) -> Matched {
        let mut end = at;
        while self.has_item_at(end, item)? {
            end += 1;
        }
        for end in (at + least..=end).rev() {
            if let Some(end) = self.rest_from(end, rest)? {
                return Ok(Some(end));
            }
        }
        Ok(None)
    }

    fn shortest(&mut self, mut at: usize, item: &[u8], rest: &[u8]) -> Matched {
        loop {
            let end = self.rest_from(at, rest)?;
            if end.is_some() || !self.has_item_at(at, item)? {
                return Ok(end);
            }
            at += 1;
        }
    }

    fn open(&mut self, capture: Capture, at: usize, rest: &[u8]) -> Matched {
        *self.captures.get_mut(self.count).ok_or(Malformed(c"too many captures"))? = capture;
        self.count += 1;
        let end = self.rest_from(at, rest)?;
        self.count -= usize::from(end.is_none());
        Ok(end)
    }

    fn close(&mut self, at: usize, rest: &[u8]) -> Matched {
        let start_of =
            |index: usize| if let Capture::Open(start) = self.captures[index] { Some((index, start)) } else { None };
        let (index, start) = (0..self.count).rev().find_map(start_of).ok_or(Malformed(c"invalid pattern capture"))?;
        self.captures[index] = Capture::Text(start, at);
        let end = self.rest_from(at, rest)?;
        if end.is_none() {
            self.captures[index] = Capture::Open(start);
        }
        Ok(end)
    }

    /// `%b()`.
    fn balanced(&mut self, at: usize, opening: u8, closing: u8) -> Matched {
        let Some(inside) = self.text[at..].strip_prefix(&[opening]) else { return Ok(None) };
        let mut depth = 1_usize;
        for (index, byte) in inside.iter().enumerate() {
            self.spend(1)?;
            depth = if *byte == closing { depth - 1 } else { depth + usize::from(*byte == opening) };
            if depth == 0 {
                return Ok(Some(at + index + 2));
            }
        }
        Ok(None)
    }

    /// `%f[set]`. Zero bytes stand before and behind the text.
    fn frontier<'p>(&mut self, at: usize, pattern: &'p [u8]) -> Result<(Option<usize>, &'p [u8]), PatternError> {
        if !pattern.starts_with(b"[") {
            return Err(Malformed(c"missing '[' after '%f' in pattern"));
        }
        let (set, rest) = split_item(pattern)?;
        self.spend(set.len() / 4)?;
        let is_member = |at: Option<usize>| is_item(at.and_then(|at| self.text.get(at).copied()).unwrap_or(0), set);
        Ok(((!is_member(at.checked_sub(1)) && is_member(Some(at))).then_some(at), rest))
    }

    /// `%1`.
    fn repeated(&mut self, at: usize, digit: u8) -> Matched {
        match digit.checked_sub(b'1').and_then(|index| self.captures[..self.count].get(usize::from(index))) {
            None | Some(Capture::Open(_)) => Err(BAD_INDEX),
            Some(Capture::Position(_)) => Ok(None),
            Some(&Capture::Text(start, end)) => {
                self.spend((end - start) / 64)?;
                Ok(self.text[at..].starts_with(&self.text[start..end]).then_some(at + end - start))
            }
        }
    }
}

#[cfg(test)]
mod tests;
