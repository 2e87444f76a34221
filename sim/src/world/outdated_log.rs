//! What the operator does before a start that would refuse an outdated append-only file: choose that file.
//!
//! Such a refusal is a finding unless a log of this timeline may really be outdated, or the disk has lost what it had synced.

use super::{Finding, SimWorld};
use crate::disk::Platter;
use crate::options::Crash;
use simurgh_kernel::disk::Disk;
use simurgh_protocol::config::{ConfigKey, ConfigValues};
use simurgh_store::persistence::recovery::{RecoveryError, check_choice};
use std::io;

impl SimWorld {
    /// Notes that a node may run without its log, or get the files of another server.
    pub fn allow_outdated_logs(&self) {
        self.shared().allows_outdated_logs = true;
    }

    fn may_have_outdated_log(&self) -> bool {
        let shared = self.shared();
        shared.allows_outdated_logs || shared.crashes.iter().any(|at| at.crash == Crash::Rot)
    }
}

/// Follows the advice of each refusal. A snapshot gets the name of a kept one, which the judges know.
pub(super) async fn choose_log(
    world: &SimWorld,
    platter: &Platter,
    disk: &dyn Disk,
    settings: &ConfigValues,
) -> io::Result<()> {
    if !settings.on(ConfigKey::AppendOnly) {
        world.allow_outdated_logs();
    }
    loop {
        let choice = check_choice(disk, settings).await;
        if let Err(refusal @ (RecoveryError::TwoDataSets { .. } | RecoveryError::GivenUp { .. })) = &choice
            && !world.may_have_outdated_log()
            && !platter.is_betrayed()
        {
            world.find(Finding::Broken, format!("the log was always on, and a start refuses: {refusal}"));
        }
        match choice {
            Err(RecoveryError::TwoDataSets { snapshot, .. }) => {
                disk.rename(&snapshot, &format!("{snapshot}.kept-by-the-operator")).await?;
                disk.sync_directory("").await?;
            }
            Err(RecoveryError::GivenUp { log, mark, .. }) => {
                disk.unlink(&mark).await?;
                disk.sync_directory(&log).await?;
            }
            // The start meets any other error itself.
            Ok(()) | Err(_) => return Ok(()),
        }
    }
}
