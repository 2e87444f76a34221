//! Rust's interface for allocators, on jemalloc.
#![allow(unsafe_code)]

use crate::ffi;
use simurgh_kernel::large_move::{discard, move_bytes};
use simurgh_kernel::os::IS_LINUX;
use simurgh_kernel::service::address_space_limit;
use std::alloc::{GlobalAlloc, Layout};
use std::ffi::{CStr, c_char, c_int};
use std::io::Write;
use std::slice;
use std::sync::atomic::{AtomicBool, Ordering};

/// From this size on, an allocation that moves gives its old pages back while it is copied, and one that shrinks gives its end back at once.
const LARGE_MOVE_BYTES_MIN: usize = 8 << 20;

/// jemalloc with size classes that are eight bytes apart.
pub struct Jemalloc;

/// The size and the flags that give an allocation its alignment. jemalloc's quick paths take no flags, and a class that is
/// a multiple of 16 is aligned to 16. So up to that alignment, it is enough to round the size up.
#[inline]
fn request(layout: Layout) -> (usize, c_int) {
    let flags = if layout.align() <= 16 { 0 } else { layout.align().trailing_zeros().cast_signed() };
    (layout.pad_to_align().size(), flags)
}

// SAFETY: one layout always becomes the same request, which is at least as large and as aligned.
unsafe impl GlobalAlloc for Jemalloc {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let (size, flags) = request(layout);
        // SAFETY: the caller's layout is not empty.
        checked(unsafe { if flags == 0 { ffi::malloc(size) } else { ffi::mallocx(size, flags) } })
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        let (size, flags) = request(layout);
        // SAFETY: the caller's layout is not empty.
        checked(unsafe { ffi::mallocx(size, flags | ffi::MALLOCX_ZERO) })
    }

    #[inline]
    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        let (size, flags) = request(layout);
        // SAFETY: the caller passes the layout of the allocation.
        unsafe { ffi::sdallocx(pointer, size, flags) }
    }

    #[inline]
    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: the caller passes the layout of the allocation, and a size that is valid when it is rounded up.
        unsafe {
            let (size, flags) = request(Layout::from_size_align_unchecked(size, layout.align()));
            if layout.size() >= LARGE_MOVE_BYTES_MIN {
                if size > layout.pad_to_align().size() {
                    return grow_large(pointer, layout, size);
                }
                // A failed shrink ends the process, so nobody reads the end again.
                let end = layout.size().saturating_sub(size);
                discard(slice::from_raw_parts_mut(pointer.add(layout.size() - end).cast(), end));
            }
            checked(ffi::rallocx(pointer, size, flags))
        }
    }
}

/// Grows a large allocation, such as a string under APPEND. jemalloc's own copy would hold it twice, and stall its thread for longer.
///
/// # Safety
/// As for [`GlobalAlloc::realloc`], with a `size` above that of `layout`.
#[cold]
unsafe fn grow_large(pointer: *mut u8, layout: Layout, size: usize) -> *mut u8 {
    // SAFETY: the caller owns the old allocation, which `xallocx` never moves. The new one is apart from it, and larger.
    unsafe {
        if ffi::xallocx(pointer, size, 0, 0) >= size {
            return pointer;
        }
        let grown = Jemalloc.alloc(Layout::from_size_align_unchecked(size, layout.align()));
        if !grown.is_null() {
            let source = slice::from_raw_parts_mut(pointer.cast(), layout.size());
            move_bytes(source, slice::from_raw_parts_mut(grown.cast(), layout.size()));
            Jemalloc.dealloc(pointer, layout);
        }
        grown
    }
}

#[inline]
fn checked(pointer: *mut u8) -> *mut u8 {
    if pointer.is_null() {
        report_exhaustion();
    }
    pointer
}

/// Names the limit when an allocation first fails. The process usually ends next, so this allocates nothing.
#[cold]
fn report_exhaustion() {
    static IS_REPORTED: AtomicBool = AtomicBool::new(false);
    if let Some(limit) = address_space_limit()
        && !IS_REPORTED.swap(true, Ordering::Relaxed)
    {
        let _ = writeln!(
            std::io::stderr(),
            "out of memory under a limit of address space of {} MiB. Raise it with ulimit -v, or LimitAS under systemd, or set maxmemory",
            limit >> 20
        );
    }
}

/// Read by jemalloc before `main`.
// SAFETY: the name is jemalloc's own and the value is a NUL-terminated string that lives for ever, as it asks.
#[unsafe(export_name = "_rjem_malloc_conf")]
static MALLOC_CONF: Option<&'static c_char> = Some(CONF_START);

/// On macOS jemalloc would complain that there are no huge pages. With `cache_oblivious`, each allocation from 16 KiB on would take a page more.
/// Only the cores cache larger allocations, because nothing empties the caches of the other threads.
const CONF: &CStr = if IS_LINUX {
    c"thp:always,metadata_thp:auto,narenas:2,cache_oblivious:false,tcache_max:4096"
} else {
    c"narenas:2,cache_oblivious:false,tcache_max:4096"
};
// SAFETY: a C string has at least its NUL byte.
const CONF_START: &c_char = unsafe { &*CONF.as_ptr() };

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_alignment_is_kept_when_zeroed_memory_grows() {
        for align in [32, 64, 4096, 1 << 16] {
            let small = Layout::from_size_align(24, align).unwrap();
            let large = Layout::from_size_align(100_000, align).unwrap();
            // SAFETY: the layouts are not empty, and the allocation is freed once, with its last size.
            unsafe {
                let first = Jemalloc.alloc_zeroed(small);
                let grown = Jemalloc.realloc(first, small, large.size());
                assert_eq!((first.addr() % align, grown.addr() % align), (0, 0));
                assert_eq!(slice::from_raw_parts(grown, 24), [0; 24]);
                Jemalloc.dealloc(grown, large);
            }
        }
    }

    #[test]
    fn every_small_size_gets_its_alignment_and_the_class_that_is_counted() {
        for size in 1..300 {
            let layout = Layout::from_size_align(size, 16).unwrap();
            // SAFETY: the layout is not empty, and each allocation is freed once, with its last size.
            unsafe {
                let pointers = [(); 4].map(|()| Jemalloc.realloc(Jemalloc.alloc(layout), layout, size + 8));
                assert!(pointers.iter().all(|pointer| pointer.addr() % 16 == 0), "{size}");
                pointers
                    .into_iter()
                    .for_each(|pointer| Jemalloc.dealloc(pointer, Layout::from_size_align(size + 8, 16).unwrap()));
                assert_eq!(ffi::nallocx(size, 0), simurgh_extension::size_class(size));
            }
        }
    }
}
