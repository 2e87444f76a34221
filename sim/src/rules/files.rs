//! Compares what a node believes to be synced with its disk.

use simurgh_storage::aof::manifest::Manifest;
use simurgh_storage::aof::seal::{self, Annotation};
use simurgh_system::facts::DiskFact;

use super::Verdict;
use crate::disk::{Platter, places_from_end};

pub fn judge(platter: &Platter, fact: &DiskFact) -> Verdict {
    if platter.has_lied() {
        return Ok(());
    }
    match fact {
        DiskFact::Replaced(path) if !platter.is_synced(path) => {
            Err(format!("F1: {path} counts as replaced, but a power loss could undo or tear it"))
        }
        DiskFact::ManifestInstalled { folder, manifest } => judge_manifest(platter, folder, manifest),
        DiskFact::LogSynced(position) if !platter.any_synced(".incr.aof", |bytes| sealed_end(bytes) >= *position) => {
            Err(format!("F3: position {position} of the append-only file counts as synced, but is not on the disk"))
        }
        DiskFact::Replaced(_) | DiskFact::LogSynced(_) => Ok(()),
    }
}

/// Only the last increment may be torn. A single append-only file is named first, and moved into the folder afterwards.
fn judge_manifest(platter: &Platter, folder: &str, manifest: &Manifest) -> Verdict {
    let mut closed = manifest.base().into_iter().chain(manifest.increments().iter().rev().skip(1));
    let is_synced = |name: &str| platter.is_synced(&format!("{folder}/{name}")) || platter.is_synced(name);
    match closed.find(|file| !is_synced(&file.name)) {
        Some(file) => Err(format!("F2: the manifest names {}, which is not synced", file.name)),
        None => Ok(()),
    }
}

/// The position of the last seal or start line.
fn sealed_end(bytes: &[u8]) -> u64 {
    let position_at = |start: usize| match seal::parse(bytes[start..].split_inclusive(|byte| *byte == b'\n').next()?) {
        Annotation::Seal(seal) => Some(seal.position),
        Annotation::Start(sealer) => Some(sealer.position()),
        _ => None,
    };
    places_from_end(bytes, b"#S").find_map(position_at).unwrap_or(0)
}
