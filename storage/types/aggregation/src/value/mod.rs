//! The value of one property in one row.

mod number;
mod order;
mod text;
mod wire;

use std::sync::Arc;

use simurgh_protocol::Reply;

pub use number::format_number;
pub(crate) use number::parse_number;
use text::SHARED_HEADER;
pub use text::Text;

/// The value of one property in one row. A clone allocates nothing.
#[derive(Debug, Clone, Default, PartialEq)]
pub enum Value {
    /// The row does not have the property. A reply leaves it out.
    #[default]
    Missing,
    /// JSON's null, or a function's lack of a result.
    Null,
    /// A NUMERIC field, a JSON number, or a computed number. Truth is 1 or 0.
    Number(f64),
    /// Any bytes.
    Text(Text),
    /// A list. GROUPBY puts a row into the group of each element.
    Array(Arc<[Value]>),
    /// Names with values: a document's fields for `LOAD *`, or a JSON object for `FORMAT EXPAND`.
    Map(Arc<[(Text, Value)]>),
    /// What a JSON path has matched, from dialect 3 on, or a number with its spelling.
    Matches(Arc<Matches>),
}

/// What a JSON path has matched, from dialect 3 on: steps compute with the first match, and a reply shows all.
#[derive(Debug, Clone, PartialEq)]
pub struct Matches {
    /// The first match, as dialect 2 would load it.
    pub first: Value,
    /// All matches: their JSON text, or an array of them for `FORMAT EXPAND`.
    pub shown: Value,
}

/// How a reply writes numbers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Format {
    /// As bulk strings.
    #[default]
    String,
    /// As integers and doubles: `FORMAT EXPAND`, in RESP3.
    Expand,
}

impl Value {
    /// A copy of `bytes` as a text.
    #[must_use]
    #[inline]
    pub fn text(bytes: &[u8]) -> Self {
        Self::Text(bytes.into())
    }

    /// A [`Value::Matches`].
    #[must_use]
    pub fn matches(first: Self, shown: Self) -> Self {
        Self::Matches(Arc::new(Matches { first, shown }))
    }

    /// Whether it is [`Value::Missing`].
    #[must_use]
    #[inline]
    pub fn is_missing(&self) -> bool {
        matches!(self, Self::Missing)
    }

    /// The value that steps compute with: the first of several matches, or else itself.
    #[must_use]
    #[inline]
    pub fn plain(&self) -> &Self {
        let mut value = self;
        while let Self::Matches(matches) = value {
            value = &matches.first;
        }
        value
    }

    /// The text from which a number was read, if it is kept. It tells apart long ids that round to one number.
    pub(crate) fn spelling(&self) -> Option<&Text> {
        let Self::Matches(matches) = self else { return None };
        match (&matches.first, &matches.shown) {
            // JSON's matches are shown as an array.
            (Self::Number(_), Self::Text(text)) if !text.starts_with(b"[") => Some(text),
            _ => None,
        }
    }

    /// The bytes of a text, or a number's spelling.
    #[must_use]
    pub fn as_text(&self) -> Option<&[u8]> {
        if let Self::Text(text) = self.plain() { Some(text) } else { self.spelling().map(|text| &text[..]) }
    }

    /// A number, or the number that a text spells.
    #[must_use]
    #[inline]
    pub fn to_number(&self) -> Option<f64> {
        if let Self::Number(number) = self.plain() { Some(*number) } else { parse_number(self.as_text()?) }
    }

    /// A text, or a number as text. Anything else gives the empty text.
    #[must_use]
    pub fn to_text(&self) -> Text {
        match self.plain() {
            Self::Text(text) => text.clone(),
            Self::Number(number) => self.spelling().cloned().unwrap_or_else(|| format_number(*number).as_str().into()),
            Self::Missing | Self::Null | Self::Array(_) | Self::Map(_) | Self::Matches(_) => "".into(),
        }
    }

    /// Whether FILTER keeps a row for it: it is neither null, zero nor empty.
    #[must_use]
    pub fn is_true(&self) -> bool {
        match self {
            Self::Missing | Self::Null => false,
            Self::Number(number) => *number != 0.0,
            Self::Text(text) => !text.is_empty(),
            Self::Array(elements) => !elements.is_empty(),
            Self::Map(members) => !members.is_empty(),
            Self::Matches(matches) => matches.first.is_true(),
        }
    }

    /// Its bytes in memory. Shared parts count in full, so this also bounds the size of a reply.
    #[must_use]
    #[inline]
    pub fn bytes(&self) -> usize {
        size_of::<Self>() + self.heap_bytes()
    }

    #[inline]
    pub(crate) fn heap_bytes(&self) -> usize {
        match self {
            Self::Missing | Self::Null | Self::Number(_) => 0,
            Self::Text(text) => text.heap_bytes(),
            Self::Array(_) | Self::Map(_) | Self::Matches(_) => self.nested_bytes(),
        }
    }

    /// Apart from [`Self::heap_bytes`], which could not be inlined if it called itself.
    #[inline(never)]
    fn nested_bytes(&self) -> usize {
        match self {
            Self::Missing | Self::Null | Self::Number(_) | Self::Text(_) => 0,
            Self::Array(elements) => SHARED_HEADER + bytes_of(elements),
            Self::Map(members) => SHARED_HEADER + bytes_of_members(members),
            Self::Matches(matches) => SHARED_HEADER + matches.first.bytes() + matches.shown.bytes(),
        }
    }

    /// Writes it as one reply. A missing value is a null.
    pub fn write(&self, reply: &mut Reply, format: Format) {
        match self {
            Self::Missing | Self::Null => reply.null(),
            Self::Number(number) => write_number(*number, reply, format),
            Self::Text(text) => reply.bulk(text),
            Self::Array(elements) => {
                reply.array(elements.len());
                elements.iter().for_each(|element| element.write(reply, format));
            }
            Self::Map(members) => {
                reply.map(members.len());
                for (name, value) in members.iter() {
                    reply.bulk(name);
                    value.write(reply, format);
                }
            }
            Self::Matches(matches) => matches.shown.write(reply, format),
        }
    }
}

impl From<bool> for Value {
    fn from(truth: bool) -> Self {
        Self::Number(f64::from(truth))
    }
}

/// The bytes of all `values` in memory.
pub(crate) fn bytes_of(values: &[Value]) -> usize {
    values.iter().map(Value::bytes).sum()
}

fn bytes_of_members(members: &[(Text, Value)]) -> usize {
    members.iter().map(|(name, value)| size_of::<Text>() + name.heap_bytes() + value.bytes()).sum()
}

fn write_number(number: f64, reply: &mut Reply, format: Format) {
    match (number::whole(number), format) {
        (Some(integer), Format::String) => reply.bulk_integer(integer),
        (Some(integer), Format::Expand) => reply.integer(integer),
        (None, Format::String) => reply.bulk(format_number(number).as_bytes()),
        (None, Format::Expand) => reply.double(number),
    }
}
