//! What a node tells its peers about itself, and to which addresses.

use super::GroupController;
use super::admission::applicant;
use super::hearsay::unheard;
use super::local::LocalNode;
use super::merging::weight;
use super::outbox::Outbox;
use super::saving::has_slow_saves;
use crate::group::condition::{Condition, Hindrance};
use crate::group::message::{Beacon, INTRODUCED_MAX, Message, TRUSTED_RUNS_MAX};
use crate::group::names::{NodeAddress, NodeId, is_valid_name};
use crate::group::peers::Peer;
use std::collections::BTreeSet;

/// Contacts that are not near get a beacon once in so many ticks. So do all contacts of a node at rest.
const FAR_TICKS: u64 = 2;

impl GroupController {
    /// This node as the others would see it now.
    pub(super) fn as_peer(&self) -> Option<Peer> {
        Some(Peer {
            run: self.local.run.id(),
            cluster: self.local.membership.cluster(),
            beacon: self.beacon()?,
            heard_ms: self.local.now_ms,
            newest_version: self.local.settings.versions.newest,
        })
    }

    fn beacon(&self) -> Option<Beacon> {
        let data = &self.local.data;
        let duty = self.duties.duty(&self.local);
        let unvetted = self.local.peers.heard.values().filter(|peer| !peer.beacon.is_vetted && peer.cluster.is_some());
        let promise = self.duties.promise(&self.local, &duty);
        Some(Beacon {
            node: self.local.own_entry()?,
            service: self.local.settings.service.clone(),
            group: self.local.membership.group(),
            cluster_nodes: self.local.map().map_or(0, |map| map.nodes.len()),
            priority: data.priority,
            life: self.local.run.life(),
            end_at_start: self.local.run.end_at_start(),
            version: self.local.membership.identity().version,
            synced: self.local.synced_end(),
            is_vetted: self.local.run.is_vetted(),
            trusted_runs: unvetted.take(TRUSTED_RUNS_MAX).map(|peer| peer.run).collect(),
            map_index: self.local.membership.map_rank(),
            leader: self.local.membership.raft().and_then(|raft| self.local.address_of(raft.leader()?)),
            applicant: applicant(&self.local, &self.meetings),
            promise,
            link: data.link,
            committed: data.committed,
            resignation: self.duties.resignation(&self.local, &duty),
            needs_replica: data.safety.replicas_min > 0,
            may_lead_alone: self.local.settings.rules.is_asynchronous,
            refuses_failover: self.local.refuses_failover(),
            is_disk_failing: data.hindrance == Some(Hindrance::LogFails),
            is_stopping: self.local.run.is_stopping(),
            load: data.load,
            condition: Condition {
                hindrance: self.fitness.hindrance(),
                is_applying: data.is_applying,
                is_saving: data.is_saving,
                has_slow_saves: has_slow_saves(&self.local),
                safety: Some(data.safety),
                has_lost_writes: self.local.run.has_lost_writes(),
                unsure_epoch: self.local.run.unsure_epoch(),
                // Only an election asks, and each change of a beacon is sent at once.
                has_open_grant: data.has_open_grant && promise.is_some(),
                is_cache: data.is_cache,
                is_idle: self.local.is_idle(),
                former_id: self.local.membership.former_id(),
                weight: weight(&self.local, &self.routes),
            },
            unheard: unheard(&self.local),
        })
    }

    pub(super) fn greet(&mut self, addresses: Vec<NodeAddress>) {
        if let Some(beacon) = self.beacon().filter(|_| !self.local.membership.is_removed()) {
            self.outbox.send_beacon(&self.local, &self.state_file, beacon, addresses.into_iter().collect());
        }
    }

    /// Sends the beacon at each tick, and at once if it has news.
    pub(super) fn send_beacons(&mut self, is_tick: bool) {
        if self.local.membership.is_removed() {
            return;
        }
        if is_tick {
            let dialled = self.local.addresses.in_doubt(&self.local.settings.peers);
            let probed = self.local.relocation.address_to_probe().filter(|_| !self.local.has_majority());
            self.outbox.connect(dialled.chain(probed).cloned());
            introduce_moved_nodes(&self.local, &mut self.outbox);
        }
        let Some(beacon) = self.beacon() else {
            // The first connection tells the node its own address.
            return self.outbox.connect(leads(&self.local));
        };
        let has_news = self.outbox.note_beacon(&beacon);
        let has_leader = self.local.membership.raft().is_some_and(|raft| raft.leader().is_some());
        let is_busy_tick = is_tick && !(self.outbox.note_tick(&beacon) && has_leader);
        let includes_far = has_news || (is_tick && self.local.ticks.is_multiple_of(FAR_TICKS));
        if is_busy_tick || includes_far {
            let audience = audience(&self.local, includes_far);
            self.outbox.send_beacon(&self.local, &self.state_file, beacon, audience);
        }
    }
}

