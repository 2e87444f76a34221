//! Carries Pub/Sub messages to the other nodes of a cluster. They have connections of their own, so that they delay no election.

use super::bus::{Bus, Dialled, send};
use bytes::Bytes;
use simurgh_cluster::group::relay::{KEEP_ALIVE, RelayedMessage};
use simurgh_cluster::group::{NodeAddress, NodeView};
use simurgh_kernel::interruption::unless;
use simurgh_kernel::lock::Lock;
use simurgh_kernel::net::{Address, ReadExt, split};
use simurgh_kernel::{core, time};
use simurgh_log::{Embargo, Promise};
use simurgh_node::Node;
use simurgh_node::observers::pubsub::Publisher;
use simurgh_protocol::config::ConfigKey;
use simurgh_store::control::relay::{OutgoingMessage, RelayQueue};
use simurgh_store::news::Topic;
use simurgh_store::services;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

/// Small frames are joined into writes of this size.
const WRITE_BYTES: usize = 64 << 10;
/// How long an ended link is remembered. No other link takes that long to connect.
const REMEMBERED_NS: u64 = 600_000_000_000;

/// Gives another node's message to the subscribers here.
pub(super) fn deliver(node: &Node, message: &RelayedMessage) {
    if node.slots().routes().is_none_or(|routes| routes.assignment.map.id != message.cluster) {
        return;
    }
    let (live, sender) = (node.configuration().current(), Publisher::NODE);
    if message.is_sharded {
        node.observers().shard_publish(&live.config, &message.channel, &message.text, &sender);
    } else {
        node.observers().publish(&live.config, &message.channel, &message.text, &sender);
    }
}

/// Deals this node's messages out to a task for each receiver, for as long as the node runs.
pub(super) async fn send_messages(bus: Arc<Bus>) {
    let node = bus.node.clone();
    let mut queues: BTreeMap<NodeAddress, Arc<RelayQueue<Bytes>>> = BTreeMap::new();
    let reached = Arc::new(Reached::default());
    loop {
        let messages = node.group().messages.take().await;
        let Some((view, map)) = node.group().view().and_then(|view| Some((view.clone(), view.map.clone()?))) else {
            continue;
        };
        let bytes_max: usize = node.configuration().current().settings.number(ConfigKey::ClusterLinkSendbufLimit);
        let peers = map.nodes.iter().filter(|(id, entry)| **id != view.own_id && !entry.is_arbiter);
        let mut former = std::mem::take(&mut queues);
        // The task of a link that has failed has dropped its queue.
        former.retain(|_, queue| Arc::strong_count(queue) > 1);
        // While names are stale, two nodes may have one address. It gets a message once, and only if that is for both.
        let mut receivers: BTreeMap<&NodeAddress, Vec<bool>> = BTreeMap::new();
        for (id, entry) in peers {
            queues.entry(entry.address.clone()).or_insert_with_key(|address| {
                former.remove(address).unwrap_or_else(|| start_link(&bus, &reached, address))
            });
            receivers.entry(&entry.address).or_default().push(view.others.contains_key(id));
        }
        for OutgoingMessage { frame, is_for_others, is_for_own, embargo } in messages {
            if let Some((embargo, epoch)) = embargo
                && !is_released(&node, &embargo, epoch).await
            {
                continue;
            }
            let is_meant = |is_other: &bool| if *is_other { is_for_others } else { is_for_own };
            for (address, _) in receivers.iter().filter(|(_, nodes)| nodes.iter().all(is_meant)) {
                if !queues[*address].push(frame.clone(), frame.len(), bytes_max) {
                    bus.complain(format!(
                        "Pub/Sub messages for {address} are dropped, beyond cluster-link-sendbuf-limit"
                    ));
                }
            }
        }
    }
}

/// Waits until the writes before a message are committed. Returns false if the node's role changes first.
async fn is_released(node: &Node, embargo: &Embargo, epoch: u64) -> bool {
    let position = poll_fn(|cx| embargo.position_or_wake(cx.waker()).map_or(Poll::Pending, Poll::Ready)).await;
    let is_same_role = || node.store().replication().epoch() == epoch;
    let promise = embargo.promise_with(None).unwrap_or(Promise::Quorum);
    node.store().news().until(Topic::Log, || node.store().log().kept(promise) >= position || !is_same_role()).await;
    is_same_role()
}

/// The processes that have a link, or have lately had one. A stale name may lead to one of them, whose subscribers would get each
/// message twice.
#[derive(Default)]
struct Reached(Lock<Vec<ReachedProcess>>);

