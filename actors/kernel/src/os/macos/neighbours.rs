//! Other processes, as libproc shows them. It does not show those of other users (except to root), containers or hosts.
#![allow(unsafe_code, reason = "no safe crate has these calls")]

use super::figures::process_info;
use crate::os::identity;
use libc::{c_int, c_void};
use std::mem::MaybeUninit;
use std::path::Path;

/// `PROC_PIDFDVNODEINFO` of `<sys/proc_info.h>`, which the crate libc lacks.
const ABOUT_OPEN_FILE: c_int = 1;

/// `struct vnode_fdinfo` of that header.
#[repr(C)]
struct OpenFile {
    _flags_and_offset: [u64; 3],
    file: libc::vnode_info,
}

/// Another process on this machine.
#[derive(Debug)]
pub struct Neighbour {
    /// Its process id.
    pub id: u32,
    /// The beginning of its program's name.
    pub name: String,
}

/// The other processes whose working directory is `folder`.
pub fn working_in(folder: &Path) -> Vec<Neighbour> {
    const ALL_PROCESSES: u32 = 1;
    let Some(wanted) = identity(folder) else { return Vec::new() };
    // SAFETY: the call writes at most so many bytes of process ids.
    let ids: Vec<u32> = unsafe { list(|into, bytes| libc::proc_listpids(ALL_PROCESSES, 0, into, bytes)) };
    let works_there = |id: &u32| {
        // SAFETY: this is the type of the question's answer.
        let folders = unsafe { process_info::<libc::proc_vnodepathinfo>(*id, libc::PROC_PIDVNODEPATHINFO) };
        folders.is_some_and(|folders| identity_of(&folders.pvi_cdir.vip_vi) == wanted)
    };
    let others = ids.into_iter().filter(|id| *id != std::process::id());
    others.filter(works_there).map(|id| Neighbour { id, name: name_of(id) }).collect()
}

impl Neighbour {
    /// Whether the process has this file open.
    pub fn has_open(&self, file: &Path) -> bool {
        let Some(wanted) = identity(file) else { return false };
        let id = self.id.cast_signed();
        // SAFETY: the call writes at most so many bytes of this type, which holds only numbers.
        let descriptors: Vec<libc::proc_fdinfo> =
            unsafe { list(|into, bytes| libc::proc_pidinfo(id, libc::PROC_PIDLISTFDS, 0, into, bytes)) };
        descriptors.iter().any(|open| identity_of_open(id, open.proc_fd) == Some(wanted))
    }

    /// Whether the process has this folder open. macOS does not show locks, and a server keeps its folder open only to lock it.
    pub fn has_locked(&self, folder: &Path) -> bool {
        self.has_open(folder)
    }
}

/// The device's number is widened as the standard library does it.
fn identity_of(file: &libc::vnode_info) -> (u64, u64) {
    (file.vi_stat.vst_dev.cast_signed() as u64, file.vi_stat.vst_ino)
}

/// `None` for a socket or a pipe.
fn identity_of_open(process: c_int, descriptor: c_int) -> Option<(u64, u64)> {
    let (mut open, bytes) = (MaybeUninit::<OpenFile>::zeroed(), size_of::<OpenFile>() as c_int);
    // SAFETY: the call writes at most `bytes` bytes.
    let written =
        unsafe { libc::proc_pidfdinfo(process, descriptor, ABOUT_OPEN_FILE, open.as_mut_ptr().cast(), bytes) };
    // SAFETY: the type holds only numbers, so any bytes are valid.
    (written == bytes).then(|| identity_of(unsafe { &open.assume_init_ref().file }))
}

fn name_of(id: u32) -> String {
    let mut name = [0; 64];
    // SAFETY: the length is that of the buffer.
    let length = unsafe { libc::proc_name(id.cast_signed(), name.as_mut_ptr().cast(), name.len() as u32) };
    String::from_utf8_lossy(name.get(..length as usize).unwrap_or_default()).into_owned()
}

/// A list from libproc. Without a buffer, `fill` returns how many bytes it needs; with one, how many it has written.
///
/// # Safety
/// `fill` must write valid items, and no more bytes than it is told.
unsafe fn list<T>(fill: impl Fn(*mut c_void, c_int) -> c_int) -> Vec<T> {
    let count = |bytes: c_int| usize::try_from(bytes).unwrap_or(0) / size_of::<T>();
    let needed = fill(std::ptr::null_mut(), 0);
    let mut items = Vec::<T>::with_capacity(count(needed) + 1);
    let written = fill(items.as_mut_ptr().cast(), needed.max(0));
    // SAFETY: `fill` has written these items within the capacity.
    unsafe { items.set_len(count(written.min(needed))) };
    items
}
