//! Runs the server: opens the data folder, starts logging and the node, and serves until a stop or an upgrade.

use crate::engine_export::serve_backups;
use crate::server_process::ServerProcess;
use crate::stop_requests::StopRequests;
use crate::supervision::{self, RuntimeFiles};
use crate::upgrade::preparation::next_upgrade;
use crate::upgrade::probation::{UpgradeOutcome, hand_over};
use crate::upgrade::stand_in;
use crate::upgrade::successor::PredecessorLink;
use crate::{allocator, cache, exposure, logging, preflight};
use anyhow::{Context as _, anyhow};
use simurgh_kernel::huge_pages::SmallPages;
use simurgh_kernel::interruption::unless;
use simurgh_kernel::net::inherited;
use simurgh_kernel::{core, service};
use simurgh_protocol::config::{AppendFsync, Config};
use simurgh_system::offline::RecoveryError;
use simurgh_system::{NodeOptions, Running, StartError, start_node_with};
use simurgh_tools::load::load_all;
use simurgh_tools::other_server;
use simurgh_tools::sources::Sources;
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::ExitCode;

/// Serves as a child of `local-cluster`, and stops when that process closes the socket on standard input.
pub fn serve_in_local_cluster(small_pages: SmallPages) -> anyhow::Result<ExitCode> {
    let lifeline = UnixStream::from(std::io::stdin().as_fd().try_clone_to_owned()?);
    lifeline.local_addr().context("this option is for the nodes that `simurgh local-cluster` starts")?;
    let sources = Sources { file: std::env::args_os().nth(2).map(Into::into), ..Sources::default() };
    serve(&sources, Some(lifeline), small_pages)
}

/// Serves until SHUTDOWN or a signal. The end of `lifeline` counts as SIGTERM. `small_pages` lasts until the node's
/// timer chooses the size of pages.
pub fn serve(sources: &Sources, lifeline: Option<UnixStream>, small_pages: SmallPages) -> anyhow::Result<ExitCode> {
    inherited::offer_activated().map_err(|error| {
        let advice =
            if simurgh_kernel::os::IS_LINUX { ". The socket unit needs ListenStream and Accept=no" } else { "" };
        anyhow!("cannot use the sockets of the service manager: {error}{advice}")
    })?;
    let (mut loaded, errors) = load_all(sources);
    logging::choose_format(&loaded.settings.config());
    if let Some(error) = errors.into_iter().next() {
        return Err(error.into());
    }
    let cache_warning = cache::imply(&mut loaded.settings, sources);
    let config = loaded.settings.config();
    service::ignore_harmless_signals();
    let (folder, found) = preflight::enter_and_check(&mut loaded)?;
    if let Some(reason) = found.errors.first() {
        if logging::is_redirected(&config) && logging::start(&config).is_ok() {
            tracing::error!("{reason}");
        }
        anyhow::bail!("{reason}");
    }
    logging::start(&config)?;
    crate::secrets::hide(&loaded.settings);
    other_server::check(&folder, &config)?;
    if supervision::is_daemon(&config) {
        anyhow::ensure!(lifeline.is_none(), "local-cluster cannot watch a node in the background; set daemonize no");
        service::daemonize().context("cannot go to the background; set daemonize no")?;
    }
    logging::start_threads();
    allocator::start_background_thread();
    simurgh_kernel::time::prepare();
    banner(&config, &folder);
    for warning in cache_warning.iter().chain(&found.warnings) {
        tracing::warn!("{warning}");
    }
    exposure::announce(&loaded.settings);
    for setting in &loaded.without_meaning {
        tracing::warn!("{setting}");
    }
    let process = ServerProcess::first(config.clone(), loaded.file, folder).map_err(StartError::Thread)?;
    let options = process.node_options(loaded.settings)?;
    let serving = run(process, options, lifeline, small_pages);
    let ended = core::run(serving).map_err(StartError::Thread)?.inspect_err(|error| {
        if logging::is_redirected(&config) {
            tracing::error!("{error:#}");
        }
    });
    logging::flush();
    ended
}

async fn run(
    process: ServerProcess,
    options: NodeOptions,
    lifeline: Option<UnixStream>,
    small_pages: SmallPages,
) -> anyhow::Result<ExitCode> {
    let (mut stops, mut files) = (StopRequests::catch(lifeline.as_ref())?, RuntimeFiles::default());
    let on_listening = || {
        drop(small_pages);
        files.claim(&process.config);
    };
    let running = match unless(stops.next(), start_node_with(options, Box::new(on_listening))).await {
        None => {
            tracing::warn!("Received shutdown signal during loading, exiting now.");
            return Ok(ExitCode::SUCCESS);
        }
        // SHUTDOWN.
        Some(Err(StartError::Recovery(RecoveryError::Stopped))) => return Ok(ExitCode::SUCCESS),
        Some(started) => started.with_context(|| format!("cannot start in {}", process.folder.display()))?,
    };
    serve_until_end(process, stops, files, running, None).await
}

