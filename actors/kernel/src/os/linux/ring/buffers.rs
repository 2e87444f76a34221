//! The buffers that a ring provides to the kernel, which picks one for each piece that it receives.
//!
//! A receive that finds no buffer ends, and must be submitted again. So from Linux 6.12 on, pieces are packed into the buffers one
//! after another, and a small request from each of a thousand connections takes only a few of them.
//!
//! Their memory is never freed, because the kernel may use it for a while after the ring is closed. A core has one ring for life.

use io_uring::IoUring;
use io_uring::types::BufRingEntry;
use rustix::mm::{MapFlags, ProtFlags, mmap_anonymous};
use std::io;
use std::ptr::NonNull;
use std::sync::atomic::{AtomicU16, Ordering};

/// The id under which submissions name these buffers.
pub(super) const GROUP: u16 = 0;
/// A power of two.
pub(super) const COUNT: u16 = 64;
const BUFFER_BYTES: usize = 16 * 1024;
/// `IOU_PBUF_RING_INC`.
const PACKED: u16 = 2;

pub(super) struct ProvidedBuffers {
    /// The circular list from which the kernel takes buffers.
    list: NonNull<BufRingEntry>,
    memory: NonNull<u8>,
    tail: u16,
    /// The bytes of each buffer that earlier pieces have taken.
    used: [usize; COUNT as usize],
    pub is_packed: bool,
}

// SAFETY: both mappings belong to this value alone, and are not tied to a thread.
unsafe impl Send for ProvidedBuffers {}

/// Zeroed pages of their own. The list must begin at a page, and `maxmemory` should not depend on the back end.
fn map(bytes: usize) -> io::Result<NonNull<u8>> {
    // SAFETY: the kernel chooses the address, so no other mapping is replaced.
    let start =
        unsafe { mmap_anonymous(std::ptr::null_mut(), bytes, ProtFlags::READ | ProtFlags::WRITE, MapFlags::PRIVATE) }?;
    NonNull::new(start.cast()).ok_or_else(|| io::ErrorKind::OutOfMemory.into())
}

impl ProvidedBuffers {
    pub fn register(queues: &IoUring) -> io::Result<Self> {
        let list = map(usize::from(COUNT) * size_of::<BufRingEntry>())?;
        let memory = map(usize::from(COUNT) * BUFFER_BYTES)?;
        // SAFETY: the list has `COUNT` entries, and is never freed.
        let register = |flags| unsafe {
            queues.submitter().register_buf_ring_with_flags(list.as_ptr() as u64, COUNT, GROUP, flags)
        };
        let is_packed = register(PACKED).is_ok();
        if !is_packed {
            register(0)?;
        }
        let mut buffers = Self { list: list.cast(), memory, tail: 0, used: [0; _], is_packed };
        (0..COUNT).for_each(|id| buffers.provide(id));
        Ok(buffers)
    }

    fn start_of(&self, id: u16) -> *mut u8 {
        assert!(id < COUNT, "the kernel names only buffers that it was given");
        self.memory.as_ptr().wrapping_add(usize::from(id) * BUFFER_BYTES)
    }

    /// Calls `with` for the received bytes. Gives the buffer back to the kernel, unless that `is_kept` there for further pieces.
    ///
    /// # Safety
    /// A completion has just handed over the next `length` bytes of this buffer.
    #[inline]
    pub unsafe fn consume(&mut self, id: u16, length: usize, is_kept: bool, with: impl FnOnce(&[u8])) {
        let used = self.used[usize::from(id)];
        assert!(used + length <= BUFFER_BYTES, "the kernel writes within a buffer");
        // SAFETY: the kernel has written these bytes, and does not use them until the buffer is provided again.
        with(unsafe { std::slice::from_raw_parts(self.start_of(id).add(used), length) });
        // Without a byte, the kernel keeps a packed buffer, but not every version says so.
        if is_kept || (self.is_packed && length == 0) {
            self.used[usize::from(id)] += length;
        } else {
            self.used[usize::from(id)] = 0;
            self.provide(id);
        }
    }

    fn provide(&mut self, id: u16) {
        let start = self.start_of(id);
        // SAFETY: the index is within the list. There are as many entries as buffers, so the kernel has taken the one at the tail.
        let entry = unsafe { self.list.add(usize::from(self.tail % COUNT)).as_mut() };
        entry.set_addr(start as u64);
        entry.set_len(BUFFER_BYTES as u32);
        entry.set_bid(id);
        self.tail = self.tail.wrapping_add(1);
        // SAFETY: the tail is an aligned field of the list's first entry, and the kernel reads it atomically.
        unsafe { AtomicU16::from_ptr(BufRingEntry::tail(self.list.as_ptr()).cast_mut()) }
            .store(self.tail, Ordering::Release);
    }
}
