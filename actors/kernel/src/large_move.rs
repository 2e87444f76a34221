//! Moves a large buffer without holding it in memory twice.
//!
//! Most of the time of a large copy goes into the first touch of the new pages, above all in a virtual machine whose host hands out
//! memory on demand. If the old pages go back to the system as the copy advances, it can use them for the new buffer.

use std::mem::MaybeUninit;

pub use crate::os::pages::discard;

/// A multiple of every size of ordinary pages, and the usual size of a huge page.
const STEP_BYTES: usize = 2 << 20;

/// Copies `source` to `target`, which has the same length. The contents of `source` are lost. Allocates nothing.
pub fn move_bytes(source: &mut [MaybeUninit<u8>], target: &mut [MaybeUninit<u8>]) {
    let unaligned = source.as_ptr().align_offset(STEP_BYTES).min(source.len());
    target[..unaligned].copy_from_slice(&source[..unaligned]);
    for (from, to) in source[unaligned..].chunks_mut(STEP_BYTES).zip(target[unaligned..].chunks_mut(STEP_BYTES)) {
        to.copy_from_slice(from);
        discard(from);
    }
}
