//! ARGREP: finds the elements of an array that match strings or patterns.

use super::{parse_index, parse_limit, reply_pair, reply_unsigned};
use crate::context::Context;
use memchr::memmem::Finder;
use simurgh_arrays::{Array, ByteRegex, IndexRange, RegexError};
use simurgh_protocol::glob::Glob;
use simurgh_protocol::{Args, CommandError};
use std::ops::ControlFlow;

const PREDICATES_MAX: usize = 250;
const REGEX_LENGTH_MAX: usize = 2048;

#[derive(Clone, Copy, PartialEq, Eq)]
enum PredicateKind {
    Exact,
    Substring,
    Glob,
    Regex,
}

const PREDICATE_KINDS: [(&str, PredicateKind); 4] = [
    ("EXACT", PredicateKind::Exact),
    ("MATCH", PredicateKind::Substring),
    ("GLOB", PredicateKind::Glob),
    ("RE", PredicateKind::Regex),
];

/// What follows the range. Options and predicates come in any order, and a later option wins.
struct GrepOptions<'a> {
    predicates: Vec<(PredicateKind, &'a [u8])>,
    needs_all: bool,
    ignores_case: bool,
    with_values: bool,
    limit: usize,
}

impl<'a> GrepOptions<'a> {
    fn parse(args: &Args<'a>) -> Result<Self, CommandError> {
        let mut options = Self {
            predicates: Vec::new(),
            needs_all: false,
            ignores_case: false,
            with_values: false,
            limit: usize::MAX,
        };
        let mut words = args.from(4);
        while let Some(word) = words.next() {
            let is = |name: &str| word.eq_ignore_ascii_case(name.as_bytes());
            if let Some((_, kind)) = PREDICATE_KINDS.into_iter().find(|(name, _)| is(name)) {
                options.add(kind, words.next().ok_or(CommandError::Syntax)?)?;
                continue;
            }
            match () {
                () if is("AND") => options.needs_all = true,
                () if is("OR") => options.needs_all = false,
                () if is("NOCASE") => options.ignores_case = true,
                () if is("WITHVALUES") => options.with_values = true,
                () if is("LIMIT") => options.limit = parse_limit(words.next().ok_or(CommandError::Syntax)?)?,
                () => return Err(CommandError::Syntax),
            }
        }
        if options.predicates.is_empty() { Err(CommandError::Syntax) } else { Ok(options) }
    }

    fn add(&mut self, kind: PredicateKind, pattern: &'a [u8]) -> Result<(), CommandError> {
        if self.predicates.len() == PREDICATES_MAX {
            return Err(CommandError::Text("ERR too many predicates, maximum is 250"));
        }
        if kind == PredicateKind::Regex && pattern.len() > REGEX_LENGTH_MAX {
            return Err(CommandError::Text("ERR regular expression is too long, maximum is 2048 bytes"));
        }
        self.predicates.push((kind, pattern));
        Ok(())
    }
}

/// A compiled predicate.
enum Predicate<'a> {
    Exact(&'a [u8]),
    ExactInAnyCase(&'a [u8]),
    Substring(Box<Finder<'a>>),
    /// The substring is in lower case.
    SubstringInAnyCase(Box<Finder<'a>>),
    Glob(Glob),
    Regex(ByteRegex),
}

impl<'a> Predicate<'a> {
    fn new(kind: PredicateKind, pattern: &'a [u8], ignores_case: bool) -> Result<Self, CommandError> {
        Ok(match kind {
            PredicateKind::Exact if ignores_case => Self::ExactInAnyCase(pattern),
            PredicateKind::Exact => Self::Exact(pattern),
            PredicateKind::Substring if ignores_case => {
                Self::SubstringInAnyCase(Finder::new(&pattern.to_ascii_lowercase()).into_owned().into())
            }
            PredicateKind::Substring => Self::Substring(Finder::new(pattern).into()),
            PredicateKind::Glob if pattern.is_empty() => Self::Exact(pattern),
            PredicateKind::Glob if ignores_case => Self::Glob(Glob::ignoring_case(pattern)),
            PredicateKind::Glob => Self::Glob(Glob::new(pattern)),
            PredicateKind::Regex if pattern.is_empty() => {
                return Err(CommandError::Text("ERR regular expression is empty"));
            }
            PredicateKind::Regex => Self::Regex(ByteRegex::new(pattern, ignores_case).map_err(regex_refusal)?),
        })
    }

    /// `scratch` is a buffer that is kept from one element to the next.
    fn matches(&self, text: &[u8], scratch: &mut Vec<u8>) -> bool {
        match self {
            Self::Exact(wanted) => text == *wanted,
            Self::ExactInAnyCase(wanted) => text.eq_ignore_ascii_case(wanted),
            Self::Substring(finder) => finder.find(text).is_some(),
            Self::SubstringInAnyCase(finder) => {
                scratch.clear();
                scratch.extend(text.iter().map(u8::to_ascii_lowercase));
                finder.find(scratch).is_some()
            }
            // In Redis only the empty pattern matches an empty element, and not `*`.
            Self::Glob(glob) => !text.is_empty() && glob.matches(text),
            Self::Regex(regex) => regex.is_match(text),
        }
    }
}

fn regex_refusal(error: RegexError) -> CommandError {
    match error {
        RegexError::Backreference => CommandError::Text("ERR regular expression backreferences are not supported"),
        RegexError::Invalid(reason) => CommandError::Owned(format!("ERR invalid regular expression: {reason}")),
    }
}

/// An end of the range. `-` is index 0, and `+`, returned as `None`, is the array's last index.
fn parse_bound(word: &[u8]) -> Result<Option<u64>, CommandError> {
    match word {
        b"-" => Ok(Some(0)),
        b"+" => Ok(None),
        _ => parse_index(word).map(Some),
    }
}

/// `ARGREP key start end predicate... [AND | OR] [LIMIT limit] [WITHVALUES] [NOCASE]`: the indexes of the matching elements.
pub fn argrep(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let (start, end) = (parse_bound(args.at(2))?, parse_bound(args.at(3))?);
    let options = GrepOptions::parse(args)?;
    let compile = |&(kind, pattern)| Predicate::new(kind, pattern, options.ignores_case);
    let predicates = options.predicates.iter().map(compile).collect::<Result<Vec<_>, _>>()?;
    let mut scratch = Vec::new();
    let mut is_wanted = |text: &[u8]| {
        let mut results = predicates.iter().map(|predicate| predicate.matches(text, &mut scratch));
        if options.needs_all { results.all(|matches| matches) } else { results.any(|matches| matches) }
    };

    let key = cx.first_key(args);
    let (array, reply) = cx.look::<Array>(&key)?;
    let mark = reply.open_array();
    let mut found = 0;
    if let Some(array) = array {
        let last = array.length().saturating_sub(1);
        array.visit(IndexRange::new(start.unwrap_or(last), end.unwrap_or(last)), |index, element| {
            if !element.with_text(&mut is_wanted) {
                return ControlFlow::Continue(());
            }
            if options.with_values {
                reply_pair(reply, index, element);
            } else {
                reply_unsigned(reply, index);
            }
            found += 1;
            if found < options.limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
    }
    reply.close_array(mark, found);
    Ok(())
}
