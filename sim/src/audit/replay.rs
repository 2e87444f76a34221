//! A2: a node's files load to the data in its memory. A spare server loads a copy of them, where no primary and no client can hide
//! a loss.

use simurgh_log::{CopyState, Promise};
use std::cell::RefCell;
use std::time::Duration;

use simurgh_kernel::time;
use simurgh_protocol::config::{ConfigKey, ConfigValues};
use simurgh_system::Node;

use super::{Contents, Way};
use crate::disk::{DiskFaults, Platter};
use crate::random::SeededRandom;
use crate::settings::{self, PersistenceSettings, persistence_settings};
use crate::swarm::directives;
use crate::world::{Finding, SimNode, SimWorld};

/// The index of the first spare node.
const FIRST_SPARE: usize = 100;
/// How often the audit looks for a moment at which the log is written, a millisecond apart.
const TRIES: usize = 50;

/// Files as paths and bytes.
pub type Files = Vec<(String, Vec<u8>)>;

thread_local! {
    /// Each spare node, and whether it is idle.
    static SPARES: RefCell<Vec<(SimNode, bool)>> = const { RefCell::new(Vec::new()) };
}

/// The files as a restart would read them now.
pub fn files_of(platter: &Platter) -> Files {
    platter.paths().into_iter().filter_map(|path| platter.get(&path).map(|bytes| (path, bytes))).collect()
}

/// Audits one node until the clients stop. A start is dear, so the pauses grow with the timeline and with the number of nodes.
pub async fn watch(world: SimWorld, node: SimNode) {
    let mut random = SeededRandom::of(world.options.seed, &format!("audit of the files of {}", node.index));
    while !world.is_stopping() {
        let ms_max = (2000 + time::monotonic_ns() / 500_000) * world.nodes.len() as u64;
        time::sleep(Duration::from_millis(random.below(ms_max))).await;
        if !world.is_stopping() {
            judge_files(&world, &node).await;
        }
    }
}

/// Compares the node with its files, if its log is written soon. If the log is synced too, the power goes first.
pub async fn judge_files(world: &SimWorld, node: &SimNode) -> Option<()> {
    for _ in 0..TRIES {
        time::sleep(Duration::from_millis(1)).await;
        let server = node.server().filter(|server| server.status().has_aof && !has_passing_index(server))?;
        let log = server.store().log();
        // A member that has given up its copy keeps a part of the failed batch, until it has loaded its files again.
        let has_copy =
            !server.store().log().status().is_in_group || server.store().log().status().copy != CopyState::Unknown;
        let is_written = has_copy
            && log.kept(Promise::InForce) == log.stream().end
            && log.stream().queued_bytes == 0
            && !log.status().refuses;
        let Some((_, contents)) = is_written.then(|| Contents::read(&server)).flatten() else { continue };
        let is_synced = log.kept(Promise::Synced) == log.stream().end && !node.platter.has_lied();
        let disk = if is_synced { node.platter.after_power_loss(time::monotonic_ns()) } else { node.platter.clone() };
        let (files, settings) = (files_of(&disk), server.configuration().current().settings.clone());
        drop(server);
        world.note_event(node, &format!("is compared with its files; after a power loss: {is_synced}"), None);
        let loaded = load(world, &files, &settings, true).await?;
        let now_ms = world.server_clock().latest_ms.max(time::wall_ms()) + 1;
        let difference = contents.difference_from_copy(&loaded, Way::Log, Some(now_ms))?;
        world.find(Finding::Broken, format!("A2: node {} and its files differ: {difference}", node.index));
        break;
    }
    None
}

/// Whether an index is being built, or is about to be dropped with its keys.
pub fn has_passing_index(server: &Node) -> bool {
    let index_set = server.store().indexes().index_set();
    index_set.members.values().any(|it| !it.life.is_walked() || it.definition.temporary_seconds().is_some())
}

/// What a lone server loads from the files of a node with the settings `own`. None, with a finding, if it does not start.
pub async fn load(world: &SimWorld, files: &Files, own: &ConfigValues, append_only: bool) -> Option<Contents> {
    let spare = take_spare();
    spare.platter.wipe();
    // With the state of a group, the spare would look for its peers.
    let data = files.iter().filter(|(path, _)| !path.starts_with("cluster/"));
    data.for_each(|(path, bytes)| spare.platter.put(path, bytes));
    let mut settings = persistence_settings(1, 2, PersistenceSettings { append_only, ..Default::default() });
    // An engine keeps the keys of a cluster by their slots.
    let of_cluster: &[&str] =
        if own.on(ConfigKey::ClusterEnabled) { &["cluster-enabled", "cluster-databases"] } else { &[] };
    for key in directives::COMMON.iter().chain(of_cluster).filter_map(|name| ConfigKey::named(name.as_bytes())) {
        settings::set(&mut settings, key, &String::from_utf8_lossy(&own.text(key)));
    }
    let mut contents = None;
    match spare.serving(&mut world.start(&spare, settings)).await {
        Ok(()) => contents = read_patiently(&spare).await,
        Err(end) => world.find(Finding::Broken, format!("the files of a node do not load: {end:?}")),
    }
    spare.end_process();
    // The tasks of a killed process end a moment later.
    time::sleep(Duration::from_millis(1)).await;
    SPARES.with_borrow_mut(|spares| spares[spare.index - FIRST_SPARE].1 = true);
    contents
}

fn take_spare() -> SimNode {
    SPARES.with_borrow_mut(|spares| {
        let index = spares.iter().position(|(_, is_idle)| *is_idle).unwrap_or(spares.len());
        if index == spares.len() {
            let platter = Platter::new(0, DiskFaults::default());
            platter.set_quick(true);
            spares.push((SimNode::new(FIRST_SPARE + index, platter), true));
        }
        spares[index].1 = false;
        spares[index].0.clone()
    })
}

/// Reads a node's data as soon as no shard is held. None if the node does not serve.
pub async fn read_patiently(node: &SimNode) -> Option<Contents> {
    for _ in 0..10_000 {
        if let Some((_, contents)) = Contents::read(&*node.server()?) {
            return Some(contents);
        }
        time::sleep(Duration::from_millis(1)).await;
    }
    None
}