/// Takes over from the old process of an upgrade, and serves.
pub fn serve_as_successor(small_pages: SmallPages) -> anyhow::Result<ExitCode> {
    let ended = core::run(async {
        let mut link = PredecessorLink::open()?;
        let (process, stops, running) = link.take_over(small_pages).await?;
        banner(&process.config, &process.folder);
        let files = RuntimeFiles::inherited(&process.config);
        serve_until_end(process, stops, files, running, Some(link))
            .await
            .inspect_err(|error| tracing::error!("{error:#}"))
    })?;
    logging::flush();
    ended
}

/// Serves until a stop, or until an upgrade has replaced this process.
async fn serve_until_end(
    process: ServerProcess,
    mut stops: StopRequests,
    mut files: RuntimeFiles,
    mut running: Running,
    mut predecessor: Option<PredecessorLink>,
) -> anyhow::Result<ExitCode> {
    let has_insisted = loop {
        tracing::info!("Ready to accept connections");
        supervision::notify(&process.config, "STATUS=Ready to accept connections\nREADY=1\n");
        crate::watchdog::start(&running, &process.config);
        let backups = serve_backups(&process.folder, process.config.storage_engine, &running.node);
        let upgrade = unless(unless(backups, running.until_asked_to_stop()), async {
            if let Some(link) = &mut predecessor {
                link.pass_probation(&running).await;
            }
            next_upgrade(&process, &running).await
        });
        let upgrade = match unless(stops.stop(running.node.clone(), &process.config), upgrade).await {
            Some(Some(upgrade)) => upgrade,
            stopped => break stopped.is_none(),
        };
        running = match hand_over(&process, &mut stops, running, upgrade).await? {
            UpgradeOutcome::Serving(running) => *running,
            UpgradeOutcome::Replaced(successor) => {
                files.are_shared = true;
                return Ok(stand_in::retire(process, stops, successor).await);
            }
        };
    };
    supervision::notify(&process.config, supervision::STOPPING);
    predecessor.iter().for_each(PredecessorLink::announce_stop);
    files.are_shared = false;
    let is_kept = if has_insisted {
        None
    } else {
        unless(stops.stop(running.node.clone(), &process.config), running.until_shutdown()).await
    };
    let is_kept = is_kept.context("You insist... exiting now. Writes that were not on the disk yet are lost")?;
    anyhow::ensure!(
        is_kept,
        "the latest writes could not be saved in {}; the log has the cause",
        process.folder.display()
    );
    Ok(ExitCode::SUCCESS)
}

/// Logs the data folder and the durability promise.
fn banner(config: &Config, folder: &Path) {
    let promise = match (config.append_only, config.append_fsync) {
        (false, _) if config.storage_engine.is_some() => {
            "appendonly no: a crash loses the writes since the last checkpoint"
        }
        (false, _) if config.save_points.is_empty() => {
            "appendonly no and no save points: only SAVE and BGSAVE keep data"
        }
        (false, _) => "appendonly no: a crash loses the writes since the last snapshot",
        (true, AppendFsync::Always) => "appendfsync always: acknowledged writes survive power loss",
        (true, AppendFsync::Write) => "appendfsync write: acknowledged writes survive kill -9",
        (true, AppendFsync::EverySecond) => "appendfsync everysec: a power loss costs at most about a second of writes",
        (true, AppendFsync::Deferred) => "appendfsync deferred: kill -9 costs about 10 ms of acknowledged writes",
        (true, AppendFsync::No) => "appendfsync no: a power loss costs all writes that the kernel has not synced",
    };
    let is_tls_only = config.port == 0 && config.tls_port != 0;
    let (kind, port) = if is_tls_only { ("TLS port", config.tls_port) } else { ("port", config.port) };
    tracing::info!("Simurgh {}, {kind} {port}, process {}", env!("CARGO_PKG_VERSION"), std::process::id());
    tracing::info!("data in {}; {promise}", folder.display());
    if cfg!(debug_assertions) {
        tracing::warn!(
            "this is a debug build, which is many times slower and not for measuring. \
             `cargo install --locked --path actors/server` builds the real server"
        );
    }
}
