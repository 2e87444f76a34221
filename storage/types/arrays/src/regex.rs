//! The regular expressions of ARGREP: POSIX's extended syntax with Redis's escapes, on bytes.
//!
//! A pattern is translated for `regex-lite`, whose time is linear in the text. That crate wants UTF-8, so each byte of pattern and
//! text becomes the character with the same number.

use memchr::memmem::Finder;
use regex_lite::{Regex, RegexBuilder};
use std::fmt::Write;

/// The memory of one compiled expression, which also bounds the work for each byte of a text.
const COMPILED_BYTES_MAX: usize = 512 * 1024;
const REPETITIONS_MAX: u32 = 255;
const CLASS_NAMES: [&str; 12] =
    ["alnum", "alpha", "blank", "cntrl", "digit", "graph", "lower", "print", "punct", "space", "upper", "xdigit"];

/// Why a pattern is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RegexError {
    /// It refers back to a group.
    Backreference,
    /// It is malformed or too large, with Redis's words for the reason.
    Invalid(&'static str),
}

use RegexError::Invalid;

/// A compiled expression.
#[derive(Debug)]
pub struct ByteRegex(Search);

#[derive(Debug)]
enum Search {
    /// Plain words between bars, as in `error|timeout`. A search for each is many times faster than the automaton.
    Words {
        words: Vec<Finder<'static>>,
        ignores_case: bool,
    },
    Expression(Regex),
}

/// The words of a pattern that has nothing else.
fn plain_words(pattern: &[u8], ignores_case: bool) -> Option<Vec<Finder<'static>>> {
    let finder =
        |word: &[u8]| Finder::new(&if ignores_case { word.to_ascii_lowercase() } else { word.to_vec() }).into_owned();
    let is_plain = !pattern.iter().any(|byte| b"\\^$.[]()*+?{}".contains(byte));
    is_plain.then(|| pattern.split(|byte| *byte == b'|').map(finder).collect())
}

impl ByteRegex {
    /// Compiles `pattern`. Only ASCII letters have a case.
    pub fn new(pattern: &[u8], ignores_case: bool) -> Result<Self, RegexError> {
        let translated = Translation::of(pattern)?;
        let mut builder = RegexBuilder::new(&translated);
        builder.case_insensitive(ignores_case).dot_matches_new_line(true).size_limit(COMPILED_BYTES_MAX);
        let expression = builder.build().map_err(|_| Invalid("too large or too deeply nested"))?;
        let words = plain_words(pattern, ignores_case);
        Ok(Self(words.map_or(Search::Expression(expression), |words| Search::Words { words, ignores_case })))
    }

    /// Whether the expression matches anywhere in `text`.
    pub fn is_match(&self, text: &[u8]) -> bool {
        let has_any = |words: &[Finder<'_>], text: &[u8]| words.iter().any(|word| word.find(text).is_some());
        match &self.0 {
            Search::Words { words, ignores_case: false } => has_any(words, text),
            Search::Words { words, ignores_case: true } => has_any(words, &text.to_ascii_lowercase()),
            Search::Expression(expression) => match std::str::from_utf8(text) {
                Ok(ascii) if ascii.is_ascii() => expression.is_match(ascii),
                _ => expression.is_match(&text.iter().copied().map(char::from).collect::<String>()),
            },
        }
    }
}

/// A pattern on its way into the syntax of `regex-lite`.
struct Translation<'a> {
    rest: &'a [u8],
    out: String,
    open_groups: usize,
    captures: usize,
    /// Whether something stands before the position that a repetition can apply to.
    has_operand: bool,
    /// The highest group that the pattern refers back to.
    backreference: Option<usize>,
}

