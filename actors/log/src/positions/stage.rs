//! The stages of the append-only file, as a state machine.
//!
//! ```text
//! Off ──Enabled──> Scheduled ──Cut──> Opening ──Opened──> Starting ──BaseInstalled──> On
//!                                        ^                   │ RewriteFailed          │ FileLost
//!                                        └───────Cut────── Failed <───────────────────┘
//! ```
//!
//! `Disabled` leads to `Off`, and a cancelled first rewrite back to `Scheduled`. One rewrite runs at a time and only its cut leads to
//! `Opening`, so the late events of a rewrite from before `appendonly no` find `Off` or `Scheduled` and change nothing.

/// The state of the append-only file. A restart finds the current data in `On` only.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum AofStage {
    /// The node is loading its data; `appendonly` takes effect afterwards.
    #[default]
    Loading,
    /// `appendonly no`.
    Off,
    /// The first rewrite waits for a snapshot or a transaction to end.
    Scheduled,
    /// The first rewrite has made its cut; the log writer is about to create the increment.
    Opening,
    /// The first base is being written. Records go to a temporary increment.
    Starting,
    /// The manifest names the increment that is written to.
    On,
    /// No file takes records until a rewrite succeeds.
    Failed,
}

/// What changes the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AofEvent {
    /// Loading has ended, with or without an open increment.
    Loaded { has_file: bool },
    /// `CONFIG SET appendonly yes`.
    Enabled,
    /// `CONFIG SET appendonly no`.
    Disabled,
    /// A rewrite has begun.
    Cut,
    /// The log writer has created the rewrite's increment.
    Opened,
    /// The rewrite has ended, and a manifest that names its files is on the disk.
    BaseInstalled,
    /// The rewrite made way for a shutdown or a reload.
    RewriteCancelled,
    /// The disk refused the rewrite.
    RewriteFailed,
    /// Records may be missing from the increment, so nothing may follow them there.
    FileLost,
}

impl AofStage {
    /// The state after `event`.
    pub fn after(self, event: AofEvent) -> Self {
        match (self, event) {
            (Self::Loading, AofEvent::Loaded { has_file: true }) | (Self::Starting, AofEvent::BaseInstalled) => {
                Self::On
            }
            (Self::Loading, AofEvent::Disabled) => self,
            (Self::Loading, AofEvent::Loaded { has_file: false }) | (_, AofEvent::Disabled) => Self::Off,
            (Self::Off, AofEvent::Enabled) | (Self::Opening | Self::Starting, AofEvent::RewriteCancelled) => {
                Self::Scheduled
            }
            (Self::Scheduled | Self::Failed, AofEvent::Cut) => Self::Opening,
            (Self::Opening, AofEvent::Opened) => Self::Starting,
            (Self::Opening | Self::Starting, AofEvent::RewriteFailed)
            | (Self::Starting | Self::On, AofEvent::FileLost) => Self::Failed,
            _ => self,
        }
    }

    /// Whether `appendonly` is on although a restart would not find the current data.
    pub fn lacks_base(self) -> bool {
        matches!(self, Self::Scheduled | Self::Opening | Self::Starting | Self::Failed)
    }

    /// Whether the data is as safe as `appendonly` asks. In a group, this node's copy counts then.
    pub fn is_as_promised(self) -> bool {
        matches!(self, Self::On | Self::Off)
    }

    /// Whether new records belong in the log writer's file. Otherwise the writer closes it.
    pub fn has_file(self) -> bool {
        matches!(self, Self::Starting | Self::On)
    }
}

#[cfg(all(test, not(madsim)))]
mod tests {
    use super::AofEvent::{BaseInstalled, Cut, Disabled, Enabled, FileLost, Opened, RewriteCancelled, RewriteFailed};
    use super::*;

    fn after(stage: AofStage, events: &[AofEvent]) -> AofStage {
        events.iter().copied().fold(stage, AofStage::after)
    }

    #[test]
    fn a_rewrite_from_before_a_switch_off_starts_nothing() {
        for stage in [AofStage::Opening, AofStage::Starting, AofStage::On] {
            for end in [BaseInstalled, RewriteCancelled, RewriteFailed] {
                assert_eq!(after(stage, &[Disabled, Enabled, Opened, end]), AofStage::Scheduled);
            }
        }
    }

    #[test]
    fn a_lost_file_is_replaced_only_by_a_rewrite_that_begins_later() {
        assert_eq!(after(AofStage::On, &[Cut, Opened, FileLost, BaseInstalled]), AofStage::Failed);
        assert_eq!(after(AofStage::On, &[FileLost, Cut, Opened, BaseInstalled]), AofStage::On);
    }

    #[test]
    fn a_failed_rewrite_leaves_a_working_file_on() {
        assert_eq!(after(AofStage::On, &[Cut, RewriteFailed]), AofStage::On);
    }
}
