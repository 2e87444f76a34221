//! From a query's nodes to matchers on one index.

use super::condition::{Condition, Scan};
use super::proximity::Proximity;
use super::score::rarity;
use super::synonyms::SynonymGroup;
use super::terms::{Alternative, Expansion, Place, TermCursor};
use super::{Context, Intersection, Kind, Matcher, Selection, Statistics};
use crate::error::{Result, refuse, shown};
use crate::index::{Dictionary, Term};
use crate::query::{FieldName, Node, NodeKind};
use crate::settings::Scorer;
use crate::text::{LEAST_WORD, Pattern, PatternKind, Verdict};
use std::ops::ControlFlow;

const NODE_STEPS: usize = 16;

pub(super) struct Builder<'a, 'x, 'b, 'c> {
    pub selection: &'a Selection,
    pub cx: &'x mut Context<'a, 'b, 'c>,
    /// Those of all nodes, if there are several.
    pub given: Option<&'x Statistics>,
    /// Those of this index, as far as they were needed.
    pub counted: Statistics,
    /// Whether those get the count of each term, for another node.
    pub lists_counts: bool,
    pub has_cut_expansions: bool,
}

impl<'a> Builder<'a, '_, '_, '_> {
    pub fn build(&mut self, node: &'a Node) -> Result<Matcher<'a>> {
        self.cx.budget.spend(NODE_STEPS)?;
        self.cx.memory.take(size_of::<Matcher<'_>>())?;
        let kind = self.kind(node)?;
        let is_unscored = matches!(node.kind, NodeKind::Tags(..)) && !self.selection.scores_tags;
        let estimate = self.estimate(&kind);
        Ok(Matcher::new(kind, if is_unscored { 0.0 } else { node.weight }, estimate))
    }

    fn kind(&mut self, node: &'a Node) -> Result<Kind<'a>> {
        let (index, place) = (self.cx.view.index, Place::Text(node.fields));
        Ok(match &node.kind {
            NodeKind::Term(..) | NodeKind::Pattern(_) | NodeKind::Synonyms(..) if node.fields == 0 => Kind::Nothing,
            NodeKind::Nothing => Kind::Nothing,
            NodeKind::Everything => Kind::Everything,
            NodeKind::Term(..) | NodeKind::Pattern(_) => self.terms(&index.text, place, std::slice::from_ref(node))?,
            NodeKind::Synonyms(name, words) => self.synonyms(name, words, place)?,
            NodeKind::Tags(FieldName { position, .. }, tags) => {
                let Some((field, dictionary)) = position.and_then(|field| Some((field, index.values(field).tags()?)))
                else {
                    return Ok(Kind::Nothing);
                };
                self.terms(dictionary, Place::Tag(field), tags)?
            }
            NodeKind::Phrase(children) => {
                self.intersection(children, node.slop.or(Some(0)), node.in_order.unwrap_or(true))?
            }
            NodeKind::And(children) => self.intersection(
                children,
                node.slop.or(self.selection.slop),
                node.in_order.unwrap_or(self.selection.in_order),
            )?,
            NodeKind::Or(children) => self.union(children, node.weight)?,
            NodeKind::Not(child) => Kind::Not(Box::new(self.build(child)?)),
            NodeKind::Optional(child) => Kind::Optional(Box::new(self.build(child)?)),
            NodeKind::Numbers(field, range) => scan(field, Condition::numbers(*range)),
            NodeKind::Circle(field, circle) => scan(field, Condition::Codes(circle.cover(), Some(circle))),
            NodeKind::Shape(field, query) => scan(field, Condition::Shape(query)),
            NodeKind::Near(query, radius) => scan(&query.field, Condition::Near(query, *radius)),
            NodeKind::Missing(field) => scan(field, Condition::Missing),
            NodeKind::Keys(keys) => {
                self.cx.budget.spend(keys.len() * NODE_STEPS)?;
                Kind::Scan(Scan::listed(keys.iter().filter_map(|key| index.number_of(key)).collect()))
            }
        })
    }

    fn estimate(&self, kind: &Kind<'a>) -> usize {
        let index = self.cx.view.index;
        match kind {
            Kind::Nothing => 0,
            // These have to look at every document, so they lead only if nothing else can.
            Kind::Everything | Kind::Not(_) | Kind::Optional(_) => usize::MAX,
            Kind::Term(term) => term.term.postings.len(),
            Kind::Expansion(expansion) => expansion.terms.iter().map(|term| term.term.postings.len()).sum(),
            Kind::Scan(scan) => scan.estimate(index),
            Kind::And(intersection) => intersection.children[intersection.order[0]].estimate,
            Kind::Or(children) | Kind::Synonyms(SynonymGroup { members: children, .. }) => {
                children.iter().map(|child| child.estimate).fold(0, usize::saturating_add)
            }
        }
    }

    fn intersection(&mut self, nodes: &'a [Node], slop: Option<u32>, in_order: bool) -> Result<Kind<'a>> {
        let children = nodes.iter().map(|node| self.build(node)).collect::<Result<Vec<_>>>()?;
        let mut order: Vec<usize> = (0..children.len()).collect();
        order.sort_by_key(|position| children[*position].estimate);
        Ok(Kind::And(Intersection { proximity: Proximity::new(slop, in_order, children.len()), children, order }))
    }

    /// Most stems are in no document, so most words are a union of one term. That is as good as the term, and quicker.
    fn union(&mut self, nodes: &'a [Node], weight: f64) -> Result<Kind<'a>> {
        let mut children = nodes.iter().map(|node| self.build(node)).collect::<Result<Vec<_>>>()?;
        children.retain(|child| !matches!(child.kind, Kind::Nothing));
        Ok(match &children[..] {
            [] => Kind::Nothing,
            [Matcher { kind: Kind::Term(_), weight: 1.0, .. }] if weight == 1.0 => children.remove(0).kind,
            _ => Kind::Or(children),
        })
    }

    fn terms(&mut self, dictionary: &'a Dictionary, place: Place, nodes: &[Node]) -> Result<Kind<'a>> {
        let (mut terms, mut title) = (Vec::new(), None);
        for node in nodes {
            self.cx.budget.spend(NODE_STEPS)?;
            if let NodeKind::Term(word, _) = &node.kind {
                terms.extend(dictionary.get(word));
            } else if let NodeKind::Pattern(pattern) = &node.kind {
                terms.append(&mut self.expand(dictionary, place, pattern)?);
                title = Some(pattern_title(pattern));
            }
            self.cx.memory.check(terms.len() * Alternative::BYTES)?;
        }
        if terms.is_empty() || (title.is_none() && nodes.len() == 1) {
            let Some(term) = terms.pop() else { return Ok(Kind::Nothing) };
            return Ok(Kind::Term(TermCursor::new(term, place, self.rarity(term, place)?)));
        }
        self.cx.memory.take(terms.len() * Alternative::BYTES)?;
        self.cx.budget.spend(terms.len())?;
        let alternatives = terms.into_iter().map(|term| Ok(Alternative::new(term, self.rarity(term, place)?)));
        Ok(Kind::Expansion(Expansion::new(alternatives.collect::<Result<_>>()?, place, title)))
    }

    fn expand(&mut self, dictionary: &'a Dictionary, place: Place, pattern: &Pattern) -> Result<Vec<&'a Term>> {
        let limits = self.selection.limits;
        let is_affix = matches!(pattern.kind, PatternKind::Prefix | PatternKind::Suffix | PatternKind::Infix);
        let mut terms = Vec::new();
        if is_affix && pattern.text.len() < limits.prefix_length_min {
            return Ok(terms);
        }
        let least = if matches!(place, Place::Text(_)) { LEAST_WORD } else { &[] };
        if matches!((place, pattern.kind), (Place::Text(_), PatternKind::Fuzzy(_)))
            && pattern.test(b"") == Verdict::Match
        {
            // The empty text precedes the stems, where no scan begins.
            terms.extend(dictionary.get(b""));
        }
        let count_max = limits.expansions_max.min(self.cx.memory.left() / Alternative::BYTES);
        dictionary.scan(pattern, least, self.cx.budget, &mut |term| {
            terms.push(term);
            if terms.len() > count_max { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        if terms.len() > limits.expansions_max {
            if !limits.allows_partial {
                refuse!(
                    "Max prefix expansions limit was reached: `{}` stands for more than {} terms",
                    shown(&pattern.text),
                    limits.expansions_max
                );
            }
            self.has_cut_expansions = true;
            terms.pop();
        }
        Ok(terms)
    }

    fn rarity(&mut self, term: &'a Term, place: Place) -> Result<f64> {
        let Some(scorer) = self.selection.scorer.filter(|scorer| Scorer::needs_statistics(*scorer)) else {
            return Ok(1.0);
        };
        let count = match self.given.and_then(|given| given.terms.get(&Statistics::name(place, &term.word))) {
            Some(count) => *count,
            None => self.cx.view.count(term, self.cx.budget)? as u64,
        };
        if self.lists_counts {
            self.cx.memory.take(Statistics::TERM_BYTES + term.word.len())?;
            self.counted.terms.insert(Statistics::name(place, &term.word), count);
        }
        Ok(rarity(scorer, count, self.given.unwrap_or(&self.counted).documents))
    }
}

fn scan<'a>(field: &FieldName, condition: Condition<'a>) -> Kind<'a> {
    field.position.map_or(Kind::Nothing, |position| Kind::Scan(Scan::new(position, condition)))
}

fn pattern_title(pattern: &Pattern) -> String {
    let kind = match pattern.kind {
        PatternKind::Prefix | PatternKind::Suffix | PatternKind::Infix => "PREFIX",
        PatternKind::Wildcard => "WILDCARD",
        PatternKind::Fuzzy(_) => "FUZZY",
    };
    format!("{kind} - {}", shown(&pattern.text))
}
