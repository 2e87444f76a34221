//! What a Unix service asks of the C library: going to the background, ignored signals, the limit of open files, syslog.
//! Only the binary calls these; a simulated node is no process.
#![allow(unsafe_code)]

use nix::sys::resource::{RLIM_INFINITY, Resource, getrlimit, setrlimit};
use nix::syslog::Severity;
use std::ffi::{CString, OsStr};
use std::io;
use std::os::unix::ffi::OsStrExt;

/// Continues in a child with its own session and the standard streams on `/dev/null`; the parent exits with code 0.
/// Call it before the first thread is started: the child has the calling thread only.
pub fn daemonize() -> io::Result<()> {
    // The crate libc leaves this out on macOS, whose C library has it too.
    unsafe extern "C" {
        fn daemon(keeps_folder: libc::c_int, keeps_streams: libc::c_int) -> libc::c_int;
    }
    // SAFETY: the declaration is the C library's. The call takes no pointers, and the standard descriptors stay open.
    crate::os::checked(unsafe { daemon(1, 0) }).map(drop)
}

/// Ignores the signals that redis-server survives. A closed terminal and many logrotate scripts send SIGHUP.
pub fn ignore_harmless_signals() {
    for signal in [libc::SIGHUP, libc::SIGPIPE, libc::SIGALRM, libc::SIGUSR2] {
        // SAFETY: no handler is installed, so no code runs in a signal's context.
        unsafe { libc::signal(signal, libc::SIG_IGN) };
    }
}

/// Raises the limit of open files to the hard limit, or to `wanted` if that is more and permitted. Returns the limit in force.
pub fn raise_open_files(wanted: u64) -> io::Result<u64> {
    let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE)?;
    let is_granted = |&count: &u64| count == soft || setrlimit(Resource::RLIMIT_NOFILE, count, count).is_ok();
    let counts = [wanted.max(hard), hard].map(|count| count.min(crate::os::figures::open_files_max()));
    Ok(counts.into_iter().find(is_granted).unwrap_or(soft))
}

/// The limit of address space (`ulimit -v`) in bytes, if there is one. This allocates nothing.
#[must_use]
pub fn address_space_limit() -> Option<u64> {
    getrlimit(Resource::RLIMIT_AS).ok().map(|(soft, _)| soft).filter(|soft| *soft != RLIM_INFINITY)
}

/// Makes all threads share one heap of the C library. It reserves 64 MiB of address space for each further one, although the
/// server's own memory comes from another allocator.
pub fn share_c_heap() {
    #[cfg(target_env = "gnu")]
    // SAFETY: the call takes no pointers.
    unsafe {
        libc::mallopt(libc::M_ARENA_MAX, 1);
    }
}

/// The id of the group with this name.
pub(crate) fn group_id(name: &[u8]) -> io::Result<u32> {
    let group = nix::unistd::Group::from_name(&String::from_utf8_lossy(name))?;
    group
        .map(|group| group.gid.as_raw())
        .ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, "there is no such group"))
}

/// Looks up hosts and groups in `/etc` and DNS only. A static binary calls this first: the modules that `nsswitch.conf`
/// names belong to the machine's C library, and may crash beside another version.
#[cfg(target_env = "gnu")]
pub fn use_builtin_name_lookup() {
    unsafe extern "C" {
        fn __nss_configure_lookup(database: *const libc::c_char, services: *const libc::c_char) -> libc::c_int;
    }
    for (database, services) in [(c"hosts", c"files dns"), (c"group", c"files")] {
        // SAFETY: the declaration is that of <nss.h>, and both arguments are static C strings.
        unsafe { __nss_configure_lookup(database.as_ptr(), services.as_ptr()) };
    }
}

/// Sets the name and the facility (numbered as in RFC 5424) for [`syslog`].
pub fn open_syslog(ident: &[u8], facility: u8) {
    // SAFETY: the C library keeps the pointer, and the string is never freed.
    unsafe { libc::openlog(c_string(ident).into_raw(), libc::LOG_PID | libc::LOG_NDELAY, i32::from(facility) << 3) };
}

/// Sends one line to syslog.
pub fn syslog(level: tracing::Level, line: &[u8]) {
    let severity = match level {
        tracing::Level::ERROR => Severity::LOG_ERR,
        tracing::Level::WARN => Severity::LOG_WARNING,
        tracing::Level::INFO => Severity::LOG_NOTICE,
        _ => Severity::LOG_DEBUG,
    };
    let _ = nix::syslog::syslog(severity, OsStr::from_bytes(c_string(line).as_bytes()));
}

fn c_string(bytes: &[u8]) -> CString {
    CString::new(bytes.iter().copied().filter(|&byte| byte != 0).collect::<Vec<u8>>()).unwrap_or_default()
}
