//! Reads small requests in one go: complete, in the encoder's form, with up to 99 arguments of up to 999 bytes.
//!
//! Nearly all requests are such. For any other, these functions return `None` and change nothing, and the general parser reads
//! it. Callers first ask `RequestParser::allows_small`.

use super::args::Range;
use super::request::Request;

/// The longest argument of a small request.
pub(super) const SMALL_BULK_MAX: i64 = 999;

/// The first bytes of a request, up to the end of its name: `*2\r\n$3\r\nGET`. One comparison recognises a further request
/// with the same name and number of arguments.
#[derive(Clone, Copy, Debug)]
pub struct RequestHead {
    bytes: u128,
    mask: u128,
    name_length: u8,
    args_count: u8,
}

impl RequestHead {
    /// Where the name begins if the count and the name's length have one digit each.
    const NAME: usize = 8;

    /// The head of a request in the encoder's form, if it fits 16 bytes.
    #[must_use]
    pub fn of(request: &[u8]) -> Option<Self> {
        let first: &[u8; 16] = request.first_chunk()?;
        let [b'*', count @ b'1'..=b'9', b'\r', b'\n', b'$', length @ b'1'..=b'8', b'\r', b'\n', ..] = *first else {
            return None;
        };
        let mask = u128::MAX >> (8 * (b'8' - length));
        Some(Self {
            bytes: u128::from_le_bytes(*first) & mask,
            mask,
            name_length: length - b'0',
            args_count: count - b'0',
        })
    }

    /// Reads the request at `start`, if it is small and has this head.
    #[inline(always)]
    pub fn read(&self, buffer: &[u8], start: usize, ranges: &mut Vec<Range>) -> Option<Request> {
        let bytes = buffer.get(start..)?;
        if u128::from_le_bytes(*bytes.first_chunk()?) & self.mask != self.bytes {
            return None;
        }
        let (rest, args_from) = (bytes.get(Self::NAME + usize::from(self.name_length)..)?, ranges.len());
        ranges.push(Range { start: (start + Self::NAME) as u32, length: self.name_length.into() });
        let end = arguments(buffer, rest, self.args_count.wrapping_sub(1), ranges, args_from)?;
        Some(Request { start, end, args_from, args_count: self.args_count.into(), canonical: true })
    }
}

/// Reads the request at `start`, if it is small.
#[inline]
pub(super) fn small_request(buffer: &[u8], start: usize, ranges: &mut Vec<Range>) -> Option<Request> {
    let (count, rest) = match buffer.get(start..)? {
        [b'*', tens @ b'1'..=b'9', ones @ b'0'..=b'9', rest @ ..] => ((tens - b'0') * 10 + (ones - b'0'), rest),
        [b'*', ones @ b'1'..=b'9', rest @ ..] => (ones - b'0', rest),
        _ => return None,
    };
    let args_from = ranges.len();
    let end = arguments(buffer, rest, count, ranges, args_from)?;
    Some(Request { start, end, args_from, args_count: count.into(), canonical: true })
}

/// Reads `count` arguments from `rest`, the tail of `buffer` from a line end on. Returns the offset behind the request, or
/// cuts `ranges` back to `args_from`.
#[inline(always)]
fn arguments(buffer: &[u8], mut rest: &[u8], count: u8, ranges: &mut Vec<Range>, args_from: usize) -> Option<usize> {
    let offset_of = |rest: &[u8]| buffer.len().wrapping_sub(rest.len());
    'complete: {
        for _ in 0..count {
            let Some((length, argument)) = small_header(rest) else { break 'complete };
            let Some(behind) = argument.get(length..) else { break 'complete };
            ranges.push(Range { start: offset_of(argument) as u32, length: length as u32 });
            rest = behind;
        }
        if let Some(rest) = rest.strip_prefix(b"\r\n") {
            return Some(offset_of(rest));
        }
    }
    ranges.truncate(args_from);
    None
}

/// Reads `\r\n$<one to three digits>\r\n`: the end of one line and the header of the next argument. Returns the length and
/// the bytes behind the header. Even an empty argument fills eight bytes with its line end.
#[inline(always)]
fn small_header(bytes: &[u8]) -> Option<(usize, &[u8])> {
    let line: &[u8; 8] = bytes.first_chunk()?;
    // One subtraction checks the three fixed bytes and yields the first digit.
    let first =
        u32::from_le_bytes(*line.first_chunk()?).wrapping_sub(u32::from_le_bytes(*b"\r\n$0")).rotate_left(8) as usize;
    let digit = |index: usize| Some(usize::from(line[index].wrapping_sub(b'0'))).filter(|digit| *digit < 10);
    let ends_at = |index: usize| line[index..index + 2] == *b"\r\n";
    if ends_at(4) {
        return (first < 10).then(|| (first, &bytes[6..]));
    }
    if !(1..10).contains(&first) {
        return None;
    }
    let two = first * 10 + digit(4)?;
    if ends_at(5) {
        return Some((two, &bytes[7..]));
    }
    ends_at(6).then_some((two * 10 + digit(5)?, &bytes[8..]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::resp::{Limits, Progress, RequestParser, encode_command};

    /// The general parser's result. A limit below the longest small argument switches the short way off.
    fn by_general_parser(bytes: &[u8]) -> Option<(Request, Vec<Range>)> {
        let (limits, mut ranges) = (Limits { bulk_max: SMALL_BULK_MAX - 1, unauthenticated: false }, Vec::new());
        let Ok(Progress::Request(request)) = RequestParser::new().next(bytes, 0, &mut ranges, limits) else {
            return None;
        };
        Some((request, ranges))
    }

    #[test]
    fn every_cut_and_changed_byte_reads_as_in_the_general_parser() {
        let mut whole = Vec::new();
        encode_command(&mut whole, [&b"MSET"[..], b"", &[b'1'; 12], &[b'\n'; 100], b"\r"].into_iter());
        let head = RequestHead::of(&whole).unwrap();
        let check = |bytes: &[u8]| {
            let (mut ranges, mut repeated) = (Vec::new(), Vec::new());
            let results =
                [(small_request(bytes, 0, &mut ranges), ranges), (head.read(bytes, 0, &mut repeated), repeated)];
            assert!(results[1].0.is_none() || bytes[..12] == whole[..12], "another name passed for the same");
            for (request, ranges) in results {
                match request {
                    Some(request) => assert_eq!(Some((request, ranges)), by_general_parser(bytes)),
                    None => assert!(ranges.is_empty() && bytes != whole),
                }
            }
        };
        for at in 0..whole.len() {
            check(&whole[..at]);
            (0..=u8::MAX).for_each(|byte| check(&[&whole[..at], &[byte], &whole[at + 1..]].concat()));
        }
    }
}
