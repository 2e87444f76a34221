//! Moves a large buffer without holding it in memory twice.
//!
//! Most of the time of a large copy goes into the first touch of the new pages, above all in a virtual machine whose host hands out
//! memory on demand. If the old pages go back to the system as the copy advances, it can use them for the new buffer.
#![allow(unsafe_code)]

use std::mem::MaybeUninit;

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

/// Gives the pages of `bytes` back to the system, but for those at its edges. The contents are lost.
pub fn discard(bytes: &mut [MaybeUninit<u8>]) {
    // A multiple of every size of ordinary pages.
    const PAGE_BYTES_MAX: usize = 64 << 10;
    let unaligned = bytes.as_ptr().align_offset(PAGE_BYTES_MAX).min(bytes.len());
    let pages = &mut bytes[unaligned..];
    let length = pages.len() / PAGE_BYTES_MAX * PAGE_BYTES_MAX;
    // SAFETY: both the address and the length are multiples of a page.
    unsafe { crate::os::pages::discard(&mut pages[..length]) };
}
