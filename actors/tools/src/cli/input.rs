//! Files of commands and scripts in UTF-16, which is what `>` writes in Windows PowerShell.

use anyhow::{Context as _, Result};
use std::io::{self, BufRead, BufReader, Chain, Cursor, Read, Stdin};

/// Larger than the buffer inside `Stdin`, which is then bypassed. So `is_buffered` sees all bytes that were read.
const BUFFER_BYTES: usize = 64 << 10;

/// Standard input. UTF-16 is converted whole, so no command of a damaged file runs. Other input passes as it arrives.
pub struct CommandFile(pub Chain<Cursor<Vec<u8>>, BufReader<Stdin>>);

impl CommandFile {
    /// Waits for the first bytes.
    pub fn open() -> Result<Self> {
        let mut stdin = BufReader::with_capacity(BUFFER_BYTES, io::stdin());
        let mut text = Vec::new();
        if byte_order(stdin.fill_buf().context("cannot read standard input")?).is_some() {
            stdin.read_to_end(&mut text).context("cannot read standard input")?;
        }
        Ok(Self(Cursor::new(as_utf8(text)?).chain(stdin)))
    }

    /// Whether bytes wait that were taken from standard input already.
    pub fn is_buffered(&self) -> bool {
        let (converted, stdin) = self.0.get_ref();
        converted.position() < converted.get_ref().len() as u64 || !stdin.buffer().is_empty()
    }
}

/// Converts UTF-16, and returns any other text as it is.
pub fn as_utf8(text: Vec<u8>) -> Result<Vec<u8>> {
    let Some(unit) = byte_order(&text) else { return Ok(text) };
    let (pairs, rest) = text.as_chunks();
    let converted: Result<String, _> = char::decode_utf16(pairs.iter().copied().map(unit)).collect();
    let converted = converted.ok().filter(|_| rest.is_empty());
    Ok(converted.context("the input begins as UTF-16, but does not go on so. Save it as UTF-8")?.into_bytes())
}

/// How to read a unit, if the text is UTF-16. Without a byte order mark, the zero in its first letter tells.
fn byte_order(text: &[u8]) -> Option<fn([u8; 2]) -> u16> {
    match text {
        [0xff, 0xfe, ..] | [1..=0x7f, 0, ..] => Some(u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, 1..=0x7f, ..] => Some(u16::from_be_bytes),
        _ => None,
    }
}
