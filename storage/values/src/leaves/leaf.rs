//! A leaf: a few dozen members with their scores, in one block.
//!
//! ```text
//! [ tag | tag ... ][ head | head ... ][ score | score ... ][ body | body ... ]
//! ```
//!
//! A tag is a byte of the member's hash, so a search reads one column and hardly more than one body. `sought.rs` has heads and bodies.
//! All scores of a leaf have one width, which lets a search bisect them: up to seven bytes hold a whole number, and eight a float.
//! The members of a plain set have the score 0, which takes no byte.

use super::columns::{Columns, fold_sign, read_number, unfold_sign, width_of};
use super::hash_order::tag_of;
use super::sought::{LONG, Sought, bodies_length, body_length, decode};
use super::{LongMember, Member};
use crate::relocation::Relocation;
use simurgh_extension::size_class;
use simurgh_protocol::knobs::Knob;
use std::ops::Range;

const FLOAT: usize = size_of::<f64>();

/// A leaf with more members is split.
pub(super) fn members_max() -> usize {
    Knob::DictTable.or(64)
}

/// The narrowest column that holds this very score. Minus zero is no whole number here.
#[inline]
fn score_width(score: f64) -> usize {
    let whole = score as i64;
    if (whole as f64).to_bits() == score.to_bits() { width_of(fold_sign(whole)) } else { FLOAT }
}

/// A score's bytes, of which the first `width` count.
fn score_bytes(score: f64, width: usize) -> [u8; FLOAT] {
    if width == FLOAT { score.to_le_bytes() } else { fold_sign(score as i64).to_le_bytes() }
}

#[inline]
fn read_score(bytes: &[u8]) -> f64 {
    bytes.try_into().map_or_else(|_| unfold_sign(read_number(bytes)) as f64, f64::from_le_bytes)
}

fn count_long(heads: &[u8]) -> usize {
    memchr::memchr_iter(LONG, heads).count()
}

/// One member's part of each column.
#[derive(Clone, Copy)]
struct Row<'a> {
    tag: u8,
    head: u8,
    score: f64,
    body: &'a [u8],
}

/// The long members of a leaf, in the order of their heads.
#[derive(Clone, Default)]
struct LongMembers(Vec<LongMember>);

/// See the file's head.
#[derive(Clone)]
pub(super) struct MemberLeaf {
    columns: Columns,
    long: Option<Box<LongMembers>>,
    /// The number of the last snapshot that has the leaf's members, or needs none of them.
    pub stamp: u32,
    count: u16,
    score_width: u8,
}

impl Default for MemberLeaf {
    fn default() -> Self {
        Self::of_rows(&[], Vec::new(), 0, 0)
    }
}

impl MemberLeaf {
    fn of_rows(rows: &[Row<'_>], long: Vec<LongMember>, width_min: usize, stamp: u32) -> Self {
        let width = rows.iter().map(|row| score_width(row.score)).fold(width_min, usize::max);
        let mut bytes = Vec::with_capacity(rows.iter().map(|row| 2 + width + row.body.len()).sum());
        bytes.extend(rows.iter().map(|row| row.tag));
        bytes.extend(rows.iter().map(|row| row.head));
        if width > 0 {
            for row in rows {
                bytes.extend_from_slice(&score_bytes(row.score, width)[..width]);
            }
        }
        for row in rows {
            bytes.extend_from_slice(row.body);
        }
        let count = u16::try_from(rows.len()).expect("a leaf is split long before");
        let mut leaf = Self { columns: Columns::new(&bytes), long: None, stamp, count, score_width: width as u8 };
        leaf.put_long(long);
        leaf
    }

    fn rows(&self) -> impl Iterator<Item = Row<'_>> {
        let mut bodies = self.bodies();
        self.tags().iter().zip(self.heads()).enumerate().map(move |(at, (&tag, &head))| {
            let body = bodies.split_off(..body_length(head)).expect("each head has its body");
            Row { tag, head, score: self.score(at), body }
        })
    }

