//! The phrases of a codebook, and the search for the longest one with which a text begins.

use crate::bits::word_at;
use std::ops::Range;

/// A shorter phrase would hardly save bits, and far more places would need a search.
pub(crate) const PHRASE_BYTES_MIN: usize = 4;
pub(crate) const PHRASE_BYTES_MAX: usize = 64;
/// Stands for no phrase.
pub(crate) const NONE: u16 = u16::MAX;

/// The bits of a hash in the filter.
const FILTER_BITS: u32 = 15;

/// Phrases are numbered in the order of their texts.
#[derive(Debug)]
pub(crate) struct Dictionary {
    /// All texts, and room behind them, so that the last is read as quickly as the others.
    bytes: Box<[u8]>,
    phrases: Box<[Phrase]>,
    /// The [`order_of`] each phrase.
    orders: Box<[u64]>,
    /// A hash table of the families, at most two thirds full.
    index: Box<[Family]>,
    index_bits: u32,
    /// Whether a family has this hash. It spares most places the look into the index.
    filter: Box<[bool; 1 << FILTER_BITS]>,
}

#[derive(Clone, Copy, Debug)]
struct Phrase {
    start: u32,
    length: u8,
    is_parent: bool,
    /// The longest other phrase with which this one begins.
    parent: u16,
}

/// The phrases that begin with the same four bytes. A free slot has none.
#[derive(Clone, Copy, Debug, Default)]
struct Family {
    head: u32,
    first: u16,
    end: u16,
}

#[inline(always)]
pub(crate) fn head_of(bytes: &[u8; PHRASE_BYTES_MIN]) -> u32 {
    u32::from_le_bytes(*bytes)
}

#[inline(always)]
pub(crate) fn hash_of(head: u32, bits: u32) -> usize {
    head.wrapping_mul(0x9e37_79b1).wrapping_shr(32_u32.wrapping_sub(bits)) as usize
}

/// The eight bytes behind the head, as a number that sorts as they do.
#[inline(always)]
fn order_of(text: &[u8]) -> u64 {
    word_at(text, PHRASE_BYTES_MIN).swap_bytes()
}

/// The number of bytes in which two texts begin alike.
#[inline(always)]
pub(crate) fn common_length(one: &[u8], other: &[u8]) -> usize {
    common_length_from(0, one.len().min(other.len()), one, other)
}

/// The same up to `limit`, for texts that agree before `at`.
#[inline(always)]
fn common_length_from(mut at: usize, limit: usize, one: &[u8], other: &[u8]) -> usize {
    loop {
        let difference = word_at(one, at) ^ word_at(other, at);
        at = at.wrapping_add(difference.trailing_zeros() as usize / 8);
        if difference != 0 || at >= limit {
            return at.min(limit);
        }
    }
}

impl Dictionary {
    /// `texts` are sorted and differ.
    pub fn new(texts: &[&[u8]]) -> Self {
        assert!(texts.len() < usize::from(NONE), "each phrase has a number");
        let mut bytes = Vec::new();
        let mut phrases: Vec<Phrase> = Vec::with_capacity(texts.len());
        let mut families: Vec<Family> = Vec::new();
        for (number, text) in (0_u16..).zip(texts) {
            let mut parent = number.wrapping_sub(1);
            while parent != NONE && !text.starts_with(texts[usize::from(parent)]) {
                parent = phrases[usize::from(parent)].parent;
            }
            if let Some(parent) = phrases.get_mut(usize::from(parent)) {
                parent.is_parent = true;
            }
            phrases.push(Phrase { start: bytes.len() as u32, length: text.len() as u8, is_parent: false, parent });
            bytes.extend_from_slice(text);
            let head = head_of(text.first_chunk().expect("no phrase is shorter than its head"));
            match families.last_mut().filter(|family| family.head == head) {
                Some(family) => family.end += 1,
                None => families.push(Family { head, first: number, end: number + 1 }),
            }
        }
        bytes.resize(bytes.len() + PHRASE_BYTES_MAX, 0);
        let index_bits = (families.len() * 3 / 2 + 2).next_power_of_two().ilog2();
        let mut index = vec![Family::default(); 1 << index_bits];
        let mut filter = Box::new([false; _]);
        for family in families {
            filter[hash_of(family.head, FILTER_BITS)] = true;
            let mut slot = hash_of(family.head, index_bits);
            while index[slot].end > 0 {
                slot = (slot + 1) % index.len();
            }
            index[slot] = family;
        }
        let orders = texts.iter().map(|text| order_of(text)).collect();
        Self { bytes: bytes.into(), phrases: phrases.into(), orders, index: index.into(), index_bits, filter }
    }

