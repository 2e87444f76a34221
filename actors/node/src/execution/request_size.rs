//! The size of a request, for limits and statistics.

use simurgh_protocol::Args;

/// The bytes of a request as an encoder would write it.
pub(super) fn encoded_bytes(args: &Args<'_>) -> usize {
    // `*2` or `$10` with the end of its line.
    let head = |number: usize| number.checked_ilog10().unwrap_or(0) as usize + b"*1\r\n".len();
    head(args.len()) + args.from(0).map(|word| head(word.len()) + word.len() + b"\r\n".len()).sum::<usize>()
}
