//! Every check of the settings before a start. The start and `check-config` both call [`enter_and_check`], so they agree.

use crate::data_folder;
use simurgh_kernel::{os, probe};
use simurgh_protocol::config::{Config, IoBackend, LineError, Supervised};
use simurgh_system::Preflight;
use simurgh_tools::load::LoadedConfig;
use simurgh_tools::sources::path_of;
use std::path::{Path, PathBuf};

/// Makes the data folder the working folder, as Redis does, and checks the settings from there. No file is changed.
/// Returns the folder's absolute path and the findings, or the error in `dir`.
pub fn enter_and_check(loaded: &mut LoadedConfig) -> Result<(PathBuf, Preflight), LineError> {
    let mut found = Preflight::default();
    found.errors.extend(crate::exposure::refusal(loaded));
    let settings = &mut loaded.settings;
    let config = settings.config();
    let folder = data_folder::enter(settings)?;
    settings.resolve_dir(folder.as_os_str().as_encoded_bytes());
    if config.supervised == Supervised::Upstart {
        found.errors.push("supervised upstart: that service manager is not supported; use systemd, auto or no".into());
    }
    if let Some(name) = &config.log_file {
        let path = std::path::absolute(path_of(name)).unwrap_or_else(|_| path_of(name).into());
        found.add_path(&path, probe::writable_file(&path), |error| {
            format!(
                "Can't open the log file {}: {error}. Create its folder and let this user write there, or set logfile \"\" \
                 for standard output",
                path.display()
            )
        });
    }
    found.errors.extend(platform_refusals(&config));
    found.errors.extend(crate::address_space::refusal(&config));
    found.warnings.extend(crate::memory_room::warnings(&config));
    let engine = config.storage_engine.and_then(|name| name.parse().ok());
    found
        .errors
        .extend(engine.and_then(|kind| simurgh_engines::check_built(kind).err()).map(|error| error.to_string()));
    check_data_folder(&folder, &config, &mut found);
    found.check_node(settings, is_activated());
    Ok((folder, found))
}

/// The settings that only Linux can follow, each with its remedy.
fn platform_refusals(config: &Config) -> impl Iterator<Item = String> {
    let settings = [
        (config.io_backend == IoBackend::Uring, "io-backend uring", "Set io-backend epoll, which uses kqueue here"),
        (config.log_io_uring, "log-io-uring yes", "Set log-io-uring no"),
    ];
    let chosen = settings.into_iter().filter(|(is_chosen, ..)| *is_chosen);
    chosen.filter_map(|(_, setting, remedy)| os::require_linux(setting).err().map(|error| format!("{error}. {remedy}")))
}

/// A server that keeps no append-only file starts in a folder that it may only read.
fn check_data_folder(folder: &Path, config: &Config, found: &mut Preflight) {
    if config.names.db_file_name.is_empty() && !config.save_points.is_empty() {
        found.warnings.push("saving will fail: dbfilename is empty. Set save \"\" too".into());
    }
    let log_folder = folder.join(&config.names.append_dir_name);
    let written = if config.append_only && log_folder.is_dir() { &log_folder } else { folder };
    let Err(error) = probe::writable_folder(written) else { return };
    let text = format!("cannot write in {}: {error}. Check its owner and permissions, or set dir", written.display());
    if config.append_only {
        found.errors.push(format!("{text}. A cache needs no disk: set appendonly no and save \"\""));
    } else if !config.save_points.is_empty() {
        found.warnings.push(format!("saving will fail: {text}"));
    }
}

/// Whether the service manager has passed sockets to this process.
fn is_activated() -> bool {
    std::env::var("LISTEN_PID").is_ok_and(|pid| pid == std::process::id().to_string())
}
