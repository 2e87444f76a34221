//! Lists the completions of a pattern, the best first. A node is opened only once nothing else can beat its entries.

use crate::entry::{Entry, compare, text_of};
use crate::pattern::Pattern;
use crate::tree::{Node, Tree};
use std::cmp::Ordering;
use std::collections::BinaryHeap;

/// Replaces the score of the text that equals the folded prefix.
const EQUAL_SCORE: f32 = 2_147_483_648.0;
/// What an edit leaves of a score: e⁻².
const EDIT_FACTOR: f64 = 0.135_335_283_236_612_7;

/// The score that Redis reports. It compares the letters of the text with the bytes of the prefix.
pub fn weighted(pattern: &Pattern, score: f32, edits: u8, letters: usize) -> f32 {
    let score = if edits == 0 { score } else { (f64::from(score) * EDIT_FACTOR) as f32 };
    (f64::from(score) / ((1 + letters.abs_diff(pattern.bytes)) as f64).sqrt()) as f32
}

/// An entry, or a tree with its first entry and a score that none of its entries exceeds.
struct Candidate<'a> {
    score: f32,
    entry: &'a Entry,
    tree: Option<&'a Tree>,
}

impl Ord for Candidate<'_> {
    fn cmp(&self, other: &Self) -> Ordering {
        let by_score = self.score.partial_cmp(&other.score).unwrap_or(Ordering::Equal);
        by_score.then_with(|| compare(other.entry.text(), self.entry.text()))
    }
}

impl PartialOrd for Candidate<'_> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Candidate<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Candidate<'_> {}

/// The matching entries with their weighted scores.
pub struct Completions<'a> {
    pattern: &'a Pattern,
    /// The text that gets [`EQUAL_SCORE`]. No node knows of that score, so this entry is a candidate from the start.
    equal_text: Vec<u8>,
    candidates: BinaryHeap<Candidate<'a>>,
    /// The number of entries and trees that were compared with the pattern.
    pub examined: usize,
}

impl<'a> Completions<'a> {
    pub fn new(root: Option<&'a Tree>, pattern: &'a Pattern) -> Self {
        let equal_text = text_of(&pattern.letters);
        let mut completions = Self { pattern, equal_text, candidates: BinaryHeap::new(), examined: 0 };
        if let Some(root) = root {
            if let Some(entry) = root.get(&completions.equal_text) {
                completions.offer_entry(entry, EQUAL_SCORE);
            }
            completions.offer_tree(root);
        }
        completions
    }

    fn offer_entry(&mut self, entry: &'a Entry, score: f32) {
        self.examined += 1;
        if let Some(edits) = self.pattern.edits(entry.text()) {
            let score = weighted(self.pattern, score, edits, entry.letters.into());
            self.candidates.push(Candidate { score, entry, tree: None });
        }
    }

    fn offer_tree(&mut self, tree: &'a Tree) {
        self.examined += 1;
        let (pattern, best) = (self.pattern, tree.summary.best_score);
        let Some(edits) = pattern.edits_min(tree.first.text(), tree.last.text()) else { return };
        let lengths = [tree.summary.shortest, tree.summary.longest].map(usize::from);
        let score = if best >= 0.0 {
            weighted(pattern, best, edits, pattern.bytes.clamp(lengths[0], lengths[1]))
        } else {
            // A negative score gains by what lowers a positive one.
            let [short, long] = lengths.map(|letters| weighted(pattern, best, pattern.is_fuzzy.into(), letters));
            short.max(long)
        };
        self.candidates.push(Candidate { score, entry: &tree.first, tree: Some(tree) });
    }

    fn open(&mut self, tree: &'a Tree) {
        match &*tree.node {
            Node::Branch(trees) => trees.iter().for_each(|tree| self.offer_tree(tree)),
            Node::Leaf(entries) => {
                for entry in entries {
                    if entry.text() != self.equal_text {
                        self.offer_entry(entry, entry.score);
                    }
                }
            }
        }
    }
}

impl<'a> Iterator for Completions<'a> {
    type Item = (&'a Entry, f32);

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let best = self.candidates.pop()?;
            let Some(tree) = best.tree else { return Some((best.entry, best.score)) };
            self.open(tree);
        }
    }
}
