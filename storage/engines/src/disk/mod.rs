//! The engines on a real disk: one file for each library, and the function that opens them.
#![allow(clippy::disallowed_methods, reason = "the libraries use real files and threads; the simulator has the model")]

mod fjall;
mod folder;
#[cfg(feature = "lmdb")]
mod lmdb;
#[cfg(any(feature = "lmdb", feature = "rocksdb"))]
mod progress;
#[cfg(feature = "rocksdb")]
mod rocksdb;

use crate::contract::Engine;
use crate::error::{Error, Result};
use crate::kind::EngineKind;
use folder::Folder;
use std::path::Path;
use std::sync::Arc;

/// Settings of an engine. They may differ from one opening of a folder to the next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// The size of the cache of blocks. LMDB has none, and relies on the system's page cache.
    pub cache_bytes: usize,
    /// The most tables that are kept open. More would use up the descriptors that clients need.
    pub open_files: usize,
    /// For LMDB only: the address space that it reserves, and so the most that it can store. It costs no memory or
    /// disk.
    pub map_bytes: usize,
    /// For fjall only: the opening reads all records, so that the engine's status names each damaged file.
    pub verifies: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self { cache_bytes: 32 << 20, open_files: 256, map_bytes: 1 << 40, verifies: false }
    }
}

/// Opens a library's files. It creates them if the folder [is new](Folder::is_new), and only then.
type Adapter = fn(Arc<Folder>, &Options) -> Result<Arc<dyn Engine>>;

fn adapter(kind: EngineKind) -> Result<Adapter> {
    match kind {
        EngineKind::Fjall => Ok(fjall::open),
        #[cfg(feature = "rocksdb")]
        EngineKind::RocksDb => Ok(rocksdb::open),
        #[cfg(feature = "lmdb")]
        EngineKind::Lmdb => Ok(lmdb::open),
        #[allow(unreachable_patterns, clippy::wildcard_enum_match_arm, reason = "the features decide what is left")]
        _ => Err(Error::NotBuilt { feature: kind.name() }),
    }
}

/// Fails unless this build has the engine.
pub fn check_built(kind: EngineKind) -> Result<()> {
    adapter(kind).map(drop)
}

/// Opens the engine in `folder` and locks the folder. If there is no engine yet, it creates an empty one.
pub fn open(kind: EngineKind, folder: &Path, options: &Options) -> Result<Arc<dyn Engine>> {
    let adapter = adapter(kind)?;
    let folder = Arc::new(Folder::claim(folder, kind)?);
    let engine = adapter(Arc::clone(&folder), options)?;
    folder.finish_creation()?;
    Ok(engine)
}
