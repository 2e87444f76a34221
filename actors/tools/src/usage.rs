//! Whether an append-only file is still in use. After `appendonly no` its files stay, and look as sound as ever.

use super::folder::{AofFolder, name_of, names_in};
use crate::other_server::{entries, is_same, is_server_name};
use simurgh_cluster::group::{STATE_FILE, SavedState};
use simurgh_storage::aof::manifest::Manifest;
use simurgh_storage::rdb::front::{FRONT_BYTES, RdbAuxFields};
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

/// A node notes a new epoch in `cluster/state` about a second late.
const STATE_LOOKS: usize = 30;

/// What is known about newer data than the append-only file holds.
#[derive(Debug, PartialEq, Eq)]
pub enum AofUsage {
    /// Nothing points to newer data.
    Current,
    /// There may be newer data, for this reason.
    Doubtful(String),
    /// A server has run without the file, for this reason.
    Outdated(String),
}

impl AofUsage {
    /// `is_sealed` says that Simurgh wrote the end of the file. Its snapshots then tell whether the file was in use.
    pub fn of(folder: &AofFolder, manifest: &Manifest, is_sealed: bool) -> Self {
        let data_folder = folder.path.join("..");
        let servers = servers_in(&data_folder);
        // While a first base is written, the server has temporary files open, and the manifest still names the old ones.
        // A rewrite may have added files since the manifest was read.
        let is_own = |name: String| manifest.names(&name) || name.starts_with(&format!("{}.", folder.prefix));
        let is_part = |open: &Path| entries(&folder.path).any(|file| is_own(name_of(&file)) && is_same(&file, open));
        let has_open = |server: &PathBuf| entries(&server.join("fd")).any(|open| open.is_file() && is_part(&open));
        if servers.iter().any(has_open) {
            return Self::Current;
        }
        if let Some(server) = servers.first() {
            let process = name_of(server);
            return Self::Outdated(format!("the server in its folder (process {process}) does not write to it"));
        }
        let last = manifest.data_files().last().map(|file| folder.path.join(&file.name));
        match last.and_then(|last| newer_snapshot(&data_folder, modified(&last)?)) {
            None => Self::Current,
            Some(name) if is_sealed => Self::Outdated(format!("{name} was saved later, without it")),
            Some(name) => Self::Doubtful(format!("{name} was saved after its last write")),
        }
    }
}

/// Whether the files belong to a node of a group that does not hold the group's data, by that node's own knowledge.
#[expect(clippy::disallowed_methods, reason = "tools work on files, outside the node")]
pub fn is_out_of_step(folder: &AofFolder) -> bool {
    let path = folder.data_folder().join(STATE_FILE);
    (0..STATE_LOOKS).all(|look| {
        if look > 0 {
            std::thread::sleep(Duration::from_millis(100));
        }
        std::fs::read(&path).is_ok_and(|bytes| SavedState::decode(&bytes).is_ok_and(|state| state.lacks_epoch()))
    })
}

/// Whether a server works in the data folder.
pub fn is_served(folder: &AofFolder) -> bool {
    !servers_in(&folder.data_folder()).is_empty()
}

/// The folders under /proc of the servers that work in `folder`. Other users' processes are visible only to root.
fn servers_in(folder: &Path) -> Vec<PathBuf> {
    let is_server = |process: &PathBuf| {
        let name = read_front(&process.join("comm")).unwrap_or_default();
        let name = String::from_utf8_lossy(&name);
        // Simurgh may run under any name, but it holds the lock of its folder.
        let is_locking = |open: PathBuf| {
            let details = || read_front(&process.join("fdinfo").join(name_of(&open))).unwrap_or_default();
            is_same(&open, folder) && String::from_utf8_lossy(&details()).contains("FLOCK")
        };
        is_server_name(&name) || entries(&process.join("fd")).any(is_locking)
    };
    let is_other = |process: &PathBuf| name_of(process).parse().is_ok_and(|id: u32| id != std::process::id());
    let processes = entries(Path::new("/proc")).filter(is_other);
    processes.filter(|process| is_same(&process.join("cwd"), folder)).filter(is_server).collect()
}

/// The name of a snapshot that was saved at or after `since`, and that records no position in an append-only file.
fn newer_snapshot(folder: &Path, since: Duration) -> Option<String> {
    names_in(folder).ok()?.into_iter().filter(|name| name.ends_with(".rdb")).find(|name| {
        let path = folder.join(name);
        let is_newer = path.is_file() && modified(&path).is_some_and(|saved| saved >= since);
        let Some(front) = is_newer.then(|| read_front(&path)).flatten() else { return false };
        let fields = RdbAuxFields::read(&front);
        // The time inside tells a new snapshot from an old one that was copied here.
        fields.position.is_none() && fields.created_s.is_some_and(|created_s| created_s >= since.as_secs())
    })
}

/// The time of the last change, since 1970.
fn modified(path: &Path) -> Option<Duration> {
    path.metadata().ok()?.modified().ok()?.duration_since(UNIX_EPOCH).ok()
}

#[expect(clippy::disallowed_methods, reason = "tools work on files, outside the node")]
fn read_front(path: &Path) -> Option<Vec<u8>> {
    let mut front = Vec::new();
    File::open(path).ok()?.take(FRONT_BYTES as u64).read_to_end(&mut front).ok()?;
    Some(front)
}
