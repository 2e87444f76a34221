//! Whether a rewrite pays because the log is slow to replay. A megabyte of VADD takes seconds, so the log's size does not tell.

use crate::persistence::DataFolder;
use simurgh_log::AofStage;
use simurgh_storage::Layout;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

const STEP_NS: u64 = 30;
const REWRITE_NS_PER_BYTE: u64 = 10;
/// A shorter replay is not worth a rewrite while the node serves, or at its stop.
const SERVING_MIN: Duration = Duration::from_secs(10);
const STOP_MIN: Duration = Duration::from_millis(100);

/// Two estimates.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::persistence) struct ReplayCost {
    pub replay: Duration,
    rewrite: Duration,
}

impl ReplayCost {
    /// Zero unless the node rewrites its log by itself. A storage engine has checkpoints instead.
    pub fn of(folder: &DataFolder, layout: &Layout) -> Self {
        let is_automatic = folder.configuration.current().config.auto_rewrite_percentage > 0;
        if !is_automatic || folder.has_engine || folder.log.status().stage != AofStage::On {
            return Self::default();
        }
        Self {
            replay: Duration::from_nanos(layout.replay_steps.load(Relaxed).saturating_mul(STEP_NS)),
            rewrite: Duration::from_nanos(folder.files.bytes().saturating_mul(REWRITE_NS_PER_BYTE)),
        }
    }

    /// Such rewrites add at most a tenth to the work of the writes.
    pub fn is_high_while_serving(self) -> bool {
        self.replay > SERVING_MIN.max(10 * self.rewrite)
    }

    pub fn is_high_at_stop(self) -> bool {
        self.replay > STOP_MIN.max(self.rewrite)
    }
}
