//! Reads the fields of a schema from a key's value, and checks them before the index changes.

use super::document::code_of;
use crate::arguments::float;
use crate::content::Content;
use crate::error::SearchError;
use crate::error::shown;
use crate::geo::Point;
use crate::schema::{Definition, Field, FieldKind, VectorField};
use crate::text::{Language, fold};
use simurgh_json::Value;
use simurgh_shapes::Shape;
use simurgh_vectors::field::{Vector, VectorError};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The most bytes that are indexed of one document. Indexing takes several times as much memory, and cannot be interrupted.
const DOCUMENT_BYTES_MAX: usize = 64 << 20;
/// What each value counts beyond its bytes.
const VALUE_BYTES: usize = 8;

/// Why a document is not indexed.
pub(super) struct Failure {
    /// `None` for the FILTER, the language, the score and the payload.
    pub field: Option<usize>,
    pub reason: String,
}

impl From<SearchError> for Failure {
    fn from(error: SearchError) -> Self {
        Self { field: None, reason: error.to_string() }
    }
}

/// What a key has for one field.
#[derive(Default)]
pub(super) struct Input<'a> {
    pub is_present: bool,
    pub expires_at: Option<i64>,
    /// The values of most fields, and the blob of a hash's vector.
    pub texts: Vec<&'a [u8]>,
    /// JSON's numbers, or the elements of its vectors one after the other.
    numbers: Vec<f64>,
}

/// What a key has for a whole schema.
pub(super) struct Inputs<'a> {
    pub fields: Vec<Input<'a>>,
    pub language: Language,
    pub score: f32,
    pub payload: Option<Vec<u8>>,
}

/// A field's values in the form that the index keeps.
pub(super) enum Parsed {
    Nothing,
    /// Sorted, without repeats.
    Tags(Vec<Vec<u8>>),
    Codes(Vec<u64>),
    Vectors(Vec<Vector>),
    /// With a hash of their texts.
    Shapes(Vec<Shape>, u64),
}

impl<'a> Inputs<'a> {
    pub fn read(definition: &'a Definition, content: &'a Content) -> Result<Self, Failure> {
        let (mut fields, mut bytes) = (Vec::with_capacity(definition.fields.len()), 0);
        for (position, field) in definition.fields.iter().enumerate() {
            let failure = |reason| Failure { field: Some(position), reason };
            let input = Input::read(field, content).map_err(failure)?;
            bytes += input.bytes();
            if bytes > DOCUMENT_BYTES_MAX {
                return Err(failure(format!("The indexed fields have more than {DOCUMENT_BYTES_MAX} bytes")));
            }
            fields.push(input);
        }
        let [language, score, payload] =
            [&definition.language_field, &definition.score_field, &definition.payload_field]
                .map(|source| source.as_ref().map_or(Ok(None), |source| source.first_text(content)));
        let (language, score, payload) = (language?, score?, payload?);
        let language = language.and_then(|name| Language::named(&name)).unwrap_or(definition.language);
        let score = score.and_then(|text| float(&text)).map_or(definition.score, |score| score as f32);
        Ok(Self { fields, language, score, payload })
    }

    /// A hash of all that decides the terms of the text fields.
    pub fn text_fingerprint(&self, definition: &Definition) -> u64 {
        let texts = self.fields.iter().zip(&definition.fields).filter(|(_, field)| field.text().is_some());
        texts.fold(xxh3_64_with_seed(self.language.name().as_bytes(), 0), |hash, (input, _)| input.fingerprint(hash))
    }

    /// A hash of all the rest, on top of that.
    pub fn fingerprint(&self, definition: &Definition, text_fingerprint: u64) -> u64 {
        let mut hash = xxh3_64_with_seed(&self.score.to_le_bytes(), text_fingerprint);
        for (input, field) in self.fields.iter().zip(&definition.fields) {
            hash = xxh3_64_with_seed(&input.expires_at.unwrap_or(i64::MAX).to_le_bytes(), hash);
            hash = if field.text().is_some() { hash } else { input.fingerprint(hash) };
        }
        self.payload.as_ref().map_or(hash, |payload| xxh3_64_with_seed(payload, hash))
    }

    pub fn parse(&self, definition: &Definition) -> Result<Vec<Parsed>, Failure> {
        let fields = self.fields.iter().zip(&definition.fields).enumerate();
        fields
            .map(|(position, (input, field))| {
                input.parse(field).map_err(|reason| Failure { field: Some(position), reason })
            })
            .collect()
    }
}

impl<'a> Input<'a> {
    fn read(field: &'a Field, content: &'a Content) -> Result<Self, String> {
        match content {
            Content::Hash(fields) => Ok(fields.get(&field.source.text).map_or_else(Self::default, |found| Self {
                is_present: true,
                expires_at: found.expires_at,
                texts: vec![found.value],
                numbers: Vec::new(),
            })),
            Content::Json(document) => {
                let mut input = Self::default();
                let matches = field.source.select(document).map_err(|error| error.to_string())?;
                matches.into_iter().try_for_each(|value| input.add_match(field, value))?;
                Ok(input)
            }
        }
    }

