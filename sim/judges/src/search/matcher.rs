//! Queries, and whether an answer fits a state of a shelf. It looks at every document, and has no index.

use std::collections::BTreeMap;

use super::documents::{Clocks, Content, Format, Shelf};

/// A condition on a document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Filter {
    /// Every document.
    All,
    /// It has this tag.
    Colour(&'static str),
    /// Its text has this word.
    Word(&'static str),
    /// Its text has a word that begins so.
    Prefix(&'static str),
    /// Its weight lies between these two, both included.
    Weight(u64, u64),
    /// The condition does not hold.
    Not(Box<Filter>),
    /// Both hold.
    And(Box<[Filter; 2]>),
    /// One at least holds.
    Or(Box<[Filter; 2]>),
}

impl Filter {
    fn matches(&self, content: &Content) -> bool {
        match self {
            Self::All => true,
            Self::Colour(colour) => content.colour.as_deref() == Some(colour),
            Self::Word(word) => content.text.split(' ').any(|own| own == *word),
            Self::Prefix(prefix) => content.text.split(' ').any(|own| own.starts_with(prefix)),
            Self::Weight(least, most) => (*least..=*most).contains(&content.weight),
            Self::Not(inner) => !inner.matches(content),
            Self::And(both) => both.iter().all(|inner| inner.matches(content)),
            Self::Or(both) => both.iter().any(|inner| inner.matches(content)),
        }
    }
}

/// The end from which documents are ranked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum End {
    /// The least weight comes first.
    Light,
    /// The greatest weight comes first.
    Heavy,
}

impl End {
    fn rank(self, content: &Content) -> u64 {
        match self {
            Self::Light => content.weight,
            Self::Heavy => u64::MAX - content.weight,
        }
    }
}

/// The field that groups add up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Summed {
    /// The index has it.
    Weight,
    /// Only the key has it.
    Note,
}

/// What a query makes of its matches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shape {
    /// All of them, in any order.
    List,
    /// So many from one end, in order.
    First(usize, End),
    /// A count and a sum for each shelf and colour.
    Groups(Summed),
}

/// A question to an index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Query {
    /// The index has the keys that begin so,
    pub prefix: &'static str,
    /// and are of this type.
    pub format: Format,
    /// What they must match.
    pub filter: Filter,
    /// The kind of answer.
    pub shape: Shape,
}

/// A document in an answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hit {
    /// The number of its shelf.
    pub shelf: usize,
    /// Its key.
    pub key: String,
    /// `None` if only keys were asked for.
    pub content: Option<Content>,
}

/// A row of [`Shape::Groups`].
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Group {
    /// The number of its shelf.
    pub shelf: usize,
    /// `None` for the documents without a colour.
    pub colour: Option<String>,
    /// How many documents it has.
    pub count: u64,
    /// The sum of their numbers.
    pub sum: u64,
}

/// What the server has answered, for all shelves together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// The number of all matches, and the listed ones.
    Hits(usize, Vec<Hit>),
    /// The rows, in any order.
    Groups(Vec<Group>),
}

/// A query with its answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Search {
    /// What was asked.
    pub query: Query,
    /// What was answered.
    pub answer: Answer,
    /// The times by which the server may have judged expiry.
    pub clocks: Clocks,
}

/// A matching document's key and content.
type Match<'a> = (&'a str, Content);

impl Search {
    /// Whether the answer's part about shelf `number` is right for this state of it.
    pub fn fits(&self, number: usize, shelf: &Shelf) -> bool {
        self.possible_matches(shelf).into_iter().any(|matches| self.fits_matches(number, matches))
    }

    /// The matches for each choice of what has expired.
    fn possible_matches<'a>(&self, shelf: &'a Shelf) -> Vec<Vec<Match<'a>>> {
        let Query { prefix, format, filter, .. } = &self.query;
        let mut choices = vec![Vec::new()];
        for (key, document) in shelf.iter().filter(|(key, it)| key.starts_with(prefix) && it.format == *format) {
            let before = std::mem::take(&mut choices);
            for remains in document.remains(self.clocks) {
                let found = remains.filter(|content| filter.matches(content)).map(|content| (key.as_str(), content));
                choices.extend(before.iter().map(|matches| [&matches[..], found.as_slice()].concat()));
            }
        }
        choices
    }

    fn fits_matches(&self, number: usize, matches: Vec<Match<'_>>) -> bool {
        match (self.query.shape, &self.answer) {
            (Shape::List, Answer::Hits(total, hits)) => {
                let mut own: Vec<&Hit> = hits.iter().filter(|hit| hit.shelf == number).collect();
                own.sort_by_key(|hit| &hit.key);
                *total == hits.len() && are_same(&own, &matches)
            }
            (Shape::First(count, end), Answer::Hits(total, hits)) => {
                hits.len() == count.min(*total) && are_first(hits, (count, end), number, matches)
            }
            (Shape::Groups(summed), Answer::Groups(groups)) => {
                let mut own: Vec<Group> = groups.iter().filter(|group| group.shelf == number).cloned().collect();
                own.sort();
                own == groups_of(number, &matches, summed)
            }
            _ => false,
        }
    }
}

fn are_same(hits: &[&Hit], matches: &[Match<'_>]) -> bool {
    let is_same = |(hit, (key, content)): (&&Hit, &Match<'_>)| {
        hit.key == *key && hit.content.as_ref().is_none_or(|shown| shown == content)
    };
    hits.len() == matches.len() && hits.iter().zip(matches).all(is_same)
}

/// The shelf's hits are its first matches. It may have more only if the answer is full, and they rank after the last hit.
fn are_first(hits: &[Hit], (count, end): (usize, End), number: usize, mut matches: Vec<Match<'_>>) -> bool {
    let own: Vec<&Hit> = hits.iter().filter(|hit| hit.shelf == number).collect();
    let ranks: Vec<u64> = hits.iter().filter_map(|hit| hit.content.as_ref()).map(|it| end.rank(it)).collect();
    matches.sort_by_key(|(_, content)| end.rank(content));
    let rest = matches.split_off(own.len().min(matches.len()));
    let may_be_left_out =
        |(_, content): &Match<'_>| hits.len() == count && ranks.last().is_none_or(|last| *last < end.rank(content));
    ranks.is_sorted() && are_same(&own, &matches) && rest.iter().all(may_be_left_out)
}

fn groups_of(shelf: usize, matches: &[Match<'_>], summed: Summed) -> Vec<Group> {
    let mut groups = BTreeMap::new();
    for (_, Content { colour, weight, note, .. }) in matches {
        let group = groups.entry(colour).or_insert_with(|| Group { shelf, colour: colour.clone(), count: 0, sum: 0 });
        group.count += 1;
        group.sum += if summed == Summed::Weight { weight } else { note };
    }
    groups.into_values().collect()
}
