//! The pages of this process's memory. Nothing here allocates.

use nix::unistd::{SysconfVar, sysconf};
use rustix::mm::{Advice, madvise};
use rustix::thread::{disable_transparent_huge_pages, transparent_huge_pages_are_disabled};
use std::mem::MaybeUninit;

/// The size of an ordinary page.
pub fn page_bytes() -> u64 {
    sysconf(SysconfVar::PAGE_SIZE).ok().flatten().map_or(0, |bytes| bytes as u64)
}

/// Whether a huge page is too large for the allocator. On arm64 it has 32 MiB if pages have 16 KiB, and 512 MiB if they have 64 KiB.
pub fn are_huge_pages_too_large() -> bool {
    page_bytes() > 4096
}

/// Switches huge pages off for this process. Returns false if they were off already, or the system refuses.
pub fn suspend_huge_pages() -> bool {
    transparent_huge_pages_are_disabled() == Ok(false) && disable_transparent_huge_pages(true).is_ok()
}

/// Undoes [`suspend_huge_pages`]. Returns false if the system refuses.
pub fn resume_huge_pages() -> bool {
    disable_transparent_huge_pages(false).is_ok()
}

/// Gives the pages of `bytes` back to the system, but for those at its edges. Their contents are lost.
#[expect(unsafe_code, reason = "the standard library cannot give pages back")]
pub fn discard(bytes: &mut [MaybeUninit<u8>]) {
    let pages = crate::os::whole_pages(bytes);
    // SAFETY: these are whole pages of an exclusive slice that may hold any bytes, and they stay mapped.
    let _ = unsafe { madvise(pages.as_mut_ptr().cast(), pages.len(), Advice::LinuxDontNeed) };
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::huge_pages::{SmallPages, without_suspension};

    /// One test, because the switch belongs to the whole process.
    #[test]
    fn the_last_guard_restores_the_setting_and_a_child_inherits_only_that() {
        for was_disabled in [true, false] {
            disable_transparent_huge_pages(was_disabled).unwrap();
            let (first, second) = (SmallPages::begin(), SmallPages::begin());
            drop(first);
            assert_eq!(without_suspension(transparent_huge_pages_are_disabled), Ok(was_disabled));
            assert_eq!(transparent_huge_pages_are_disabled(), Ok(true));
            drop(second);
            assert_eq!(transparent_huge_pages_are_disabled(), Ok(was_disabled || are_huge_pages_too_large()));
        }
    }
}
