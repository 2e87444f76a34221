//! The steps of a migration at its source. A *mark* asks the target to answer once its group has committed all before it.
//!
//! ```text
//! Connect ─> Snapshot ─> CatchUp ─> Fence ─> Drain ─> Finish
//!                         ^   │                         ^ │   until the map says how it has ended
//!                         └───┘ while far behind        └─┘
//! ```
//!
//! Any step up to `Drain` may fail, which leads to `Fail`. From `Finish` on only the map decides.
//!
//! A source that stops being the primary, and becomes it again without an election, begins anew with `Abandon`.

use simurgh_protocol::knobs::Knob;
use simurgh_protocol::{planted, sometimes};

/// After so many rounds the fence is raised although the target is far behind. Otherwise a busy slot would never move.
const ROUNDS_MAX: u32 = 8;

/// What the source does next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExportStep {
    /// Open a session at the target's primary.
    Connect,
    /// Send the keys as they are now, and collect later changes.
    Snapshot,
    /// Send the collected changes and a mark, and wait for its answer.
    CatchUp,
    /// Stop serving the slots.
    Fence,
    /// As `CatchUp`, behind the fence and within a time limit.
    Drain,
    /// Propose the change of owner. The target's stream has the keys up to `offset`.
    Finish {
        /// From the last mark.
        offset: u64,
    },
    /// Lift the fence, and propose the end of the migration.
    Fail {
        /// A sentence for the operator.
        reason: String,
        /// Nothing was sent, so the target has nothing to delete.
        is_untouched: bool,
    },
    /// Propose the end of an export that was interrupted. The fence stays, because that export may have proposed `Finish`.
    Abandon,
}

/// How a step has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExportEvent {
    /// It is done.
    Done,
    /// The target has answered a mark.
    Marked {
        /// The offset of its stream.
        offset: u64,
        /// The changes that the source has collected meanwhile.
        behind_bytes: u64,
    },
    /// It has failed, for this reason.
    Failed(String),
}

/// The machine.
#[derive(Debug)]
pub struct ExportMachine {
    step: ExportStep,
    rounds: u32,
    marked_offset: u64,
    behind_bytes_max: u64,
}

impl ExportMachine {
    /// The fence is raised once the target lacks no more than `behind_bytes_max`.
    #[must_use]
    pub fn new(behind_bytes_max: u64) -> Self {
        Self { step: ExportStep::Connect, rounds: 0, marked_offset: 0, behind_bytes_max }
    }

    /// The machine that follows one which was stopped at an unknown step.
    #[must_use]
    pub fn after_interruption() -> Self {
        Self { step: ExportStep::Abandon, ..Self::new(0) }
    }

    /// The step to take.
    #[must_use]
    pub fn step(&self) -> &ExportStep {
        &self.step
    }

    /// Notes the end of the step.
    pub fn on(&mut self, event: ExportEvent) {
        self.step = match (&self.step, event) {
            // An entry that was proposed may be committed at any time, so it is never taken back.
            (ExportStep::Finish { .. } | ExportStep::Fail { .. } | ExportStep::Abandon, _) => return,
            (step, ExportEvent::Failed(reason)) => {
                sometimes!(FailedAfterFence if *step == ExportStep::Drain);
                ExportStep::Fail { reason, is_untouched: *step == ExportStep::Connect }
            }
            (ExportStep::Connect, ExportEvent::Done) => ExportStep::Snapshot,
            (ExportStep::Snapshot, ExportEvent::Done) => ExportStep::CatchUp,
            (ExportStep::CatchUp, ExportEvent::Marked { offset, behind_bytes }) => {
                self.rounds += 1;
                self.marked_offset = offset;
                let is_near =
                    behind_bytes <= self.behind_bytes_max || self.rounds >= Knob::CatchUpRounds.or(ROUNDS_MAX);
                sometimes!(FencedFarBehind if is_near && behind_bytes > self.behind_bytes_max);
                if is_near { ExportStep::Fence } else { ExportStep::CatchUp }
            }
            (ExportStep::Fence, ExportEvent::Done) => ExportStep::Drain,
            (ExportStep::Drain, ExportEvent::Marked { offset, .. }) => ExportStep::Finish { offset },
            (step, event) => unreachable!("{event:?} does not end {step:?}"),
        };
        planted!(TailNotSent, {
            if self.step == ExportStep::Drain {
                self.step = ExportStep::Finish { offset: self.marked_offset };
            }
        });
    }
}

impl ExportStep {
    /// Its word in the list of migrations.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Connect => "connecting",
            Self::Snapshot => "snapshotting",
            Self::CatchUp => "replicating",
            Self::Fence | Self::Drain => "paused",
            Self::Finish { .. } => "finishing",
            Self::Fail { .. } | Self::Abandon => "failing",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(events: impl IntoIterator<Item = ExportEvent>) -> ExportStep {
        let mut machine = ExportMachine::new(10);
        events.into_iter().for_each(|event| machine.on(event));
        machine.step
    }

    #[test]
    fn the_owner_changes_only_with_a_mark_from_behind_the_fence() {
        let mark = |offset, behind_bytes| ExportEvent::Marked { offset, behind_bytes };
        let fenced = [ExportEvent::Done, ExportEvent::Done, mark(1, 11), mark(2, 10), ExportEvent::Done];
        assert_eq!(after(fenced.clone()), ExportStep::Drain);
        let failure = ExportEvent::Failed("late".into());
        let failed = after(fenced.iter().cloned().chain([failure.clone()]));
        assert_eq!(failed, ExportStep::Fail { reason: "late".into(), is_untouched: false });
        assert_eq!(after(fenced.into_iter().chain([mark(3, 0), failure])), ExportStep::Finish { offset: 3 });
    }

    #[test]
    fn a_target_that_never_catches_up_still_gets_the_fence() {
        let marks = (0..ROUNDS_MAX).map(|_| ExportEvent::Marked { offset: 0, behind_bytes: 99 });
        assert_eq!(after([ExportEvent::Done, ExportEvent::Done].into_iter().chain(marks)), ExportStep::Fence);
    }
}
