//! The matchers as FT.PROFILE shows them. They have counters but no times, because a clock would cost more than they do.

use super::condition::Condition;
use super::synonyms::SynonymGroup;
use super::terms::Place;
use super::{Intersection, Kind, Matcher};
use crate::index::Term;
use crate::tape::{Piece, Tape};
use crate::text::shown_term;

impl Matcher<'_> {
    /// With `is_limited`, the terms of a pattern are only counted.
    pub(super) fn profile(&self, tape: &mut Tape, is_limited: bool) {
        let matches = self.matches;
        match &self.kind {
            Kind::Nothing => head(tape, "EMPTY", matches, 0),
            Kind::Everything => head(tape, "WILDCARD", matches, 0),
            Kind::Term(term) => profile_term(tape, term.term, term.place, Some(matches)),
            Kind::Scan(scan) => head(tape, scan.condition.title(), matches, 0),
            Kind::Expansion(expansion) => {
                head(tape, "UNION", matches, 2);
                tape.pair("Query type", Piece::Status(expansion.pattern.as_deref().unwrap_or("TAG").into()));
                let count = expansion.terms.len();
                if is_limited {
                    return tape.pair(
                        "Child iterators",
                        Piece::Status(format!("The number of iterators in the union is {count}")),
                    );
                }
                tape.pair("Child iterators", Piece::Array(count as u32));
                expansion.terms.iter().for_each(|term| profile_term(tape, term.term, expansion.place, None));
            }
            Kind::And(Intersection { children, .. })
            | Kind::Or(children)
            | Kind::Synonyms(SynonymGroup { members: children, .. }) => {
                head(tape, if matches!(self.kind, Kind::And(_)) { "INTERSECT" } else { "UNION" }, matches, 1);
                tape.pair("Child iterators", Piece::Array(children.len() as u32));
                children.iter().for_each(|child| child.profile(tape, is_limited));
            }
            Kind::Not(child) | Kind::Optional(child) => {
                head(tape, if matches!(self.kind, Kind::Not(_)) { "NOT" } else { "OPTIONAL" }, matches, 1);
                tape.status("Child iterator");
                child.profile(tape, is_limited);
            }
        }
    }
}

impl Condition<'_> {
    fn title(&self) -> &'static str {
        match self {
            Self::Codes(_, None) => "NUMERIC",
            Self::Codes(_, Some(_)) => "GEO",
            Self::Shape(_) => "GEO-SHAPE",
            Self::Near(..) => "METRIC - VECTOR DISTANCE",
            Self::Missing => "MISSING",
            Self::Listed => "ID-LIST",
        }
    }
}

/// Begins a map that has so many more pairs.
pub(super) fn head(tape: &mut Tape, title: &str, matches: u64, more: u32) {
    tape.0.push(Piece::Map(2 + more));
    tape.pair("Type", Piece::Status(title.into()));
    tape.pair("Counter", Piece::Integer(matches));
}

fn profile_term(tape: &mut Tape, term: &Term, place: Place, matches: Option<u64>) {
    tape.0.push(Piece::Map(3 + u32::from(matches.is_some())));
    tape.pair("Type", Piece::Status(if matches!(place, Place::Tag(_)) { "TAG" } else { "TEXT" }.into()));
    tape.pair("Term", Piece::Status(shown_term(&term.word)));
    if let Some(matches) = matches {
        tape.pair("Counter", Piece::Integer(matches));
    }
    tape.pair("Size", Piece::Integer(term.postings.len() as u64));
}
