//! Shows how far a long task is: as a bar on a terminal, and only by its lines elsewhere.

use std::io::{IsTerminal, Write};

const BAR_WIDTH: usize = 30;
const CLEAR_LINE: &str = "\r\x1b[K";

/// It ignores errors, because a closed output must not stop a task halfway.
pub struct Progress<'a> {
    out: &'a mut dyn Write,
    is_terminal: bool,
    has_bar: bool,
}

impl<'a> Progress<'a> {
    /// `out` is the standard output.
    pub fn new(out: &'a mut dyn Write) -> Self {
        let is_terminal = std::io::stdout().is_terminal() && std::env::var_os("TERM").is_none_or(|name| name != "dumb");
        Self { out, is_terminal, has_bar: false }
    }

    pub fn show(&mut self, fraction: f64, detail: &str) {
        if self.is_terminal {
            let fraction = fraction.clamp(0.0, 1.0);
            let (filled, percent) = ("#".repeat((fraction * BAR_WIDTH as f64) as usize), (fraction * 100.0) as u8);
            let _ = write!(self.out, "{CLEAR_LINE}[{filled:-<BAR_WIDTH$}] {percent:3}% {detail}");
            let _ = self.out.flush();
            self.has_bar = true;
        }
    }

    /// Prints a line that stays.
    pub fn say(&mut self, line: &str) {
        self.clear();
        let _ = writeln!(self.out, "{line}");
    }

    /// Prints a line in place of the bar, if there is no terminal.
    pub fn log(&mut self, line: &str) {
        if !self.is_terminal {
            self.say(line);
        }
    }

    fn clear(&mut self) {
        if std::mem::take(&mut self.has_bar) {
            let _ = write!(self.out, "{CLEAR_LINE}").and_then(|()| self.out.flush());
        }
    }
}

impl Drop for Progress<'_> {
    fn drop(&mut self) {
        self.clear();
    }
}
