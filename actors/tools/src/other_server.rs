//! Notices a Redis or Valkey process that still runs on the data folder.
//!
//! They take no lock, but they make their data folder their working directory, which /proc shows. It does not show processes of
//! other users (except to root), containers or hosts.

use simurgh_protocol::config::Config;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

const PROGRAMS: [&str; 3] = ["redis-", "valkey-", "keydb-"];

/// Refuses if another server has our append-only file open. One that only shares the folder may use other file names, as
/// Debian's instances do, so it gets a warning.
pub fn check(folder: &Path, config: &Config) -> anyhow::Result<()> {
    for process in entries(Path::new("/proc")) {
        let name = fs::read_to_string(process.join("comm")).unwrap_or_default();
        let is_server = is_server_name(&name);
        // This binary may itself be installed as redis-server.
        let is_this_process = ["/proc/self", "/proc/thread-self"].iter().any(|own| is_same(&process, Path::new(own)));
        if !is_server || is_this_process || !is_same(&process.join("cwd"), folder) {
            continue;
        }
        let other = format!("{} (process {})", name.trim_end(), process.file_name().unwrap_or_default().display());
        let is_open = |file: &PathBuf| entries(&process.join("fd")).any(|open| is_same(&open, file));
        if let Some(file) = append_only_files(folder, config).find(is_open) {
            anyhow::bail!(
                "{other} is still running and writes to {}. Stop it first, or choose another `dir`",
                file.display()
            );
        }
        tracing::warn!(
            "{other} is running in {}. If it saves to {} too, the two servers overwrite each other's data: stop one of them, or \
             choose another `dir`",
            folder.display(),
            config.names.db_file_name
        );
    }
    Ok(())
}

/// Whether a process of this name is Redis or one of its forks.
pub fn is_server_name(name: &str) -> bool {
    PROGRAMS.iter().any(|program| name.starts_with(program)) && name.contains("-server")
}

fn append_only_files(folder: &Path, config: &Config) -> impl Iterator<Item = PathBuf> {
    let prefix = format!("{}.", config.names.append_file_name);
    let is_ours = move |path: &PathBuf| {
        path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(prefix.as_bytes()))
    };
    entries(&folder.join(&config.names.append_dir_name))
        .filter(is_ours)
        .chain([folder.join(&config.names.append_file_name)])
}

/// The paths in a folder, as far as they can be read.
pub fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())
}

pub fn is_same(one: &Path, other: &Path) -> bool {
    let identity = |path| fs::metadata(path).ok().map(|found| (found.dev(), found.ino()));
    identity(one).is_some_and(|one| Some(one) == identity(other))
}
