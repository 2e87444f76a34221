//! Gives the words of a query their stems, sounds and synonyms.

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
    kinds: Expansions,
    synonyms: &'a Synonyms,
    language: Language,
    phonetic_fields: TextMask,
    added: usize,
}

impl<'a> Expander<'a> {
    pub fn new(definition: &Definition, synonyms: &'a Synonyms, language: Language, kinds: Expansions) -> Self {
        let phonetic = definition.text_fields().filter(|(_, text)| text.is_phonetic);
        Self { kinds, synonyms, language, phonetic_fields: phonetic.map(|(_, text)| text.mask()).sum(), added: 0 }
    }

    /// As in Redis, the words of phrases and those after `-` or `~` stay as they are.
    pub fn expand(&mut self, node: &mut Node, is_phonetic: Option<bool>) -> Result<()> {
        let is_phonetic = node.is_phonetic.or(is_phonetic);
        if let NodeKind::And(children) | NodeKind::Or(children) = &mut node.kind {
            return children.iter_mut().try_for_each(|child| self.expand(child, is_phonetic));
        }
        let NodeKind::Term(word, Origin::Word) = &node.kind else { return Ok(()) };
        let fields = node.fields;
        let has_sounds = fields & self.phonetic_fields != 0;
        if is_phonetic == Some(true) && !has_sounds {
            refuse!("field does not support phonetics");
        }
        let terms = self.expansions(word, has_sounds && is_phonetic != Some(false))?;
        if !terms.is_empty() {
            let expansions =
                terms.into_iter().map(|term| Node { fields, ..Node::new(NodeKind::Term(term, Origin::Expansion)) });
            let word = std::mem::replace(node, Node { fields, ..Node::new(NodeKind::Nothing) });
            node.kind = NodeKind::Or(std::iter::once(word).chain(expansions).collect());
        }
        Ok(())
    }

    fn expansions(&mut self, word: &[u8], has_sounds: bool) -> Result<Vec<Vec<u8>>> {
        let synonyms = self.synonyms.of(word).take(NODES_MAX).filter(|other| self.kinds.synonyms && &other[..] != word);
        let mut terms: Vec<_> = synonyms.map(|other| other.to_vec()).collect();
        self.added += terms.len();
        if self.added >= NODES_MAX {
            refuse!("The words of the query have more than {NODES_MAX} synonyms");
        }
        terms.sort_unstable();
        terms.dedup();
        if has_sounds && self.kinds.sounds {
            terms.extend(phonetic::code(word).map(|code| [&[SOUND_MARK], &code[..]].concat()));
        }
        if let Some(stem) = self.language.stem(word).filter(|_| self.kinds.stems) {
            terms.push([&[STEM_MARK], stem.as_bytes()].concat());
            if stem.as_bytes() != word {
                terms.push(stem.as_bytes().to_vec());
            }
        }
        Ok(terms)
    }
}
