//! Does what the group has assigned to this node: lead an epoch, follow one, or stand still for an election.

use super::change::{change_role, redirect_waits};
use super::state::RoleState;
use super::urgent_hold::hold_for_group;
use crate::CORE;
use crate::rewind::load_member;
use simurgh_cluster::group::{Assignment, Duty, GroupEvent, GroupId, Members, NodeId, Quorum};
use simurgh_cluster::replication::MemberClaim;
use simurgh_cluster::role::RoleEvent;
use simurgh_kernel::actor::ChildTask;
use simurgh_kernel::core::abort_on_panic;
use simurgh_kernel::{sim_hooks, time};
use simurgh_log::{AofStage, LogEvent, Promise, StreamEvent, StreamHead, Wish};
use simurgh_node::Node;
use simurgh_protocol::planted;
use simurgh_store::control::pause::WriteFence;
use simurgh_store::facts::GroupFact;
use simurgh_store::news::Topic;
use simurgh_store::persistence::Store;
use simurgh_store::persistence::reload::{Reload, reload};
use simurgh_store::shard::AllShards;
use std::sync::Arc;
use std::time::Duration;

const RELOAD_PAUSE: Duration = Duration::from_secs(1);

/// The tasks that wait on behalf of a duty end with it.
#[derive(Debug, Default)]
pub(super) struct DutyKeeper {
    report: Option<ChildTask>,
}

impl DutyKeeper {
    pub async fn take_on(&mut self, node: &Arc<Node>, Assignment { group, node: id, duty }: Assignment) {
        self.report = None;
        let mut held = loop {
            {
                let held = hold_for_group(node).await;
                // A promise needs whole files, and a file that has failed is rewritten from memory.
                let needs_data =
                    matches!(duty, Duty::Lead { .. } | Duty::Idle) || node.store.log.status().stage != AofStage::On;
                if !(node.store.is_unloaded() && needs_data) {
                    break held;
                }
                stop_writing(node, &held, RoleEvent::GroupWaits, None);
            }
            if let Err(error) = load_member(node, node.store.replication.epoch()).await {
                if node.store.shutdown.is_asked() {
                    return;
                }
                node.store.fail(&format!("This member cannot load its files again: {error}")).await;
            }
        };
        let held = &mut held;
        match (group, duty) {
            (Some(group), Duty::Lead { epoch, members, is_unanimous, successor }) => {
                if !node.store.log.progress().leads(MemberClaim { group, epoch, node: id }) {
                    planted!(PromotionEmpties, {
                        let shards = simurgh_storage::Shard::all(&node.store.layout);
                        held.send(simurgh_store::shard::ShardMessage::Replace(shards));
                    });
                    lead(node, held, group, epoch, id, &members, is_unanimous);
                }
                match successor {
                    Some(successor) => self.hand_over(node, epoch, successor),
                    None => node.store.pause.lift_fence(WriteFence::Switchover),
                }
            }
            (Some(group), Duty::Follow { epoch, primary }) => {
                let claim = MemberClaim { group, epoch, node: id };
                stop_writing(node, held, RoleEvent::GroupFollows(primary), Some(claim));
                redirect_waits(node);
            }
            (_, Duty::Promise { epoch }) => {
                planted!(PromiseKeepsLink if node.store.replication.is_replica(), return self.promise(node, id, epoch));
                stop_writing(node, held, RoleEvent::GroupWaits, None);
                self.promise(node, id, epoch);
            }
            (None, _) | (_, Duty::Idle) => {
                stop_writing(node, held, RoleEvent::GroupWaits, None);
                redirect_waits(node);
                // It may have been removed, and then its copy would grow older for ever.
                node.store.log.tell(LogEvent::CopyDoubted);
            }
        }
    }

    /// Tells the group `event` once `is_reached`, unless another duty comes first.
    fn report_when(
        &mut self,
        node: &Arc<Node>,
        is_reached: impl Fn(&Node) -> bool + Send + Sync + 'static,
        event: GroupEvent,
    ) {
        let node = node.clone();
        self.report = Some(ChildTask::spawn(abort_on_panic(async move {
            node.store.news.until(Topic::Log, || is_reached(&node)).await;
            node.group.tell(event);
        })));
    }

