//! Paths, which select values in a document.
//!
//! A path that begins with `$` is a JSONPath, and commands answer for each of its matches. Any other is a legacy path: it has the same
//! syntax without the `$`, and commands answer for one match. The syntax is that of Redis together with RFC 9535. Where the two give one
//! path different meanings, it has Redis's.

mod evaluate;
mod expression_parser;
mod functions;
mod parser;
mod pattern;
mod select;
mod syntax;
mod terms;
mod tokens;

pub(crate) use select::{Work, from_start};
pub(crate) use terms::Term;

use crate::error::JsonError;
use crate::value::Value;
use parser::Parser;
use select::{Selection, keep};
use simurgh_extension::Author;
use simurgh_protocol::Args;
use syntax::{Expression, Query, Selector};

/// A parsed path. An index can keep it, and apply it to many documents.
#[derive(Debug)]
pub struct Path {
    query: Query,
    is_legacy: bool,
    /// Whose rules find the matches of a write.
    pub(crate) author: Author,
    /// Redis logs its command even if that changes nothing.
    is_always_logged: bool,
}

/// The last step of a path that names one place.
pub(crate) enum LastStep<'a> {
    Name(&'a [u8]),
    Index,
}

impl Path {
    fn new(query: Query, is_legacy: bool) -> Self {
        Self { query, is_legacy, author: Author::Simurgh, is_always_logged: false }
    }

    /// Reads a path of either dialect.
    pub fn parse(text: &[u8]) -> Result<Self, JsonError> {
        match Projection::parse(text)? {
            Projection::Path(path) => Ok(path),
            Projection::Computed(_) => Err(JsonError::ComputedPath),
        }
    }

    /// Reads a path of this request.
    pub(crate) fn of_request(author: Author, args: &Args<'_>, text: &[u8]) -> Result<Self, JsonError> {
        let is_always_logged = args.is(0, "JSON.MSET") || args.is(0, "JSON.ARRPOP");
        let path = Self { author, is_always_logged, ..Self::parse(text)? };
        // RedisJSON 2.8.3 reads some escapes and keeps the backslash of others. It takes `$ .a` for a legacy path.
        if path.author.may_be_stack() && (text.contains(&b'\\') || text.starts_with(b"$ ")) {
            return Err(JsonError::UncertainResult);
        }
        Ok(path)
    }

    /// Whether it is written without `$`.
    #[must_use]
    pub fn is_legacy(&self) -> bool {
        self.is_legacy
    }

    pub(crate) fn is_root(&self) -> bool {
        self.query.segments.is_empty()
    }

    /// Whether it has only single names and indexes, and so matches once at most.
    pub(crate) fn is_singular(&self) -> bool {
        self.query.is_singular
    }

    /// The values that it matches, in the order of RFC 9535.
    pub(crate) fn select<'a>(&'a self, root: Value<'a>, work: &mut Work) -> Result<Vec<Value<'a>>, JsonError> {
        let mut values = Vec::new();
        Selection::new(root, work).visit(&self.query.segments, root, &mut |value, _| keep(&mut values, value))?;
        Ok(values)
    }

    /// The locations of the same matches.
    pub(crate) fn locate(&self, root: Value<'_>, work: &mut Work) -> Result<Vec<Vec<usize>>, JsonError> {
        locate(&self.query.segments, root, work, self)
    }

    /// For a singular path below the root: its last step, and the location of what the earlier steps match.
    pub(crate) fn split_last(&self, root: Value<'_>) -> Option<(LastStep<'_>, Option<Vec<usize>>)> {
        let (last, earlier) = self.query.segments.split_last().filter(|_| self.is_singular())?;
        let step =
            if let [Selector::Name(name)] = &last.selectors[..] { LastStep::Name(name) } else { LastStep::Index };
        Some((step, locate(earlier, root, &mut Work::unlimited(), self).ok()?.pop()))
    }

