//! Tells a lost sector from a disk that fails for a while. Both answer EIO, but only the first is damage.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;

/// The same number on Linux and macOS.
const EIO: i32 = 5;
const PIECE_BYTES: usize = 64 << 10;
/// The name of a file that exists for a moment. A table's name is a number.
const PROBE: &str = "probe";

pub(super) fn is_eio(error: &io::Error) -> bool {
    error.raw_os_error() == Some(EIO)
}

/// Whether a part of the table answers EIO both before and after the disk has stored a file.
///
/// Reading other parts would prove nothing, because the system's cache may answer for a disk that is away.
pub(super) fn has_lost_sector(table: &Path) -> bool {
    let Ok((length, file)) = File::open(table).and_then(|file| Ok((file.metadata()?.len(), file))) else {
        return false;
    };
    let mut piece = vec![0; PIECE_BYTES];
    let mut fails_at = |at: u64| {
        let piece = &mut piece[..(length - at).min(PIECE_BYTES as u64) as usize];
        file.read_exact_at(piece, at).is_err_and(|error| is_eio(&error))
    };
    let failed = (0..length).step_by(PIECE_BYTES).find(|at| fails_at(*at));
    failed.is_some_and(|at| store_probe(&table.with_file_name(PROBE)).is_ok() && fails_at(at))
}

fn store_probe(path: &Path) -> io::Result<()> {
    let mut file = File::create(path)?;
    // Another thread's probe may have deleted it.
    let _ = fs::remove_file(path);
    file.write_all(PROBE.as_bytes())?;
    file.sync_all()
}
