//! Reads jemalloc's statistics and sets its controls.
#![allow(unsafe_code)]

use crate::ffi;
use simurgh_kernel::os::IS_LINUX;
use std::ffi::{CStr, c_char, c_void};
use std::io;
use std::ptr::null_mut;

/// The largest allocation in the cache of a core.
const CORE_CACHED_BYTES_MAX: usize = 32 << 10;

/// Gives a core its arena, and a cache for larger allocations too.
///
/// The first two cores use the arenas that exist from the start. If jemalloc refuses a further one, the thread keeps the arena that it has.
pub fn use_arena(core: usize) {
    let mut arena = core as u32;
    let mut length = size_of_val(&arena);
    // SAFETY: both controls have the type `unsigned`.
    unsafe {
        if core < 2
            || ffi::mallctl(c"arenas.create".as_ptr(), (&raw mut arena).cast(), &raw mut length, null_mut(), 0) == 0
        {
            let _ = write(c"thread.arena", arena);
        }
    }
    // jemalloc would crash if it resized a cache that its options have switched off.
    if has_thread_cache() {
        // SAFETY: this control has the type `size_t`.
        let _ = unsafe { write(c"thread.tcache.max", CORE_CACHED_BYTES_MAX) };
    }
}

fn has_thread_cache() -> bool {
    let mut is_enabled = false;
    let mut length = size_of_val(&is_enabled);
    let into = (&raw mut is_enabled).cast();
    // SAFETY: the control has the type `bool`.
    unsafe { ffi::mallctl(c"thread.tcache.enabled".as_ptr(), into, &raw mut length, null_mut(), 0) };
    is_enabled
}

/// Gives the calling thread an arena that exists. Returns the one that it had.
pub(crate) fn swap_arena(mut arena: u32) -> Option<u32> {
    let mut before = 0_u32;
    let mut length = size_of_val(&before);
    let (old, new) = ((&raw mut before).cast(), (&raw mut arena).cast());
    // SAFETY: the control has the type `unsigned`.
    let status = unsafe { ffi::mallctl(c"thread.arena".as_ptr(), old, &raw mut length, new, size_of::<u32>()) };
    (status == 0).then_some(before)
}

/// Reads a control of the type `size_t`. Returns 0 if there is none of this name.
pub fn read_size(name: &CStr) -> usize {
    let mut value = 0_usize;
    let mut length = size_of_val(&value);
    // SAFETY: jemalloc writes at most `length` bytes.
    unsafe { ffi::mallctl(name.as_ptr(), (&raw mut value).cast(), &raw mut length, null_mut(), 0) };
    value
}

/// Sets a control.
///
/// # Safety
/// The control has the type `T`.
unsafe fn write<T>(name: &CStr, mut value: T) -> io::Result<()> {
    // SAFETY: the pointer has the length that goes with it.
    match unsafe { ffi::mallctl(name.as_ptr(), null_mut(), null_mut(), (&raw mut value).cast(), size_of::<T>()) } {
        0 => Ok(()),
        code => Err(io::Error::from_raw_os_error(code)),
    }
}

/// Brings the statistics up to date.
pub fn refresh_statistics() {
    // SAFETY: this control has the type `uint64_t`, and any value will do.
    let _ = unsafe { write(c"epoch", 1_u64) };
}

/// Starts the thread that gives freed pages back. Without it, that happens only during later allocations. macOS has none.
pub fn start_background_thread() -> io::Result<()> {
    // SAFETY: this control has the type `bool`.
    if IS_LINUX { unsafe { write(c"background_thread", true) } } else { Ok(()) }
}

/// The statistics as jemalloc prints them.
pub fn report() -> String {
    unsafe extern "C" fn append(report: *mut c_void, text: *const c_char) {
        // SAFETY: jemalloc passes the string below, and a C string.
        unsafe { (*report.cast::<String>()).push_str(&CStr::from_ptr(text).to_string_lossy()) }
    }
    let mut report = String::new();
    // SAFETY: `append` is called only before this returns.
    unsafe { ffi::malloc_stats_print(append, (&raw mut report).cast(), c"".as_ptr()) };
    report
}

/// Gives all unused pages back to the system.
pub fn purge() {
    // SAFETY: this control reads and writes nothing. Arena 4096 stands for all arenas.
    unsafe { ffi::mallctl(c"arena.4096.purge".as_ptr(), null_mut(), null_mut(), null_mut(), 0) };
}

/// Switches the calling thread's cache on or off.
pub(crate) fn use_thread_cache(is_used: bool) {
    // SAFETY: this control has the type `bool`.
    let _ = unsafe { write(c"thread.tcache.enabled", is_used) };
}

/// Gives the free memory in the calling thread's cache back to its arenas.
pub fn empty_thread_cache() {
    // SAFETY: this control reads and writes nothing.
    unsafe { ffi::mallctl(c"thread.tcache.flush".as_ptr(), null_mut(), null_mut(), null_mut(), 0) };
}
