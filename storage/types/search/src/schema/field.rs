//! One field of a schema.

use super::{Definition, KeyKind, Source, TextMask, VectorField};
use crate::arguments::{Arguments, float, is, keyword};
use crate::error::{Result, refusal, refuse, shown};
use simurgh_shapes::Surface;

#[derive(Debug)]
pub(crate) struct Field {
    pub source: Source,
    /// What queries call it.
    pub name: Vec<u8>,
    pub kind: FieldKind,
    pub is_sortable: bool,
    /// UNF: it is sorted as it is written, not in small letters.
    pub is_unnormalized: bool,
    pub is_indexed: bool,
    pub indexes_missing: bool,
    pub indexes_empty: bool,
    pub has_suffixes: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum FieldKind {
    Text(TextField),
    Tag { separator: Option<u8>, is_case_sensitive: bool },
    Numeric,
    Geo,
    Vector(VectorField),
    Shape(Surface),
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct TextField {
    /// Its position among the text fields.
    pub ordinal: u8,
    pub weight: f64,
    pub has_stems: bool,
    pub is_phonetic: bool,
}

impl TextField {
    pub fn mask(&self) -> TextMask {
        1 << self.ordinal
    }

    /// What one occurrence adds to a term's frequency. As in Redis, it is a whole number of at least 1.
    pub fn frequency(&self) -> u32 {
        (self.weight as u32).max(1)
    }
}

impl FieldKind {
    pub fn name(&self) -> &'static str {
        match self {
            Self::Text(_) => "TEXT",
            Self::Tag { .. } => "TAG",
            Self::Numeric => "NUMERIC",
            Self::Geo => "GEO",
            Self::Vector(_) => "VECTOR",
            Self::Shape(_) => "GEOSHAPE",
        }
    }

    fn parse(name: &[u8], arguments: &mut Arguments<'_>, definition: &Definition) -> Result<Self> {
        let Some(word) = arguments.next() else { refuse!("Field `{}` does not have a type", shown(name)) };
        let ordinal = definition.text_fields().count() as u8;
        let separator = (definition.kind() == KeyKind::Hash).then_some(b',');
        Ok(match keyword(word).as_str() {
            "TEXT" => Self::Text(TextField { ordinal, weight: 1.0, has_stems: true, is_phonetic: false }),
            "TAG" => Self::Tag { separator, is_case_sensitive: false },
            "NUMERIC" => Self::Numeric,
            "GEO" => Self::Geo,
            "VECTOR" => Self::Vector(VectorField::parse(arguments)?),
            "GEOSHAPE" if arguments.accept("FLAT") => Self::Shape(Surface::Flat),
            "GEOSHAPE" => {
                arguments.accept("SPHERICAL");
                Self::Shape(Surface::Spherical)
            }
            _ => refuse!("Invalid field type for field `{}`", shown(name)),
        })
    }
}

impl Field {
    /// Reads the words after a field's path. Any word that is not an option begins the next field.
    pub(super) fn parse(path: &[u8], arguments: &mut Arguments<'_>, definition: &Definition) -> Result<Self> {
        let name = if arguments.accept("AS") { arguments.next() } else { Some(path) };
        let name = name.ok_or_else(|| refusal!("AS requires an argument"))?;
        let mut field = Self {
            kind: FieldKind::parse(name, arguments, definition)?,
            source: Source::checked(path, definition.kind())?,
            name: name.to_vec(),
            is_sortable: false,
            is_unnormalized: false,
            is_indexed: true,
            indexes_missing: false,
            indexes_empty: false,
            has_suffixes: false,
        };
        while field.parse_option(arguments)? {}
        while field.parse_last_option(arguments, definition.kind()) {}
        if field.indexes_missing && !field.is_indexed {
            refuse!("'Field cannot be defined with both `NOINDEX` and `INDEXMISSING` `{}` '", shown(name));
        }
        Ok(field)
    }

    fn parse_option(&mut self, arguments: &mut Arguments<'_>) -> Result<bool> {
        let mut rest = *arguments;
        let option = rest.next().map(keyword).unwrap_or_default();
        match (option.as_str(), &mut self.kind) {
            ("INDEXMISSING", _) => self.indexes_missing = true,
            ("INDEXEMPTY", FieldKind::Text(_) | FieldKind::Tag { .. }) => self.indexes_empty = true,
            ("WITHSUFFIXTRIE", FieldKind::Text(_) | FieldKind::Tag { .. }) => self.has_suffixes = true,
            ("NOSTEM", FieldKind::Text(text)) => text.has_stems = false,
            ("WEIGHT", FieldKind::Text(text)) => text.weight = rest.converted("weight", float)?,
            ("PHONETIC", FieldKind::Text(text)) => text.is_phonetic = check_matcher(rest.value("PHONETIC")?)?,
            ("SEPARATOR", FieldKind::Tag { separator, .. }) => *separator = Some(parse_separator(rest.next())?),
            ("CASESENSITIVE", FieldKind::Tag { is_case_sensitive, .. }) => *is_case_sensitive = true,
            _ => return Ok(false),
        }
        *arguments = rest;
        Ok(true)
    }

    fn parse_last_option(&mut self, arguments: &mut Arguments<'_>, key_kind: KeyKind) -> bool {
        let keeps_case = match self.kind {
            FieldKind::Vector(_) | FieldKind::Shape(_) => return false,
            FieldKind::Numeric => true,
            FieldKind::Tag { is_case_sensitive, .. } => is_case_sensitive,
            FieldKind::Text(_) | FieldKind::Geo => false,
        };
        if arguments.accept("SORTABLE") {
            self.is_sortable = true;
            self.is_unnormalized = arguments.accept("UNF") || keeps_case || key_kind == KeyKind::Json;
        } else if arguments.accept("NOINDEX") {
            self.is_indexed = false;
        } else {
            return false;
        }
        true
    }

    pub fn text(&self) -> Option<&TextField> {
        if let FieldKind::Text(text) = &self.kind { Some(text) } else { None }
    }

    pub fn is_numeric(&self) -> bool {
        matches!(self.kind, FieldKind::Numeric)
    }
}

fn check_matcher(matcher: &[u8]) -> Result<bool> {
    if !["dm:en", "dm:fr", "dm:pt", "dm:es"].iter().any(|known| is(matcher, known)) {
        refuse!(
            "Matcher Format: <2 chars algorithm>:<2 chars language>. Support algorithms: double metaphone (dm). \
             Supported languages: English (en), French (fr), Portuguese (pt) and Spanish (es)"
        );
    }
    Ok(true)
}

fn parse_separator(word: Option<&[u8]>) -> Result<u8> {
    match word {
        Some([separator]) => Ok(*separator),
        Some(other) => refuse!("Tag separator must be a single character. Got `{}`", shown(other)),
        None => refuse!("SEPARATOR requires an argument"),
    }
}

/// Whether a word may continue a field.
pub(crate) fn is_field_option(word: &[u8]) -> bool {
    const OPTIONS: &str =
        "INDEXMISSING INDEXEMPTY WITHSUFFIXTRIE NOSTEM WEIGHT PHONETIC SEPARATOR CASESENSITIVE SORTABLE UNF NOINDEX";
    OPTIONS.split(' ').any(|option| is(word, option))
}