    /// Reports the log's end once a restart would find it. The log stands still, because the node neither leads nor follows.
    fn promise(&mut self, node: &Arc<Node>, id: NodeId, epoch: u64) {
        let head = node.store.log.stream().marked_head;
        let position = head.map_or(0, |head| head.file_position);
        node.store.log.want(CORE, Wish::MarkSynced(position));
        let is_synced = move |node: &Node| {
            let is_synced =
                node.store.log.kept(Promise::Synced) >= position && node.store.log.status().stage.is_as_promised();
            if is_synced {
                sim_hooks::report_fact(|| GroupFact::Promised { node: id, epoch });
            }
            is_synced
        };
        let end = head.as_ref().and_then(StreamHead::place);
        self.report_when(node, is_synced, GroupEvent::LogSettled { epoch, end });
    }

    /// Holds writes back, and reports when the successor and a majority have them all.
    fn hand_over(&mut self, node: &Arc<Node>, epoch: u64, successor: NodeId) {
        node.store.pause.raise_fence(WriteFence::Switchover);
        if let Some(head) = node.store.log.stream().marked_head {
            node.store.log.want(CORE, Wish::SyncedByAll(head.file_position));
        }
        let is_level = move |node: &Node| node.store.log.is_level_with(successor, node.store.log.head().offset);
        self.report_when(node, is_level, GroupEvent::SuccessorCaughtUp { epoch });
    }
}

fn lead(
    node: &Node,
    held: &AllShards<'_>,
    group: GroupId,
    epoch: u64,
    id: NodeId,
    members: &Members,
    is_unanimous: bool,
) {
    let store = &node.store;
    assert!(!store.is_unloaded(), "a primary has its data");
    RoleState::of(node).claim_epoch(None);
    change_role(node, held, RoleEvent::GroupLeads);
    let after = store.log.head().place();
    let (start, first) = store.log.begin_epoch(group, epoch);
    let config = &node.configuration.current().config;
    sim_hooks::report_fact(|| GroupFact::EpochBegun { node: id, members: members.clone(), is_unanimous, start, after });
    let quorum = Quorum::new(id, members, first.offset, first.file_position).unanimous_if(is_unanimous);
    store.log.tell(LogEvent::Led { start, quorum: Box::new(quorum) });
    store.log.tell(LogEvent::durability_of(config));
    store.log.want(CORE, Wish::Committed(first.file_position));
    tracing::info!("This node is the primary of its group in epoch {epoch}. Members: {}", members.len());
}

/// Ends the node's own writes and its link. With a `claim`, a new link follows.
fn stop_writing(node: &Node, held: &AllShards<'_>, event: RoleEvent, claim: Option<MemberClaim>) {
    let store = &node.store;
    if store.log.progress().led.is_some() {
        let closes = if store.layout.hasher.is_for_cluster() { "" } else { ", and closes its clients" };
        tracing::warn!("This node is no longer the primary of its group{closes}");
    }
    store.log.tell(LogEvent::Resigned);
    store.log.tell(LogEvent::EndDoubted { has_log: store.log.has_backlog() });
    RoleState::of(node).claim_epoch(claim);
    change_role(node, held, event);
    store.log.tell_stream(StreamEvent::RelayBegun);
    doubt_open_writes(store);
    store.pause.set_lease(None);
    store.pause.lift_fence(WriteFence::Unconfirmed);
    store.pause.lift_fence(WriteFence::Switchover);
}

/// Refuses reads if the copy has uncommitted writes, because they would wait until there is a primary again.
pub(crate) fn doubt_open_writes(store: &Store) {
    if store.log.head().file_position > store.log.kept(Promise::Quorum) {
        store.log.tell(LogEvent::CopyDoubted);
    }
}

/// Takes back the part of a batch that ran before one of its commands failed. The append-only file has none of it.
pub(super) async fn restore_copy(store: &Arc<Store>) {
    while !store.shutdown.is_asked()
        && !store.is_unloaded()
        && let Err(error) = reload(store, Reload::Log).await
    {
        tracing::warn!("This member cannot load its files again, and takes no part in its group until it can: {error}");
        time::sleep(RELOAD_PAUSE).await;
    }
}
