//! The standing audit. It looks inside the nodes at random moments of every timeline, whatever the clients do.
//!
//! | file | subject |
//! | --- | --- |
//! | `contents`, `reach` | a node's data as the judges compare it, and which kinds of it they have compared |
//! | `replicas` | A1: two nodes at one offset hold the same data |
//! | `replay` | A2: a node's files load to the data in its memory |
//! | `limits` | A3: each directive that is a limit holds |

mod contents;
pub mod limits;
mod reach;
#[cfg(madsim)]
mod replay;
#[cfg(madsim)]
mod replicas;

pub use contents::Contents;
pub use reach::{CopyTable, Way};
#[cfg(madsim)]
pub use replay::{Files, files_of, has_passing_index, judge_files, load, read_patiently};

/// Starts the audits. A planted mistake must show to the judge that it tests, so it gets only those that its course relies on.
#[cfg(madsim)]
pub fn start(world: &crate::world::SimWorld) {
    use simurgh_kernel::core;

    let options = &world.options;
    if options.nodes > 1 && !options.swarm.may_diverge() && (options.scenario.is_sound() || !options.has_groups()) {
        core::spawn(replicas::watch(world.clone()));
    }
    for node in world.nodes.iter() {
        if options.scenario.is_sound() {
            core::spawn(replay::watch(world.clone(), node.clone()));
        }
        core::spawn(watch_limits(world.clone(), node.clone()));
    }
}

#[cfg(madsim)]
async fn watch_limits(world: crate::world::SimWorld, node: crate::world::SimNode) {
    use simurgh_kernel::time;

    let mut random = crate::random::SeededRandom::of(world.options.seed, "audit of limits");
    let (mut audit, mut life) = (limits::LimitAudit::default(), String::new());
    while !world.is_stopping() {
        time::sleep(std::time::Duration::from_millis(random.between(20, 200))).await;
        let Some(server) = node.server() else { continue };
        if life != server.process.run_id {
            (audit, life) = (limits::LimitAudit::default(), server.process.run_id.clone());
        }
        let figures = server.store.memory.figures();
        if figures.evicted_keys > 0 {
            crate::tally::reach("keys were evicted");
        }
        let verdict = match figures.unused_bytes_max {
            0 => audit.judge(&server, time::monotonic_ns()),
            _ => Err(format!("is out of memory with room left: {figures:?}")),
        };
        if let Err(what) = verdict {
            world.find(crate::world::Finding::Broken, format!("A3: node {}: {what}", node.index));
        }
    }
}
