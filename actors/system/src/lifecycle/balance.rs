//! Balances connections over the cores by load.
//!
//! New connections go to the cores in turn. If one core is then much busier than another, the balancer watches the connections for one
//! more round, and moves some of them. A node whose cores are even, or have time to spare, pays only for comparing their loads.
//! While `gathering.rs` wants fewer cores in use, the active connections leave the others.

use super::gathering::Gathering;
use simurgh_kernel::core::Core;
use simurgh_kernel::{random, sim_hooks, time};
use simurgh_log::LogEvent;
use simurgh_node::Node;
use simurgh_node::registry::inbox::ConnectionMessage;
use simurgh_node::registry::shared::ClientShared;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;

/// The shortest time over which a load is measured.
const ROUND_NS: u64 = 200_000_000;
/// A core that is awake for a smaller share of the time keeps its connections.
const BUSY_LOAD: f64 = 0.6;
/// A smaller difference between two loads may be noise.
const GAP_MIN: f64 = 0.3;
/// A core that is out of use may keep this load, which is not worth a search through all connections.
const STRAY_LOAD: f64 = 0.02;
/// The most connections that leave one core in a round.
const MOVES_MAX: usize = 256;
/// About this many bytes cost as much as a command.
const BYTES_PER_COMMAND: u64 = 512;

/// A busy core, and the idler one that should take some of its load.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct CorePair {
    busy: usize,
    idle: usize,
}

/// Pairs the busiest core with the idlest, the next with the next, and so on while they differ enough.
fn uneven_pairs(loads: &[f64]) -> Vec<CorePair> {
    let mut order: Vec<usize> = (0..loads.len()).collect();
    order.sort_by(|one, other| loads[*one].total_cmp(&loads[*other]));
    let pairs = order.iter().rev().zip(&order).map(|(&busy, &idle)| CorePair { busy, idle });
    pairs.take_while(|pair| loads[pair.busy] >= BUSY_LOAD && loads[pair.busy] - loads[pair.idle] >= GAP_MIN).collect()
}

/// Picks connections that carry about half of the gap between two loads. `work` has what each connection of the busy core has done.
fn choose<T>(busy_load: f64, idle_load: f64, mut work: Vec<(u64, T)>) -> Vec<T> {
    let load_per_work = busy_load / work.iter().map(|(work, _)| *work as f64).sum::<f64>();
    let mut wanted = (busy_load - idle_load) / 2.0;
    work.sort_by_key(|(work, _)| std::cmp::Reverse(*work));
    let fits = |(work, _): &(u64, T)| {
        let load = *work as f64 * load_per_work;
        // A connection with twice the wanted load would only make the other core the busy one.
        let is_better = *work > 0 && load <= wanted * 1.5;
        wanted -= if is_better { load } else { 0.0 };
        is_better
    };
    work.into_iter().filter(fits).take(MOVES_MAX).map(|(_, connection)| connection).collect()
}

fn work_of(client: &ClientShared) -> u64 {
    client.commands.load(Relaxed)
        + (client.net_input.load(Relaxed) + client.net_output.load(Relaxed)) / BYTES_PER_COMMAND
}

/// What the last round has seen.
#[derive(Debug, Default)]
pub(super) struct Balancer {
    at_ns: u64,
    awake_ns: Vec<u64>,
    /// The work of each client by its id, if the last round found the cores uneven.
    watched: Option<BTreeMap<u64, u64>>,
    gathering: Gathering,
}

