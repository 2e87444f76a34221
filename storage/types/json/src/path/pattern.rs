//! Regular expressions in filters. They run in linear time, and each is compiled once for a request.
//!
//! With Unicode's tables, a class such as `\w` takes far longer to compile. So they are used only where they can change the result.

use super::select::Work;
use crate::error::JsonError;
use regex_automata::nfa::thompson::{self, WhichCaptures, pikevm};
use regex_automata::util::syntax;
use regex_lite::{Regex, RegexBuilder};

/// The memory of one compiled expression.
const COMPILED_BYTES_MAX: usize = 64 * 1024;
/// The same with Unicode's tables.
const UNICODE_BYTES_MAX: usize = 8 << 20;
/// Each class of a pattern is expanded before that limit applies, so their number has a limit too.
const UNICODE_CLASSES_MAX: usize = 256;
/// About the states that fit into that memory. A counted repetition can make as many from a short pattern.
const STATES_MAX: usize = 2048;
/// Patterns may come from the document, so only the latest are kept.
const KEPT_MAX: usize = 16;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Extent {
    Whole,
    Anywhere,
    /// Anywhere, by `=~`. Its dot matches a carriage return, unlike that of RFC 9485.
    Operator,
}

#[derive(Default)]
pub(super) struct Patterns(Vec<Compiled>);

struct Compiled {
    pattern: Vec<u8>,
    extent: Extent,
    is_for_ascii: bool,
    matcher: Matcher,
    states: usize,
}

enum Matcher {
    /// It matches nothing.
    Invalid,
    Ascii(Regex),
    Unicode(pikevm::PikeVM, Box<pikevm::Cache>),
}

impl Patterns {
    pub fn is_match(
        &mut self,
        pattern: &[u8],
        extent: Extent,
        text: &[u8],
        work: &mut Work,
    ) -> Result<bool, JsonError> {
        let compiled = self.compiled(pattern, extent, text.is_ascii() && pattern.is_ascii(), work)?;
        work.spend(pattern.len() / 16 + text.len() * (1 + compiled.states / 8))?;
        Ok(match &mut compiled.matcher {
            Matcher::Invalid => false,
            Matcher::Ascii(regex) => regex.is_match(&String::from_utf8_lossy(text)),
            Matcher::Unicode(machine, cache) => machine.is_match(cache, text),
        })
    }

    fn compiled(
        &mut self,
        pattern: &[u8],
        extent: Extent,
        is_for_ascii: bool,
        work: &mut Work,
    ) -> Result<&mut Compiled, JsonError> {
        let is_wanted =
            |kept: &Compiled| kept.extent == extent && kept.is_for_ascii == is_for_ascii && kept.pattern == pattern;
        if let Some(index) = self.0.iter().position(is_wanted) {
            return Ok(&mut self.0[index]);
        }
        if pattern.len() > COMPILED_BYTES_MAX {
            return Err(JsonError::PatternTooLarge);
        }
        let source = String::from_utf8_lossy(pattern);
        let states = estimate_states(&source);
        work.spend(64 + 8 * (states + pattern.len()))?;
        let matcher = compile(&source, extent, is_for_ascii, work)?;
        self.0.truncate(KEPT_MAX - 1);
        self.0.insert(0, Compiled { pattern: pattern.to_vec(), extent, is_for_ascii, matcher, states });
        Ok(&mut self.0[0])
    }
}

/// An upper bound. A counted repetition of one character or class adds states, and one of more multiplies them.
fn estimate_states(pattern: &str) -> usize {
    let pieces = pattern.split('{');
    let states = pieces.clone().zip(pieces.skip(1)).fold(pattern.len(), |states, (before, after)| {
        let counts = after.split('}').next().unwrap_or(after).split(',');
        let count = counts.filter_map(|count| count.trim().parse::<usize>().ok()).max().unwrap_or(1).max(1);
        let is_compound = before.trim_end().ends_with([')', '}', '*', '+', '?']);
        if is_compound { states.saturating_mul(count) } else { states.saturating_add(count) }
    });
    states.min(STATES_MAX)
}

fn compile(pattern: &str, extent: Extent, is_for_ascii: bool, work: &mut Work) -> Result<Matcher, JsonError> {
    let is_crlf = extent != Extent::Operator;
    let mut build = |pattern: &str| {
        // Its limit bounds the repetitions for any text.
        if let Some(regex) = build_ascii(pattern, is_crlf)?.filter(|_| is_for_ascii) {
            return Ok(Matcher::Ascii(regex));
        }
        build_unicode(pattern, is_crlf, work)
    };
    // The pattern is checked alone first, because one such as `a)(b` would be valid inside the group.
    match build(pattern)? {
        Matcher::Invalid => Ok(Matcher::Invalid),
        Matcher::Ascii(_) | Matcher::Unicode(..) if extent == Extent::Whole => build(&format!(r"\A(?:{pattern})\z")),
        matcher @ (Matcher::Ascii(_) | Matcher::Unicode(..)) => Ok(matcher),
    }
}

/// `None` for a pattern that is invalid, or has syntax such as `\p{L}`.
fn build_ascii(pattern: &str, is_crlf: bool) -> Result<Option<Regex>, JsonError> {
    match RegexBuilder::new(pattern).crlf(is_crlf).size_limit(COMPILED_BYTES_MAX).build() {
        Err(error) if error.to_string().contains("size limit") => Err(JsonError::PatternTooLarge),
        built => Ok(built.ok()),
    }
}

fn build_unicode(pattern: &str, is_crlf: bool, work: &mut Work) -> Result<Matcher, JsonError> {
    let is_class = |pair: &&[u8]| pair[0] == b'[' || (pair[0] == b'\\' && pair[1].is_ascii_alphabetic());
    let classes = pattern.as_bytes().windows(2).filter(is_class).count();
    if classes > UNICODE_CLASSES_MAX {
        return Err(JsonError::PatternTooLarge);
    }
    work.spend(1024 * classes + folding_steps(pattern))?;
    let limits =
        thompson::Config::new().nfa_size_limit(Some(UNICODE_BYTES_MAX)).which_captures(WhichCaptures::Implicit);
    let syntax = syntax::Config::new().crlf(is_crlf).nest_limit(50);
    match pikevm::PikeVM::builder().syntax(syntax).thompson(limits).build(pattern) {
        Ok(machine) => {
            work.spend(machine.get_nfa().memory_usage() / 16)?;
            let cache = Box::new(machine.create_cache());
            Ok(Matcher::Unicode(machine, cache))
        }
        Err(error) if error.size_limit().is_some() => Err(JsonError::PatternTooLarge),
        Err(_) => Ok(Matcher::Invalid),
    }
}

/// With the flag `i`, the compiler visits every character of each set. A set beyond ASCII may have a million.
fn folding_steps(pattern: &str) -> usize {
    let has_flag = |group: &str| group.split([')', ':']).next().is_some_and(|flags| flags.contains('i'));
    if !pattern.split("(?").skip(1).any(has_flag) {
        return 0;
    }
    let count = |signs: &[&str]| signs.iter().map(|sign| pattern.matches(sign).count()).sum::<usize>();
    let is_wide = !pattern.is_ascii() || count(&["\\", "[^", ":^"]) > 0;
    count(&["[", r"\p", r"\P", "&&", "--", "~~"]) * if is_wide { 1 << 16 } else { 64 }
}
