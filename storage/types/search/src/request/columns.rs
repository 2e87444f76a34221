//! The values that a request wants of each hit, and where they come from.

use super::highlight::{Highlighter, Reading};
use super::options::Options;
use crate::arguments::float;
use crate::budget::Budget;
use crate::collections::Doc;
use crate::content::{Content, HashFields};
use crate::error::{Result, refuse};
use crate::index::{Document, Index, Section, number_of};
use crate::query::Query;
use crate::schema::{Definition, Field, KeyKind, Source};
use crate::text::Language;
use crate::values::{expanded, of_json};
use simurgh_aggregation::{Format, Value};
use simurgh_json::Value as JsonValue;
use simurgh_protocol::meter::Meter;
use simurgh_vectors::field::Vector;
use std::sync::Arc;

pub(super) const COLUMNS_MAX: usize = 4096;
const BYTES_PER_STEP: usize = 64;

#[derive(Debug)]
pub(super) enum Column {
    Key,
    /// Filled in once all parts are merged, as scores are.
    Late,
    Terms,
    Distance(Distance),
    /// A field's first number or its sortable text, from the index.
    Recorded(usize),
    /// A NUMERIC field from a hash, for steps that compute with its number, while the row shows its text.
    Written(Arc<Field>),
    /// A field of the schema, or any other, from the key.
    Field(Arc<Field>),
    Other(Source),
    /// All of a key's fields.
    All,
}

/// To a vector of the query. With a radius, a greater distance is left out.
#[derive(Clone, Debug)]
pub(super) struct Distance {
    field: usize,
    vector: Vector,
    radius: Option<f64>,
}

#[derive(Debug)]
pub(crate) struct Columns {
    definition: Arc<Definition>,
    columns: Vec<Column>,
    /// Those that the query yields, by name.
    distances: Vec<(Vec<u8>, Distance)>,
    /// From dialect 3 on, a JSON path gives all its matches.
    shows_all_matches: bool,
    format: Format,
    pub(super) highlighter: Option<Highlighter>,
}

/// All that is known of one hit.
#[derive(Clone, Copy)]
pub(crate) struct RowSource<'a> {
    pub index: &'a Index,
    pub doc: Doc,
    pub document: &'a Document,
    pub content: Option<&'a Content>,
    pub terms: Option<&'a Value>,
    pub now_ms: i64,
}

impl Columns {
    pub(super) fn new(definition: &Arc<Definition>, query: &Query, options: &Options<'_>) -> Self {
        let shows_all_matches = options.dialect >= 3 || options.format == Format::Expand;
        Self { shows_all_matches, format: options.format, ..Self::of_query(definition, query) }
    }

    pub(super) fn of_query(definition: &Arc<Definition>, query: &Query) -> Self {
        let distances = query.yielded().into_iter().filter_map(|(query, radius)| {
            Some((
                query.yielded_as.clone()?,
                Distance { field: query.position(), vector: query.vector.clone(), radius },
            ))
        });
        Self { distances: distances.collect(), ..Self::plain(definition) }
    }

    fn plain(definition: &Arc<Definition>) -> Self {
        Self {
            definition: definition.clone(),
            columns: Vec::new(),
            distances: Vec::new(),
            shows_all_matches: false,
            format: Format::String,
            highlighter: None,
        }
    }

    pub(super) fn whole(definition: &Arc<Definition>) -> Self {
        Self { columns: vec![Column::All], ..Self::plain(definition) }
    }

    pub fn len(&self) -> usize {
        self.columns.len()
    }

    pub(super) fn push(&mut self, column: Column) -> Result<()> {
        if self.columns.len() == COLUMNS_MAX {
            refuse!("A request is limited to {COLUMNS_MAX} fields");
        }
        self.columns.push(column);
        Ok(())
    }

    /// The column of a name. With `is_for_sorting` a SORTABLE field has the form in which the index keeps it.
    pub(super) fn named(&self, name: &[u8], is_for_sorting: bool) -> Column {
        if let Some((_, distance)) = self.distances.iter().find(|(other, _)| other == name) {
            return Column::Distance(distance.clone());
        }
        let is_hash = self.definition.kind() == KeyKind::Hash;
        match self.definition.field(name) {
            Some((position, field)) => {
                let is_kept_as_it_is =
                    is_hash && (field.is_numeric() || field.is_unnormalized) && field.text().is_none();
                let is_kept_for_sorting =
                    is_for_sorting && (field.is_sortable || field.is_numeric()) && (is_hash || !self.shows_all_matches);
                // Only the form for sorting cannot be had from the key.
                let is_complete = position < self.definition.complete_fields || (is_for_sorting && !field.is_numeric());
                if (is_kept_as_it_is || is_kept_for_sorting) && is_complete {
                    Column::Recorded(position)
                } else if is_hash && field.is_numeric() {
                    Column::Written(self.definition.fields[position].clone())
                } else {
                    Column::Field(self.definition.fields[position].clone())
                }
            }
            None if name == b"__key" => Column::Key,
            None => Column::Other(Source::lenient(name, self.definition.kind())),
        }
    }