impl Balancer {
    /// Called at each tick of the timer.
    pub fn tick(&mut self, node: &Node, cores: &[Core]) {
        // A socket's bytes in one ring can only move to another ring. `io-backend auto` uses none unless all cores have one.
        let are_alike = node.cores().are_rings_wanted() || [0, cores.len() as u64].contains(&node.stats().rings.get());
        if cores.len() < 2 || !are_alike || time::monotonic_ns() - self.at_ns < ROUND_NS {
            return;
        }
        let round_ns = time::monotonic_ns() - self.at_ns;
        let mut loads = self.measure(cores);
        if sim_hooks::is_on() {
            let drawn = random::entropy_u64();
            node.store().log().tell(LogEvent::ProcessorsShort(drawn >> 62 == 0));
            return move_any(node, cores.len(), drawn as usize);
        }
        let in_use = self.gathering.cores_in_use(cores, round_ns);
        node.store().log().tell(LogEvent::ProcessorsShort(self.gathering.is_short_of_processors));
        // An operator who has chosen a number of threads gets all of them.
        if node.configuration().current().config.threads == 0 {
            node.cores().use_first(in_use);
            if loads.iter().skip(in_use).any(|load| *load >= STRAY_LOAD) {
                gather(node, in_use, cores.len());
            }
            loads.truncate(in_use);
        }
        let (pairs, watched) = (uneven_pairs(&loads), self.watched.take());
        if pairs.is_empty() {
            return;
        }
        let mut clients = node.clients().all();
        clients.retain(|client| !client.is_link());
        let Some(before) = watched else {
            self.watched = Some(clients.iter().map(|client| (client.id, work_of(client))).collect());
            return;
        };
        for CorePair { busy, idle } in pairs {
            let recent =
                |client: &ClientShared| work_of(client).saturating_sub(before.get(&client.id).copied().unwrap_or(0));
            let work = clients.iter().filter(|client| client.core() == busy).map(|client| (recent(client), client));
            for client in choose(loads[busy], loads[idle], work.collect()) {
                client.inbox.send(ConnectionMessage::Move(idle));
            }
        }
    }

    /// The share of the time since the last round in which each core was awake.
    fn measure(&mut self, cores: &[Core]) -> Vec<f64> {
        let now_ns = time::monotonic_ns();
        let round_ns = now_ns - std::mem::replace(&mut self.at_ns, now_ns);
        let before = std::mem::replace(&mut self.awake_ns, cores.iter().map(|core| core.turns().awake_ns()).collect());
        self.awake_ns.iter().zip(before).map(|(now, before)| (now - before) as f64 / round_ns as f64).collect()
    }
}

/// Moves the connections that were active in the last round to the first `in_use` cores.
fn gather(node: &Node, in_use: usize, cores: usize) {
    let since_ms = time::wall_ms() - (ROUND_NS / 1_000_000) as i64;
    let mut clients = node.clients().all();
    clients.retain(|it| it.core() >= in_use && !it.is_link() && it.last_interaction_ms.load(Relaxed) >= since_ms);
    clients.truncate(MOVES_MAX * (cores - in_use));
    for (client, core) in clients.iter().zip((0..in_use).cycle()) {
        client.inbox.send(ConnectionMessage::Move(core));
    }
}

/// Simulated cores have no load, so there any connection may be asked to move in any state.
fn move_any(node: &Node, cores: usize, drawn: usize) {
    let clients = node.clients().all();
    if let Some(client) = clients.get(drawn % clients.len().max(1)).filter(|client| !client.is_link()) {
        client.inbox.send(ConnectionMessage::Move((client.core() + 1) % cores));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_busy_core_is_paired_with_a_much_idler_one() {
        assert_eq!(uneven_pairs(&[0.5, 0.0]), []);
        assert_eq!(uneven_pairs(&[1.0, 0.8]), []);
        let pairs = [CorePair { busy: 1, idle: 0 }, CorePair { busy: 3, idle: 4 }];
        assert_eq!(uneven_pairs(&[0.0, 1.0, 0.5, 0.9, 0.2]), pairs);
    }

    #[test]
    fn about_half_of_the_gap_moves_and_never_the_only_busy_connection() {
        let moved = |idle_load, work: &[u64]| choose(1.0, idle_load, work.iter().map(|work| (*work, *work)).collect());
        assert_eq!(moved(0.0, &[100, 0, 0]), [0_u64; 0]);
        assert_eq!(moved(0.0, &[0, 0]), [0_u64; 0]);
        assert_eq!(moved(0.0, &[100, 100]), [100]);
        assert_eq!(moved(0.0, &[5, 90, 5]), [5, 5]);
        assert_eq!(moved(0.6, &[10; 10]), [10, 10]);
    }
}
