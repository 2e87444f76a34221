//! Asks the processor to load a cache line before it is needed. A dependent load from memory takes as long as a hundred
//! instructions or more; sixteen of them in flight take hardly longer than one, which is why a batch is looked at before it is
//! executed.
#![allow(unsafe_code)]

/// Bytes that the processor loads at once.
pub const CACHE_LINE: usize = 64;

/// Begins to load the line at `address`. Any address will do: nothing is read from it.
#[inline]
pub fn prefetch(address: *const u8) {
    #[cfg(target_arch = "x86_64")]
    // SAFETY: a prefetch has no effect but on the caches, whatever the address.
    unsafe {
        std::arch::x86_64::_mm_prefetch(address.cast(), std::arch::x86_64::_MM_HINT_T0);
    }
    #[cfg(target_arch = "aarch64")]
    // SAFETY: the same holds here. Stable Rust has no intrinsic for the instruction.
    unsafe {
        std::arch::asm!("prfm pldl1keep, [{}]", in(reg) address.addr(), options(nostack, readonly, preserves_flags));
    }
    #[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
    let _ = address;
}

/// Begins to bring the line of `item` to this processor, for writing.
#[inline]
pub fn prefetch_for_writing<T>(item: &T) {
    let address = std::ptr::from_ref(item).addr();
    #[cfg(target_arch = "x86_64")]
    // SAFETY: a prefetch has no effect but on the caches. The intrinsic would give this form only for chosen processors.
    unsafe {
        std::arch::asm!("prefetchw [{}]", in(reg) address, options(nostack, readonly, preserves_flags));
    }
    #[cfg(target_arch = "aarch64")]
    // SAFETY: a prefetch has no effect but on the caches.
    unsafe {
        std::arch::asm!("prfm pstl1keep, [{}]", in(reg) address, options(nostack, readonly, preserves_flags));
    }
    #[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
    let _ = address;
}

/// Begins to load all of `items`.
#[inline]
pub fn prefetch_slice<T>(items: &[T]) {
    prefetch_up_to(items, usize::MAX);
}

/// Begins to load the first `bytes_max` bytes of `items`.
#[inline]
pub fn prefetch_up_to<T>(items: &[T], bytes_max: usize) {
    let start = items.as_ptr().cast::<u8>();
    for offset in (0..size_of_val(items).min(bytes_max)).step_by(CACHE_LINE) {
        prefetch(start.wrapping_add(offset));
    }
}

/// For a B-tree that has grown in the order of its keys: its next nodes mostly follow the one with this item in memory.
#[inline]
pub fn prefetch_later_nodes<T>(item: &T) {
    const BYTES_AHEAD: usize = 3584;
    prefetch(std::ptr::from_ref(item).cast::<u8>().wrapping_add(BYTES_AHEAD));
}