/// The contacts, the nodes that talk to this one and have another map, and the listed addresses that may be none of these.
fn audience(local: &LocalNode, includes_far: bool) -> BTreeSet<NodeAddress> {
    let alive = || local.alive().map(|(_, peer)| peer);
    let is_reached = |run: u64| run == local.run.id() || alive().any(|peer| peer.run == run);
    let needs_list = local.membership.is_small() || (local.relocation.count() > 0 && !local.has_majority());
    let listed = local.settings.peers.iter().filter(|_| needs_list);
    let listed = listed.filter(|address| !local.addresses.run_at(address).is_some_and(is_reached));
    let is_due = |node: &&NodeId| {
        if includes_far { local.membership.is_contact(**node) } else { local.membership.is_near(**node) }
    };
    let others = local.map().into_iter().flat_map(|map| map.nodes.keys()).filter(|node| **node != local.id());
    let own_map = local.membership.raft().map(|raft| (Some(raft.log().applied.map.id), raft.log().applied.index));
    let strangers = || {
        alive().filter(|peer| {
            (includes_far && local.membership.is_small()) || own_map != Some((peer.cluster, peer.beacon.map_index))
        })
    };
    let leaders = strangers().filter_map(|peer| peer.beacon.leader.clone());
    let mut audience: BTreeSet<_> = others.filter(is_due).filter_map(|node| local.address_of(*node)).collect();
    audience.extend(strangers().map(|peer| peer.beacon.node.address.clone()).chain(listed.cloned()).chain(leaders));
    if includes_far {
        audience.extend(leads(local));
    }
    if let Some(own) = local.own_address() {
        audience.remove(&own);
    }
    audience
}

/// Further addresses at which nodes of the cluster may be: those of a map that this node is not part of, and the announced names
/// of silent nodes.
fn leads(local: &LocalNode) -> Vec<NodeAddress> {
    let of_file =
        local.membership.nodes_file().into_iter().flat_map(|file| &file.nodes).map(|(id, node)| (id, &node.entry));
    let own = local.membership.former_id().unwrap_or(local.id());
    let known = local.membership.last_state().into_iter().flat_map(|applied| &applied.map.nodes).chain(of_file);
    let is_silent = |node: NodeId| local.peers.silent_ms(node, local.now_ms) > local.settings.rules.timeout_ms;
    let mut leads = Vec::new();
    for (node, entry) in known.filter(|(node, entry)| **node != own && !local.relocation.shuns(&entry.address)) {
        if local.membership.raft().is_none() {
            leads.push(entry.address.clone());
        }
        let hostname = &entry.announced.hostname;
        if is_valid_name(hostname) && is_silent(*node) && local.membership.is_contact(*node) {
            leads.push(NodeAddress { host: hostname.clone(), ..entry.address.clone() });
        }
    }
    leads
}

/// Voters that have all moved cannot elect a leader until they find each other, and neither can the nodes of `nodes.conf` choose
/// a founder. One node that has met them suffices.
fn introduce_moved_nodes(local: &LocalNode, outbox: &mut Outbox) {
    let raft = local.membership.raft().filter(|raft| raft.leader().is_none() && local.keeps_ids());
    let listed_at = |node: NodeId| match (raft, local.membership.nodes_file()) {
        (Some(raft), _) => {
            Some(&raft.log().applied.map.nodes.get(&node).filter(|_| local.membership.is_voter(node))?.address)
        }
        (None, file) => Some(&file?.nodes.get(&node)?.entry.address),
    };
    let found = local.alive().filter_map(|(node, peer)| Some((listed_at(node)?, &peer.beacon.node.address)));
    let found: Vec<_> = found.map(|(listed, address)| (address.clone(), listed != address)).collect();
    let moved: Vec<_> = found.iter().filter(|(_, has_moved)| *has_moved).map(|(address, _)| address).collect();
    // A long list is sent piece by piece.
    let Some(piece) = moved.chunks(INTRODUCED_MAX).cycle().nth(local.ticks as usize % moved.len().max(1)) else {
        return;
    };
    for (address, _) in &found {
        let others = piece.iter().filter(|other| **other != address).map(|other| (*other).clone());
        outbox.send_to(local, address.clone(), Message::Introduction(others.collect()));
    }
}
