//! Runs the server: opens the data folder, starts logging and the node, and handles signals.

use crate::arguments::{Sources, path_of};
use crate::load::{LoadedConfig, load};
use crate::supervision::{self, RuntimeFiles};
use crate::{allocator, data_folder, logging, open_files, other_server};
use anyhow::{Context as _, anyhow};
use simurgh_kernel::disk::PlainDisk;
use simurgh_kernel::net::inherited;
use simurgh_kernel::signal::{Signal, Signals};
use simurgh_kernel::{core, service};
use simurgh_protocol::config::{AppendFsync, Config, Supervised};
use simurgh_system::offline::RecoveryError;
use simurgh_system::{Node, NodeOptions, StartError};
use std::future::poll_fn;
use std::path::Path;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;

/// Serves until SHUTDOWN or a signal.
pub fn serve(sources: &Sources) -> anyhow::Result<()> {
    inherited::offer_activated().map_err(|error| {
        anyhow!(
            "cannot use the sockets of the service manager: {error}. The socket unit needs ListenStream and Accept=no"
        )
    })?;
    let mut loaded = load(sources)?;
    let config = loaded.settings.config();
    if let Some(reason) = why_not(&config) {
        anyhow::bail!("{reason}");
    }
    service::ignore_harmless_signals();
    let folder = data_folder::find(&loaded.settings)?;
    // Relative paths in the configuration start from `dir`, as in Redis.
    std::env::set_current_dir(path_of(&config.dir)).map_err(|error| {
        anyhow!("cannot enter the data folder {}: {error}. Check its permissions", folder.display())
    })?;
    loaded.settings.resolve_dir(folder.as_os_str().as_encoded_bytes());
    logging::start(&config)?;
    crate::secrets::hide(&loaded.settings);
    other_server::check(&folder, &config)?;
    if supervision::is_daemon(&config) {
        service::daemonize().context("cannot go to the background; set daemonize no")?;
    }
    allocator::start_background_thread();
    simurgh_kernel::time::prepare();
    banner(&config, &folder);
    for setting in &loaded.without_meaning {
        tracing::warn!("{setting}");
    }
    open_files::fit_clients(&mut loaded.settings)?;
    core::run(run(loaded, &config, &folder)).map_err(StartError::Thread)?.inspect_err(|error| {
        if logging::is_redirected(&config) {
            tracing::error!("{error:#}");
        }
    })
}

/// The reason to refuse a combination of settings, if any.
pub fn why_not(config: &Config) -> Option<&'static str> {
    (config.supervised == Supervised::Upstart)
        .then_some("supervised upstart: that service manager is not supported; use systemd, auto or no")
}

async fn run(loaded: LoadedConfig, config: &Config, folder: &Path) -> anyhow::Result<()> {
    let mut signals = Signals::catch()?;
    let options = NodeOptions {
        settings: loaded.settings,
        config_file: loaded.file.map(|file| file.to_string_lossy().into_owned()),
        disk: Arc::new(if config.log_io_uring { PlainDisk::with_ring(folder) } else { PlainDisk::new(folder) }),
        set_log_level: Some(logging::set_level),
        allocator: Some(allocator::HOOKS),
    };
    let mut files = RuntimeFiles::default();
    let running = match unless(signals.next(), Node::start_with(options, || files.claim(config))).await {
        None => {
            tracing::warn!("Received shutdown signal during loading, exiting now.");
            return Ok(());
        }
        // SHUTDOWN.
        Some(Err(StartError::Recovery(RecoveryError::Stopped))) => return Ok(()),
        Some(started) => started.with_context(|| format!("cannot start in {}", folder.display()))?,
    };
    tracing::info!("Ready to accept connections");
    supervision::notify(config, "STATUS=Ready to accept connections\nREADY=1\n");
    crate::watchdog::start(&running, config);
    let insisted = stop_on_signals(running.node.clone(), signals);
    let is_kept = unless(insisted, running.until_shutdown()).await;
    supervision::notify(config, "STOPPING=1\n");
    let is_kept = is_kept.context("You insist... exiting now. Writes that were not on the disk yet are lost")?;
    anyhow::ensure!(is_kept, "the latest writes could not be saved in {}; the log has the cause", folder.display());
    Ok(())
}

/// Begins an orderly stop on SIGTERM or SIGINT. Returns on a SIGINT that arrives while a stop is under way.
async fn stop_on_signals(node: Arc<Node>, mut signals: Signals) {
    loop {
        let signal = signals.next().await;
        if signal == Signal::Interrupt && node.store.shutdown.is_asked() {
            return;
        }
        let name = if signal == Signal::Interrupt { "SIGINT" } else { "SIGTERM" };
        tracing::warn!("Received {name} scheduling shutdown...");
        let mut interrupt = pin!(async { while signals.next().await != Signal::Interrupt {} });
        match unless(interrupt.as_mut(), async {
            node.store.shutdown.is_asked() || node.store.stop_on_signal(signal).await
        })
        .await
        {
            None => return,
            Some(true) => return interrupt.await,
            // The data could not be saved, so the server goes on.
            Some(false) => {}
        }
    }
}

/// The result of `work`, or `None` if `interruption` comes first.
async fn unless<F: Future>(interruption: impl Future, work: F) -> Option<F::Output> {
    let (mut interruption, mut work) = (pin!(interruption), pin!(work));
    poll_fn(|cx| match interruption.as_mut().poll(cx) {
        Poll::Ready(_) => Poll::Ready(None),
        Poll::Pending => work.as_mut().poll(cx).map(Some),
    })
    .await
}

/// Logs the data folder and the durability promise.
fn banner(config: &Config, folder: &Path) {
    let promise = match (config.append_only, config.append_fsync) {
        (false, _) if config.save_points.is_empty() => {
            "appendonly no and no save points: only SAVE and BGSAVE keep data"
        }
        (false, _) => "appendonly no: a crash loses the writes since the last snapshot",
        (true, AppendFsync::Always) => "appendfsync always: acknowledged writes survive power loss",
        (true, AppendFsync::Write) => "appendfsync write: acknowledged writes survive kill -9",
        (true, AppendFsync::EverySecond) => "appendfsync everysec: a power loss costs at most about a second of writes",
        (true, AppendFsync::No) => "appendfsync no: a power loss costs all writes that the kernel has not synced",
    };
    tracing::info!("Simurgh {}, port {}, process {}", env!("CARGO_PKG_VERSION"), config.port, std::process::id());
    tracing::info!("data in {}; {promise}", folder.display());
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arguments::{Start, parse};
    use std::ffi::OsString;

    #[test]
    fn a_service_manager_that_is_not_supported_is_refused_before_anything_is_touched() {
        let words = ["simurgh", "--supervised", "upstart", "--dir", "/nowhere/to/be/made"].map(OsString::from);
        let Ok(Start::Serve(sources)) = parse(words, []) else { panic!("it is asked to serve") };
        let refusal = serve(&sources).expect_err("it does not start").to_string();
        assert_eq!(refusal, "supervised upstart: that service manager is not supported; use systemd, auto or no");
    }
}