    /// The column of a name beside all of a key's fields. It hides the hash's field of that name, so it shows the same bytes.
    pub(super) fn beside_all(&self, name: &[u8]) -> Column {
        let column = self.named(name, false);
        if let Column::Recorded(position) = column
            && self.definition.fields[position].is_numeric()
        {
            return Column::Written(self.definition.fields[position].clone());
        }
        column
    }

    pub fn needs_content(&self) -> bool {
        self.columns.iter().any(|column| column.source().is_some() || matches!(column, Column::All))
    }

    /// The positions of the fields that it takes from the index.
    pub fn indexed_fields(&self) -> impl Iterator<Item = usize> {
        self.columns.iter().filter_map(|column| {
            if let Column::Recorded(field) | Column::Distance(Distance { field, .. }) = column {
                Some(*field)
            } else {
                None
            }
        })
    }

    /// The NUMERIC field that the only column takes from the index.
    pub fn numeric_field(&self) -> Option<usize> {
        let [Column::Recorded(field)] = self.columns[..] else { return None };
        self.definition.fields[field].is_numeric().then_some(field)
    }

    /// The field whose sortable text the only column takes from the index.
    pub fn text_field(&self) -> Option<usize> {
        let [Column::Recorded(field)] = self.columns[..] else { return None };
        (!self.definition.fields[field].is_numeric()).then_some(field)
    }

    /// The fields of a hash that it reads, sorted. `None` stands for all.
    pub fn hash_fields(&self) -> Option<Vec<Vec<u8>>> {
        let language = self.highlighter.as_ref().and(self.definition.language_field.as_deref());
        let sources = self.columns.iter().filter_map(Column::source).chain(language);
        let mut names: Vec<_> = sources.map(|source| source.text.clone()).collect();
        names.sort_unstable();
        names.dedup();
        (!self.columns.iter().any(|column| matches!(column, Column::All))).then_some(names)
    }

    /// Appends a value for each column.
    #[inline]
    pub fn read(
        &self,
        row: RowSource<'_>,
        out: &mut Vec<Value>,
        budget: &mut Budget<'_>,
        mut memory: Meter,
    ) -> Result<()> {
        let lookup_steps = if let Some(Content::Hash(fields)) = row.content { fields.iter().count() / 4 } else { 0 };
        for column in &self.columns {
            let value = if row.content.is_some() {
                self.value(column, row, budget, memory)?
            } else {
                self.recorded(column, row)
            };
            let bytes = value.bytes();
            budget.spend(1 + lookup_steps + bytes / BYTES_PER_STEP)?;
            memory.take(bytes)?;
            out.push(value);
        }
        Ok(())
    }

    /// The same for a row without content. `out` has a place for each column.
    #[inline]
    pub fn read_in_place(&self, row: RowSource<'_>, out: &mut [Value]) {
        self.columns.iter().zip(out).for_each(|(column, value)| *value = self.recorded(column, row));
    }

    /// The value of the only column, which needs no content.
    #[inline]
    pub fn read_recorded(&self, row: RowSource<'_>) -> Value {
        self.columns.first().map_or(Value::Missing, |column| self.recorded(column, row))
    }

    #[inline(always)]
    fn recorded(&self, column: &Column, row: RowSource<'_>) -> Value {
        let has_lapsed = |field| {
            row.index.has_expiries()
                && row.document.field_expiries().any(|(other, time)| other == field && time <= row.now_ms)
        };
        let value = match column {
            Column::Key => Some(Value::text(&row.document.key)),
            Column::Terms => row.terms.cloned(),
            Column::Recorded(field) | Column::Distance(Distance { field, .. }) if has_lapsed(*field) => None,
            Column::Recorded(field) if self.definition.fields[*field].is_numeric() => {
                row.document.codes(*field).next().map(|code| Value::Number(number_of(code)))
            }
            Column::Recorded(field) => row.document.section(Section::Sortable(*field)).map(Value::text),
            Column::Distance(Distance { field, vector, radius }) => {
                let distance =
                    row.index.values(*field).vectors().and_then(|vectors| vectors.distance_to(row.doc, vector));
                distance.filter(|distance| radius.is_none_or(|radius| *distance <= radius)).map(Value::Number)
            }
            Column::Late | Column::Written(..) | Column::Field(_) | Column::Other(_) | Column::All => None,
        };
        value.unwrap_or_default()
    }

