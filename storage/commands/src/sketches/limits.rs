//! How large a client may make a sketch. A command that has run before, here or on a primary, is not held to a client's limits.

use crate::context::Context;
use simurgh_protocol::CommandError;
use simurgh_values::entry::LENGTH_MAX;

/// No sketch is larger, whoever asks. A file holds its array as one string, and a longer string would not load.
const BYTES_MAX: u64 = LENGTH_MAX as u64;

/// A client's sketch may have this many times `proto-max-bulk-len`. By default that admits a billion items in a Bloom filter.
const BULKS_MAX: u64 = 4;

/// The most rows of a count-min or top-k sketch. Each item visits all of them.
const DEPTH_MAX: u64 = 1000;

/// The most bytes in the arrays of one sketch.
#[derive(Clone, Copy)]
pub(super) struct SizeLimit {
    pub bytes: usize,
    is_maxmemory: bool,
}

impl SizeLimit {
    #[inline]
    pub fn of(cx: &Context<'_>) -> Self {
        let by_bulk = bulk_limit(cx);
        let is_maxmemory = !cx.is_repeating() && (1..by_bulk).contains(&cx.settings.memory_max);
        let bytes = if is_maxmemory { cx.settings.memory_max } else { by_bulk };
        Self { bytes: usize::try_from(bytes).unwrap_or(usize::MAX), is_maxmemory }
    }

    /// The error for a sketch above this limit.
    pub fn exceeded(self) -> CommandError {
        CommandError::Text(if self.is_maxmemory {
            "OOM the sketch would be larger than 'maxmemory'"
        } else {
            "ERR the sketch would exceed the maximum allowed size (four times proto-max-bulk-len)"
        })
    }
}

/// The most bytes of one sketch, and of the sources of one merge, whatever `maxmemory` is.
#[inline]
pub(super) fn bulk_limit(cx: &Context<'_>) -> u64 {
    if cx.is_repeating() { BYTES_MAX } else { cx.settings.bulk_max.saturating_mul(BULKS_MAX).min(BYTES_MAX) }
}

/// Refuses a client's request unless `is_within` its limit.
pub(super) fn for_clients(cx: &Context<'_>, is_within: bool, error: &'static str) -> Result<(), CommandError> {
    super::require(is_within || cx.is_repeating(), error)
}

pub(super) fn check_depth(cx: &Context<'_>, depth: u64) -> Result<(), CommandError> {
    for_clients(cx, depth <= DEPTH_MAX, "ERR the depth must be at most 1000")
}
