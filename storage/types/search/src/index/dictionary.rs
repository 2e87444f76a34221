//! The terms of all text fields, or of one tag field, with their postings.

use super::analysis::KnownStem;
use super::numbering::Numbering;
use crate::budget::{Budget, Stop};
use crate::collections::{Bytes, Doc, Postings, Tree};
use crate::text::{Pattern, Verdict};
use std::collections::BTreeSet;
use std::ops::ControlFlow;

/// Finding a term by its number, or a place in the tree of words.
const LOOKUP_STEPS: usize = 8;

#[derive(Clone, Debug)]
pub(crate) struct Dictionary {
    numbers: Tree<Bytes, u32>,
    terms: Tree<u32, Term>,
    numbering: Numbering,
    /// WITHSUFFIXTRIE: the beginnings of all suffixes of all terms.
    suffixes: Option<Tree<(Bytes, u32), ()>>,
    /// If that came with FT.ALTER: the terms from this number on may not be in it yet.
    first_unlisted: Option<u32>,
    postings: usize,
    /// What the terms have allocated.
    term_bytes: usize,
}

#[derive(Clone, Debug)]
pub(crate) struct Term {
    pub word: Bytes,
    pub postings: Postings,
    stem: KnownStem,
}

pub(crate) type Visit<'v, 'a> = &'v mut dyn FnMut(&'a Term) -> ControlFlow<()>;

impl Dictionary {
    pub fn new(has_suffixes: bool) -> Self {
        let suffixes = has_suffixes.then(Tree::default);
        Self {
            numbers: Tree::default(),
            terms: Tree::default(),
            numbering: Numbering::default(),
            suffixes,
            first_unlisted: None,
            postings: 0,
            term_bytes: 0,
        }
    }

    pub fn begin_suffixes(&mut self) {
        if self.suffixes.is_none() {
            self.suffixes = Some(Tree::default());
            self.first_unlisted = Some(0);
        }
    }

    pub fn lacks_suffixes(&self) -> bool {
        self.first_unlisted.is_some()
    }

    /// Lists the suffixes of older terms, for about so many steps.
    pub fn list_suffixes(&mut self, steps: usize) {
        let Some((tree, first)) = self.suffixes.as_mut().zip(self.first_unlisted) else { return };
        let (mut terms, mut spent) = (self.terms.iter_from(&first), 0);
        while let Some((number, term)) = (spent <= steps).then(|| terms.next()).flatten() {
            suffixes(&term.word).for_each(|suffix| _ = tree.insert((suffix, *number), ()));
            spent += LOOKUP_STEPS * (1 + term.word.len());
        }
        self.first_unlisted = terms.next().map(|(number, _)| *number);
    }

    pub fn len(&self) -> usize {
        self.terms.len()
    }

    pub fn postings(&self) -> usize {
        self.postings
    }

    pub fn bytes(&self) -> usize {
        let suffixes = self.suffixes.as_ref().map_or(0, Tree::bytes);
        self.numbers.bytes() + self.terms.bytes() + self.numbering.bytes() + suffixes + self.term_bytes
    }

    pub fn get(&self, word: &[u8]) -> Option<&Term> {
        self.terms.get(self.numbers.get(word)?)
    }

    /// By number.
    pub fn terms(&self) -> impl Iterator<Item = (u32, &Term)> {
        self.terms.iter().map(|(number, term)| (*number, term))
    }

    /// Adds or replaces a posting, and returns the term's number and stem. `old` are the ascending numbers of the document's terms so far.
    pub fn put(
        &mut self,
        word: &[u8],
        (doc, old): (Doc, &[u32]),
        payload: &[u8],
        scratch: &mut Vec<u8>,
    ) -> (u32, &mut KnownStem) {
        let word = Bytes::new(word);
        let number = self.numbers.get(&word).copied().unwrap_or_else(|| self.add_term(word));
        let is_new = old.binary_search(&number).is_err();
        self.postings += usize::from(is_new);
        let term = self.change(number, |postings| {
            if is_new {
                postings.insert(doc, payload, scratch);
            } else if !payload.is_empty() {
                postings.replace(doc, payload, scratch);
            }
        });
        (number, &mut term.stem)
    }

    /// Removes a document from its `old` terms, except those that it keeps. Both lists ascend.
    pub fn remove_all(&mut self, (doc, old): (Doc, &[u32]), kept: &[u32], scratch: &mut Vec<u8>) {
        for number in old.iter().filter(|number| kept.binary_search(number).is_err()) {
            self.remove(*number, doc, scratch);
        }
    }

    fn remove(&mut self, number: u32, doc: Doc, scratch: &mut Vec<u8>) {
        self.postings -= 1;
        if self.change(number, |postings| postings.remove(doc, scratch)).postings.len() == 0 {
            self.remove_term(number);
        }
    }

