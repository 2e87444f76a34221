//! Tells defragmentation which slabs to empty. A slab is a run of pages whose regions all have one size class.
#![allow(unsafe_code)]

use crate::control::{read_size, swap_arena, use_thread_cache};
use crate::ffi;
use std::cell::Cell;
use std::ffi::{CStr, CString};
use std::ptr::null_mut;
use std::sync::LazyLock;

thread_local! {
    /// The thread's own arena, while it uses another.
    static OWN_ARENA: Cell<Option<u32>> = const { Cell::new(None) };
}

/// Begins or ends a series of moves in the calling thread.
pub fn set_moving(is_moving: bool) {
    if let Some(arena) = OWN_ARENA.take() {
        swap_arena(arena);
    }
    // From the thread's cache, a copy would get the place that the one before it has just left.
    use_thread_cache(!is_moving);
}

/// Whether the allocation around this address should be moved. If so, the thread takes its arena until [`set_moving`]: a copy in
/// another arena would begin new slabs long before the old ones are empty.
pub fn prepare_move(address: *const u8) -> bool {
    let Some(arena) = arena_if_sparse(address) else { return false };
    let before = swap_arena(arena);
    OWN_ARENA.set(OWN_ARENA.get().or(before));
    true
}

/// A slab is emptied unless it is clearly fuller than the average of its class in its arena. The average is that of the
/// last [`refresh_statistics`](crate::control::refresh_statistics).
fn arena_if_sparse(address: *const u8) -> Option<u32> {
    static CONTROLS: LazyLock<Controls> = LazyLock::new(Controls::new);
    let (slab, class) = CONTROLS.look_up(address.addr())?;
    let used = slab.regions - slab.free;
    // Without another slab that has room, this is the one that is being filled, and a copy would land in it again.
    (class.waiting_slabs > 0 && 8 * used * class.slabs <= 9 * class.used_regions).then_some(class.arena)
}

/// What jemalloc says of the slab around an address.
#[derive(Default)]
#[repr(C)]
struct Slab {
    free: usize,
    regions: usize,
    bytes: usize,
}

/// The slabs of one size class in one arena.
struct Class {
    arena: u32,
    slabs: usize,
    used_regions: usize,
    /// The slabs that have room, except the one that is being filled.
    waiting_slabs: usize,
}

struct Controls {
    arena: Control,
    slab: Control,
    slabs: Control,
    used_regions: Control,
    waiting_slabs: Control,
    /// The bytes of a region in each class, in rising order.
    class_sizes: Vec<usize>,
}

impl Controls {
    fn new() -> Self {
        let names = (0..).map_while(|class| CString::new(format!("arenas.bin.{class}.size")).ok());
        Self {
            arena: Control::named(c"arenas.lookup"),
            slab: Control::named(c"experimental.utilization.batch_query"),
            slabs: Control::named(c"stats.arenas.0.bins.0.curslabs"),
            used_regions: Control::named(c"stats.arenas.0.bins.0.curregs"),
            waiting_slabs: Control::named(c"stats.arenas.0.bins.0.nonfull_slabs"),
            class_sizes: names.map(|name| read_size(&name)).take_while(|bytes| *bytes > 0).collect(),
        }
    }

    /// Returns `None` for an address that is not jemalloc's, or whose slab is full.
    fn look_up(&self, address: usize) -> Option<(Slab, Class)> {
        // SAFETY: the first control takes any address, and fails for one that is not jemalloc's. The second needs one that is.
        let (arena, slab) = unsafe { (self.arena.ask::<u32>(address)?, self.slab.ask::<Slab>(address)?) };
        if slab.free == 0 {
            return None;
        }
        let class = self.class_sizes.binary_search(&(slab.bytes / slab.regions)).ok()?;
        let count = |control: &Control| control.count(arena as usize, class);
        let (slabs, used_regions) = (count(&self.slabs)?, count(&self.used_regions)?);
        Some((slab, Class { arena, slabs, used_regions, waiting_slabs: count(&self.waiting_slabs)? }))
    }
}

/// The numbers of a control's name, which save looking it up each time.
struct Control {
    numbers: [usize; 6],
    length: usize,
}

