//! Conditions on Chinese text, which an index holds character by character.
//!
//! There is no dictionary that tells where words end. So characters side by side in a query are found as a phrase, or else if each
//! stands beside one of its neighbours: 苹果黑色 finds 黑色的苹果, because that has 苹果 and 黑色.
//!
//! A document may be of another language than the query, and then has whole words. So each condition also stays as it was written.

use super::parser::{Parsed, Parser};
use super::{Node, NodeKind, Origin};
use crate::error::Result;
use crate::schema::{Definition, TextMask};
use crate::text::{Language, Pattern, PatternKind, is_ideograph, split_words};

/// Frequent words of one character. They need no neighbour.
const SHORT_WORDS: &str = "的了和与及或是在有我你他她它不也都就很把被从对向给";
/// A star of a wildcard stands for at most so many characters. Few words are longer.
const STAR_CHARACTERS: usize = 3;
/// The most nodes that a character becomes, except in a fuzzy term.
const NODES_PER_CHARACTER: usize = 8;

/// Splits text as Chinese documents are split, and makes conditions of the pieces.
#[derive(Clone, Copy)]
pub(super) struct Chinese<'a> {
    pub definition: &'a Definition,
    /// That of the query.
    pub language: Language,
    pub fields: TextMask,
}

impl Chinese<'_> {
    /// The terms that a Chinese document has for a text. `None` if no document is Chinese, or if the text needs no splitting.
    pub fn pieces(self, text: &[u8]) -> Option<Vec<Vec<u8>>> {
        let is_certain = self.language.is_chinese() || self.definition.language.is_chinese();
        if text.is_ascii() || !(is_certain || self.definition.language_field.is_some()) {
            return None;
        }
        let mut pieces: Vec<_> = split_words(text, Language::CHINESE).collect();
        let has_ideograph = pieces.iter().any(|piece| is_ideograph(piece));
        if pieces == [text] || !(is_certain || has_ideograph) {
            return None;
        }
        pieces.retain(|piece| !self.definition.stop_words.contains(piece));
        Some(pieces)
    }

    fn node(self, kind: NodeKind) -> Node {
        Node { fields: self.fields, ..Node::new(kind) }
    }

    fn term(self, piece: &[u8]) -> Node {
        self.node(NodeKind::Term(piece.to_vec(), Origin::Verbatim))
    }

    fn joined(self, mut nodes: Vec<Node>, kind: fn(Vec<Node>) -> NodeKind) -> Node {
        if nodes.len() > 1 { self.node(kind(nodes)) } else { nodes.pop().unwrap_or(self.node(NodeKind::Nothing)) }
    }

    pub fn phrase(self, pieces: &[Vec<u8>]) -> Node {
        self.joined(pieces.iter().map(|piece| self.term(piece)).collect(), NodeKind::Phrase)
    }

    /// A phrase with up to `slop` other characters in it.
    fn loose_phrase(self, pieces: &[Vec<u8>], slop: usize) -> Node {
        Node { slop: u32::try_from(slop).ok(), ..self.phrase(pieces) }
    }

    /// The pieces as words in any order.
    fn words(self, pieces: &[Vec<u8>]) -> Node {
        let with_neighbour = |(position, piece): (usize, &Vec<u8>)| {
            let around = &pieces[position.saturating_sub(1)..pieces.len().min(position + 2)];
            let pairs = around.windows(2).filter(|pair| pair.iter().all(|piece| is_ideograph(piece)));
            let pairs: Vec<_> = pairs.map(|pair| self.phrase(pair)).collect();
            let is_word = str::from_utf8(piece).is_ok_and(|piece| SHORT_WORDS.contains(piece));
            if is_word || pairs.is_empty() { self.term(piece) } else { self.joined(pairs, NodeKind::Or) }
        };
        self.joined(pieces.iter().enumerate().map(with_neighbour).collect(), NodeKind::And)
    }

    /// A phrase whose first piece may be the end of a word of letters, or whose last piece the beginning.
    fn affix(self, pieces: &[Vec<u8>], kind: PatternKind) -> Node {
        let of_piece = |(position, piece): (usize, &Vec<u8>)| {
            let is_open_before = position == 0 && kind != PatternKind::Prefix;
            let is_open_after = position + 1 == pieces.len() && kind != PatternKind::Suffix;
            let kind = match (is_open_before, is_open_after) {
                _ if is_ideograph(piece) => return self.term(piece),
                (false, false) => return self.term(piece),
                (false, true) => PatternKind::Prefix,
                (true, false) => PatternKind::Suffix,
                (true, true) => PatternKind::Infix,
            };
            self.node(NodeKind::Pattern(Pattern { kind, text: piece.clone() }))
        };
        self.joined(pieces.iter().enumerate().map(of_piece).collect(), NodeKind::Phrase)
    }

    /// The phrase with any `distance` neighbours replaced or left out. One piece always stays.
    fn fuzzy(self, pieces: &[Vec<u8>], distance: usize) -> Node {
        let gap = distance.min(pieces.len().saturating_sub(1));
        let without = |start| self.loose_phrase(&[&pieces[..start], &pieces[start + gap..]].concat(), distance);
        self.joined((0..=pieces.len() - gap).map(without).collect(), NodeKind::Or)
    }
}

