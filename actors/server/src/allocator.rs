//! The allocator: jemalloc on huge pages. A node never forks, so huge pages cause no copying, and a random load over a
//! large keyspace costs less than half on two-megabyte pages. Each arena in use keeps a huge page, so only the
//! cores have one each. All other threads share the first two.
#![allow(unsafe_code)]

use simurgh_jemalloc as jemalloc;
use simurgh_kernel::large_move::{discard, move_bytes};
use simurgh_kernel::os::IS_LINUX;
use simurgh_system::{Allocator, AllocatorFigures};
use std::alloc::{GlobalAlloc, Layout};
use std::ffi::{CStr, c_char, c_int, c_void};
use std::ptr::null_mut;
use std::sync::LazyLock;
use std::{io, slice};

/// From this size on, an allocation that moves gives its old pages back while it is copied, and one that shrinks gives its end back at once.
const LARGE_MOVE_BYTES_MIN: usize = 8 << 20;

#[global_allocator]
static ALLOCATOR: Jemalloc = Jemalloc;

/// jemalloc with size classes that are eight bytes apart (`actors/jemalloc`).
struct Jemalloc;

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
        checked(unsafe { if flags == 0 { jemalloc::malloc(size) } else { jemalloc::mallocx(size, flags) } })
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        let (size, flags) = request(layout);
        // SAFETY: the caller's layout is not empty.
        checked(unsafe { jemalloc::mallocx(size, flags | jemalloc::MALLOCX_ZERO) })
    }

    #[inline]
    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        let (size, flags) = request(layout);
        // SAFETY: the caller passes the layout of the allocation.
        unsafe { jemalloc::sdallocx(pointer, size, flags) }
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
            checked(jemalloc::rallocx(pointer, size, flags))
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
        if jemalloc::xallocx(pointer, size, 0, 0) >= size {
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
        crate::address_space::report_exhaustion();
    }
    pointer
}

/// Read by jemalloc before `main`.
// SAFETY: the name is jemalloc's own and the value is a NUL-terminated string that lives for ever, as it asks.
#[unsafe(export_name = "_rjem_malloc_conf")]
pub static MALLOC_CONF: Option<&'static c_char> = Some(CONF_START);

/// On macOS jemalloc would complain that there are no huge pages.
const CONF: &CStr = if IS_LINUX { c"thp:always,metadata_thp:auto,narenas:2" } else { c"narenas:2" };
// SAFETY: a C string has at least its NUL byte.
const CONF_START: &c_char = unsafe { &*CONF.as_ptr() };

/// Starts jemalloc's background thread. Without it, freed pages go back to the system only during later allocations, so an idle
/// server keeps them. It is not in [`CONF`] because it would not survive `daemonize`. On macOS jemalloc has no such thread.
pub fn start_background_thread() {
    // SAFETY: this control has the type `bool`.
    if IS_LINUX && let Err(error) = unsafe { write(c"background_thread", true) } {
        tracing::warn!(
            "cannot start the allocator's background thread: {error}. Use MEMORY PURGE to give freed memory back"
        );
    }
}

/// Bytes that the process has allocated and not freed.
fn allocated() -> usize {
    figures().allocated
}

/// The allocator as the node uses it.
pub const HOOKS: Allocator =
    Allocator { allocated, page_bytes, figures, report, purge, is_sparse, use_thread_cache, use_arena };

/// The first two cores use the arenas of [`CONF`]. If jemalloc refuses a further one, the thread keeps the arena that it has.
fn use_arena(core: usize) {
    let mut arena = core as u32;
    let mut length = size_of_val(&arena);
    // SAFETY: both controls have the type `unsigned`.
    unsafe {
        if core < 2
            || jemalloc::mallctl(c"arenas.create".as_ptr(), (&raw mut arena).cast(), &raw mut length, null_mut(), 0)
                == 0
        {
            let _ = write(c"thread.arena", arena);
        }
    }
}

/// Reads a control of the type `size_t`. Returns 0 if there is none of this name.
fn read_size(name: &CStr) -> usize {
    let mut value = 0_usize;
    let mut length = size_of_val(&value);
    // SAFETY: jemalloc writes at most `length` bytes.
    unsafe { jemalloc::mallctl(name.as_ptr(), (&raw mut value).cast(), &raw mut length, null_mut(), 0) };
    value
}

/// Sets a control.
///
/// # Safety
/// The control has the type `T`.
unsafe fn write<T>(name: &CStr, mut value: T) -> io::Result<()> {
    // SAFETY: the pointer has the length that goes with it.
    match unsafe { jemalloc::mallctl(name.as_ptr(), null_mut(), null_mut(), (&raw mut value).cast(), size_of::<T>()) } {
        0 => Ok(()),
        code => Err(io::Error::from_raw_os_error(code)),
    }
}

fn page_bytes() -> usize {
    read_size(c"approximate_stats.active")
}

fn figures() -> AllocatorFigures {
    // SAFETY: this control has the type `uint64_t`. Any value brings the statistics up to date.
    let _ = unsafe { write(c"epoch", 1_u64) };
    // jemalloc counts the threads' caches as allocated. Evicting a key fills them, and would seem to free nothing.
    // Arena 4096 stands for all arenas.
    let cached = read_size(c"stats.arenas.4096.tcache_bytes");
    AllocatorFigures {
        allocated: read_size(c"stats.allocated").saturating_sub(cached),
        cached,
        active: read_size(c"stats.active"),
        resident: read_size(c"stats.resident"),
        muzzy: 0,
    }
}