struct ReachedProcess {
    /// The run changes once the process has loaded its data, so the socket's address counts too.
    run: u64,
    socket: Address,
    /// The address of its link.
    dialled: NodeAddress,
    /// When that link has ended.
    ended_ns: Option<u64>,
}

/// The one link to a process.
struct Claim<'a> {
    reached: &'a Reached,
    run: u64,
    /// A link under another name may have sent the process what this link's queue still holds.
    follows_other_link: bool,
}

impl Reached {
    /// Returns `None` if the process that has answered at `address` gets the messages by another link, or by the change stream.
    fn claim(&self, node: &Node, address: &NodeAddress, dialled: &Dialled) -> Option<Claim<'_>> {
        let (run, socket) = (dialled.run, dialled.stream.remote_address().ok()?);
        let is_other = |fellow: &NodeView| fellow.run == Some(run) && fellow.entry.address != *address;
        let is_other_fellow = node.group().view()?.nodes.iter().any(is_other);
        let is_same = |process: &ReachedProcess| process.run == run || process.socket == socket;
        let mut processes = self.0.lock();
        if is_other_fellow || processes.iter().any(|process| is_same(process) && process.ended_ns.is_none()) {
            return None;
        }
        let follows_other_link = processes.iter().any(|process| is_same(process) && process.dialled != *address);
        let is_recent = |ended_ns: u64| time::monotonic_ns() - ended_ns < REMEMBERED_NS;
        processes.retain(|process| !is_same(process) && process.ended_ns.is_none_or(is_recent));
        processes.push(ReachedProcess { run, socket, dialled: address.clone(), ended_ns: None });
        Some(Claim { reached: self, run, follows_other_link })
    }
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        if let Some(process) = self.reached.0.lock().iter_mut().find(|process| process.run == self.run) {
            process.ended_ns = Some(time::monotonic_ns());
        }
    }
}

fn start_link(bus: &Arc<Bus>, reached: &Arc<Reached>, address: &NodeAddress) -> Arc<RelayQueue<Bytes>> {
    let (queue, bus, address) = (Arc::new(RelayQueue::default()), bus.clone(), address.clone());
    let (frames, reached) = (queue.clone(), reached.clone());
    core::spawn(bus.node.store().supervisor().clone().task(services::BUS_LINK, async move {
        // The queue has no other owner once the node has left the map.
        while Arc::strong_count(&frames) > 1 {
            let Ok(mut first) = time::timeout(bus.timeout, frames.take()).await else { continue };
            // As in Redis, messages for a node that cannot be reached are lost.
            if let Ok(dialled) = bus.within(bus.introduce(&address)).await
                && let Some(claim) = reached.claim(&bus.node, &address, &dialled)
            {
                if claim.follows_other_link {
                    first.clear();
                    let _ = time::timeout(Duration::ZERO, frames.take()).await;
                }
                let _ = carry(&bus, &address, dialled, first, &frames).await;
            }
        }
    }));
    queue
}

async fn carry(
    bus: &Bus,
    address: &NodeAddress,
    Dialled { stream, encryption, .. }: Dialled,
    mut next: Vec<Bytes>,
    frames: &Arc<RelayQueue<Bytes>>,
) -> std::io::Result<()> {
    let remote = stream.remote_address()?.host();
    let (mut reader, mut writer) = split(stream);
    // A node that only pauses must find the messages in its socket, so it has as long as before a failover.
    let unanswered =
        async { while matches!(time::timeout(bus.node_timeout(), reader.read(&mut [0; 4096])).await, Ok(Ok(1..))) {} };
    let sending = async {
        while Arc::strong_count(frames) > 1 {
            let mut joined = Vec::new();
            for frame in next {
                if joined.len() + frame.len() > WRITE_BYTES {
                    send(&mut writer, &std::mem::take(&mut joined)).await?;
                }
                if frame.len() > WRITE_BYTES {
                    send(&mut writer, &frame).await?
                } else {
                    joined.extend_from_slice(&frame)
                }
            }
            send(&mut writer, &joined).await?;
            if bus.is_outdated(encryption) || bus.node.addresses().has_left(&address.host, &remote) {
                break;
            }
            let waited = time::timeout(bus.timeout / 4, frames.take()).await;
            next = waited.unwrap_or_else(|_| vec![Bytes::from_static(&KEEP_ALIVE)]);
        }
        Ok(())
    };
    unless(unanswered, sending).await.unwrap_or(Ok(()))
}