    fn long(&self) -> &[LongMember] {
        self.long.as_ref().map_or(&[], |long| &long.0)
    }

    fn take_long(&mut self) -> Vec<LongMember> {
        self.long.take().map(|long| long.0).unwrap_or_default()
    }

    fn put_long(&mut self, mut long: Vec<LongMember>) {
        long.shrink_to_fit();
        self.long = (!long.is_empty()).then(|| Box::new(LongMembers(long)));
    }

    #[inline]
    pub fn len(&self) -> usize {
        self.count.into()
    }

    /// Allocated bytes, the leaf itself not counted.
    #[inline]
    pub fn bytes(&self) -> usize {
        let of_long = |long: &LongMembers| {
            let texts: usize = long.0.iter().map(LongMember::bytes).sum();
            size_of::<LongMembers>() + size_class(size_of_val(&long.0[..])) + texts
        };
        self.columns.bytes() + self.long.as_deref().map_or(0, of_long)
    }

    #[inline]
    fn tags(&self) -> &[u8] {
        &self.columns.as_slice()[..self.len()]
    }

    #[inline]
    fn heads(&self) -> &[u8] {
        &self.columns.as_slice()[self.len()..2 * self.len()]
    }

    #[inline]
    fn bodies(&self) -> &[u8] {
        &self.columns.as_slice()[self.score_position(self.len())..]
    }

    #[inline]
    fn score_position(&self, at: usize) -> usize {
        2 * self.len() + at * usize::from(self.score_width)
    }

    #[inline]
    fn body_position(&self, at: usize) -> usize {
        self.score_position(self.len()) + bodies_length(&self.columns.as_slice()[self.len()..], at)
    }

    #[inline]
    fn body(&self, at: usize) -> &[u8] {
        &self.columns.as_slice()[self.body_position(at)..][..body_length(self.heads()[at])]
    }

    /// How many long members come before the member at `at`.
    #[inline]
    fn long_before(&self, at: usize) -> usize {
        if self.long.is_some() { count_long(&self.heads()[..at]) } else { 0 }
    }

    #[inline]
    pub fn score(&self, at: usize) -> f64 {
        read_score(&self.columns.as_slice()[self.score_position(at)..][..self.score_width.into()])
    }

