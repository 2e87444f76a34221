//! The total order of values, and a hash that agrees with it.

use std::cmp::Ordering;
use std::hash::Hasher;

use super::Value;

/// The bits of an abbreviation that hold the rank of the value's kind.
const RANK_BITS: u32 = 3;

impl Value {
    /// The order of SORTBY: null, numbers, texts by their bytes, arrays, maps. Equal values form one group.
    ///
    /// Unlike `<`, it never reads a text as a number, because that gives no order: "10" < "9" = 9 < 10 = "10".
    #[must_use]
    pub fn order(&self, other: &Self) -> Ordering {
        match (self.plain(), other.plain()) {
            (Self::Number(left), Self::Number(right)) => {
                ordered_bits(*left).cmp(&ordered_bits(*right)).then_with(|| self.as_text().cmp(&other.as_text()))
            }
            (Self::Text(left), Self::Text(right)) => left.cmp(right),
            (Self::Array(left), Self::Array(right)) => {
                let elements = left.iter().zip(right.iter()).map(|(left, right)| left.order(right));
                first_difference(elements).then(left.len().cmp(&right.len()))
            }
            (Self::Map(left), Self::Map(right)) => {
                let members = left.iter().zip(right.iter()).map(|(a, b)| a.0.cmp(&b.0).then_with(|| a.1.order(&b.1)));
                first_difference(members).then(left.len().cmp(&right.len()))
            }
            (left, right) => left.rank().cmp(&right.rank()),
        }
    }

    /// The order of one key of SORTBY. A missing value comes last in both directions.
    #[must_use]
    pub fn sort_order(&self, other: &Self, descending: bool) -> Ordering {
        let order = if descending { other.order(self) } else { self.order(other) };
        self.is_missing().cmp(&other.is_missing()).then(order)
    }

    /// A number that is smaller only if the value is earlier in [`Value::sort_order`].
    pub(crate) fn abbreviation(&self, descending: bool) -> u64 {
        if self.is_missing() {
            return u64::MAX;
        }
        let start = match self.plain() {
            Self::Number(number) => ordered_bits(*number),
            Self::Text(text) => leading_bytes(text),
            Self::Missing | Self::Null | Self::Array(_) | Self::Map(_) | Self::Matches(_) => 0,
        };
        let ascending = u64::from(self.rank()) << (u64::BITS - RANK_BITS) | start >> RANK_BITS;
        if descending { !ascending } else { ascending }
    }

    /// Values that are equal in [`Value::order`] feed the same.
    pub(crate) fn feed(&self, hasher: &mut impl Hasher) {
        match self {
            Self::Missing | Self::Null => hasher.write_u8(0),
            Self::Number(number) => hasher.write_u64(ordered_bits(*number)),
            Self::Text(text) => {
                hasher.write_usize(text.len());
                hasher.write(text);
            }
            Self::Array(elements) => {
                hasher.write_usize(elements.len());
                elements.iter().for_each(|element| element.feed(hasher));
            }
            Self::Map(members) => {
                hasher.write_usize(members.len());
                for (name, value) in members.iter() {
                    hasher.write(name);
                    value.feed(hasher);
                }
            }
            Self::Matches(matches) => matches.first.feed(hasher),
        }
    }

    fn rank(&self) -> u8 {
        match self {
            Self::Missing | Self::Null => 0,
            Self::Number(_) => 1,
            Self::Text(_) => 2,
            Self::Array(_) => 3,
            Self::Map(_) => 4,
            Self::Matches(matches) => matches.first.rank(),
        }
    }
}

fn first_difference(mut orders: impl Iterator<Item = Ordering>) -> Ordering {
    orders.find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
}

/// Bits in the order of the numbers. Both zeros are equal, and every NaN is last.
fn ordered_bits(number: f64) -> u64 {
    if number.is_nan() {
        return u64::MAX;
    }
    if number < 0.0 { !number.to_bits() } else { number.to_bits() | 1 << 63 }
}

fn leading_bytes(text: &[u8]) -> u64 {
    let mut bytes = [0; 8];
    let length = text.len().min(bytes.len());
    bytes[..length].copy_from_slice(&text[..length]);
    u64::from_be_bytes(bytes)
}
