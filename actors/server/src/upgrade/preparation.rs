//! The steps of an upgrade during which the old process still serves. A failure here changes nothing for clients.

use super::candidate::CandidateProcess;
use super::request::ToolLink;
use crate::allocator;
use crate::memory_room;
use crate::server_process::ServerProcess;
use simurgh_kernel::time;
use simurgh_system::Running;
use simurgh_system::handover::{DataCopy, HandoverError};
use simurgh_tools::waiting::time_since;
use std::os::fd::AsFd;
use std::time::Duration;

/// The pause begins after a round of catching up that took less than this, times the number of the round.
const LAG_STEP: Duration = Duration::from_millis(25);
const ROUNDS_MAX: u32 = 20;

/// An upgrade whose new process has nearly all data, and whose old node is paused.
pub struct PreparedUpgrade {
    pub(super) tool: ToolLink,
    pub(super) candidate: CandidateProcess,
    pub(super) copy: DataCopy,
    pub(super) probation: Duration,
}

/// Takes requests until one has come as far as the pause. Dropping the future gives up the attempt under way.
pub async fn next_upgrade(process: &ServerProcess, running: &Running) -> PreparedUpgrade {
    loop {
        let mut tool = ToolLink::next(&process.folder).await;
        match prepare(process, running, &mut tool).await {
            Ok((candidate, copy, probation)) => return PreparedUpgrade { tool, candidate, copy, probation },
            Err(error) => tool.failed(&format!("Not upgraded: {error:#}. The old binary goes on serving")).await,
        }
    }
}

async fn prepare(
    process: &ServerProcess,
    running: &Running,
    tool: &mut ToolLink,
) -> anyhow::Result<(CandidateProcess, DataCopy, Duration)> {
    let request = tool.request().await?;
    running.check_movable()?;
    if process.config.storage_engine.is_none() {
        memory_room::check_room((allocator::HOOKS.figures)().allocated as u64)?;
    }
    tracing::warn!("upgrade: starting the binary with the SHA-256 sum {}", request.sum);
    let probation = request.probation;
    let mut candidate = CandidateProcess::start(process, request)?;
    let version = candidate.greeting().await?;
    let service = ["service", &process.installed, process.config_file.as_deref().unwrap_or_default()];
    candidate.send(&service, Some(process.lifeline.as_fd())).await?;
    candidate.send(&running.settings_record(), None).await?;
    candidate.send(&["hash", &running.node.store().hash_seed().to_string()], None).await?;
    if running.is_snapshotting() {
        tool.progress("Waiting for the snapshot or rewrite that is under way").await;
    }
    let mut copy = running.begin_copy().await?;
    let step = if process.config.storage_engine.is_some() { "Passing the storage engine" } else { "Copying the data" };
    tool.progress(&format!("{step} to version {version} in process {}", candidate.child.id())).await;
    while let Some(piece) = copy.next_piece().await? {
        candidate.send(&piece, None).await?;
    }
    loop {
        if !running.is_snapshotting() {
            let _ = time::timeout(candidate.timeout, running.sync_ahead()).await;
        }
        catch_up(&mut candidate, &copy).await?;
        if running.try_pause().await? {
            return Ok((candidate, copy, probation));
        }
        time::sleep(LAG_STEP).await;
    }
}

/// Sends the changes in rounds, until a round is short.
async fn catch_up(candidate: &mut CandidateProcess, copy: &DataCopy) -> anyhow::Result<()> {
    for round in 1..=ROUNDS_MAX {
        let began_ns = time::monotonic_ns();
        for record in copy.take_changes()? {
            candidate.send(&record, None).await?;
        }
        candidate.send(&["ping"], None).await?;
        candidate.expect("pong").await?;
        if time_since(began_ns) < LAG_STEP * round {
            return Ok(());
        }
    }
    Err(HandoverError::TooSlow.into())
}
