//! The faults of the server that the simulator finds and that are not mended yet. A campaign counts and names them, and fails for
//! every other finding. `regressions` fails once a seed no longer shows its fault: then move the seed to `sim/seeds.txt`, as in
//! `307 [lasting=cut-links]`, and remove the entry.

use super::symptoms::Symptom::{self, Elections, FalseAlarm, FalseHealth, FullSyncs, Outage};
use super::watch::Observation;
use crate::options::LastingFault as Fault;

/// A fault of the server that is known.
pub struct OpenFault {
    pub name: &'static str,
    pub story: &'static str,
    /// A seed, and the lasting fault under which it shows this.
    pub shown_by: (u64, Fault),
    /// The other lasting faults that can show it.
    also_under: &'static [Fault],
    symptoms: &'static [Symptom],
    /// What tells it from another cause of these symptoms.
    evidence: fn(&Observation) -> bool,
}

impl OpenFault {
    pub(super) fn explains(&self, symptom: Symptom, seen: &Observation) -> bool {
        let is_under = seen.fault == self.shown_by.1 || self.also_under.contains(&seen.fault);
        is_under && self.symptoms.contains(&symptom) && (self.evidence)(seen)
    }
}

fn keeps_struck_primary(seen: &Observation) -> bool {
    seen.victims.contains(&seen.primary) && seen.elections == 0 && !seen.is_electing
}

fn elects_same_primary(seen: &Observation) -> bool {
    seen.winners.iter().eq([&seen.primary])
}

pub const OPEN_FAULTS: &[OpenFault] = &[
    OpenFault {
        name: "unfollowed-primary",
        story: "a primary that nobody can follow has the longest log, and wins every election",
        shown_by: (5, Fault::CutLinks),
        also_under: &[],
        symptoms: &[Outage, Elections],
        evidence: |seen| seen.data_nodes > 2 && seen.victims.contains(&seen.primary) && elects_same_primary(seen),
    },
    OpenFault {
        name: "election-before-one-copy",
        story: "with two copies and a cut link, an election comes before the member is dropped, again and again",
        shown_by: (307, Fault::CutLinks),
        also_under: &[],
        symptoms: &[Outage, Elections],
        evidence: |seen| seen.data_nodes == 2 && elects_same_primary(seen),
    },
    OpenFault {
        name: "hanging-primary",
        story: "a primary whose disk blocks the thread of Raft counts as down, but stays while its links are alive",
        shown_by: (1, Fault::HangingDisk),
        also_under: &[Fault::SlowDisk],
        symptoms: &[Outage, FalseAlarm],
        evidence: keeps_struck_primary,
    },
    OpenFault {
        name: "slow-syncs",
        story: "a node is silent while it saves `cluster/state`, so nodes with slow syncs elect nobody",
        shown_by: (5, Fault::SlowSurvivors),
        also_under: &[],
        symptoms: &[Outage],
        evidence: |seen| seen.elections == 0,
    },
    OpenFault {
        name: "failed-snapshot",
        story: "a primary that refuses writes after a failed snapshot counts as healthy",
        shown_by: (5, Fault::NoSnapshotRoom),
        also_under: &[],
        symptoms: &[Outage, FalseHealth],
        evidence: |seen| keeps_struck_primary(seen) && seen.refusal == "MISCONF",
    },
    OpenFault {
        name: "uncounted-copy",
        story: "a new node counts only after a commit, and the commit needs the new node",
        shown_by: (5, Fault::UnfinishedCopy),
        also_under: &[],
        symptoms: &[Outage, Elections, FullSyncs],
        evidence: |seen| seen.has_joining && seen.winners.len() == 1,
    },
    OpenFault {
        name: "script-keeps-primary",
        story: "an ordered failover waits for the endless script of the primary, which counts as healthy",
        shown_by: (5, Fault::WritingScript),
        also_under: &[],
        symptoms: &[Outage, FalseHealth],
        evidence: |seen| keeps_struck_primary(seen) && seen.refusal == "BUSY",
    },
    OpenFault {
        name: "script-blocks-promise",
        story: "a member promises nothing while a script has one of its shards",
        shown_by: (5, Fault::ReadingScript),
        also_under: &[],
        symptoms: &[Outage],
        evidence: |seen| seen.elections == 0 && seen.is_electing,
    },
    OpenFault {
        name: "busy-members",
        story: "members that are busy do not read their links, which counts as silence of the primary",
        shown_by: (5, Fault::LongCommand),
        also_under: &[],
        symptoms: &[Elections],
        evidence: |seen| seen.elections == 1,
    },
    OpenFault {
        name: "degraded-without-commits",
        story: "the state is `degraded` although no member can write",
        shown_by: (5, Fault::FullMajority),
        also_under: &[],
        symptoms: &[FalseHealth],
        evidence: |seen| seen.elections == 0,
    },
    OpenFault {
        name: "handover-needs-full-disk",
        story: "with two copies, the handover of a primary with a full disk waits for a commit on that disk",
        shown_by: (6, Fault::FullDisk),
        also_under: &[],
        symptoms: &[Outage, FalseHealth],
        evidence: |seen| keeps_struck_primary(seen) && seen.data_nodes == 2,
    },
    OpenFault {
        name: "short-backlog",
        story: "a new primary cannot serve a lagging member from its files",
        shown_by: (5, Fault::LaggingMember),
        also_under: &[],
        symptoms: &[FullSyncs],
        evidence: |seen| seen.elections == 1 && seen.full_syncs == 1,
    },
    OpenFault {
        name: "backlog-lost-at-stop",
        story: "a restart cannot refill the backlog across the GETACK of the stop, so a lagging member copies all",
        shown_by: (4, Fault::StopOfAll),
        also_under: &[],
        symptoms: &[FullSyncs],
        evidence: |seen| seen.full_syncs < seen.data_nodes,
    },
    OpenFault {
        name: "save-before-handover",
        story: "a primary that stops holds all writes for its last snapshot, and only then hands over",
        shown_by: (5, Fault::SlowStop),
        also_under: &[],
        symptoms: &[Outage, FalseHealth],
        evidence: keeps_struck_primary,
    },
];
