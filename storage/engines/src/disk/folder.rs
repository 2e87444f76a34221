//! An engine's folder: its lock, the marker that names the engine, and the place for the library's files.
//!
//! ```text
//! LOCK        empty; locked while the engine is open
//! ENGINE      the engine's name; it is called ENGINE.new until the library has created its files
//! records/    the library's files
//! ```
//!
//! So a crash during the creation is told apart from lost files, which must not pass for an empty engine.

use crate::error::{Error, Result};
use crate::kind::EngineKind;
use std::fs::{self, File, TryLockError};
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

const LOCK: &str = "LOCK";
const MARKER: &str = "ENGINE";
const NEW_MARKER: &str = "ENGINE.new";
const RECORDS: &str = "records";

/// A locked folder. An adapter drops it after the library has closed.
pub(super) struct Folder {
    path: PathBuf,
    lock: File,
    is_new: bool,
}

impl Folder {
    /// Locks the folder, and checks that it is new or belongs to `kind`.
    pub(super) fn claim(path: &Path, kind: EngineKind) -> Result<Self> {
        fs::create_dir_all(path)?;
        let path = path.canonicalize()?;
        let lock = take_lock(&path.join(LOCK))?;
        let is_new = !path.join(MARKER).try_exists()?;
        let folder = Self { path, lock, is_new };
        if is_new {
            folder.begin_creation(kind)?;
        } else {
            folder.check_marker(kind)?;
        }
        Ok(folder)
    }

    /// Returns true if the library has to create its files.
    pub(super) fn is_new(&self) -> bool {
        self.is_new
    }

    /// The folder for the library's files.
    pub(super) fn records(&self) -> PathBuf {
        self.path.join(RECORDS)
    }

    /// Returns an error if a file that the library must have created is missing.
    pub(super) fn require(&self, file: &str) -> Result<()> {
        if self.is_new || self.records().join(file).try_exists()? {
            return Ok(());
        }
        Err(Error::Damaged(format!("{RECORDS}/{file} is missing")))
    }

    /// Returns the space that the files occupy. Holes in a sparse file do not count.
    pub(super) fn disk_bytes(&self) -> Result<u64> {
        Ok(allocated_bytes(&self.path)?)
    }

    /// Gives the marker its name, once the library's files exist.
    pub(super) fn finish_creation(&self) -> Result<()> {
        if self.is_new {
            sync_folder(&self.records())?;
            fs::rename(self.path.join(NEW_MARKER), self.path.join(MARKER))?;
        }
        // Also in a folder that exists: after a crash at this point, a power cut would make it a creation that was cut short.
        Ok(sync_folder(&self.path)?)
    }

    fn begin_creation(&self, kind: EngineKind) -> Result<()> {
        if self.records().try_exists()? {
            if !self.path.join(NEW_MARKER).try_exists()? {
                return Err(Error::Damaged(format!("there is a folder {RECORDS}, but no file {MARKER}")));
            }
            // An earlier creation was cut short, so no batch was ever applied here.
            fs::remove_dir_all(self.records())?;
        }
        let mut marker = File::create(self.path.join(NEW_MARKER))?;
        writeln!(marker, "{kind}")?;
        marker.sync_all()?;
        sync_folder(&self.path)?;
        fs::create_dir(self.records())?;
        sync_folder(&self.path)?;
        Ok(self.path.parent().map_or(Ok(()), sync_folder)?)
    }

    fn check_marker(&self, wanted: EngineKind) -> Result<()> {
        let marker = fs::read(self.path.join(MARKER))?;
        let name = marker.trim_ascii();
        if name.is_empty() || !name.iter().all(u8::is_ascii_graphic) {
            return Err(Error::Damaged(format!("the file {MARKER} holds no name")));
        }
        if name != wanted.name().as_bytes() {
            return Err(Error::OtherEngine { found: String::from_utf8_lossy(name).into_owned(), wanted });
        }
        Ok(())
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        // Closing is not enough: a child process shares the lock between its fork and its exec.
        let _ = self.lock.unlock();
    }
}

fn take_lock(path: &Path) -> Result<File> {
    let file = File::options().create(true).truncate(false).write(true).open(path)?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(Error::Locked),
        Err(TryLockError::Error(error)) => Err(error.into()),
    }
}

pub(super) fn sync_folder(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

fn allocated_bytes(folder: &Path) -> io::Result<u64> {
    let mut total = 0;
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        total += match entry.metadata() {
            Ok(metadata) if metadata.is_dir() => allocated_bytes(&entry.path())?,
            Ok(metadata) => metadata.blocks() * 512,
            // A merge has deleted the file meanwhile.
            Err(error) if error.kind() == io::ErrorKind::NotFound => 0,
            Err(error) => return Err(error),
        };
    }
    Ok(total)
}