fn report() -> String {
    unsafe extern "C" fn append(report: *mut c_void, text: *const c_char) {
        // SAFETY: jemalloc passes the string below, and a C string.
        unsafe { (*report.cast::<String>()).push_str(&CStr::from_ptr(text).to_string_lossy()) }
    }
    let mut report = String::new();
    // SAFETY: `append` is called only before this returns.
    unsafe { jemalloc::malloc_stats_print(append, (&raw mut report).cast(), c"".as_ptr()) };
    report
}

fn purge() {
    // SAFETY: this control reads and writes nothing. Arena 4096 stands for all arenas.
    unsafe { jemalloc::mallctl(c"arena.4096.purge".as_ptr(), null_mut(), null_mut(), null_mut(), 0) };
}

/// What jemalloc says of the slab around an address, and of all slabs of its size class.
#[derive(Default)]
#[repr(C)]
struct Utilization {
    /// The slab that the next allocations come from.
    current: usize,
    free: usize,
    regions: usize,
    slab_bytes: usize,
    free_of_class: usize,
    regions_of_class: usize,
}

/// The numbers of a control's name, which save looking it up each time.
struct Control([usize; 3], usize);

impl Control {
    fn named(name: &CStr) -> Self {
        let mut control = Self([0; 3], 3);
        // SAFETY: the array has as many places as the length says.
        unsafe { jemalloc::mallctlnametomib(name.as_ptr(), control.0.as_mut_ptr(), &raw mut control.1) };
        control
    }

    /// # Safety
    /// The control answers this address with a `T`.
    unsafe fn ask<T: Default>(&self, mut address: *const u8) -> Option<T> {
        let (mut answer, mut length) = (T::default(), size_of::<T>());
        let (question, into) = ((&raw mut address).cast(), (&raw mut answer).cast());
        // SAFETY: both pointers have the lengths that go with them.
        let status = unsafe {
            jemalloc::mallctlbymib(self.0.as_ptr(), self.1, into, &raw mut length, question, size_of::<usize>())
        };
        (status == 0).then_some(answer)
    }
}

/// A slab is emptied unless it is clearly fuller than the average of its class, or is the one that is being filled.
fn is_sparse(address: *const u8) -> bool {
    static CONTROLS: LazyLock<[Control; 2]> =
        LazyLock::new(|| [c"arenas.lookup", c"experimental.utilization.query"].map(Control::named));
    let [arena, utilization] = &*CONTROLS;
    // SAFETY: the first control takes any address, and fails for one that is not jemalloc's. The second needs one that is.
    let found = unsafe { arena.ask::<u32>(address).and_then(|_| utilization.ask::<Utilization>(address)) };
    found.is_some_and(|it| {
        let is_current = (it.current..it.current + it.slab_bytes).contains(&address.addr());
        let (used, used_of_class) = (it.regions - it.free, it.regions_of_class.saturating_sub(it.free_of_class));
        it.free > 0 && !is_current && 8 * used * it.regions_of_class <= 9 * used_of_class * it.regions
    })
}

fn use_thread_cache(is_used: bool) {
    // SAFETY: this control has the type `bool`.
    let _ = unsafe { write(c"thread.tcache.enabled", is_used) };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn freed_memory_counts_as_cached() {
        drop(std::hint::black_box(vec![1_u8; 4096]));
        assert!(figures().cached > 0);
    }

    #[test]
    fn a_large_alignment_is_kept_when_zeroed_memory_grows() {
        for align in [32, 64, 4096, 1 << 16] {
            let small = Layout::from_size_align(24, align).unwrap();
            let large = Layout::from_size_align(100_000, align).unwrap();
            // SAFETY: the layouts are not empty, and the allocation is freed once, with its last size.
            unsafe {
                let first = ALLOCATOR.alloc_zeroed(small);
                let grown = ALLOCATOR.realloc(first, small, large.size());
                assert_eq!((first.addr() % align, grown.addr() % align), (0, 0));
                assert_eq!(slice::from_raw_parts(grown, 24), [0; 24]);
                ALLOCATOR.dealloc(grown, large);
            }
        }
    }

    #[test]
    fn every_small_size_gets_its_alignment_and_the_class_that_is_counted() {
        for size in 1..300 {
            let layout = Layout::from_size_align(size, 16).unwrap();
            // SAFETY: the layout is not empty, and each allocation is freed once, with its last size.
            unsafe {
                let pointers = [(); 4].map(|()| ALLOCATOR.realloc(ALLOCATOR.alloc(layout), layout, size + 8));
                assert!(pointers.iter().all(|pointer| pointer.addr() % 16 == 0), "{size}");
                pointers
                    .into_iter()
                    .for_each(|pointer| ALLOCATOR.dealloc(pointer, Layout::from_size_align(size + 8, 16).unwrap()));
                assert_eq!(jemalloc::nallocx(size, 0), simurgh_storage::size_class(size));
            }
        }
    }
}
