//! Watches a group under load: probes write to every node, and each node's status is compared with what they get.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use simurgh_cluster::group::{GroupState, GroupView, NodeRole};
use simurgh_kernel::lock::Lock;
use simurgh_kernel::{core, time};
use simurgh_protocol::marks::Mark;
use simurgh_protocol::resp::decode::Value;

use super::{key_beside_probe, lasts_ms};
use crate::client::{SimClient, text, try_ask};
use crate::group::clients::DATABASE;
use crate::group::nodes::SimGroup;
use crate::options::LastingFault;
use crate::{recording, tally};

const PERIOD_MS: u64 = 100;
/// Longer than a write takes on slow disks.
const PROBE_PATIENCE_MS: u64 = 4000;
/// The other group of a cluster has at least a third of the slots, so one of so many keys is its own.
const OTHER_KEYS_TRIED: usize = 20;
/// All workloads run in one period of so many. The probes and the clients of the journal never rest.
const LOAD_ONE_IN: u64 = 40;

/// What was seen while a fault lasted.
#[derive(Debug)]
#[allow(dead_code, reason = "findings print every field")]
pub struct Observation {
    pub fault: LastingFault,
    pub victims: Vec<usize>,
    /// The primary before the fault.
    pub primary: usize,
    pub data_nodes: usize,
    pub elections: usize,
    pub winners: BTreeSet<usize>,
    /// In the end, a sound node sees an open election.
    pub is_electing: bool,
    /// In the end, a sound node sees a node whose copy does not count.
    pub has_joining: bool,
    pub full_syncs: usize,
    /// The longest time without a committed write.
    pub outage_ms: u64,
    /// That time in the end.
    pub open_outage_ms: u64,
    /// In a cluster, the longest such time in the group that is not struck.
    pub other_outage_ms: u64,
    /// The longest such time in which one sound node said `ok` or `degraded` throughout.
    pub false_health_ms: u64,
    /// The longest time for which a sound node said otherwise while writes committed. Its clients find no primary.
    pub false_alarm_ms: u64,
    /// The code of the last error that the former primary gave to a probe.
    pub refusal: String,
    /// An asynchronous counter has given a number twice.
    pub has_lost_write: bool,
    /// The longest time after another node's election at which a node took an asynchronous write.
    pub deposed_ms: u64,
}

#[derive(Default)]
struct Probes {
    is_over: bool,
    committed_ms: u64,
    /// `None` without another group.
    other_committed_ms: Option<u64>,
    refusal: String,
    counts: BTreeSet<i64>,
    has_lost_write: bool,
    deposed_ms: u64,
}

/// The times of [`Observation`] that come from looking at the nodes in each period.
#[derive(Default)]
struct Gaps {
    outage_ms: u64,
    open_outage_ms: u64,
    other_outage_ms: u64,
    false_health_ms: u64,
    false_alarm_ms: u64,
}

pub struct Watch {
    group: Arc<SimGroup>,
    primary: usize,
    /// The nodes that have the data of the watched group.
    copies: Vec<usize>,
    probes: Lock<Probes>,
    broken_handshakes_before: usize,
}

/// The links that the timeline has broken on purpose, each just after it had asked for a sync.
fn broken_handshakes() -> usize {
    let description = Mark::ALL[Mark::HandshakeBroken as usize];
    Mark::counts().find(|(mark, _)| *mark == description).map_or(0, |(_, count)| count as usize)
}

fn now_ms() -> u64 {
    time::monotonic_ns() / 1_000_000
}

impl Watch {
    /// Returns while all clients work.
    pub async fn begin(group: &Arc<SimGroup>, primary: usize, members: &[usize]) -> Arc<Self> {
        let world = &group.world;
        let copies = (0..group.data_nodes).filter(|node| *node == primary || members.contains(node)).collect();
        let watch = Arc::new(Self {
            group: group.clone(),
            primary,
            copies,
            probes: Lock::default(),
            broken_handshakes_before: broken_handshakes(),
        });
        // The primary may have got its role without an election, so no earlier winner has deposed it.
        group.state().elections.clear();
        for &node in &watch.copies {
            core::spawn(recording::named("probe", node as u64, watch.clone().probe_commits(node)));
            if world.options.has_async_group() {
                core::spawn(recording::named("hasty probe", node as u64, watch.clone().probe_without_quorum(node)));
            }
        }
        watch.probe_other_group();
        world.set_resting(false);
        time::sleep(Duration::from_millis(PERIOD_MS)).await;
        group.state().elections.clear();
        group.state().full_syncs = 0;
        watch
    }

    async fn probe_commits(self: Arc<Self>, node: usize) {
        let mut client = self.group.world.with_quorum(SimClient::of(node).in_database(DATABASE));
        while !self.probes.lock().is_over {
            match try_ask(&mut client, "INCR probe", PROBE_PATIENCE_MS).await {
                Some(Value::Integer(_)) => self.probes.lock().committed_ms = now_ms(),
                Some(error) if node == self.primary => {
                    self.probes.lock().refusal = text(&error).chars().take_while(char::is_ascii_uppercase).collect();
                }
                _ => {}
            }
            time::sleep(Duration::from_millis(2 * PERIOD_MS)).await;
        }
    }

    fn probe_other_group(self: &Arc<Self>) {
        let other_owners = |key: String| {
            let (primary, members) = self.group.owners_of(key.as_bytes())?;
            (primary != self.primary).then_some((key, primary, members))
        };
        let mut keys = (0..OTHER_KEYS_TRIED).map(|number| format!("other-probe-{number}"));
        let Some((key, primary, members)) = keys.find_map(other_owners) else { return };
        self.probes.lock().other_committed_ms = Some(0);
        for node in members.into_iter().chain([primary]) {
            core::spawn(recording::named("probe", node as u64, self.clone().probe_other_node(node, key.clone())));
        }
    }