    fn value(&self, column: &Column, row: RowSource<'_>, budget: &mut Budget<'_>, memory: Meter) -> Result<Value> {
        let value = match (row.content, column.source()) {
            (Some(Content::Hash(fields)), Some(source)) => fields
                .get(&source.text)
                .filter(|field| field.is_live(row.now_ms))
                .map_or(Value::Missing, |field| Value::text(field.value)),
            (Some(Content::Json(document)), Some(source)) => {
                let is_sortable = matches!(column, Column::Field(field) if field.is_sortable);
                match source.select(document)?[..] {
                    // As in Redis, the only value of a SORTABLE field is in no array.
                    [JsonValue::Null] if is_sortable && self.shows_all_matches => Value::Missing,
                    [truth @ JsonValue::Boolean(_)] if is_sortable && self.shows_all_matches => {
                        Value::text(&truth.to_text())
                    }
                    [only] if is_sortable && only.container().is_none() => of_json(only),
                    ref matches => self.of_matches(matches, budget, memory)?,
                }
            }
            (Some(content), None) if matches!(column, Column::All) => {
                return self.all(content, row, budget, memory);
            }
            _ => return Ok(self.recorded(column, row)),
        };
        match (column, &self.highlighter, &value) {
            (Column::Field(field), Some(highlighter), Value::Text(text)) => {
                highlighter.apply(field, text, self.reading(row)?, budget, memory)
            }
            (Column::Written(_), _, Value::Text(text)) if let Some(number) = float(text) => {
                Ok(Value::matches(Value::Number(number), value))
            }
            _ => Ok(value),
        }
    }

    /// How a hit's texts were indexed and matched.
    fn reading<'a>(&self, row: RowSource<'a>) -> Result<Reading<'a>> {
        let source = self.definition.language_field.as_ref().zip(row.content);
        let name = source.map_or(Ok(None), |(source, content)| source.first_text(content))?;
        let language = name.and_then(|name| Language::named(&name)).unwrap_or(self.definition.language);
        Ok(Reading { language, matched: row.terms.filter(|terms| !terms.is_missing()) })
    }

    fn all(&self, content: &Content, row: RowSource<'_>, budget: &mut Budget<'_>, memory: Meter) -> Result<Value> {
        match content {
            Content::Hash(fields) => self.all_of_hash(fields, row, budget, memory),
            Content::Json(document) if self.shows_all_matches => {
                Ok(Value::Map([("$".into(), self.shown(&[document.root()], budget, memory)?)].into()))
            }
            Content::Json(document) => Ok(Value::Map([("$".into(), Value::text(&document.root().to_text()))].into())),
        }
    }

    /// As in Redis, the fields with the language, the score and the payload are left out.
    fn all_of_hash(
        &self,
        fields: &HashFields,
        row: RowSource<'_>,
        budget: &mut Budget<'_>,
        memory: Meter,
    ) -> Result<Value> {
        let is_special = |name: &[u8]| self.definition.special_fields().any(|source| source.text == name);
        let mut members = Vec::new();
        for found in fields.iter().filter(|field| field.is_live(row.now_ms) && !is_special(field.name)) {
            let highlighted = self.highlighter.as_ref().and_then(|highlighter| {
                let (field, _) = self.definition.text_fields().find(|(field, _)| field.source.text == found.name)?;
                Some(
                    self.reading(row)
                        .and_then(|reading| highlighter.apply(field, found.value, reading, budget, memory)),
                )
            });
            members.push((found.name.into(), highlighted.unwrap_or_else(|| Ok(Value::text(found.value)))?));
        }
        Ok(Value::Map(members.into()))
    }

    fn of_matches(&self, matches: &[JsonValue<'_>], budget: &mut Budget<'_>, memory: Meter) -> Result<Value> {
        let Some(first) = matches.first().copied() else { return Ok(Value::Missing) };
        if !self.shows_all_matches {
            return Ok(of_json(first));
        }
        let first = first.array().and_then(|array| array.get(0)).unwrap_or(first);
        let first = if first.container().is_some() { Value::Null } else { of_json(first) };
        Ok(Value::matches(first, self.shown(matches, budget, memory)?))
    }

    /// All matches as an array. They may overlap, so their size is checked as they are added.
    fn shown(&self, matches: &[JsonValue<'_>], budget: &mut Budget<'_>, mut memory: Meter) -> Result<Value> {
        let (mut text, mut elements) = (Vec::new(), Vec::new());
        for value in matches {
            let element = if self.format == Format::Expand { expanded(*value) } else { Value::text(&value.to_text()) };
            budget.spend(1 + element.bytes() / BYTES_PER_STEP)?;
            memory.take(element.bytes())?;
            match element.as_text().filter(|_| self.format == Format::String) {
                Some(part) => text.extend([if text.is_empty() { b'[' } else { b',' }].iter().chain(part)),
                None => elements.push(element),
            }
        }
        text.push(b']');
        Ok(if self.format == Format::Expand { Value::Array(elements.into()) } else { Value::text(&text) })
    }
}

impl Column {
    fn source(&self) -> Option<&Source> {
        match self {
            Self::Field(field) | Self::Written(field) => Some(&field.source),
            Self::Other(source) => Some(source),
            Self::Key | Self::Late | Self::Terms | Self::Distance(_) | Self::Recorded(_) | Self::All => None,
        }
    }
}