impl<'a> Translation<'a> {
    fn of(pattern: &'a [u8]) -> Result<String, RegexError> {
        let out = String::new();
        let mut this =
            Self { rest: pattern, out, open_groups: 0, captures: 0, has_operand: false, backreference: None };
        while let Some(byte) = this.next() {
            this.item(byte)?;
        }
        match this.backreference {
            _ if this.open_groups > 0 => Err(Invalid("Missing ')'")),
            Some(group) if group > this.captures => Err(Invalid("Invalid back reference")),
            Some(_) => Err(RegexError::Backreference),
            None => Ok(this.out),
        }
    }

    fn next(&mut self) -> Option<u8> {
        self.rest.split_off_first().copied()
    }

    /// Passes `prefix`, if it comes next.
    fn skip(&mut self, prefix: &[u8]) -> bool {
        self.rest.strip_prefix(prefix).map(|rest| self.rest = rest).is_some()
    }

    /// Takes the bytes before `end`, and passes `end`.
    fn until(&mut self, end: &[u8]) -> Option<&'a [u8]> {
        let at = self.rest.windows(end.len()).position(|window| window == end)?;
        let taken = &self.rest[..at];
        self.rest = &self.rest[at + end.len()..];
        Some(taken)
    }

    /// Takes up to `most` digits. A number that is too large becomes the largest one.
    fn number(&mut self, radix: u32, most: usize) -> Option<u32> {
        let mut number: Option<u32> = None;
        for _ in 0..most {
            let Some(digit) = self.rest.first().and_then(|byte| char::from(*byte).to_digit(radix)) else { break };
            number = Some(number.unwrap_or(0).saturating_mul(radix).saturating_add(digit));
            self.next();
        }
        number
    }

    /// Writes a character that stands for itself. One beyond a byte matches nothing.
    fn literal(&mut self, code: impl Into<u32>) {
        let code = code.into().min(0x100);
        // Where case is ignored, `regex-lite` refuses an escaped letter in a class.
        match char::from_u32(code).filter(char::is_ascii_alphabetic) {
            Some(letter) => self.out.push(letter),
            None => self.out.push_str(&format!("\\x{{{code:x}}}")),
        }
    }

    fn item(&mut self, byte: u8) -> Result<(), RegexError> {
        let had_operand = std::mem::replace(&mut self.has_operand, !matches!(byte, b'(' | b'|'));
        match byte {
            b'*' | b'+' | b'?' | b'{' => self.repetition(byte, had_operand)?,
            b'(' => self.group()?,
            b')' if self.open_groups > 0 => {
                self.open_groups -= 1;
                self.out.push(')');
            }
            b'|' | b'.' | b'^' | b'$' => self.out.push(byte.into()),
            b'[' => self.bracket()?,
            b'\\' => self.escape()?,
            _ => self.literal(byte),
        }
        Ok(())
    }

    fn repetition(&mut self, byte: u8, has_operand: bool) -> Result<(), RegexError> {
        if !has_operand {
            self.out.push_str("(?:)");
        }
        if byte == b'{' {
            self.bounds()?;
        } else {
            self.out.push(byte.into());
        }
        if matches!(self.rest.first(), Some(b'*' | b'+')) {
            return Err(Invalid("Invalid use of repetition operators"));
        }
        // Always lazy, so that a further `?` is a repetition. Laziness does not change whether a text matches.
        self.skip(b"?");
        self.out.push('?');
        Ok(())
    }

    /// What follows `{`.
    fn bounds(&mut self) -> Result<(), RegexError> {
        const CONTENTS: RegexError = Invalid("Invalid contents of {}");
        let least = self.number(10, usize::MAX);
        let has_comma = self.skip(b",");
        let most = if has_comma { self.number(10, usize::MAX) } else { least };
        if most.is_some() && least > most {
            return Err(CONTENTS);
        }
        if least.max(most) > Some(REPETITIONS_MAX) {
            return Err(Invalid("Maximum repetition in {} larger than 255"));
        }
        match self.next() {
            None => return Err(Invalid("Missing '}'")),
            Some(b'}') if has_comma || least.is_some() => {}
            Some(_) => return Err(CONTENTS),
        }
        let most = most.map(|most| most.to_string()).unwrap_or_default();
        let _ = write!(self.out, "{{{},{most}}}", least.unwrap_or(0));
        Ok(())
    }

    /// What follows `(`.
    fn group(&mut self) -> Result<(), RegexError> {
        const UNKNOWN: RegexError = Invalid("Invalid regexp");
        if self.skip(b"?#") {
            return self.until(b")").map(drop).ok_or(UNKNOWN);
        }
        if self.skip(b"?i)") {
            self.out.push_str("(?i)");
            return Ok(());
        }
        if self.skip(b"?-i)") {
            self.out.push_str("(?-i)");
            return Ok(());
        }
        self.open_groups += 1;
        match ["?:", "?i:", "?-i:"].into_iter().find(|flags| self.skip(flags.as_bytes())) {
            Some(flags) => self.out.extend(["(", flags]),
            None if self.skip(b"?") => return Err(UNKNOWN),
            None => {
                self.captures += 1;
                self.out.push_str("(?:");
            }
        }
        Ok(())
    }

    /// What follows a backslash.
    fn escape(&mut self) -> Result<(), RegexError> {
        match self.next().ok_or(Invalid("Trailing backslash"))? {
            letter @ (b'd' | b'D' | b's' | b'S' | b'w' | b'W' | b'b' | b'B' | b'<' | b'>') => {
                self.out.extend(['(', '?', ':', '\\', letter.into(), ')']);
            }
            letter @ (b'a' | b'f' | b'n' | b'r' | b't') => self.out.extend(['\\', letter.into()]),
            b'e' => self.literal(0x1b_u8),
            b'x' if self.skip(b"{") => {
                let code = self.number(16, usize::MAX).unwrap_or(0);
                if !self.skip(b"}") {
                    return Err(Invalid("Missing '}'"));
                }
                self.literal(code);
            }
            b'x' => {
                let code = self.number(16, 2).unwrap_or(0);
                self.literal(code);
            }
            b'Q' => {
                let quoted = self.until(b"\\E").unwrap_or_else(|| std::mem::take(&mut self.rest));
                self.has_operand = !quoted.is_empty();
                quoted.iter().for_each(|byte| self.literal(*byte));
            }
            digit @ b'0'..=b'9' => self.backreference = self.backreference.max(Some(usize::from(digit - b'0'))),
            byte => self.literal(byte),
        }
        Ok(())
    }

    /// What follows `[`. A backslash is an ordinary character here, and so is `]` in the first place.
    fn bracket(&mut self) -> Result<(), RegexError> {
        const RANGE: RegexError = Invalid("Invalid character range");
        self.out.push('[');
        if self.skip(b"^") {
            self.out.push('^');
        }
        let mut is_first = true;
        loop {
            self.rest = match *self.rest {
                [] => return Err(Invalid("Missing ']'")),
                [b']', ..] if !is_first => break,
                [low, b'-', high, ..] if high != b']' && low > high => return Err(RANGE),
                [low, b'-', high, ..] if high != b']' => {
                    self.literal(low);
                    self.out.push('-');
                    self.literal(high);
                    &self.rest[3..]
                }
                [b'[', b'.' | b'=', ..] => return Err(Invalid("Unknown collating element")),
                [b'[', b':', ..] => {
                    self.named_class()?;
                    self.rest
                }
                [b'-', next, ..] if !is_first && next != b']' => return Err(RANGE),
                [byte, ..] => {
                    self.literal(byte);
                    &self.rest[1..]
                }
            };
            is_first = false;
        }
        self.next();
        self.out.push(']');
        Ok(())
    }

    /// A class such as `[:alpha:]`.
    fn named_class(&mut self) -> Result<(), RegexError> {
        self.skip(b"[:");
        let given = self.until(b":]");
        let name = CLASS_NAMES.into_iter().find(|name| Some(name.as_bytes()) == given);
        self.out.extend(["[:", name.ok_or(Invalid("Unknown character class name"))?, ":]"]);
        Ok(())
    }
}
