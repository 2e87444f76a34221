//! The judges of what a lasting fault has cost. All times are for `group-timeout-ms 1000`.

use super::watch::Observation;
use crate::world::Finding;

/// A time-out, an election of Raft's leader that may need several rounds, and the election of the primary.
pub const FAILOVER_MS_MAX: u64 = 5000;
/// A primary that is half alive is given three time-outs first.
pub const SLOW_FAILOVER_MS_MAX: u64 = FAILOVER_MS_MAX + 3000;
/// An election is about ten saves of `cluster/state` in a row, with two slow syncs each. This allows twice that.
pub const SLOW_DISKS_MS_MAX: u64 = 24_000;
/// A shorter time without a write is no outage.
const OPEN_OUTAGE_MS_MIN: u64 = 1000;
/// A deposed primary of an asynchronous group answers for up to three time-outs.
const DEPOSED_MS_MAX: u64 = 3000;

/// What a fault may cost. `None` is no limit.
#[derive(Debug, Clone, Copy)]
pub struct Allowance {
    /// The longest time without a committed write.
    pub outage_ms: Option<u64>,
    pub elections: Option<usize>,
    pub full_syncs: Option<usize>,
    /// Whether an asynchronous group may lose acknowledged writes.
    pub may_lose: bool,
}

/// A cost beyond the allowance, or a broken promise.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Symptom {
    Outage,
    OpenOutage,
    OtherGroupOutage,
    FalseHealth,
    FalseAlarm,
    Elections,
    FullSyncs,
    LostWrite,
    DeposedAnswers,
}

impl Symptom {
    pub fn describe(self, seen: &Observation) -> String {
        match self {
            Self::Outage => format!("no write commits for {} ms", seen.outage_ms),
            Self::OpenOutage => format!("no write has committed in the last {} ms", seen.open_outage_ms),
            Self::OtherGroupOutage => format!("no write commits in the other group for {} ms", seen.other_outage_ms),
            Self::FalseHealth => {
                format!("a node says for {} ms that writes work, and none commits", seen.false_health_ms)
            }
            Self::FalseAlarm => format!("a node names no primary for {} ms, while writes commit", seen.false_alarm_ms),
            Self::Elections => format!("there are too many elections ({})", seen.elections),
            Self::FullSyncs => format!("there are too many full syncs ({})", seen.full_syncs),
            Self::LostWrite => "an asynchronous write is lost without a failover".to_owned(),
            Self::DeposedAnswers => format!("a primary takes a write {} ms after it was deposed", seen.deposed_ms),
        }
    }

    pub fn finding(self) -> Finding {
        match self {
            Self::Outage | Self::OpenOutage | Self::OtherGroupOutage => Finding::Stuck,
            Self::FalseAlarm | Self::Elections | Self::FullSyncs => Finding::Stuck,
            Self::FalseHealth | Self::LostWrite | Self::DeposedAnswers => Finding::Broken,
        }
    }
}

pub fn judge(seen: &Observation, allowed: Allowance) -> impl Iterator<Item = Symptom> {
    // An outage that begins late cannot exceed its bound before the watch ends.
    let open_ms_max = allowed.outage_ms.map(|most| (most / 2).max(OPEN_OUTAGE_MS_MIN));
    let verdicts = [
        (Symptom::OpenOutage, open_ms_max.is_some_and(|most| seen.open_outage_ms > most)),
        // With `cluster-require-full-coverage`, the other group stops while the struck one has no primary.
        (Symptom::OtherGroupOutage, allowed.outage_ms.is_some_and(|most| seen.other_outage_ms > most)),
        (Symptom::Outage, allowed.outage_ms.is_some_and(|most| seen.outage_ms > most)),
        (Symptom::FalseHealth, seen.false_health_ms > SLOW_FAILOVER_MS_MAX),
        (Symptom::FalseAlarm, seen.false_alarm_ms > FAILOVER_MS_MAX),
        (Symptom::Elections, allowed.elections.is_some_and(|most| seen.elections > most)),
        (Symptom::FullSyncs, allowed.full_syncs.is_some_and(|most| seen.full_syncs > most)),
        (Symptom::LostWrite, seen.has_lost_write && !allowed.may_lose),
        (Symptom::DeposedAnswers, seen.deposed_ms > DEPOSED_MS_MAX),
    ];
    verdicts.into_iter().filter_map(|(symptom, is_shown)| is_shown.then_some(symptom))
}