impl<'a> Parser<'a> {
    fn chinese(&self) -> Chinese<'a> {
        Chinese { definition: self.syntax.definition, language: self.syntax.language, fields: self.mask() }
    }

    fn pieces(&mut self, text: &[u8]) -> Result<Option<Vec<Vec<u8>>>> {
        let pieces = self.chinese().pieces(text);
        self.count_nodes(pieces.as_ref().map_or(0, Vec::len) * NODES_PER_CHARACTER)?;
        Ok(pieces)
    }

    /// `word` is the condition for `text` in other languages.
    pub(super) fn or_chinese_words(&mut self, word: Node, text: &[u8]) -> Parsed {
        let Some(pieces) = self.pieces(text)? else { return Ok(Some(word)) };
        if pieces.is_empty() {
            return Ok(None);
        }
        let chinese = self.chinese();
        let mut forms = vec![word, chinese.phrase(&pieces)];
        if pieces.len() > 2 || (pieces.len() == 2 && !pieces.iter().all(|piece| is_ideograph(piece))) {
            forms.push(chinese.words(&pieces));
        }
        Ok(Some(chinese.joined(forms, NodeKind::Or)))
    }

    pub(super) fn or_chinese_phrase(&mut self, phrase: Node, text: &[u8]) -> Result<Node> {
        if self.syntax.language.is_chinese() {
            return Ok(phrase);
        }
        let Some(pieces) = self.pieces(text)? else { return Ok(phrase) };
        Ok(self.chinese().joined(vec![phrase, self.chinese().phrase(&pieces)], NodeKind::Or))
    }

    pub(super) fn or_chinese_pattern(&mut self, pattern: Node, kind: PatternKind, text: &[u8]) -> Result<Node> {
        let Some(pieces) = self.pieces(text)? else { return Ok(pattern) };
        let chinese = self.chinese();
        let split = match kind {
            PatternKind::Prefix | PatternKind::Suffix | PatternKind::Infix => chinese.affix(&pieces, kind),
            PatternKind::Wildcard => {
                let count = |sign| text.iter().filter(|byte| **byte == sign).count();
                chinese.loose_phrase(&pieces, count(b'?') + STAR_CHARACTERS * count(b'*'))
            }
            PatternKind::Fuzzy(distance) => {
                self.count_nodes(pieces.len() * pieces.len())?;
                chinese.fuzzy(&pieces, distance)
            }
        };
        Ok(chinese.joined(vec![pattern, split], NodeKind::Or))
    }
}
