//! The line that shows progress on a terminal.

use std::io::{IsTerminal, Write};

const BAR_WIDTH: usize = 30;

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
