//! The commands that read terms and not documents: FT.TAGVALS and FT.SPELLCHECK.

use super::finish::misfit;
use super::part::{Body, Part, Spelled};
use super::ranking::spend_for_sort;
use crate::budget::{Budget, Stop};
use crate::collections::Bytes;
use crate::error::Result;
use crate::index::{Dictionary, Term, View, occurrences};
use crate::request::Spelling;
use crate::schema::{ALL_TEXT, TextMask};
use crate::text::{LEAST_WORD, Pattern, Verdict};
use simurgh_protocol::meter::Meter;
use std::collections::BTreeMap;
use std::ops::ControlFlow;

/// A word that no document has, and what may have been meant, each with the share of the documents that have it.
pub(super) struct Correction {
    pub word: Vec<u8>,
    pub suggestions: Vec<(Bytes, f64)>,
}

pub(super) fn tag_values(view: &View<'_>, field: usize, budget: &mut Budget<'_>, mut memory: Meter) -> Result<Body> {
    let mut tags = Vec::new();
    for (_, term) in view.index.values(field).tags().into_iter().flat_map(Dictionary::terms) {
        let absent =
            term.postings.iter().take_while(|(doc, _)| !view.shows(*doc) || view.has_lapsed(*doc, field)).count();
        budget.spend(2 + absent)?;
        if absent < term.postings.len() {
            memory.take(size_of::<Bytes>() + term.word.len())?;
            tags.push(term.word.clone());
        }
    }
    Ok(Body::Tags(tags))
}

pub(super) fn merge_tags(parts: Vec<Part>, budget: &mut Budget<'_>) -> Result<Vec<Bytes>> {
    let mut all = Vec::new();
    for part in parts {
        let Body::Tags(mut tags) = part.body else { return Err(misfit()) };
        all.append(&mut tags);
    }
    spend_for_sort(all.len(), budget)?;
    all.sort_unstable();
    all.dedup();
    Ok(all)
}

pub(super) fn spell(view: &View<'_>, spelling: &Spelling, budget: &mut Budget<'_>, mut memory: Meter) -> Result<Body> {
    let words = spelling.words.iter().map(|(pattern, fields)| spell_word(view, pattern, *fields, budget, &mut memory));
    Ok(Body::Spelling { documents: view.documents as u64, words: words.collect::<Result<_, Stop>>()? })
}

fn spell_word(
    view: &View<'_>,
    pattern: &Pattern,
    fields: TextMask,
    budget: &mut Budget<'_>,
    memory: &mut Meter,
) -> Result<Spelled, Stop> {
    let dictionary = &view.index.text;
    if dictionary.get(&pattern.text).map_or(Ok(0), |term| view.count(term, budget))? > 0 {
        return Ok(Spelled { is_known: true, suggestions: Vec::new() });
    }
    let (mut terms, mut suggestions) = (Vec::new(), Vec::new());
    dictionary.scan(pattern, LEAST_WORD, budget, &mut |term| {
        terms.push(term);
        ControlFlow::Continue(())
    })?;
    for term in terms {
        let count = view.count(term, budget)?;
        if count > 0 && is_in_fields(view, term, fields, budget)? {
            memory.take(size_of::<(Bytes, u64)>() + term.word.len())?;
            suggestions.push((term.word.clone(), count as u64));
        }
    }
    Ok(Spelled { is_known: false, suggestions })
}

fn is_in_fields(view: &View<'_>, term: &Term, fields: TextMask, budget: &mut Budget<'_>) -> Result<bool, Stop> {
    for (doc, payload) in term.postings.iter() {
        budget.spend(1)?;
        if fields == ALL_TEXT || (view.shows(doc) && occurrences::is_in(payload, fields)) {
            return Ok(true);
        }
    }
    Ok(false)
}

pub(super) fn merge_spelling(
    spelling: &Spelling,
    parts: Vec<Part>,
    budget: &mut Budget<'_>,
) -> Result<Vec<Correction>> {
    // `None` stands for a word that some document has.
    let (mut all_documents, mut counts) = (0.0, vec![Some(BTreeMap::new()); spelling.words.len()]);
    for part in parts {
        let Body::Spelling { documents, words } = part.body else { return Err(misfit()) };
        all_documents += documents as f64;
        for (counts, word) in counts.iter_mut().zip(words) {
            spend_for_sort(word.suggestions.len(), budget)?;
            counts.take_if(|_| word.is_known);
            let Some(counts) = counts else { continue };
            word.suggestions.into_iter().for_each(|(term, count)| *counts.entry(term).or_insert(0.0) += count as f64);
        }
    }
    let unknown = spelling.words.iter().zip(counts).filter_map(|((pattern, _), counts)| Some((pattern, counts?)));
    unknown.map(|(pattern, counts)| correct(spelling, pattern, counts, all_documents, budget)).collect()
}

fn correct(
    spelling: &Spelling,
    pattern: &Pattern,
    mut counts: BTreeMap<Bytes, f64>,
    documents: f64,
    budget: &mut Budget<'_>,
) -> Result<Correction> {
    for term in spelling.included.iter().flat_map(|terms| terms.keys()) {
        budget.spend(pattern.steps(term))?;
        if pattern.test(term) == Verdict::Match {
            counts.entry(term.clone()).or_insert(0.0);
        }
    }
    let mut suggestions: Vec<_> = counts.into_iter().map(|(term, count)| (term, count / documents.max(1.0))).collect();
    suggestions.sort_by(|a, b| b.1.total_cmp(&a.1));
    Ok(Correction { word: pattern.text.clone(), suggestions })
}
