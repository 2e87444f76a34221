//! Expected replies of cases: the notation of [`crate::text`], plus patterns for values that vary.
//!
//! ```text
//! *                 anything               glob "id=* addr=*"    a string, status or error
//! :*  :95..100      some integer           any-order [:1, :2]    the same members, in any order
//! [:1, ...]         these, then whatever
//! ```

use crate::resp::RespValue;
use crate::text::unquote;
use anyhow::{Context, Result, bail};

/// An expected reply.
#[derive(Clone, Debug, PartialEq)]
pub enum ReplyPattern {
    /// Exactly this.
    Exactly(RespValue),
    /// Whatever it is.
    Anything,
    /// An integer between the two, both included.
    Between(i64, i64),
    /// A text that the glob matches: `*` stands for any bytes.
    Glob(Vec<u8>),
    /// An aggregate of this kind with these members.
    Members(AggregateKind, Vec<ReplyPattern>),
    /// Whatever is left of an aggregate; only at its end.
    Rest,
    /// The same, in any order.
    AnyOrder(AggregateKind, Vec<ReplyPattern>),
}

/// Which aggregate. A map's members are its keys and values by turns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AggregateKind {
    /// `[...]`
    Array,
    /// `~[...]`
    Set,
    /// `>[...]`
    Push,
    /// `{...}`
    Map,
}

impl ReplyPattern {
    /// Reads a whole text.
    pub fn parse(text: &str) -> Result<Self> {
        let text = text.trim();
        if let Some(error) = text.strip_prefix('-').filter(|rest| !rest.starts_with('"')) {
            return Ok(ReplyPattern::Exactly(RespValue::Error(error.as_bytes().to_vec())));
        }
        let mut reader = PatternParser { text };
        let pattern = reader.pattern().with_context(|| format!("in the expectation {text:?}"))?;
        match reader.text.trim() {
            "" => Ok(pattern),
            rest => bail!("{rest:?} follows the expectation {text:?}"),
        }
    }

    /// Whether `value` is what was expected.
    pub fn matches(&self, value: &RespValue) -> bool {
        match self {
            ReplyPattern::Exactly(expected) => expected == value,
            ReplyPattern::Anything => true,
            ReplyPattern::Between(low, high) => {
                matches!(value, RespValue::Integer(n) if (low..=high).contains(&n))
            }
            ReplyPattern::Glob(glob) => text_of(value).is_some_and(|text| glob_matches(glob, text)),
            ReplyPattern::Rest => false,
            ReplyPattern::Members(kind, patterns) => {
                members_of(*kind, value).is_some_and(|members| match_in_order(patterns, &members))
            }
            ReplyPattern::AnyOrder(kind, patterns) => {
                members_of(*kind, value).is_some_and(|members| match_in_any_order(*kind, patterns, &members))
            }
        }
    }
}

fn text_of(value: &RespValue) -> Option<&[u8]> {
    match value {
        RespValue::Simple(text) | RespValue::Error(text) | RespValue::Bulk(text) | RespValue::BulkError(text) => {
            Some(text)
        }
        // After `txt:`, so that one glob serves both protocols.
        RespValue::Verbatim(text) => text.get(4..),
        RespValue::Double(text) | RespValue::BigNumber(text) => Some(text.as_bytes()),
        RespValue::Integer(_) | RespValue::Nil | RespValue::NilArray | RespValue::Boolean(_) => None,
        RespValue::Array(_) | RespValue::Map(_) | RespValue::Set(_) | RespValue::Push(_) => None,
    }
}

fn members_of(kind: AggregateKind, value: &RespValue) -> Option<Vec<&RespValue>> {
    match (kind, value) {
        (AggregateKind::Array, RespValue::Array(items))
        | (AggregateKind::Set, RespValue::Set(items))
        | (AggregateKind::Push, RespValue::Push(items)) => Some(items.iter().collect()),
        (AggregateKind::Map, RespValue::Map(pairs)) => {
            Some(pairs.iter().flat_map(|(key, value)| [key, value]).collect())
        }
        _ => None,
    }
}

fn match_in_order(patterns: &[ReplyPattern], members: &[&RespValue]) -> bool {
    let (patterns, members) = match patterns.split_last() {
        Some((ReplyPattern::Rest, begin)) if begin.len() <= members.len() => (begin, &members[..begin.len()]),
        _ => (patterns, members),
    };
    members.len() == patterns.len() && patterns.iter().zip(members).all(|(p, v)| p.matches(v))
}

