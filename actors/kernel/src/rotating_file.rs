//! A file of lines that moves aside when it is full: `audit.log` becomes `audit.log.1`, which becomes `audit.log.2`.
//!
//! Calls block, so the file belongs on a thread of its own. A simulated node has no such files.
#![allow(clippy::disallowed_methods, reason = "this is the seam that the ban points to")]

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;

/// The name and bounds of the file. It is opened for each append, so another program may move it away as well.
#[derive(Debug)]
pub struct RotatingFile {
    /// The newest file.
    pub path: PathBuf,
    /// The size from which it moves aside; 0 for never.
    pub full_bytes: u64,
    /// How many older files are kept.
    pub kept: u32,
}

impl RotatingFile {
    /// Appends all of `lines`, or nothing.
    pub fn append(&self, lines: &[u8]) -> io::Result<()> {
        if cfg!(madsim) {
            return Err(io::ErrorKind::Unsupported.into());
        }
        // A link, such as /dev/stdout, must stay where it is.
        let is_full =
            fs::symlink_metadata(&self.path).is_ok_and(|found| found.is_file() && found.len() >= self.full_bytes);
        if is_full && self.full_bytes > 0 {
            self.rotate()?;
        }
        let mut file = File::options().create(true).append(true).mode(0o600).open(&self.path)?;
        let length = file.metadata()?.len();
        file.write_all(lines).inspect_err(|_| drop(file.set_len(length)))
    }

    /// Moves files up to the first free number only, so a rotation that keeps failing pushes no older file out.
    fn rotate(&self) -> io::Result<()> {
        let name =
            |age: u32| if age == 0 { self.path.clone() } else { self.path.with_added_extension(age.to_string()) };
        let free = (1..self.kept).find(|&age| !name(age).exists()).unwrap_or(self.kept);
        (0..free).rev().try_for_each(|age| fs::rename(name(age), name(age + 1)))
    }
}
