//! Takes copies in the middle of an event and judges them: a disk as a power cut would leave it, a snapshot, and a replica's memory.
//! The node goes on, so one round can look at several steps.

use std::collections::BTreeMap;

use simurgh_kernel::time;

use super::events::Cast;
use super::stage::Stage;
use crate::audit::{self, Contents, Files};
use crate::options::Crash;
use crate::random::SeededRandom;
use crate::reference;
use crate::tally;
use crate::world::SimWorld;

/// A position for some of the accounts.
pub type Positions = BTreeMap<usize, usize>;

/// Each floor is the lowest position that the copy may have.
fn judge(world: &SimWorld, name: &str, copy: &Contents, floors: &Positions) {
    reference::each(world, |number, account| account.locate(name, copy, floors.get(&number).copied()).map(drop));
}

/// Loads the files of a node as a power cut would leave them now.
pub async fn judge_disk(stage: &Stage, cast: &Cast, mut random: SeededRandom) -> Option<()> {
    let (world, node) = (&stage.world, cast.any(&mut random));
    let place = &world.nodes[node];
    let server = place.server().filter(|server| server.status().has_aof)?;
    // The files of a migration's target have parts of values, and only the map says that they do not count.
    (world.options.groups == 1 && place.platter.injected() == 0).then_some(())?;
    let settings = server.configuration().current().settings.clone();
    drop(server);
    let level = stage.kept_by_files(node, Crash::Power).filter(|_| node == cast.primary);
    let mut floors = Positions::new();
    reference::each(world, |number, account| {
        floors.extend(level.filter(|_| account.is_held_by(node)).map(|level| (number, account.promised(level))));
        Ok(())
    });
    let files = audit::files_of(&place.platter.after_power_loss(time::monotonic_ns()));
    world.note_event(place, "has its disk copied as after a power loss", None);
    let loaded = audit::load(world, &files, &settings, true).await?;
    tally::reach("stories were compared with a disk after a power loss");
    judge(world, &format!("the files of node {node} after a power loss"), &loaded, &floors);
    Some(())
}

/// Loads the snapshot that the node has just saved.
pub async fn judge_snapshot(world: &SimWorld, node: usize, floors: &Positions, ceilings: &Positions) -> Option<()> {
    let place = &world.nodes[node];
    (world.options.groups == 1).then_some(())?;
    let settings = place.server()?.configuration().current().settings.clone();
    let name = settings.config().names.db_file_name.clone();
    let files: Files = vec![(name.clone(), place.platter.get(&name)?)];
    let loaded = audit::load(world, &files, &settings, false).await?;
    tally::reach("stories were compared with a snapshot");
    let name = format!("the snapshot of node {node}");
    judge(world, &name, &loaded, floors);
    reference::each(world, |number, account| {
        ceilings.get(&number).map_or(Ok(()), |ceiling| account.judge_cut(&name, &loaded, *ceiling))
    });
    Some(())
}

/// Looks into a replica whose clients could read it now.
pub fn judge_replica(world: &SimWorld, node: usize) -> Option<()> {
    let server = world.nodes[node].server().filter(|server| server.status().is_link_up && world.options.groups == 1)?;
    judge(world, &format!("node {node}"), &Contents::read(&server)?.1, &Positions::new());
    Some(())
}
