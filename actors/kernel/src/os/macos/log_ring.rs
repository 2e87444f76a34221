//! macOS has no io_uring, so a log file always uses plain system calls.

use crate::disk::RawFile;
use std::fs::File;

pub fn available() -> bool {
    false
}

/// Gives the file back.
pub fn open(file: File) -> Result<Box<dyn RawFile>, File> {
    Err(file)
}
