//! The faults of the server that the simulator finds and that are not mended yet. A campaign counts and names them, and fails for
//! every other finding. `regressions` fails once a seed no longer shows its fault: then move the seed to [`MENDED_FAULTS`].

use super::symptoms::Symptom;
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

pub const OPEN_FAULTS: &[OpenFault] = &[];

/// The seeds of groups that have shown a fault, each under the mistake that it guards against.
pub const MENDED_FAULTS: &[(u64, Fault)] = &[
    // A primary that nobody can follow has the longest log, and wins every election.
    (5, Fault::CutLinks),
    // With two copies and a cut link, an election comes before the member is dropped, again and again.
    (307, Fault::CutLinks),
    // A primary whose disk blocks the thread of Raft counts as down, but stays while its links are alive.
    (1, Fault::HangingDisk),
    // A node is silent while it saves `cluster/state`, so nodes with slow syncs elect nobody.
    (5, Fault::SlowSurvivors),
    // A primary that refuses writes after a failed snapshot counts as healthy.
    (5, Fault::NoSnapshotRoom),
    // A new node counts only after a commit, and the commit needs the new node.
    (5, Fault::UnfinishedCopy),
    // An ordered failover waits for the endless script of the primary, which counts as healthy.
    (5, Fault::WritingScript),
    // A member promises nothing while a script has one of its shards.
    (5, Fault::ReadingScript),
    // Members that are busy do not read their links, which counts as silence of the primary.
    (5, Fault::LongCommand),
    // The state is `degraded` although no member can write.
    (5, Fault::FullMajority),
    // With two copies, the handover of a primary with a full disk waits for a commit on that disk.
    (6, Fault::FullDisk),
    // A new primary cannot serve a lagging member from its files.
    (5, Fault::LaggingMember),
    // A restart cannot refill the backlog across the GETACK of the stop, so a lagging member copies all.
    (4, Fault::StopOfAll),
    // A primary that stops holds all writes for its last snapshot, and only then hands over.
    (5, Fault::SlowStop),
    // A restart forgets where earlier epochs have ended.
    (10, Fault::StopOfAll),
    // A member that has just started counts as one that cannot reach the primary.
    (5356, Fault::Restarting),
];
