//! The limit of address space (`ulimit -v`). Threads and the allocator reserve more than they use, so it can be too small while there
//! is memory left.

use simurgh_kernel::service;
use simurgh_protocol::config::Config;

/// Mebibytes for the program, the allocator and the background threads of an empty server.
const BASE_MIB: u64 = 144;
/// Mebibytes for the stacks of a thread that serves clients, of one that loads data, and of a script.
const PER_THREAD_MIB: u64 = 26;

/// Why the server cannot start under the limit, if so.
pub fn refusal(config: &Config) -> Option<String> {
    let limit_mib = service::address_space_limit()? >> 20;
    let threads = simurgh_system::core_count(config) as u64;
    let needed_mib = BASE_MIB + threads * PER_THREAD_MIB;
    (limit_mib < needed_mib).then(|| {
        format!(
            "the limit of address space is {limit_mib} MiB, and {threads} threads need {needed_mib} MiB before any data. Raise it \
             with ulimit -v, or LimitAS under systemd, or lower threads"
        )
    })
}
