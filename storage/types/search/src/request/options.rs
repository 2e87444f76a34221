//! The options that FT.SEARCH, FT.AGGREGATE and FT.HYBRID share.

use super::{CursorOptions, Setting};
use crate::arguments::{Arguments, is, keyword, unsigned};
use crate::error::{Result, SearchError, refusal, refuse, shown};
use crate::matching::Selection;
use crate::query::{Expander, Expansions, Node, NodeKind, Parameters, Query, Syntax};
use crate::schema::{ALL_TEXT, Definition};
use crate::settings::{Scorer, Settings};
use crate::text::Language;
use simurgh_aggregation::Format;
use simurgh_protocol::number::parse_i64;

pub(super) struct Options<'a> {
    pub timeout_ms: u64,
    pub allows_some_shards: bool,
    pub dialect: u8,
    pub parameters: Parameters<'a>,
    pub format: Format,
    pub scorer: Scorer,
    pub cursor: Option<CursorOptions>,
    tanh_factor: Option<usize>,
    language: Option<Language>,
    expansions: Expansions,
    is_verbatim: bool,
    keeps_stop_words: bool,
    slop: Option<u32>,
    in_order: bool,
    fields: &'a [&'a [u8]],
    keys: Option<&'a [&'a [u8]]>,
    payload: &'a [u8],
}

impl<'a> Options<'a> {
    pub fn new(settings: &Settings) -> Self {
        Self {
            timeout_ms: settings.timeout_ms,
            allows_some_shards: false,
            dialect: settings.default_dialect,
            parameters: Parameters::new(),
            format: Format::String,
            scorer: settings.default_scorer,
            cursor: None,
            tanh_factor: None,
            language: None,
            expansions: Expansions::ALL,
            is_verbatim: false,
            keeps_stop_words: false,
            slop: None,
            in_order: false,
            fields: &[],
            keys: None,
            payload: &[],
        }
    }

    /// Takes SOMESHARDS or ALLSHARDS. Returns false for any other word.
    pub fn parse_reach(&mut self, word: &[u8]) -> bool {
        let is_known = is(word, "SOMESHARDS") || is(word, "ALLSHARDS");
        if is_known {
            self.allows_some_shards = is(word, "SOMESHARDS");
        }
        is_known
    }

    /// Takes an option with its arguments. Returns false for an unknown word.
    pub fn parse(&mut self, word: &[u8], arguments: &mut Arguments<'a>) -> Result<bool> {
        let option = keyword(word);
        match option.as_str() {
            "DIALECT" => self.dialect = parse_dialect(arguments.next())?,
            "PARAMS" => self.parse_parameters(arguments.list(&option)?)?,
            "TIMEOUT" => self.timeout_ms = parse_timeout(arguments.next())?,
            "FORMAT" => {
                self.format = parse_format(arguments.next().ok_or_else(|| refusal!("Need an argument for FORMAT"))?)?
            }
            "SCORER" => {
                let name = arguments.value(&option)?;
                self.scorer = Scorer::named(name).ok_or_else(|| refusal!("No such scorer {}", shown(name)))?;
            }
            "BM25STD_TANH_FACTOR" => {
                self.tanh_factor =
                    Some(arguments.converted(&option, |word| unsigned(word).filter(|factor| *factor > 0))?)
            }
            "LANGUAGE" => {
                self.language =
                    Some(Language::named(arguments.value(&option)?).ok_or_else(|| refusal!("No such language"))?)
            }
            "EXPANDER" => self.expansions = Expansions::named(arguments.value(&option)?)?,
            "VERBATIM" => self.is_verbatim = true,
            "NOSTOPWORDS" => self.keeps_stop_words = true,
            "SLOP" => self.slop = u32::try_from(arguments.converted(&option, parse_i64)?).ok(),
            "INORDER" => self.in_order = true,
            "INFIELDS" => self.fields = arguments.list(&option)?,
            "INKEYS" => self.keys = Some(arguments.list(&option)?),
            "PAYLOAD" => self.payload = arguments.value(&option)?,
            // The count is always exact, which both allow.
            "WITHCOUNT" | "WITHOUTCOUNT" => {}
            _ => return Ok(self.parse_reach(word)),
        }
        Ok(true)
    }

    fn parse_parameters(&mut self, words: &'a [&'a [u8]]) -> Result<()> {
        if !self.parameters.is_empty() {
            refuse!("Multiple PARAMS are not allowed. Parameters can be defined only once");
        }
        let (pairs @ [_, ..], []) = words.as_chunks() else {
            refuse!("Parameters must be specified in PARAM VALUE pairs")
        };
        for [name, value] in pairs {
            if self.parameters.insert(name, value).is_some() {
                refuse!("Duplicate parameter `{}`", shown(name));
            }
        }
        Ok(())
    }

    pub fn language(&self, definition: &Definition) -> Language {
        self.language.unwrap_or(definition.language)
    }

    pub fn syntax<'s>(&'s self, definition: &'s Definition) -> Syntax<'s> {
        let named = self.fields.iter().fold(0, |fields, name| fields | definition.text_mask(name));
        Syntax {
            definition,
            dialect: self.dialect,
            parameters: &self.parameters,
            language: self.language(definition),
            fields: if self.fields.is_empty() { ALL_TEXT } else { named },
            keeps_stop_words: self.keeps_stop_words,
        }
    }

    /// Parses and expands a query. It has no scorer yet.
    pub fn selection(&self, text: &[u8], setting: Setting<'_>) -> Result<Selection> {
        let definition = &setting.entry.definition;
        let mut query = Query::parse(text, self.syntax(definition))?;
        if !self.is_verbatim {
            let mut expander =
                Expander::new(definition, &setting.entry.synonyms, self.language(definition), self.expansions);
            expander.expand(&mut query.root, None)?;
        }
        if let Some(keys) = self.keys {
            query.root.restrict(Node::new(NodeKind::Keys(keys.iter().map(|key| key.to_vec()).collect())));
        }
        let plain = Selection::new(query, setting.settings);
        let tanh_factor = self.tanh_factor.map_or(plain.tanh_factor, |factor| factor as f64);
        let payload = self.payload.to_vec();
        Ok(Selection {
            slop: self.slop,
            in_order: self.in_order,
            tanh_factor,
            payload,
            profile: setting.profile,
            ..plain
        })
    }
}

/// `read` counts the words from the query on, the unknown one included.
pub(super) fn unknown_argument(word: &[u8], read: usize) -> SearchError {
    refusal!("Unknown argument `{}` at position {} for <main>", shown(word), read - 1)
}

fn parse_dialect(word: Option<&[u8]>) -> Result<u8> {
    match word.map(unsigned) {
        Some(Some(dialect @ 1..=4)) => Ok(dialect as u8),
        Some(_) => refuse!("DIALECT requires a non negative integer >=1 and <= 4"),
        None => refuse!("Need an argument for DIALECT"),
    }
}

fn parse_timeout(word: Option<&[u8]>) -> Result<u64> {
    match word.map(unsigned) {
        Some(Some(timeout)) => Ok(timeout as u64),
        Some(None) => refuse!("TIMEOUT requires a non negative integer"),
        None => refuse!("Need argument for TIMEOUT"),
    }
}

fn parse_format(word: &[u8]) -> Result<Format> {
    match keyword(word).as_str() {
        "STRING" => Ok(Format::String),
        "EXPAND" => Ok(Format::Expand),
        _ => refuse!("FORMAT {} is not supported", shown(word)),
    }
}