    pub fn member(&self, at: usize) -> Member<'_> {
        decode(self.heads()[at], self.body(at)).unwrap_or_else(|| Member::Long(&self.long()[self.long_before(at)]))
    }

    /// The members at these places, with their scores.
    pub fn members(&self, places: Range<usize>) -> LeafIter<'_> {
        let bytes = self.columns.as_slice();
        LeafIter {
            scores: &bytes[self.score_position(places.start)..self.score_position(places.end)],
            score_width: self.score_width.into(),
            bodies: &bytes[self.body_position(places.start)..self.body_position(places.end)],
            long: &self.long()[self.long_before(places.start)..self.long_before(places.end)],
            heads: &self.heads()[places],
        }
    }

    pub fn all(&self) -> LeafIter<'_> {
        self.members(0..self.len())
    }

    /// Begins to load the leaf.
    #[inline]
    pub fn prefetch(&self) {
        self.columns.prefetch();
    }

    /// The places of the members that may have this hash.
    #[inline]
    pub fn places_of(&self, hash: u32) -> impl Iterator<Item = usize> {
        memchr::memchr_iter(tag_of(hash), self.tags())
    }

    /// The place of a member.
    #[inline]
    pub fn find(&self, sought: &Sought<'_>) -> Option<usize> {
        self.places_of(sought.hash).find(|at| match self.heads()[*at] {
            head if head != sought.head => false,
            LONG => self.member(*at).with_text(|text| text == sought.text),
            _ => self.body(*at) == sought.body(),
        })
    }

    /// How many places `is_before` holds for. It must hold for all up to some place, and for none from there on.
    #[inline]
    pub fn partition_point(&self, is_before: impl Fn(usize) -> bool) -> usize {
        let mut start = 0;
        let mut left = self.len();
        while left > 1 {
            let half = left / 2;
            start = std::hint::select_unpredictable(is_before(start + half), start + half, start);
            left -= half;
        }
        start + usize::from(left == 1 && is_before(start))
    }

    pub fn insert(&mut self, at: usize, sought: &Sought<'_>, score: f64) {
        if score_width(score) > self.score_width.into() {
            let long = self.take_long();
            *self = Self::of_rows(&self.rows().collect::<Vec<_>>(), long, score_width(score), self.stamp);
        }
        if sought.head == LONG {
            let before = self.long_before(at);
            let long = &mut self.long.get_or_insert_default().0;
            long.reserve_exact(1);
            long.insert(before, LongMember::new(sought.text));
        }
        let width = self.score_width.into();
        self.columns.insert([
            (at, &[tag_of(sought.hash)]),
            (self.len() + at, &[sought.head]),
            (self.score_position(at), &score_bytes(score, width)[..width]),
            (self.body_position(at), sought.body()),
        ]);
        self.count += 1;
    }

    pub fn remove(&mut self, places: Range<usize>) {
        let Range { start, end } = places;
        let long_places = self.long_before(start)..self.long_before(end);
        if !long_places.is_empty() {
            let mut long = self.take_long();
            long.drain(long_places);
            self.put_long(long);
        }
        self.columns.remove([
            start..end,
            self.len() + start..self.len() + end,
            self.score_position(start)..self.score_position(end),
            self.body_position(start)..self.body_position(end),
        ]);
        self.count -= places.len() as u16;
    }

    /// Takes the members whose places `goes` accepts away, and into a leaf of their own.
    pub fn split_off(&mut self, goes: impl Fn(usize) -> bool) -> Self {
        let mut long = self.take_long().into_iter();
        let mut halves = [(); 2].map(|()| (Vec::with_capacity(self.len()), Vec::new()));
        for (at, row) in self.rows().enumerate() {
            let (rows, own_long) = &mut halves[usize::from(goes(at))];
            rows.push(row);
            if row.head == LONG {
                own_long.extend(long.next());
            }
        }
        let [kept, gone] = halves.map(|(rows, long)| Self::of_rows(&rows, long, 0, self.stamp));
        *self = kept;
        gone
    }

    /// Puts the members of `other` after the last. Unless one of the two is empty, both must have the same stamp.
    pub fn append(&mut self, mut other: Self) {
        if self.len() == 0 {
            *self = other;
        } else if other.len() > 0 {
            let mut long = self.take_long();
            long.extend(other.take_long());
            *self = Self::of_rows(&self.rows().chain(other.rows()).collect::<Vec<_>>(), long, 0, self.stamp);
        }
    }

    pub fn relocate(&mut self, relocation: &mut Relocation) {
        self.columns.relocate(relocation);
        for member in self.long.iter_mut().flat_map(|long| &mut long.0) {
            member.relocate(relocation);
        }
    }
}

/// Members of one leaf with their scores, from either end.
#[derive(Default)]
pub(super) struct LeafIter<'a> {
    heads: &'a [u8],
    scores: &'a [u8],
    score_width: usize,
    bodies: &'a [u8],
    long: &'a [LongMember],
}

impl<'a> Iterator for LeafIter<'a> {
    type Item = (Member<'a>, f64);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        let head = *self.heads.split_off_first()?;
        let score = read_score(self.scores.split_off(..self.score_width)?);
        let body = self.bodies.split_off(..body_length(head))?;
        Some((decode(head, body).or_else(|| self.long.split_off_first().map(Member::Long))?, score))
    }
}

impl DoubleEndedIterator for LeafIter<'_> {
    #[inline]
    fn next_back(&mut self) -> Option<Self::Item> {
        let head = *self.heads.split_off_last()?;
        let score = read_score(self.scores.split_off(self.scores.len() - self.score_width..)?);
        let body = self.bodies.split_off(self.bodies.len() - body_length(head)..)?;
        Some((decode(head, body).or_else(|| self.long.split_off_last().map(Member::Long))?, score))
    }
}
