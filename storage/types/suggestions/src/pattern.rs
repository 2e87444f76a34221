//! Decides whether a text begins with a prefix, or with something that is one edit away from it.

use crate::entry::{Letter, folded};

/// The most letters of a prefix, as in Redis. A state has one bit more than that.
pub const LETTERS_MAX: usize = 99;

/// What is known after some letters of a text (Wu and Manber, CACM 35:10, 1992).
#[derive(Clone, Copy)]
struct State {
    /// Bit `n` says that the letters equal the first `n` of the prefix.
    exact: u128,
    /// The same with one letter added, dropped or changed.
    edited: u128,
    /// The fewest edits with which a beginning of the text has matched.
    matched: Option<u8>,
}

impl State {
    /// The fewest edits with which a text that begins so can match.
    fn edits_min(self) -> Option<u8> {
        let possible = if self.exact != 0 { Some(0) } else { (self.edited != 0).then_some(1) };
        self.matched.into_iter().chain(possible).min()
    }
}

/// What is to be completed.
pub struct Pattern {
    pub letters: Vec<Letter>,
    /// The length of the prefix as it was given.
    pub bytes: usize,
    pub is_fuzzy: bool,
}

impl Pattern {
    /// Returns `None` if the prefix is too long.
    pub fn new(prefix: &[u8], is_fuzzy: bool) -> Option<Self> {
        let letters: Vec<Letter> = folded(prefix).take(LETTERS_MAX + 1).collect();
        (letters.len() <= LETTERS_MAX).then_some(Self { letters, bytes: prefix.len(), is_fuzzy })
    }

    /// The edits with which a text matches.
    pub fn edits(&self, text: &[u8]) -> Option<u8> {
        let mut state = self.start();
        for letter in folded(text) {
            if state.exact | state.edited == 0 {
                break;
            }
            state = self.step(state, Some(letter));
        }
        state.matched
    }

    /// No text from `first` to `last` matches with fewer edits. `None` if none of them matches.
    pub fn edits_min(&self, first: &[u8], last: &[u8]) -> Option<u8> {
        let (mut state, mut first) = (self.start(), folded(first));
        for high in folded(last) {
            if state.exact | state.edited == 0 {
                break;
            }
            let low = first.next();
            if low != Some(high) {
                // All letters that are not in the prefix have the same effect.
                let known = self
                    .letters
                    .iter()
                    .map(|letter| Some(*letter))
                    .filter(|letter| (low..=Some(high)).contains(letter));
                return known.chain([None]).filter_map(|letter| self.step(state, letter).edits_min()).min();
            }
            state = self.step(state, low);
        }
        state.matched
    }

    /// As in Redis, a fuzzy pattern must take at least one letter of a text. So an empty one matches with one edit.
    fn start(&self) -> State {
        let matched = (self.letters.is_empty() && !self.is_fuzzy).then_some(0);
        State { exact: 1, edited: if self.is_fuzzy { 0b11 } else { 0 }, matched }
    }

    /// `None` stands for a letter that is not in the prefix.
    fn step(&self, state: State, letter: Option<Letter>) -> State {
        let places = self.letters.iter().rev().fold(0, |places, own| (places | u128::from(Some(*own) == letter)) << 1);
        let whole = 1 << self.letters.len();
        let exact = state.exact << 1 & places;
        let edited = (state.edited << 1 & places) | state.exact | state.exact << 1 | exact << 1;
        let edited = if self.is_fuzzy { edited & (2 * whole - 1) } else { 0 };
        let edits = if exact & whole != 0 { Some(0) } else { (edited & whole != 0).then_some(1) };
        State { exact, edited, matched: state.matched.into_iter().chain(edits).min() }
    }
}