    fn change(&mut self, number: u32, change: impl FnOnce(&mut Postings)) -> &mut Term {
        let term = self.terms.get_mut(&number).expect("the number is a term's");
        self.term_bytes -= term.postings.heap_bytes();
        change(&mut term.postings);
        self.term_bytes += term.postings.heap_bytes();
        term
    }

    fn add_term(&mut self, word: Bytes) -> u32 {
        let number = self.numbering.take();
        if let Some(tree) = &mut self.suffixes {
            for suffix in suffixes(&word) {
                tree.insert((suffix, number), ());
            }
        }
        self.term_bytes += word.heap_bytes();
        self.numbers.insert(word.clone(), number);
        self.terms.insert(number, Term { word, postings: Postings::default(), stem: KnownStem::default() });
        number
    }

    fn remove_term(&mut self, number: u32) {
        let Term { word, postings, .. } = self.terms.remove(&number).expect("the number is a term's");
        if let Some(tree) = &mut self.suffixes {
            for suffix in suffixes(&word) {
                tree.remove(&(suffix, number));
            }
        }
        self.term_bytes -= word.heap_bytes() + postings.heap_bytes();
        self.numbers.remove(&word);
        self.numbering.release(number);
    }

    /// Visits the terms from `least` on that match, in the order of their words.
    pub fn scan<'a>(
        &'a self,
        pattern: &Pattern,
        least: &[u8],
        budget: &mut Budget<'_>,
        visit: Visit<'_, 'a>,
    ) -> Result<(), Stop> {
        let prefix = pattern.prefix();
        if pattern.fragment().len() > prefix.len() && self.suffixes.is_some() && !self.lacks_suffixes() {
            return self.scan_suffixes(pattern, least, budget, visit);
        }
        let mut words = self.numbers.iter_from(prefix.max(least));
        while let Some((word, number)) = words.next().filter(|(word, _)| word.starts_with(prefix)) {
            budget.spend(pattern.steps(word))?;
            match pattern.test(word) {
                Verdict::Match if self.terms.get(number).is_some_and(|term| visit(term).is_break()) => break,
                Verdict::Match => budget.spend(LOOKUP_STEPS)?,
                Verdict::Miss => {}
                // Only a prefix that ends in a whole character of one byte is the same for all words that begin with it.
                Verdict::MissWithPrefix(length) if word[length - 1].is_ascii() && word.len() > length => {
                    words = self.numbers.iter_from(&[&word[..length - 1], &[word[length - 1] + 1]].concat()[..]);
                }
                Verdict::MissWithPrefix(_) => {}
            }
        }
        Ok(())
    }

    fn scan_suffixes<'a>(
        &'a self,
        pattern: &Pattern,
        least: &[u8],
        budget: &mut Budget<'_>,
        visit: Visit<'_, 'a>,
    ) -> Result<(), Stop> {
        let start = (beginning(pattern.fragment()), 0);
        let entries = self.suffixes.iter().flat_map(|tree| tree.iter_from(&start));
        let mut matches = BTreeSet::new();
        for ((_, number), ()) in entries.take_while(|((suffix, _), ())| suffix.starts_with(&start.0)) {
            let word = &self.terms.get(number).expect("the number is a term's").word;
            budget.spend(LOOKUP_STEPS + pattern.steps(word))?;
            if &word[..] >= least && pattern.test(word) == Verdict::Match {
                matches.insert((&word[..], number));
            }
        }
        let _ = matches.into_iter().filter_map(|(_, number)| self.terms.get(number)).try_for_each(visit);
        Ok(())
    }

    /// Whether its counts equal a recount, and its trees agree.
    pub fn is_sound(&self) -> bool {
        let terms = || self.terms.iter().map(|(_, term)| term);
        let term_bytes: usize = terms().map(|term| term.word.heap_bytes() + term.postings.recount()).sum();
        let suffix_count = || terms().map(|term| suffixes(&term.word).collect::<BTreeSet<_>>().len()).sum::<usize>();
        self.terms().all(|(number, term)| self.numbers.get(&term.word) == Some(&number))
            && terms().all(|term| term.postings.len() > 0 && term.postings.len() == term.postings.iter().count())
            && terms().map(|term| term.postings.len()).sum::<usize>() == self.postings
            && (self.numbers.len(), self.numbering.recount()) == (self.len(), self.len())
            && (self.numbers.recount(), self.terms.recount()) == (self.numbers.bytes(), self.terms.bytes())
            && self.suffixes.as_ref().is_none_or(|tree| {
                tree.recount() == tree.bytes() && (self.lacks_suffixes() || tree.len() == suffix_count())
            })
            && term_bytes == self.term_bytes
    }
}

/// As much of a text as needs no allocation.
fn beginning(text: &[u8]) -> Bytes {
    Bytes::new(&text[..text.len().min(Bytes::INLINE_MAX)])
}

fn suffixes(word: &[u8]) -> impl Iterator<Item = Bytes> {
    (0..word.len()).map(|start| beginning(&word[start..]))
}
