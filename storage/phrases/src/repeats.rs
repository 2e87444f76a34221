//! Finds the substrings that many records of a sample share. It walks the frequent part of their suffix tree, without building it.

use crate::dictionary::{PHRASE_BYTES_MAX, PHRASE_BYTES_MIN, common_length, hash_of, head_of};
use crate::sample::Piece;

/// A phrase occurs in at least so many records. So a codebook holds no secret of a single user, and outlives none.
pub const SHARERS_MIN: usize = 8;

/// The search ends after so many steps for each byte. Only periodic texts need more.
const STEPS_PER_BYTE: usize = 16;

/// A substring that may become a phrase.
pub(crate) struct Repeat<'a> {
    pub text: &'a [u8],
    pub count: usize,
}

/// Where a substring begins.
#[derive(Clone, Copy, Default)]
struct Place {
    at: u32,
    piece: u32,
}

struct Search<'a, 'p> {
    bytes: &'a [u8],
    pieces: &'p [Piece],
    steps_left: usize,
    found: Vec<Repeat<'a>>,
}

/// The repeats within these pieces of `bytes`, which are in the order of their records.
pub(crate) fn find<'a>(bytes: &'a [u8], pieces: &[Piece]) -> Vec<Repeat<'a>> {
    let length: usize = pieces.iter().map(|piece| piece.range.len()).sum();
    let bits = (length / 2).max(16).ilog2();
    // A counting sort by the hash of the first bytes. It leaves out the many places that are too rare.
    let mut ends = vec![0_u32; 1 << bits];
    each_place(bytes, pieces, |head, _| ends[hash_of(head, bits)] += 1);
    let mut total = 0;
    for end in &mut ends {
        let count = std::mem::replace(end, u32::MAX);
        if count as usize >= SHARERS_MIN {
            *end = total;
            total += count;
        }
    }
    let mut places = vec![Place::default(); total as usize];
    each_place(bytes, pieces, |head, place| {
        let end = &mut ends[hash_of(head, bits)];
        if *end != u32::MAX {
            places[*end as usize] = place;
            *end += 1;
        }
    });
    let mut search = Search { bytes, pieces, steps_left: length * STEPS_PER_BYTE, found: Vec::new() };
    let mut start = 0;
    for end in ends.into_iter().filter(|end| *end != u32::MAX) {
        search.descend(&mut places[start..end as usize], 0);
        start = end as usize;
    }
    search.found
}

/// Calls `with` for each place and its first bytes, except within a run of one byte.
fn each_place(bytes: &[u8], pieces: &[Piece], mut with: impl FnMut(u32, Place)) {
    for (number, piece) in pieces.iter().enumerate() {
        let mut before = None;
        for (offset, window) in bytes[piece.range.clone()].array_windows().enumerate() {
            let head = head_of(window);
            if before.replace(head) != Some(head) {
                with(head, Place { at: (piece.range.start + offset) as u32, piece: number as u32 });
            }
        }
    }
}

impl<'a> Search<'a, '_> {
    /// What follows a place, up to the length of a phrase.
    fn text_at(&self, place: Place) -> &'a [u8] {
        let start = place.at as usize;
        &self.bytes[start..self.pieces[place.piece as usize].range.end.min(start + PHRASE_BYTES_MAX)]
    }

    /// Notes the repeats among `places`, which agree in their first `depth` bytes and are in the order of their records.
    fn descend(&mut self, places: &mut [Place], depth: usize) {
        if self.are_shared(places) && !self.are_parts_of_longer(places) {
            self.extend(places, depth);
        }
    }

    fn extend(&mut self, places: &mut [Place], depth: usize) {
        if places.len() > self.steps_left {
            return;
        }
        self.steps_left -= places.len();
        let mut common = &self.text_at(places[0])[depth..];
        for place in &places[1..] {
            common = &common[..common_length(common, &self.text_at(*place)[depth..])];
            if common.is_empty() {
                break;
            }
        }
        let depth = depth + common.len();
        if depth >= PHRASE_BYTES_MIN {
            self.found.push(Repeat { text: &self.text_at(places[0])[..depth], count: places.len() });
        }
        // A longer repeat becomes several phrases in a row. A text that differs in one of them still has the others.
        if depth == PHRASE_BYTES_MAX {
            for place in &mut *places {
                place.at += PHRASE_BYTES_MAX as u32;
            }
            return self.extend(places, 0);
        }
        // The byte after the common ones and then the place, as one number, which sorts fastest.
        let order_of = |place: &Place| {
            let next = self.text_at(*place).get(depth).map_or(0, |byte| u64::from(*byte) + 1);
            next << 55 | u64::from(place.piece) << 28 | u64::from(place.at)
        };
        let mut sorted: Vec<u64> = places.iter().map(order_of).collect();
        sorted.sort_unstable();
        let mut rest = places;
        for branch in sorted.chunk_by(|one, other| one >> 55 == other >> 55) {
            let own = rest.split_off_mut(..branch.len()).expect("there is a number for each place");
            if branch.len() >= SHARERS_MIN && branch[0] >> 55 != 0 {
                for (place, order) in own.iter_mut().zip(branch) {
                    *place = Place { at: (order % (1 << 28)) as u32, piece: ((order >> 28) % (1 << 27)) as u32 };
                }
                self.descend(own, depth + 1);
            }
        }
    }

    fn are_shared(&self, places: &[Place]) -> bool {
        let record_of = |place: &Place| self.pieces[place.piece as usize].record;
        places.chunk_by(|one, other| record_of(one) == record_of(other)).nth(SHARERS_MIN - 1).is_some()
    }

    /// Whether nearly all have the same byte before them, so that a longer repeat covers them.
    fn are_parts_of_longer(&self, places: &[Place]) -> bool {
        let byte_before = |place: &Place| {
            let at = place.at as usize;
            (at > self.pieces[place.piece as usize].range.start).then(|| self.bytes[at - 1])
        };
        let Some(usual) = byte_before(&places[places.len() / 2]) else { return false };
        let exceptions_max = (places.len() / 8).min(SHARERS_MIN);
        places.iter().filter(|place| byte_before(place) != Some(usual)).nth(exceptions_max).is_none()
    }
}
