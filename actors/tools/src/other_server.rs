//! Notices a Redis or Valkey process that still runs on the data folder.
//!
//! They take no lock, but they make their data folder their working directory, which the system shows. It does not show
//! processes of other users (except to root), containers or hosts.

use simurgh_kernel::os::neighbours::working_in;
use simurgh_protocol::config::Config;
use std::fs;
use std::path::{Path, PathBuf};

const PROGRAMS: [&str; 3] = ["redis-", "valkey-", "keydb-"];

/// Refuses if another server has our append-only file open. One that only shares the folder may use other file names, as
/// Debian's instances do, so it gets a warning.
pub fn check(folder: &Path, config: &Config) -> anyhow::Result<()> {
    for process in working_in(folder).into_iter().filter(|process| is_server_name(&process.name)) {
        let other = format!("{} (process {})", process.name, process.id);
        if let Some(file) = append_only_files(folder, config).find(|file| process.has_open(file)) {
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
