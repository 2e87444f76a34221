//! What `sysctl` and libproc know of this process and its machine.
#![allow(unsafe_code, reason = "no safe crate has these calls")]

use crate::process::CpuTimes;
use crate::processors::ThreadTimes;
use libc::c_int;
use nix::time::ClockId;
use std::ffi::CStr;
use std::mem::MaybeUninit;

/// A monotonic clock that counts the time of a suspension.
pub(crate) const SUSPENSION_CLOCK: ClockId = ClockId::CLOCK_MONOTONIC;

/// The value of a setting of the kernel; empty if there is none.
fn setting(name: &CStr) -> Vec<u8> {
    let mut value = vec![0; 256];
    let mut length = value.len();
    // SAFETY: the name is a C string, and the length is that of the buffer.
    let status = unsafe {
        libc::sysctlbyname(name.as_ptr(), value.as_mut_ptr().cast(), &raw mut length, std::ptr::null_mut(), 0)
    };
    value.truncate(if status == 0 { length } else { 0 });
    value
}

/// Asks libproc about a process.
///
/// # Safety
/// `T` must be the type of the answer to `question`.
pub(super) unsafe fn process_info<T>(id: u32, question: c_int) -> Option<T> {
    let (mut answer, bytes) = (MaybeUninit::<T>::zeroed(), size_of::<T>() as c_int);
    // SAFETY: the call writes at most `bytes` bytes.
    let written = unsafe { libc::proc_pidinfo(id.cast_signed(), question, 0, answer.as_mut_ptr().cast(), bytes) };
    // SAFETY: the call has written a whole answer.
    (written == bytes).then(|| unsafe { answer.assume_init() })
}

pub(crate) fn resident_bytes() -> u64 {
    // SAFETY: this is the type of the question's answer.
    let task = unsafe { process_info::<libc::proc_taskinfo>(std::process::id(), libc::PROC_PIDTASKINFO) };
    task.map_or(0, |task| task.pti_resident_size)
}

/// With the pages of files. Only the choice of huge pages asks, which macOS lacks.
pub(crate) fn anonymous_bytes() -> u64 {
    resident_bytes()
}

pub(crate) fn machine_memory() -> u64 {
    setting(c"hw.memsize").try_into().map_or(0, u64::from_ne_bytes)
}

pub(crate) fn name_and_release() -> String {
    let text = |name| String::from_utf8_lossy(&setting(name)).trim_end_matches('\0').to_owned();
    format!("{} {}", text(c"kern.ostype"), text(c"kern.osrelease"))
}

pub(crate) fn boot_id() -> String {
    String::from_utf8_lossy(&setting(c"kern.bootsessionuuid")).trim_end_matches('\0').to_owned()
}

/// The hard limit of open files is usually infinite, but a process gets no more than this.
pub(crate) fn open_files_max() -> u64 {
    setting(c"kern.maxfilesperproc").try_into().map_or(u64::MAX, |bytes| u32::from_ne_bytes(bytes).into())
}

/// Zero: macOS has no clock for another thread.
pub(crate) fn main_thread_cpu_times() -> CpuTimes {
    CpuTimes::default()
}

/// macOS has no control groups.
pub(crate) fn container_memory_limit() -> Option<u64> {
    None
}

/// Unknown. Only an upgrade asks, which needs Linux.
pub fn available_memory() -> Option<u64> {
    None
}

/// macOS does not tell how long a thread has waited for a processor. So connections stay spread over all cores.
#[derive(Debug)]
pub(crate) struct ThreadClock;

impl ThreadClock {
    pub fn of_this_thread() -> Self {
        Self
    }

    pub fn read(&self) -> Option<ThreadTimes> {
        None
    }
}

/// Unknown. It is of use only together with the times of threads.
#[must_use]
pub fn idle_ns() -> Option<u64> {
    None
}
