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

/// Lets the system take pages back. Their contents are lost. If the system refuses, only time is lost.
///
/// # Safety
/// `pages` must begin and end at the border of a page.
pub unsafe fn discard(pages: &mut [MaybeUninit<u8>]) {
    // SAFETY: these are whole pages of an exclusive slice that may hold any bytes, and they stay mapped.
    unsafe { libc::madvise(pages.as_mut_ptr().cast(), pages.len(), libc::MADV_FREE) };
}