    /// The name in its last step, if that selects one member and no step descends.
    pub(crate) fn last_name(&self) -> Option<&[u8]> {
        let segments = &self.query.segments;
        let last = segments.last().filter(|_| segments.iter().all(|segment| !segment.descends))?;
        if let [Selector::Name(name)] = &last.selectors[..] { Some(name) } else { None }
    }

    /// The locations that all steps but the last match.
    pub(crate) fn locate_parents(&self, root: Value<'_>, work: &mut Work) -> Result<Vec<Vec<usize>>, JsonError> {
        let earlier = self.query.segments.split_last().map_or(&[][..], |(_, earlier)| earlier);
        locate(earlier, root, work, self)
    }
}

fn locate(
    segments: &[syntax::Segment],
    root: Value<'_>,
    work: &mut Work,
    path: &Path,
) -> Result<Vec<Vec<usize>>, JsonError> {
    let mut locations = Vec::new();
    let mut selection = Selection::new(root, work);
    selection.author = path.author;
    selection.visit(segments, root, &mut |_, location| keep(&mut locations, location.to_vec()))?;
    // If Redis has changed something and all matches are doubtful, its release takes them.
    let doubtful = selection.doubtful_matches;
    if doubtful > 0 && (doubtful < locations.len() || path.is_always_logged) {
        return Err(JsonError::UncertainResult);
    }
    if path.author == Author::Valkey {
        // Valkey may read a wildcard and a filter as one step.
        let is_one_step = |pair: &[syntax::Segment]| {
            matches!((&pair[0].selectors[..], &pair[1].selectors[..]), ([Selector::Wildcard], [Selector::Filter(_)]))
        };
        if segments.windows(2).any(is_one_step) {
            return Err(JsonError::UncertainResult);
        }
        locations.sort_unstable();
        locations.dedup();
    }
    Ok(locations)
}

/// What JSON.GET, JSON.MGET and JSON.RESP read: a path, or an expression such as `$.price * 2`.
pub(crate) enum Projection {
    Path(Path),
    Computed(Expression),
}

impl Projection {
    pub fn parse(text: &[u8]) -> Result<Self, JsonError> {
        let parser = Parser::new(text)?;
        if is_json_path(text) || text.starts_with(b"-$.") || text.starts_with(b"-$[") {
            return parser.whole_expression().map(Self::of);
        }
        match parser.clone().whole_legacy_path() {
            Ok(query) => Ok(Self::Path(Path::new(query, true))),
            Err(error) if !text.contains(&b'$') => Self::computed_from_legacy(text).ok_or(error),
            Err(error) => parser.whole_expression().map(Self::of).map_err(|_| error),
        }
    }

    /// An expression may begin with a legacy path, as `price * 2` does.
    fn computed_from_legacy(text: &[u8]) -> Option<Self> {
        let rooted = [b"$.", text.strip_prefix(b".").unwrap_or(text)].concat();
        Parser::new(&rooted).and_then(Parser::whole_expression).map(Self::of).ok()
    }

    fn of(expression: Expression) -> Self {
        if let Expression::FromRoot(query) = expression {
            return Self::Path(Path::new(query, false));
        }
        Self::Computed(expression)
    }

    pub fn is_legacy(&self) -> bool {
        matches!(self, Self::Path(path) if path.is_legacy)
    }

    pub fn terms<'a>(&'a self, root: Value<'a>, work: &mut Work) -> Result<Vec<Term<'a>>, JsonError> {
        let mut selection = Selection::new(root, work);
        match self {
            Self::Path(path) => selection.collect(&path.query.segments, root),
            Self::Computed(expression) => Ok(selection.evaluate(expression, root)?.into_list()),
        }
    }
}

/// A legacy path may begin with a name such as `$ref`.
fn is_json_path(text: &[u8]) -> bool {
    text.strip_prefix(b"$").is_some_and(|rest| matches!(rest.trim_ascii_start().first(), None | Some(b'.' | b'[')))
}
