//! Rules that hold in every topology, judged at the moment at which a node relies on them. A breach then shows without the crash
//! or the failover that would turn it into a loss. `docs/contributors/simulation-reach.md` lists them.

mod elections;
mod files;
mod roles;

use std::any::Any;

use simurgh_kernel::sim_hooks;
use simurgh_system::facts::{Demoted, DiskFact, GroupFact, HistoryOffered, Purged};

use crate::options::Course;
use crate::steering::moments;
use crate::verdict::Verdict;
use crate::world::{Finding, SimNode, SimWorld};
use elections::Elections;

/// Judges what the world's nodes report from now on, unless a mistake is planted: that must show to the clients.
pub fn watch(world: &SimWorld) {
    // The operator also starts servers from other disks on the node's machine.
    if !world.options.scenario.is_sound() || world.options.course == Course::Operator {
        return;
    }
    let world = world.clone();
    // After a mishap the nodes may start from older copies of their folders, and hold an epoch's election again.
    let mut elections = (world.options.course != Course::Mishaps).then(Elections::default);
    sim_hooks::add_judge(move |fact| {
        let Some(node) = world.nodes.iter().find(|node| node.machine.is_current()) else { return };
        moment_of(fact).into_iter().for_each(moments::come);
        if let Err(what) = judge(node, fact, elections.as_mut())
            && world.findings().is_empty()
        {
            world.find(Finding::Broken, format!("node {}: {what}", node.index));
        }
    });
}

/// The name of the moment at which a fact becomes true. Those that come with each write have none.
fn moment_of(fact: &dyn Any) -> Option<&'static str> {
    Some(match (fact.downcast_ref(), fact.downcast_ref()) {
        (Some(DiskFact::Replaced(_)), _) => "replaced file",
        (Some(DiskFact::ManifestInstalled { .. }), _) => "new manifest",
        (_, Some(GroupFact::Promised { .. })) => "promise",
        (_, Some(GroupFact::EpochBegun { .. })) => "new epoch",
        (_, Some(GroupFact::Marked { .. })) => "mark of a migration",
        (_, Some(GroupFact::Serves { .. })) => "change of slots",
        (_, Some(GroupFact::Stepped { view, .. })) => {
            let sets = &view.map.as_ref()?.groups.get(&view.id)?.member_sets;
            matches!(&sets[..], [.., old, new] if old.len() < new.len()).then_some("growing set of members")?
        }
        _ if fact.is::<Demoted>() => "demotion",
        _ if fact.is::<Purged>() => "purge",
        _ => fact.is::<HistoryOffered>().then_some("full sync")?,
    })
}

fn judge(node: &SimNode, fact: &dyn Any, elections: Option<&mut Elections>) -> Verdict {
    if fact.is::<Demoted>() {
        return node.server().map_or(Ok(()), |server| roles::judge_demotion(&server));
    }
    if let Some(fact) = fact.downcast_ref() {
        return files::judge(&node.platter, fact);
    }
    let Some(fact) = fact.downcast_ref() else { return Ok(()) };
    elections.map_or(Ok(()), |elections| elections.judge(node, fact))?;
    roles::judge_group(fact)
}
