//! A fault stays while clients work, and the rest of the group must serve. It is healed only after the verdict, so that the judges
//! of safety get their turn too.
//!
//! | file | subject |
//! | --- | --- |
//! | `strikes` | how each fault is made, and what it may cost |
//! | `watch` | the probes, and what they have seen |
//! | `symptoms` | the judges |

mod strikes;
mod symptoms;
mod watch;

use std::sync::Arc;

use super::nodes::SimGroup;
use crate::features::Feature;
use crate::options::LastingFault;
use crate::tally;
use strikes::Striker;
use symptoms::{SLOW_DISKS_MS_MAX, SLOW_FAILOVER_MS_MAX};
use watch::Watch;

/// How long a fault stays. It exceeds each bound of the judges.
fn lasts_ms(fault: LastingFault) -> u64 {
    2000 + if fault == LastingFault::SlowSurvivors { SLOW_DISKS_MS_MAX } else { SLOW_FAILOVER_MS_MAX }
}

/// In a cluster, the fault strikes the group that has this key.
pub(super) const PROBE: &str = "probe";

/// The name of another key of that group.
pub(super) fn key_beside_probe(group: &SimGroup, name: &str) -> String {
    if group.world.options.groups > 1 { format!("{{{PROBE}}}{name}") } else { name.to_owned() }
}

pub async fn run(group: &Arc<SimGroup>, fault: LastingFault) {
    let world = &group.world;
    let Some(mut striker) = Striker::prepare(group, fault).await else { return };
    let watch = Watch::begin(group, striker.primary, &striker.members).await;
    super::resolver::fail_during(world, fault, lasts_ms(fault));
    let mut allowance = striker.strike().await;
    // Checkpoints come at random here. A former primary cannot cut the writes that one of them has stored.
    if allowance.may_lose && world.options.adds(Feature::Engine) {
        allowance.full_syncs = allowance.full_syncs.map(|count| count + 1);
    }
    let seen = watch.finish(fault, striker.victims()).await;
    world.trace.note("lasting", format_args!("{seen:?}"));
    tally::reach("a group was judged under a lasting fault");
    for symptom in symptoms::judge(&seen, allowance) {
        let what = format!("{} under the lasting fault {fault}: {seen:?}", symptom.describe(&seen));
        world.find(symptom.finding(), what);
    }
    striker.mend();
}
