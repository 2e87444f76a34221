//! What lies in the end of an append-only file that a server would cut off as an unfinished write.

use simurgh_protocol::resp::decode::decode;
use simurgh_storage::aof::check::AofReport;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;

const SEAL: &[u8] = b"\r\n#SUM:";

/// The contents of a torn end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TornTail {
    /// One write, transaction or group, and nothing behind it.
    Unfinished,
    /// Further sealed groups. The file shows that they were never synced, so a power cut explains the fault.
    UnsyncedWrites,
    /// Further records, in a file without seals. A damaged length reaches over them, unless they are part of a value.
    HiddenWrites,
}

impl TornTail {
    #[expect(clippy::disallowed_methods, reason = "tools work on files, outside the node")]
    pub fn read(path: &Path, report: &AofReport) -> io::Result<Self> {
        let (mut file, mut tail) = (File::open(path)?, Vec::new());
        file.seek(SeekFrom::Start(report.keep))?;
        file.read_to_end(&mut tail)?;
        let seals = tail.windows(SEAL.len()).filter(|window| *window == SEAL).count();
        Ok(if seals > 1 {
            Self::UnsyncedWrites
        } else if report.seals == 0 && seals == 0 && holds_record(after_whole_records(&tail)) {
            Self::HiddenWrites
        } else {
            Self::Unfinished
        })
    }
}

/// Skips the whole records and annotations of an unfinished transaction.
fn after_whole_records(mut bytes: &[u8]) -> &[u8] {
    loop {
        let length = if bytes.starts_with(b"#") {
            bytes.iter().position(|&byte| byte == b'\n').map(|feed| feed + 1)
        } else {
            decode(bytes).ok().flatten().map(|(_, length)| length)
        };
        let Some(length) = length else { return bytes };
        bytes = &bytes[length..];
    }
}

/// Whether a record begins on a later line: `*3`, and then `$`.
fn holds_record(bytes: &[u8]) -> bool {
    let lines = || bytes.split(|&byte| byte == b'\n');
    let is_count = |line: &[u8]| matches!(line, [b'*', digits @ .., b'\r'] if digits.iter().all(u8::is_ascii_digit));
    lines().skip(1).zip(lines().skip(2)).any(|(line, next)| is_count(line) && next.starts_with(b"$"))
}
