//! A group of synonyms, which scores as one term: a document has it as often as it has all members together.

use super::build::Builder;
use super::score::rarity;
use super::terms::{Place, TermCursor};
use super::{Context, Kind, Matcher, Statistics, Step};
use crate::budget::Budget;
use crate::collections::{Doc, DocSet, DocSetBuilder};
use crate::error::Result;
use crate::index::{Dictionary, View};
use crate::text::GROUP_MARK;

/// Divides the members in the name under which a group is counted. No term has it.
const DIVIDER: u8 = 0;

pub(super) struct SynonymGroup<'a> {
    pub name: &'a [u8],
    /// Those that some document has.
    pub members: Vec<Matcher<'a>>,
    pub rarity: f64,
}

impl<'a> SynonymGroup<'a> {
    pub fn frequency(&mut self, doc: Doc, cx: &mut Context<'a, '_, '_>) -> Step<u32> {
        let mut sum = 0_u32;
        for member in &mut self.members {
            if let (true, Kind::Term(term)) = (member.test(doc, cx)?, &member.kind) {
                sum = sum.saturating_add(term.frequency());
            }
        }
        Ok(sum)
    }
}

/// The documents that have a member of the group that is counted under this name. `None` if it is the name of a term.
pub(super) fn holders(name: &[u8], view: &View<'_>, budget: &mut Budget<'_>) -> Step<Option<DocSet>> {
    let [GROUP_MARK, members @ ..] = name else { return Ok(None) };
    let mut docs = DocSetBuilder::new();
    for term in members.split(|byte| *byte == DIVIDER).filter_map(|member| view.index.text.get(member)) {
        budget.spend(term.postings.len())?;
        term.postings.iter().filter(|(doc, _)| view.shows(*doc)).for_each(|(doc, _)| docs.add(doc));
    }
    Ok(Some(docs.finish()))
}

impl<'a> Builder<'a, '_, '_, '_> {
    pub(super) fn synonyms(&mut self, name: &'a [u8], words: &[Vec<u8>], place: Place) -> Result<Kind<'a>> {
        let dictionary: &'a Dictionary = &self.cx.view.index.text;
        self.cx.budget.spend(words.len())?;
        self.cx.memory.take(words.iter().map(|word| size_of::<Matcher<'_>>() + word.len()).sum())?;
        let terms = words.iter().filter_map(|word| dictionary.get(word));
        let members: Vec<_> = terms
            .map(|term| Matcher::new(Kind::Term(TermCursor::new(term, place, 1.0)), 1.0, term.postings.len()))
            .collect();
        if members.is_empty() {
            return Ok(Kind::Nothing);
        }
        Ok(Kind::Synonyms(SynonymGroup { name, members, rarity: self.rarity_of_group(words, place)? }))
    }

    fn rarity_of_group(&mut self, words: &[Vec<u8>], place: Place) -> Result<f64> {
        let Some(scorer) = self.selection.scorer.filter(|scorer| scorer.needs_statistics()) else { return Ok(1.0) };
        let name = Statistics::name(place, &[vec![GROUP_MARK], words.join(&DIVIDER)].concat());
        let count = match self.given.and_then(|given| given.terms.get(&name)) {
            Some(count) => *count,
            None => holders(&name.1, self.cx.view, self.cx.budget)?.map_or(0, |docs| docs.len() as u64),
        };
        if self.lists_counts {
            self.counted.terms.insert(name, count);
        }
        Ok(rarity(scorer, count, self.given.unwrap_or(&self.counted).documents))
    }
}
