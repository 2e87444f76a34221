//! Searches a file from its end, where the latest writes are.

/// The places at which `wanted` begins, the last one first.
///
/// It looks for the last byte of `wanted`. An append-only file may end with much filler, on which a general search is slow.
pub fn places_from_end<'a>(bytes: &'a [u8], wanted: &'a [u8]) -> impl Iterator<Item = usize> + 'a {
    let ends = wanted.last().into_iter().flat_map(|last| memchr::memrchr_iter(*last, bytes));
    ends.filter_map(move |end| bytes[..=end].strip_suffix(wanted).map(<[u8]>::len))
}