    fn add_match(&mut self, field: &Field, value: Value<'a>) -> Result<(), String> {
        self.is_present = true;
        match (value, field.kind) {
            (Value::Array(array), FieldKind::Vector(schema)) if array.len() == schema.format.dimension() => {
                let numbers = array.values().map(|element| Some(element.number()?.to_f64()));
                self.numbers.extend(numbers.collect::<Option<Vec<_>>>().ok_or("Invalid vector element")?);
                Ok(())
            }
            (Value::Array(array), FieldKind::Vector(schema)) => {
                Err(format!("Invalid vector length. Expected {}, got {}", schema.format.dimension(), array.len()))
            }
            (Value::Array(array), _) => array.values().try_for_each(|element| self.add_scalar(field, element)),
            _ => self.add_scalar(field, value),
        }?;
        // A path can match the same array many times.
        if self.texts.len() + self.numbers.len() > DOCUMENT_BYTES_MAX / VALUE_BYTES {
            Err("Too many values".into())
        } else {
            Ok(())
        }
    }

    fn add_scalar(&mut self, field: &Field, value: Value<'a>) -> Result<(), String> {
        match (value, field.kind) {
            (Value::Null, _) => {}
            (Value::Number(number), FieldKind::Numeric) => self.numbers.push(number.to_f64()),
            (Value::Boolean(truth), FieldKind::Tag { .. }) => self.texts.push(if truth { b"true" } else { b"false" }),
            (
                Value::String(text),
                FieldKind::Text(_) | FieldKind::Tag { .. } | FieldKind::Geo | FieldKind::Shape(_),
            ) => {
                self.texts.push(text);
            }
            _ => {
                return Err(format!(
                    "Invalid JSON type: {} cannot be indexed as {}",
                    value.type_name(),
                    field.kind.name()
                ));
            }
        }
        Ok(())
    }

    fn bytes(&self) -> usize {
        self.texts.iter().map(|text| text.len() + VALUE_BYTES).sum::<usize>() + self.numbers.len() * VALUE_BYTES
    }

    fn fingerprint(&self, seed: u64) -> u64 {
        let shape = [u64::from(self.is_present), self.texts.len() as u64].map(u64::to_le_bytes);
        let numbers: Vec<u8> = self.numbers.iter().flat_map(|number| number.to_le_bytes()).collect();
        let parts = [shape.as_flattened(), &numbers].into_iter().chain(self.texts.iter().copied());
        parts.fold(seed, |hash, part| xxh3_64_with_seed(part, hash))
    }

    fn parse(&self, field: &Field) -> Result<Parsed, String> {
        let texts = self.texts.iter();
        Ok(match field.kind {
            FieldKind::Numeric => {
                // A number beyond the range, such as 1e400, has digits, and `inf` has none.
                let read =
                    |text: &[u8]| float(text).filter(|it| it.is_finite() || !text.iter().any(u8::is_ascii_digit));
                let parse =
                    |text: &&[u8]| read(text).ok_or_else(|| format!("Invalid numeric value: '{}'", shown(text)));
                let numbers = texts.map(parse).chain(self.numbers.iter().copied().map(Ok));
                Parsed::Codes(numbers.map(|number| number.map(code_of)).collect::<Result<_, _>>()?)
            }
            FieldKind::Text(_) => Parsed::Nothing,
            _ if !field.is_indexed => Parsed::Nothing,
            FieldKind::Geo => {
                let codes: Option<_> = texts.map(|text| Point::parse(text).map(Point::code)).collect();
                Parsed::Codes(codes.ok_or("Invalid geo string")?)
            }
            FieldKind::Tag { separator, is_case_sensitive } => {
                Parsed::Tags(self.tags(field, separator, is_case_sensitive))
            }
            FieldKind::Vector(schema) => Parsed::Vectors(self.vectors(schema)?),
            FieldKind::Shape(surface) => {
                let shapes: Result<_, _> = texts.map(|text| Shape::parse(text, surface)).collect();
                Parsed::Shapes(
                    shapes.map_err(|error| format!("Error indexing geoshape: {error}"))?,
                    self.fingerprint(0),
                )
            }
        })
    }

    fn tags(&self, field: &Field, separator: Option<u8>, is_case_sensitive: bool) -> Vec<Vec<u8>> {
        let parts = self.texts.iter().flat_map(|text| text.split(|byte| Some(*byte) == separator));
        let trimmed = parts.map(|part| if separator.is_some() { part.trim_ascii() } else { part });
        let kept = trimmed.filter(|tag| field.indexes_empty || !tag.is_empty());
        let mut tags: Vec<_> = kept.map(|tag| if is_case_sensitive { tag.to_vec() } else { fold(tag) }).collect();
        tags.sort_unstable();
        tags.dedup();
        tags
    }

    fn vectors(&self, schema: VectorField) -> Result<Vec<Vector>, String> {
        let reason = |error| match error {
            VectorError::BlobSize { given, expected } => {
                format!("Could not add vector with blob size {given} (expected size {expected})")
            }
            VectorError::Dimension { .. } | VectorError::Element(_) => format!("Could not add vector: {error}"),
        };
        let blobs = self.texts.iter().map(|blob| schema.parse_blob(blob));
        let arrays = self.numbers.chunks(schema.format.dimension()).map(|numbers| schema.format.parse_numbers(numbers));
        blobs.chain(arrays).collect::<Result<_, _>>().map_err(reason)
    }
}
