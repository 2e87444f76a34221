//! Other processes, as `/proc` shows them. It does not show those of other users (except to root), containers or hosts.

use crate::os::identity;
use std::fs;
use std::path::{Path, PathBuf};

/// Another process on this machine.
#[derive(Debug)]
pub struct Neighbour {
    /// Its process id.
    pub id: u32,
    /// The beginning of its program's name.
    pub name: String,
}

/// The other processes whose working directory is `folder`.
pub fn working_in(folder: &Path) -> Vec<Neighbour> {
    let neighbour = |process: PathBuf| {
        let id = process.file_name()?.to_str()?.parse().ok()?;
        // Our own id means another process if /proc belongs to another namespace.
        if !is_same(&process.join("cwd"), folder) || is_same(&process, Path::new("/proc/self")) {
            return None;
        }
        let name = fs::read(process.join("comm")).unwrap_or_default();
        Some(Neighbour { id, name: String::from_utf8_lossy(&name).trim_end().to_owned() })
    };
    entries(Path::new("/proc")).filter_map(neighbour).collect()
}

impl Neighbour {
    /// Whether the process has this file open.
    pub fn has_open(&self, file: &Path) -> bool {
        self.descriptors_of(file).next().is_some()
    }

    /// Whether the process holds the lock of this folder.
    pub fn has_locked(&self, folder: &Path) -> bool {
        self.descriptors_of(folder).any(|open| {
            let details = Path::new(&format!("/proc/{}/fdinfo", self.id)).join(open.file_name().unwrap_or_default());
            fs::read_to_string(details).is_ok_and(|text| text.contains("FLOCK"))
        })
    }

    fn descriptors_of(&self, path: &Path) -> impl Iterator<Item = PathBuf> {
        entries(Path::new(&format!("/proc/{}/fd", self.id))).filter(move |open| is_same(open, path))
    }
}

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())
}

fn is_same(one: &Path, other: &Path) -> bool {
    identity(one).is_some_and(|one| Some(one) == identity(other))
}
