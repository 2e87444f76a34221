//! The pages of this process's memory. macOS has no transparent huge pages. Nothing here allocates.

use std::mem::MaybeUninit;

pub fn are_huge_pages_too_large() -> bool {
    false
}

/// Returns false, as Linux does if huge pages are off already.
pub fn suspend_huge_pages() -> bool {
    false
}

pub fn resume_huge_pages() -> bool {
    true
}

/// Lets the system take the pages of `bytes` back, but for those at its edges. Their contents are lost.
#[expect(unsafe_code, reason = "the standard library cannot give pages back")]
pub fn discard(bytes: &mut [MaybeUninit<u8>]) {
    let pages = crate::os::whole_pages(bytes);
    // SAFETY: these are whole pages of an exclusive slice that may hold any bytes, and they stay mapped.
    unsafe { libc::madvise(pages.as_mut_ptr().cast(), pages.len(), libc::MADV_FREE) };
}
