//! Chooses between writing the append-only file on a core and on the writer's thread.

use super::backoff::Backoff;
use simurgh_kernel::lock::Lock;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// A disk that takes no longer than this for a group is quick.
pub(crate) const QUICK_NS: u64 = 1_000_000;
/// The most groups that are left to the writer's thread before a core tries the disk again.
const LEFT_MAX: u32 = 1024;

/// What the last writes have shown.
#[derive(Default)]
#[repr(align(128))]
pub(crate) struct DiskSpeed {
    /// The groups that are left to the writer's thread before a core writes one itself.
    left_to_writer: Lock<Backoff<LEFT_MAX>>,
    /// Whether that number is above zero.
    is_slow: AtomicBool,
}

impl DiskSpeed {
    /// Whether the disk is taken to be quick enough for a core to wait for it.
    pub fn is_quick(&self) -> bool {
        !self.is_slow.load(Relaxed)
    }

    /// Notes how long a group took, on a core (`is_here`) or on the writer's thread. The writer's time includes waiting for a
    /// processor, so only a slow write on a core counts against the disk.
    pub fn note(&self, nanos: u64, is_here: bool) {
        let mut backoff = self.left_to_writer.lock();
        match (nanos <= QUICK_NS, is_here) {
            (true, _) => backoff.succeed(),
            (false, true) => backoff.fail(),
            (false, false) => backoff.pass(),
        }
        self.is_slow.store(!backoff.is_over(), Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many groups a core leaves to the writer after this.
    fn left(disk: &DiskSpeed) -> u32 {
        let mut count = 0;
        while !disk.is_quick() {
            disk.note(QUICK_NS * 5, false);
            count += 1;
        }
        count
    }

    #[test]
    fn a_slow_disk_holds_up_a_core_ever_more_rarely_and_a_quick_one_is_found_again() {
        let disk = DiskSpeed::default();
        assert!(disk.is_quick());
        let mut seen = Vec::new();
        for _ in 0..12 {
            disk.note(QUICK_NS + 1, true);
            seen.push(left(&disk));
        }
        assert_eq!(seen, [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 1024]);
        disk.note(QUICK_NS + 1, true);
        disk.note(QUICK_NS, false);
        assert!(disk.is_quick(), "what was quick there is quick here");
        disk.note(QUICK_NS + 1, true);
        assert_eq!(left(&disk), 1);
    }
}