    pub fn len(&self) -> usize {
        self.phrases.len()
    }

    /// Allocated bytes.
    pub fn bytes(&self) -> usize {
        self.bytes.len()
            + size_of_val(&*self.phrases)
            + size_of_val(&*self.orders)
            + size_of_val(&*self.index)
            + size_of_val(&*self.filter)
    }

    pub fn text(&self, number: u16) -> &[u8] {
        let Phrase { start, length, .. } = self.phrases[usize::from(number)];
        &self.bytes[start as usize..][..length.into()]
    }

    /// All texts. [`PHRASE_BYTES_MAX`] may be read from the start of each.
    #[inline(always)]
    pub fn texts(&self) -> &[u8] {
        &self.bytes
    }

    /// The place of a phrase among those.
    pub fn start_of(&self, number: u16) -> u32 {
        self.phrases[usize::from(number)].start
    }

    /// False only if no phrase begins with these bytes.
    #[inline(always)]
    pub fn may_begin_with(&self, head: &[u8; PHRASE_BYTES_MIN]) -> bool {
        self.filter[hash_of(head_of(head), FILTER_BITS)]
    }

    /// The number and length of the longest phrase with which `text` begins. It is often the `likely` one.
    #[inline(always)]
    pub fn longest(&self, text: &[u8], likely: u16) -> Option<(u16, usize)> {
        let family = self.family_of(head_of(text.first_chunk()?))?;
        // The last phrase that does not sort behind the text begins with the longest one that fits.
        let order = order_of(text);
        let orders = &self.orders[family.first.into()..family.end.into()];
        let last = orders.partition_point(|other| *other <= order).checked_sub(1)?;
        let mut number = family.first + last as u16;
        let mut common = text.len().min(PHRASE_BYTES_MIN + (orders[last] ^ order).leading_zeros() as usize / 8);
        if orders[last] == order {
            (number, common) = self.last_before(text, family.first..number + 1, likely)?;
        }
        loop {
            let phrase = self.phrases.get(usize::from(number))?;
            if usize::from(phrase.length) <= common {
                return Some((number, phrase.length.into()));
            }
            number = phrase.parent;
        }
    }

    #[inline(always)]
    fn family_of(&self, head: u32) -> Option<Family> {
        let mut slot = hash_of(head, self.index_bits);
        loop {
            let family = self.index.get(slot).filter(|family| family.end > 0)?;
            if family.head == head {
                return Some(*family);
            }
            slot = (slot + 1) & (self.index.len() - 1);
        }
    }

    /// The last of these phrases that does not sort behind `text`, and the number of bytes that they have in common.
    #[inline]
    fn last_before(&self, text: &[u8], mut numbers: Range<u16>, likely: u16) -> Option<(u16, usize)> {
        let mut found = None;
        let mut number = if numbers.contains(&likely) { likely } else { numbers.end - 1 };
        while !numbers.is_empty() {
            let phrase = self.phrases[usize::from(number)];
            let bytes = &self.bytes[phrase.start as usize..];
            let common = common_length_from(PHRASE_BYTES_MIN, text.len().min(phrase.length.into()), bytes, text);
            let fits = common == phrase.length.into();
            if fits && !phrase.is_parent {
                return Some((number, common));
            }
            if fits || text.get(common).is_some_and(|byte| bytes[common] < *byte) {
                found = Some((number, common));
                numbers.start = number + 1;
            } else {
                numbers.end = number;
            }
            number = numbers.start.midpoint(numbers.end);
        }
        found
    }
}