fn match_in_any_order(kind: AggregateKind, patterns: &[ReplyPattern], members: &[&RespValue]) -> bool {
    let width = if kind == AggregateKind::Map { 2 } else { 1 };
    let mut left: Vec<&[&RespValue]> = members.chunks(width).collect();
    if patterns.len() != members.len() {
        return false;
    }
    patterns.chunks(width).all(|wanted| {
        let found = left.iter().position(|given| wanted.iter().zip(*given).all(|(p, v)| p.matches(v)));
        found.map(|index| left.swap_remove(index)).is_some()
    })
}

fn glob_matches(glob: &[u8], text: &[u8]) -> bool {
    let mut parts = glob.split(|byte| *byte == b'*');
    let first = parts.next().unwrap_or_default();
    let Some(mut rest) = text.strip_prefix(first) else {
        return false;
    };
    let parts: Vec<&[u8]> = parts.collect();
    let Some((last, middle)) = parts.split_last() else {
        return rest.is_empty();
    };
    for part in middle {
        match (0..=rest.len()).find(|at| rest[*at..].starts_with(part)) {
            Some(at) => rest = &rest[at + part.len()..],
            None => return false,
        }
    }
    rest.ends_with(last)
}

struct PatternParser<'a> {
    text: &'a str,
}

impl<'a> PatternParser<'a> {
    fn pattern(&mut self) -> Result<ReplyPattern> {
        self.text = self.text.trim_start();
        for (word, then) in
            [("glob", PatternParser::glob as fn(&mut Self) -> _), ("any-order", PatternParser::any_order)]
        {
            if let Some(rest) = self.text.strip_prefix(word) {
                self.text = rest.trim_start();
                return then(self);
            }
        }
        for (word, pattern) in [
            ("...", ReplyPattern::Rest),
            ("nil-array", ReplyPattern::Exactly(RespValue::NilArray)),
            ("nil", ReplyPattern::Exactly(RespValue::Nil)),
            ("#t", ReplyPattern::Exactly(RespValue::Boolean(true))),
            ("#f", ReplyPattern::Exactly(RespValue::Boolean(false))),
            ("*", ReplyPattern::Anything),
            (":*", ReplyPattern::Between(i64::MIN, i64::MAX)),
        ] {
            if let Some(rest) = self.text.strip_prefix(word) {
                self.text = rest;
                return Ok(pattern);
            }
        }
        self.by_first_byte()
    }

    fn by_first_byte(&mut self) -> Result<ReplyPattern> {
        let first = self.text.chars().next().context("an expectation is missing")?;
        if first == '"' {
            return Ok(ReplyPattern::Exactly(RespValue::Bulk(self.quoted()?)));
        }
        if "[~>{".contains(first) {
            let (kind, members) = self.aggregate()?;
            return Ok(ReplyPattern::Members(kind, members));
        }
        self.text = self.text.get(1..).context("not ASCII")?;
        Ok(ReplyPattern::Exactly(match first {
            '+' if self.text.starts_with('"') => RespValue::Simple(self.quoted()?),
            '+' => RespValue::Simple(self.word().as_bytes().to_vec()),
            '-' => RespValue::Error(self.quoted()?),
            '!' => RespValue::BulkError(self.quoted()?),
            '=' => RespValue::Verbatim(self.quoted()?),
            ',' => RespValue::Double(self.word().to_owned()),
            '(' => RespValue::BigNumber(self.word().to_owned()),
            ':' => return self.integer(),
            _ => bail!("{first:?} begins no reply"),
        }))
    }

    fn integer(&mut self) -> Result<ReplyPattern> {
        let word = self.word();
        match word.split_once("..") {
            Some((low, high)) => Ok(ReplyPattern::Between(low.parse()?, high.parse()?)),
            None => Ok(ReplyPattern::Exactly(RespValue::Integer(word.parse()?))),
        }
    }

    fn glob(&mut self) -> Result<ReplyPattern> {
        Ok(ReplyPattern::Glob(self.quoted()?))
    }

    fn any_order(&mut self) -> Result<ReplyPattern> {
        let (kind, members) = self.aggregate()?;
        Ok(ReplyPattern::AnyOrder(kind, members))
    }

