//! The faults of the simulated disk, and how often each strikes.

/// Disk faults other than power loss.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DiskFaults {
    /// A sync fails once in this many; 0 is never.
    pub sync_fails_one_in: u64,
    /// A sync reports success without syncing.
    pub sync_lies_one_in: u64,
    /// A read fails.
    pub read_fails_one_in: u64,
    /// A write fails, and leaves a part of it.
    pub write_fails_one_in: u64,
    /// A system call moves less than it was asked to, or is interrupted before it has moved anything.
    pub short_one_in: u64,
    /// An operation stalls once in this many; 0 is never.
    pub stall_one_in: u64,
    /// The longest stall.
    pub stall_ms_max: u64,
    /// How many bytes fit.
    pub capacity: usize,
    /// Overwriting needs room too, so a full disk also refuses writes into a preallocated file.
    pub is_copy_on_write: bool,
    /// A snapshot does not fit, although the slowly growing log does.
    pub lacks_snapshot_room: bool,
    /// A group's state always fits, as if no other writer ever took the room of its reserve.
    pub has_state_room: bool,
}

/// When a disk first failed in one life of its server.
#[derive(Debug, Clone, Copy, Default)]
pub struct FirstFailures {
    /// A write to a file.
    pub write: Option<u64>,
    /// A sync of a file.
    pub sync: Option<u64>,
}

impl Default for DiskFaults {
    fn default() -> Self {
        Self {
            sync_fails_one_in: 0,
            sync_lies_one_in: 0,
            read_fails_one_in: 0,
            write_fails_one_in: 0,
            short_one_in: 0,
            stall_one_in: 0,
            stall_ms_max: 0,
            capacity: usize::MAX,
            is_copy_on_write: false,
            lacks_snapshot_room: false,
            has_state_room: false,
        }
    }
}

impl DiskFaults {
    /// Whether the server may end, or have to be started again, because of them.
    pub fn may_end_the_server(&self) -> bool {
        self.sync_fails_one_in > 0 || self.read_fails_one_in > 0 || self.may_hold_up()
    }

    /// Whether the log may have to wait before it can be written.
    pub fn may_hold_up(&self) -> bool {
        self.write_fails_one_in > 0 || self.capacity < usize::MAX
    }
}
