//! After a timeline has been judged, one actor or task of one node panics. Its policy must then hold.

use super::{Finding, SimWorld};
use crate::random::SeededRandom;
use simurgh_kernel::actor::{Policy, ServiceFigures};
use simurgh_kernel::time;
use std::time::Duration;

const LOOK: Duration = Duration::from_millis(20);
/// An actor first ends the message that it is handling, which may be a snapshot.
const PATIENCE: Duration = Duration::from_secs(60);

/// Strikes in one timeline of three.
pub async fn strike(world: &SimWorld) -> Option<(Finding, String)> {
    let mut random = SeededRandom::of(world.options.seed, "last panic");
    let place = random.pick(&world.nodes);
    let node = place.server().filter(|node| random.chance(3) && !node.store().shutdown().is_asked())?;
    let supervisor = node.store().supervisor().clone();
    drop(node);
    let running: Vec<_> = supervisor.figures().filter(|figures| figures.running > 0).collect();
    let before = *(!running.is_empty()).then(|| random.pick(&running))?;
    let name = before.service.name;
    world.note_event(place, &format!("has a panic in {name}"), None);
    // This task ends only with the process.
    let process = place.machine.spawn(std::future::pending::<()>());
    supervisor.ask_for_panic(before.service);
    let has_recovered = |now: ServiceFigures| match before.service.policy {
        Policy::Restart => now.restarts > before.restarts && now.running > 0,
        Policy::Close => now.restarts > before.restarts,
        Policy::StopNode => false,
    };
    let settled = async {
        while !process.is_finished() && !supervisor.figures().any(|now| now.service.name == name && has_recovered(now))
        {
            time::sleep(LOOK).await;
        }
    };
    let is_settled = time::timeout(PATIENCE, settled).await.is_ok();
    let is_obeyed = is_settled && process.is_finished() == (before.service.policy == Policy::StopNode);
    (!is_obeyed).then(|| (Finding::Broken, format!("a panic in {name} did not end as {:?}", before.service.policy)))
}
