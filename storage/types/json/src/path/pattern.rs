//! Regular expressions in filters. They run in linear time, and each is compiled once for a request.

use super::select::Work;
use crate::error::JsonError;
use regex_lite::{Regex, RegexBuilder};

/// The memory of one compiled expression.
const COMPILED_BYTES_MAX: usize = 64 * 1024;
/// About the states that fit into that memory. A counted repetition can make as many from a short pattern.
const STATES_MAX: usize = 2048;
/// Patterns may come from the document, so only the latest are kept.
const KEPT_MAX: usize = 16;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Extent {
    Whole,
    Anywhere,
}

#[derive(Default)]
pub(super) struct Patterns(Vec<Compiled>);

struct Compiled {
    pattern: Vec<u8>,
    extent: Extent,
    /// An invalid pattern matches nothing.
    regex: Option<Regex>,
    states: usize,
}

impl Patterns {
    pub fn is_match(
        &mut self,
        pattern: &[u8],
        extent: Extent,
        text: &[u8],
        work: &mut Work,
    ) -> Result<bool, JsonError> {
        let compiled = self.compiled(pattern, extent, work)?;
        work.spend(pattern.len() / 16 + text.len() * (1 + compiled.states / 8))?;
        Ok(compiled.regex.as_ref().is_some_and(|regex| regex.is_match(&String::from_utf8_lossy(text))))
    }

    fn compiled(&mut self, pattern: &[u8], extent: Extent, work: &mut Work) -> Result<&Compiled, JsonError> {
        if let Some(index) = self.0.iter().position(|kept| kept.extent == extent && kept.pattern == pattern) {
            return Ok(&self.0[index]);
        }
        if pattern.len() > COMPILED_BYTES_MAX {
            return Err(JsonError::PatternTooLarge);
        }
        let source = String::from_utf8_lossy(pattern);
        let states = estimate_states(&source);
        work.spend(64 + 8 * (states + pattern.len()))?;
        self.0.truncate(KEPT_MAX - 1);
        self.0.insert(0, Compiled { pattern: pattern.to_vec(), extent, regex: compile(&source, extent)?, states });
        Ok(&self.0[0])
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

fn compile(pattern: &str, extent: Extent) -> Result<Option<Regex>, JsonError> {
    if has_unicode_class(pattern) {
        return Err(JsonError::UnicodeClass);
    }
    let regex = build(pattern)?;
    // The pattern is checked alone first, because one such as `a)(b` would be valid inside the group.
    if extent == Extent::Whole && regex.is_some() { build(&format!(r"\A(?:{pattern})\z")) } else { Ok(regex) }
}

fn build(pattern: &str) -> Result<Option<Regex>, JsonError> {
    // With `crlf`, a dot matches neither a line feed nor a carriage return, as RFC 9485 has it.
    match RegexBuilder::new(pattern).crlf(true).size_limit(COMPILED_BYTES_MAX).build() {
        Err(error) if error.to_string().contains("size limit") => Err(JsonError::PatternTooLarge),
        built => Ok(built.ok()),
    }
}

/// `regex-lite` has no Unicode tables, and such a pattern must not quietly match nothing.
fn has_unicode_class(pattern: &str) -> bool {
    pattern.split(r"\\").any(|part| part.contains(r"\p") || part.contains(r"\P"))
}
