//! The length and checksum that the manifest keeps for a file that is written once. A base file of commands has no end
//! marker, and even an empty one parses, so lost data would otherwise go unnoticed.
//!
//! The polynomial differs from RDB's. A CRC over data followed by its own CRC is constant, so all snapshots of one
//! length would have the same checksum.

use crc_fast::{CrcAlgorithm, Digest};

/// Length and CRC-64 (NVMe's) of all bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct FileChecksum {
    /// Bytes.
    pub bytes: u64,
    /// Their sum.
    pub sum: u64,
}

impl FileChecksum {
    /// Of these bytes.
    pub fn of(bytes: &[u8]) -> Self {
        let mut whole = Self::default();
        whole.absorb(bytes);
        whole
    }

    /// Takes in the next bytes.
    pub fn absorb(&mut self, bytes: &[u8]) {
        self.bytes += bytes.len() as u64;
        // A sum is the state to go on from, with all bits turned over: so this one begins and ends.
        let mut digest = Digest::new_with_init_state(CrcAlgorithm::Crc64Nvme, !self.sum);
        digest.update(bytes);
        self.sum = digest.finalize();
    }

    /// As a word of the manifest.
    pub(super) fn word(&self) -> String {
        format!("{}:{:016x}", self.bytes, self.sum)
    }

    pub(super) fn parse(word: &[u8]) -> Option<Self> {
        let (bytes, sum) = std::str::from_utf8(word).ok()?.split_once(':')?;
        let plain = bytes.bytes().all(|byte| byte.is_ascii_digit()) && sum.len() == 16;
        let whole = Self { bytes: bytes.parse().ok()?, sum: u64::from_str_radix(sum, 16).ok()? };
        plain.then_some(whole)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn d18_files_of_one_length_that_end_in_their_own_sum_are_told_apart() {
        let snapshot =
            |content: &[u8]| [content, &simurgh_values::codec::crc64::crc64(0, content).to_le_bytes()].concat();
        assert_ne!(FileChecksum::of(&snapshot(b"REDIS0010 100")), FileChecksum::of(&snapshot(b"REDIS0010 050")));
    }

    #[test]
    fn the_text_form_round_trips() {
        let mut pieces = FileChecksum::of(b"12345");
        pieces.absorb(b"6789");
        assert_eq!(pieces, FileChecksum::of(b"123456789"));
        assert_eq!(pieces.word(), "9:ae8b14860a799888");
        assert_eq!(FileChecksum::parse(pieces.word().as_bytes()), Some(pieces));
        for wrong in [
            "",
            "9",
            "9:",
            "9:e9",
            "+9:ae8b14860a799888",
            "9:ae8b14860a799888g",
            "99999999999999999999:ae8b14860a799888",
        ] {
            assert_eq!(FileChecksum::parse(wrong.as_bytes()), None, "{wrong}");
        }
    }
}