impl Control {
    fn named(name: &CStr) -> Self {
        let (mut numbers, mut length) = ([0; 6], 6);
        // SAFETY: the array has as many places as the length says.
        let status = unsafe { ffi::mallctlnametomib(name.as_ptr(), numbers.as_mut_ptr(), &raw mut length) };
        assert_eq!(status, 0, "jemalloc has the control {name:?}");
        Self { numbers, length }
    }

    /// # Safety
    /// The control answers this address with a `T`.
    unsafe fn ask<T: Default>(&self, mut address: usize) -> Option<T> {
        let (mut answer, mut length) = (T::default(), size_of::<T>());
        let (name, question, into) = (self.numbers.as_ptr(), (&raw mut address).cast(), (&raw mut answer).cast());
        // SAFETY: each pointer has the length that goes with it.
        let status =
            unsafe { ffi::mallctlbymib(name, self.length, into, &raw mut length, question, size_of::<usize>()) };
        (status == 0).then_some(answer)
    }

    /// Reads a control that is named `stats.arenas.ARENA.bins.CLASS.FIGURE`.
    fn count(&self, arena: usize, class: usize) -> Option<usize> {
        let [stats, arenas, _, bins, _, figure] = self.numbers;
        let name = [stats, arenas, arena, bins, class, figure];
        let (mut count, mut length) = (0_usize, size_of::<usize>());
        let into = (&raw mut count).cast();
        // SAFETY: each pointer has the length that goes with it, and jemalloc refuses a number that it does not have.
        let status = unsafe { ffi::mallctlbymib(name.as_ptr(), name.len(), into, &raw mut length, null_mut(), 0) };
        (status == 0).then_some(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::{refresh_statistics, use_arena};

    const BYTES: usize = 512;

    fn is_sparse(address: *const u8) -> bool {
        arena_if_sparse(address).is_some()
    }

    /// Returns the allocations of 100 full slabs, in a new arena. A slab of this class is one page.
    fn full_slabs() -> Vec<Vec<*mut u8>> {
        use_arena(2);
        use_thread_cache(false);
        let regions = read_size(c"arenas.page") / BYTES;
        // SAFETY: the size is not 0.
        (0..100).map(|_| (0..regions).map(|_| unsafe { ffi::malloc(BYTES) }).collect()).collect()
    }

    fn keep(slab: &mut Vec<*mut u8>, regions: usize) {
        // SAFETY: each allocation has this size, and leaves the list.
        slab.drain(regions..).for_each(|pointer| unsafe { ffi::sdallocx(pointer, BYTES, 0) });
        refresh_statistics();
    }

    #[test]
    fn only_slabs_that_are_emptier_than_most_are_sparse() {
        let mut slabs = full_slabs();
        let regions = slabs[0].len();
        keep(&mut slabs[0], regions - 1);
        slabs[2..].iter_mut().for_each(|slab| keep(slab, 1));
        assert_eq!([0, 1, 2, 99].map(|slab| is_sparse(slabs[slab][0])), [false, false, true, true]);
    }

    #[test]
    fn a_copy_fills_a_hole_in_the_arena_of_its_original() {
        let mut slabs = full_slabs();
        slabs.iter_mut().for_each(|slab| keep(slab, 1));
        let arena = arena_if_sparse(slabs[50][0]);
        swap_arena(0);
        set_moving(true);
        assert!(prepare_move(slabs[50][0]));
        // SAFETY: the size is not 0.
        let copy = unsafe { ffi::malloc(BYTES) };
        set_moving(false);
        assert_eq!(Controls::new().look_up(copy.addr()).map(|(_, class)| class.arena), arena);
        assert_eq!(swap_arena(0), Some(0));
    }

    #[test]
    fn the_only_slab_with_room_is_not_sparse() {
        let mut slabs = full_slabs();
        keep(&mut slabs[50], 1);
        assert!(!is_sparse(slabs[50][0]));
    }

    #[test]
    fn memory_of_another_allocator_is_not_sparse() {
        assert!(!is_sparse(b"static".as_ptr()));
    }
}
