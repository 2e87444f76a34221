//! Gives the words of a query their stems, sounds and synonyms.

use super::chinese::Chinese;
use super::{NODES_MAX, Node, NodeKind, Origin};
use crate::arguments::keyword;
use crate::catalog::Synonyms;
use crate::error::{Result, refuse, shown};
use crate::schema::{Definition, TextMask};
use crate::text::{Language, SOUND_MARK, STEM_MARK, phonetic};

/// The kinds of expansion that a query gets.
#[derive(Clone, Copy)]
pub(crate) struct Expansions {
    stems: bool,
    sounds: bool,
    synonyms: bool,
}

impl Expansions {
    pub const ALL: Self = Self { stems: true, sounds: true, synonyms: true };
    pub const NONE: Self = Self { stems: false, sounds: false, synonyms: false };

    /// Reads the argument of EXPANDER.
    pub fn named(name: &[u8]) -> Result<Self> {
        Ok(match keyword(name).as_str() {
            "DEFAULT" => Self::ALL,
            "SBSTEM" => Self { stems: true, ..Self::NONE },
            "PHONETIC" => Self { sounds: true, ..Self::NONE },
            "SYNONYM" => Self { synonyms: true, ..Self::NONE },
            _ => refuse!("No such expander {}", shown(name)),
        })
    }
}

pub(crate) struct Expander<'a> {
    definition: &'a Definition,
    kinds: Expansions,
    synonyms: &'a Synonyms,
    language: Language,
    phonetic_fields: TextMask,
    stemmed_fields: TextMask,
    added: usize,
}

impl<'a> Expander<'a> {
    pub fn new(definition: &'a Definition, synonyms: &'a Synonyms, language: Language, kinds: Expansions) -> Self {
        let texts = || definition.text_fields().map(|(_, text)| text);
        let phonetic_fields = texts().filter(|text| text.is_phonetic).map(|text| text.mask()).sum();
        let stemmed_fields = texts().filter(|text| text.has_stems).map(|text| text.mask()).sum();
        Self { definition, kinds, synonyms, language, phonetic_fields, stemmed_fields, added: 0 }
    }

    /// The words of phrases stay as they are.
    pub fn expand(&mut self, node: &mut Node, is_phonetic: Option<bool>) -> Result<()> {
        let is_phonetic = node.is_phonetic.or(is_phonetic);
        if let NodeKind::And(children) | NodeKind::Or(children) = &mut node.kind {
            return children.iter_mut().try_for_each(|child| self.expand(child, is_phonetic));
        }
        if let NodeKind::Optional(child) | NodeKind::Not(child) = &mut node.kind {
            return self.expand(child, is_phonetic);
        }
        let NodeKind::Term(word, Origin::Word) = &node.kind else { return Ok(()) };
        let fields = node.fields;
        let has_sounds = fields & self.phonetic_fields != 0;
        if is_phonetic == Some(true) && !has_sounds {
            refuse!("field does not support phonetics");
        }
        let has_stems = fields & self.stemmed_fields != 0;
        let mut expansions = self.synonyms(word, fields)?;
        for term in self.derived(word, has_stems, has_sounds && is_phonetic != Some(false)) {
            expansions.push(Node { fields, ..Node::new(NodeKind::Term(term, Origin::Expansion)) });
        }
        if !expansions.is_empty() {
            let word = std::mem::replace(node, Node { fields, ..Node::new(NodeKind::Nothing) });
            node.kind = NodeKind::Or(std::iter::once(word).chain(expansions).collect());
        }
        Ok(())
    }

    /// A node for each of the word's groups. The word is a member too, so it scores more than its synonyms do.
    fn synonyms(&mut self, word: &[u8], fields: TextMask) -> Result<Vec<Node>> {
        let chinese = Chinese { definition: self.definition, language: self.language, fields };
        let (groups, kinds, mut nodes) = (self.synonyms.of(word), self.kinds, Vec::new());
        for (group, members) in groups.filter(|_| kinds.synonyms) {
            self.count(members.len())?;
            let terms = members.keys().map(|member| member.to_vec()).collect();
            nodes.push(Node { fields, ..Node::new(NodeKind::Synonyms(group.to_vec(), terms)) });
            for pieces in members.keys().filter_map(|member| chinese.pieces(member)) {
                self.count(pieces.len())?;
                nodes.push(chinese.phrase(&pieces));
            }
        }
        Ok(nodes)
    }

    fn count(&mut self, terms: usize) -> Result<()> {
        self.added += terms;
        if self.added >= NODES_MAX {
            refuse!("The words of the query have more than {NODES_MAX} synonyms");
        }
        Ok(())
    }

    /// The word's sound and stem.
    fn derived(&self, word: &[u8], has_stems: bool, has_sounds: bool) -> Vec<Vec<u8>> {
        let mut terms = Vec::new();
        if has_sounds && self.kinds.sounds {
            terms.extend(phonetic::code(word).map(|code| [&[SOUND_MARK], &code[..]].concat()));
        }
        if let Some(stem) = self.language.stem(word).filter(|_| has_stems && self.kinds.stems) {
            terms.push([&[STEM_MARK], stem.as_bytes()].concat());
            if stem.as_bytes() != word {
                terms.push(stem.as_bytes().to_vec());
            }
        }
        terms
    }
}
