//! `simurgh upgrade`: replaces the binary of a running server. `docs/decisions/0008-upgrades-keep-a-standby.md` has the steps.
//!
//! | file | runs in | subject |
//! | --- | --- | --- |
//! | `simurgh_tools::upgrade_order` | the tool | verifies the binary, offers it, prints the progress |
//! | `request` | the old process | takes the offer from a local socket |
//! | `candidate` | the old process | the new process as a child |
//! | `preparation` | the old process | copies the data while it serves |
//! | `probation` | the old process | hands over, watches, and rolls back |
//! | `successor` | the new process | takes over, and answers health checks |
//! | `stand_in` | the first process | keeps the service's process id |

mod candidate;
pub mod preparation;
pub mod probation;
mod request;
pub mod stand_in;
pub mod successor;

use simurgh_kernel::os::programs;
use simurgh_tools::upgrade_order::{PROTOCOL, SOCKET_NAME};

/// Gives the process the name of its first argument. The kernel names it after the descriptor that it was started from.
fn restore_process_name() {
    let program = std::path::PathBuf::from(std::env::args_os().next().unwrap_or_default());
    programs::set_process_name(program.file_name().unwrap_or_default().as_encoded_bytes());
}