    async fn probe_other_node(self: Arc<Self>, node: usize, key: String) {
        let mut client = self.group.world.with_quorum(SimClient::of(node).in_database(DATABASE));
        while !self.probes.lock().is_over {
            if let Some(Value::Integer(_)) = try_ask(&mut client, &format!("INCR {key}"), PROBE_PATIENCE_MS).await {
                self.probes.lock().other_committed_ms = Some(now_ms());
            }
            time::sleep(Duration::from_millis(4 * PERIOD_MS)).await;
        }
    }

    async fn probe_without_quorum(self: Arc<Self>, node: usize) {
        tally::reach("the promises of an asynchronous group were judged");
        let request = format!("INCR {}", key_beside_probe(&self.group, "hasty"));
        let mut client = SimClient::of(node).in_database(DATABASE);
        while !self.probes.lock().is_over {
            let sent_ns = time::monotonic_ns();
            let mut pause_ms = 2 * PERIOD_MS;
            if let Some(Value::Integer(count)) = try_ask(&mut client, &request, PROBE_PATIENCE_MS).await {
                let deposed_ms =
                    self.deposed_ns(node).map_or(0, |since_ns| sent_ns.saturating_sub(since_ns) / 1_000_000);
                let probes = &mut *self.probes.lock();
                probes.has_lost_write |= !probes.counts.insert(count);
                probes.deposed_ms = probes.deposed_ms.max(deposed_ms);
                // Only the writes of the last moment before a change of primary are at risk.
                if !self.group.world.is_resting() {
                    pause_ms = 1;
                }
            }
            time::sleep(Duration::from_millis(pause_ms)).await;
        }
    }

    /// Since when only other nodes have been elected.
    fn deposed_ns(&self, node: usize) -> Option<u64> {
        let state = self.group.state();
        let own = state.elections.iter().filter(|(_, winner)| self.copies.contains(winner));
        own.rev().take_while(|(_, winner)| *winner != node).map(|(ns, _)| *ns).min()
    }

    /// What `INFO group` would show.
    fn view_of(&self, node: usize) -> Option<Arc<GroupView>> {
        self.group.world.nodes[node].server()?.group().view()
    }

    async fn measure_gaps(&self, sound: &[usize], lasts_ms: u64) -> Gaps {
        let began_ms = now_ms();
        // Whether each node says that writes work, and since when.
        let mut claims = vec![(true, began_ms); sound.len()];
        let mut gaps = Gaps::default();
        for period in 0..lasts_ms / PERIOD_MS {
            self.group.world.set_resting(!period.is_multiple_of(LOAD_ONE_IN));
            time::sleep(Duration::from_millis(PERIOD_MS)).await;
            let committed_ms = self.probes.lock().committed_ms.max(began_ms);
            gaps.open_outage_ms = now_ms() - committed_ms;
            gaps.outage_ms = gaps.outage_ms.max(gaps.open_outage_ms);
            if let Some(other_ms) = self.probes.lock().other_committed_ms {
                gaps.other_outage_ms = gaps.other_outage_ms.max(now_ms() - other_ms.max(began_ms));
            }
            for (node, (claim, since_ms)) in sound.iter().zip(&mut claims) {
                let state = self.view_of(*node).map(|view| view.state);
                let works = matches!(state, Some(GroupState::Ok | GroupState::Degraded));
                let is_outage = now_ms() - committed_ms > 10 * PERIOD_MS;
                if std::mem::replace(claim, works) != works || (!works && is_outage) {
                    *since_ms = now_ms();
                }
                if works {
                    gaps.false_health_ms = gaps.false_health_ms.max(now_ms() - committed_ms.max(*since_ms));
                } else {
                    gaps.false_alarm_ms = gaps.false_alarm_ms.max(committed_ms.saturating_sub(*since_ms));
                }
            }
        }
        gaps
    }

    /// Watches for as long as the fault lasts.
    pub async fn finish(&self, fault: LastingFault, victims: Vec<usize>) -> Observation {
        let arbiters = self.group.data_nodes..self.group.world.nodes.len();
        let sound: Vec<usize> =
            self.copies.iter().copied().chain(arbiters).filter(|node| !victims.contains(node)).collect();
        let Gaps { outage_ms, open_outage_ms, other_outage_ms, false_health_ms, false_alarm_ms } =
            self.measure_gaps(&sound, lasts_ms(fault)).await;
        let views: Vec<_> = sound.iter().filter_map(|node| self.view_of(*node)).collect();
        let state = self.group.state();
        let mut probes = self.probes.lock();
        probes.is_over = true;
        // A node that needs a full sync asks again after a broken link.
        let repeated = (broken_handshakes() - self.broken_handshakes_before).min(state.full_syncs.saturating_sub(1));
        Observation {
            fault,
            victims,
            primary: self.primary,
            data_nodes: self.copies.len(),
            elections: state.elections.len(),
            winners: state.elections.iter().map(|(_, winner)| *winner).collect(),
            is_electing: views.iter().any(|view| view.is_electing),
            has_joining: views.iter().flat_map(|view| &view.nodes).any(|node| node.role == NodeRole::Joining),
            full_syncs: state.full_syncs - repeated,
            outage_ms,
            open_outage_ms,
            other_outage_ms,
            false_health_ms,
            false_alarm_ms,
            refusal: probes.refusal.clone(),
            has_lost_write: probes.has_lost_write,
            deposed_ms: probes.deposed_ms,
        }
    }
}
