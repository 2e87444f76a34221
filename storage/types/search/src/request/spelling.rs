//! FT.SPELLCHECK.

use super::Setting;
use super::options::Options;
use crate::arguments::{Arguments, is, keyword, unsigned};
use crate::catalog::{Catalog, Terms};
use crate::error::{Result, refusal, refuse, shown};
use crate::query::{Node, NodeKind, Query};
use crate::schema::TextMask;
use crate::text::{Pattern, PatternKind};

#[derive(Debug)]
pub(crate) struct Spelling {
    /// For each word of the query the terms near it, and the fields in which they count.
    pub words: Vec<(Pattern, TextMask)>,
    pub included: Vec<Terms>,
}

impl Spelling {
    pub(super) fn parse<'a>(
        words: &'a [&'a [u8]],
        catalog: &Catalog,
        setting: Setting<'_>,
        options: &mut Options<'a>,
    ) -> Result<Self> {
        let mut arguments = Arguments::new(&words[1..]);
        let (mut distance, mut included, mut excluded) = (1, Vec::new(), Vec::new());
        while let Some(word) = arguments.next() {
            match keyword(word).as_str() {
                "DISTANCE" => distance = parse_distance(arguments.next())?,
                "TERMS" => {
                    let (is_included, dictionary) = parse_terms(&mut arguments, catalog)?;
                    if is_included { &mut included } else { &mut excluded }.push(dictionary);
                }
                "DIALECT" | "PARAMS" | "TIMEOUT" | "SOMESHARDS" | "ALLSHARDS" => {
                    _ = options.parse(word, &mut arguments)?
                }
                _ => refuse!("Unknown argument `{}`", shown(word)),
            }
        }
        let mut spelling = Self { words: Vec::new(), included };
        spelling.add_words(&Query::parse(words[0], options.syntax(&setting.entry.definition))?.root, distance);
        spelling.words.retain(|(pattern, _)| excluded.iter().all(|terms| terms.get(&pattern.text[..]).is_none()));
        Ok(spelling)
    }

    fn add_words(&mut self, node: &Node, distance: usize) {
        if let NodeKind::Term(word, _) = &node.kind
            && (1..=Pattern::LENGTH_MAX).contains(&word.len())
        {
            self.words.push((Pattern { kind: PatternKind::Fuzzy(distance), text: word.clone() }, node.fields));
        }
        node.children().iter().for_each(|child| self.add_words(child, distance));
    }
}

fn parse_distance(word: Option<&[u8]>) -> Result<usize> {
    match word.map(unsigned) {
        Some(Some(distance @ 1..=4)) => Ok(distance),
        Some(_) => refuse!("bad distance given, distance must be a natural number between 1 to 4"),
        None => refuse!("DISTANCE arg is given but no DISTANCE comes after"),
    }
}

/// Returns whether the dictionary is included.
fn parse_terms(arguments: &mut Arguments<'_>, catalog: &Catalog) -> Result<(bool, Terms)> {
    let (Some(operation), Some(name)) = (arguments.next(), arguments.next()) else {
        refuse!("TERM arg is given but no TERM params comes after");
    };
    if !is(operation, "INCLUDE") && !is(operation, "EXCLUDE") {
        refuse!("bad format, exlude/include operation was not given");
    }
    let dictionary = catalog.dictionary(name).ok_or_else(|| refusal!("Dict does not exist: {}", shown(name)))?;
    Ok((is(operation, "INCLUDE"), dictionary.clone()))
}