    fn quoted(&mut self) -> Result<Vec<u8>> {
        let (bytes, length) = unquote(self.text)?;
        self.text = &self.text[length..];
        Ok(bytes)
    }

    fn word(&mut self) -> &'a str {
        let end = self.text.find([',', ']', '}', ' ', '\n']).unwrap_or(self.text.len());
        let (word, rest) = self.text.split_at(end);
        self.text = rest;
        word
    }

    fn aggregate(&mut self) -> Result<(AggregateKind, Vec<ReplyPattern>)> {
        let opens = [
            ("[", AggregateKind::Array, ']'),
            ("~[", AggregateKind::Set, ']'),
            (">[", AggregateKind::Push, ']'),
            ("{", AggregateKind::Map, '}'),
        ];
        let (open, kind, close) =
            opens.into_iter().find(|(open, ..)| self.text.starts_with(open)).context("no aggregate begins here")?;
        self.text = &self.text[open.len()..];
        let mut members = Vec::new();
        loop {
            self.text = self.text.trim_start();
            if let Some(rest) = self.text.strip_prefix(close) {
                self.text = rest;
                return Ok((kind, members));
            }
            members.push(self.pattern()?);
            self.separator(kind, members.len(), close)?;
        }
    }

    fn separator(&mut self, kind: AggregateKind, members: usize, close: char) -> Result<()> {
        self.text = self.text.trim_start();
        let separator = if kind == AggregateKind::Map && members % 2 == 1 { "=>" } else { "," };
        match self.text.strip_prefix(separator) {
            Some(rest) => self.text = rest,
            None if self.text.starts_with(close) => {}
            None => bail!("{separator:?} or {close:?} is missing at {:?}", self.text),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::show;

    fn bulk(text: &str) -> RespValue {
        RespValue::Bulk(text.as_bytes().to_vec())
    }

    #[test]
    fn what_is_shown_is_what_is_expected() {
        let long = RespValue::Array((0..100).map(RespValue::Integer).collect());
        let map = RespValue::Map(vec![(bulk("a"), long.clone()), (bulk("b"), RespValue::Set(vec![]))]);
        let values = [
            RespValue::Simple(b"OK".to_vec()),
            RespValue::Simple(b"a b".to_vec()),
            RespValue::Error(b"ERR a, [b]".to_vec()),
            RespValue::Array(vec![
                RespValue::Error(b"ERR a".to_vec()),
                RespValue::Double("-1.5e3".into()),
                RespValue::NilArray,
            ]),
            RespValue::Push(vec![bulk("a"), RespValue::Nil]),
            RespValue::BigNumber("12".into()),
            map,
            long,
        ];
        for value in values {
            let text = show(&value);
            let pattern = ReplyPattern::parse(&text).unwrap();
            assert!(pattern.matches(&value), "{text}");
            assert!(!pattern.matches(&RespValue::Integer(7)), "{text}");
        }
    }

    #[test]
    fn patterns_match_what_they_say_and_no_more() {
        for (pattern, yes, no) in [
            ("*", bulk("x"), None),
            (":*", RespValue::Integer(-3), Some(bulk("3"))),
            (":1..3", RespValue::Integer(3), Some(RespValue::Integer(4))),
            ("glob \"a*c*\"", bulk("abcd"), Some(bulk("bac"))),
            ("glob \"a*a\"", bulk("aa"), Some(bulk("a"))),
            (
                "[:1, ...]",
                RespValue::Array(vec![RespValue::Integer(1), RespValue::Nil]),
                Some(RespValue::Array(vec![])),
            ),
            (
                "any-order [:1, :2]",
                RespValue::Array(vec![RespValue::Integer(2), RespValue::Integer(1)]),
                Some(RespValue::Array(vec![])),
            ),
        ] {
            let pattern = ReplyPattern::parse(pattern).unwrap();
            assert!(pattern.matches(&yes), "{pattern:?}");
            assert!(no.is_none_or(|value| !pattern.matches(&value)), "{pattern:?}");
        }
        for wrong in ["", "[", "[:1", ":x", "word", "{:1 => :2", "[:1 :2]", ":1 :2"] {
            assert!(ReplyPattern::parse(wrong).is_err(), "{wrong:?}");
        }
    }
}
