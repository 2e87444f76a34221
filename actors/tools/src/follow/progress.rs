//! The line that shows progress on a terminal.

use crate::indexes::{search_info, until_built};
use crate::remote::RemoteServer;
use anyhow::{Context as _, Result};
use std::io::{IsTerminal, Write};
use std::time::Duration;

const BAR_WIDTH: usize = 30;
/// How long the build of an index may stand still.
const BUILD_PATIENCE: Duration = Duration::from_secs(60);

/// `total` is not zero.
pub fn bar(done: u64, total: u64) -> String {
    format!("[{:<BAR_WIDTH$}]", "#".repeat((done.min(total).saturating_mul(BAR_WIDTH as u64) / total) as usize))
}

/// Replaces the terminal's last line.
pub fn show_progress(line: &str) {
    if std::io::stderr().is_terminal() {
        let _ = write!(std::io::stderr(), "\r\x1b[K{line}");
    }
}

/// Shows the builds of a target's search indexes until they have ended. After an earlier switch, queries would wait for them.
pub async fn await_builds(target: &mut RemoteServer) -> Result<()> {
    let tell = |state: &str| show_progress(&format!("indexing: {state}"));
    let outcome = until_built(BUILD_PATIENCE, async || search_info(target).await, tell).await;
    show_progress("");
    outcome.with_context(|| format!("{} is not ready", target.url.address))
}
