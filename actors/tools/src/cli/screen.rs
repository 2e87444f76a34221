//! The output of the client. On a terminal, no byte from a server can move the cursor or start an escape sequence.

use anyhow::{Context as _, Result, bail};
use std::io::{self, IsTerminal, Write};

/// The reader of the output has ended.
#[derive(Debug, thiserror::Error)]
#[error("the output is closed")]
pub struct OutputClosed;

pub struct Screen<'a> {
    out: &'a mut dyn Write,
    pub is_terminal: bool,
}

impl<'a> Screen<'a> {
    pub fn new(out: &'a mut dyn Write, is_terminal: bool) -> Self {
        Self { out, is_terminal }
    }

    pub fn print(&mut self, text: impl AsRef<[u8]>) -> Result<()> {
        let text = text.as_ref();
        let written =
            if self.is_terminal { self.out.write_all(harmless(text).as_bytes()) } else { self.out.write_all(text) };
        match written.and_then(|()| self.out.flush()) {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => bail!(OutputClosed),
            result => result.context("cannot write the output"),
        }
    }

    pub fn print_line(&mut self, text: impl AsRef<[u8]>) -> Result<()> {
        self.print([text.as_ref(), b"\n"].concat())
    }
}

/// Writes a line to standard error. A failure to do so has nowhere to be reported.
pub fn complain(text: impl AsRef<[u8]>) {
    let _ = Screen::new(&mut io::stderr(), io::stderr().is_terminal()).print_line(text);
}

/// `text` with `\xNN` for each control character and each byte that is not UTF-8. Tabs and the ends of lines stay.
pub fn harmless(text: &[u8]) -> String {
    let mut shown = String::with_capacity(text.len());
    let escape = |shown: &mut String, bytes: &[u8]| shown.extend(bytes.iter().map(|byte| format!("\\x{byte:02x}")));
    for chunk in text.utf8_chunks() {
        let mut characters = chunk.valid().chars().peekable();
        while let Some(character) = characters.next() {
            // A carriage return alone would let a value overwrite the start of its line.
            let is_layout = matches!(character, '\n' | '\t') || (character == '\r' && characters.peek() == Some(&'\n'));
            if character.is_control() && !is_layout {
                escape(&mut shown, character.encode_utf8(&mut [0; 4]).as_bytes());
            } else {
                shown.push(character);
            }
        }
        escape(&mut shown, chunk.invalid());
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_stays_and_control_characters_are_spelt_out() {
        assert_eq!(harmless("a\té\r\n".as_bytes()), "a\té\r\n");
        assert_eq!(harmless(b"\x1b[2J\x07\x7fa\rb"), r"\x1b[2J\x07\x7fa\x0db");
        assert_eq!(harmless(b"\x9b1m \xc2\x9b1m"), r"\x9b1m \xc2\x9b1m");
    }
}
