//! Configuration files as editors save them: with a byte order mark, in UTF-16, or with carriage returns for line ends.

use crate::secret::Secret;

/// `text` without a byte order mark, in UTF-8 if it was UTF-16, and with a line feed at each line end.
#[must_use]
pub fn plain_text(text: &[u8]) -> Secret {
    let mut text = match text {
        [0xff, 0xfe, rest @ ..] => from_utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => from_utf16(rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => rest.to_vec(),
    };
    // Otherwise a file that begins with a comment would be read as that one comment.
    if !text.contains(&b'\n') {
        text.iter_mut().filter(|byte| **byte == b'\r').for_each(|byte| *byte = b'\n');
    }
    text.into()
}

fn from_utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Vec<u8> {
    let units: Vec<u16> = bytes.as_chunks().0.iter().copied().map(unit).collect();
    String::from_utf16_lossy(&units).into_bytes()
}
