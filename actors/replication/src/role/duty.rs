//! Does what the group has assigned to this node: lead an epoch, follow one, or stand still for an election.

use super::change::{change_role, redirect_waits};
use super::handles::RoleHandles;
use super::tasks::NodeTasks;
use super::urgent_hold::hold_for_group;
use crate::CORE;
use simurgh_cluster::group::{Assignment, Duty, GroupEvent, GroupId, Members, NodeId, Quorum};
use simurgh_cluster::replication::MemberClaim;
use simurgh_cluster::role::RoleEvent;
use simurgh_kernel::actor::ChildTask;
use simurgh_kernel::core::abort_on_panic;
use simurgh_kernel::sim_hooks;
use simurgh_log::{AofStage, Log, LogEvent, Promise, StreamEvent, StreamHead, Wish};
use simurgh_store::control::pause::WriteFence;
use simurgh_store::facts::GroupFact;
use simurgh_store::news::Topic;
use simurgh_store::shard::AllShards;
use std::sync::Arc;

/// The tasks that wait on behalf of a duty end with it.
#[derive(Debug, Default)]
pub(super) struct DutyKeeper {
    report: Option<ChildTask>,
}

impl DutyKeeper {
    pub async fn take_on(&mut self, role: &Arc<RoleHandles>, tasks: &dyn NodeTasks, assignment: Assignment) {
        let Assignment { group, node: id, duty } = assignment;
        self.report = None;
        let mut held = loop {
            {
                let held = hold_for_group(role).await;
                // A promise needs whole files, and a file that has failed is rewritten from memory.
                let needs_data =
                    matches!(duty, Duty::Lead { .. } | Duty::Idle) || role.log.status().stage != AofStage::On;
                if !(role.replacement.is_unloaded() && needs_data) {
                    break held;
                }
                stop_writing(role, &held, RoleEvent::GroupWaits, None);
            }
            if tasks.load_member().await.is_err() {
                return;
            }
        };
        let held = &mut held;
        match (group, duty) {
            (Some(group), Duty::Lead { epoch, members, is_unanimous, successor }) => {
                if !role.log.progress().leads(MemberClaim { group, epoch, node: id }) {
                    lead(role, held, group, epoch, id, &members, is_unanimous);
                }
                match successor {
                    Some(successor) => self.hand_over(role, epoch, successor),
                    None => role.pause.lift_fence(WriteFence::Switchover),
                }
            }
            (Some(group), Duty::Follow { epoch, primary }) => {
                let claim = MemberClaim { group, epoch, node: id };
                stop_writing(role, held, RoleEvent::GroupFollows(primary), Some(claim));
                redirect_waits(role);
            }
            (_, Duty::Promise { epoch }) => {
                stop_writing(role, held, RoleEvent::GroupWaits, None);
                self.promise(role, id, epoch);
            }
            (None, _) | (_, Duty::Idle) => {
                stop_writing(role, held, RoleEvent::GroupWaits, None);
                redirect_waits(role);
                // It may have been removed, and then its copy would grow older for ever.
                role.log.tell(LogEvent::CopyDoubted);
            }
        }
    }

    /// Tells the group `event` once `is_reached`, unless another duty comes first.
    fn report_when(
        &mut self,
        role: &Arc<RoleHandles>,
        is_reached: impl Fn(&RoleHandles) -> bool + Send + Sync + 'static,
        event: GroupEvent,
    ) {
        let role = role.clone();
        self.report = Some(ChildTask::spawn(abort_on_panic(async move {
            role.news.until(Topic::Log, || is_reached(&role)).await;
            role.group.tell(event);
        })));
    }

    /// Reports the log's end once a restart would find it. The log stands still, because the node neither leads nor follows.
    ///
    /// A node whose file fails reports the end that it has in memory. It has acknowledged nothing beyond that, which is all that another
    /// winner needs to know. If it wins itself, its epoch commits only through the files of others.
    fn promise(&mut self, role: &Arc<RoleHandles>, id: NodeId, epoch: u64) {
        let head = role.log.stream().marked_head;
        let position = head.map_or(0, |head| head.file_position);
        role.log.want(CORE, Wish::MarkSynced(position));
        let is_settled = move |role: &RoleHandles| {
            let is_synced = role.log.kept(Promise::Synced) >= position && role.log.status().stage.is_as_promised();
            let is_settled = is_synced || role.health.does_log_fail();
            if is_settled {
                sim_hooks::report_fact(|| GroupFact::Promised { node: id, epoch });
            }
            is_settled
        };
        let end = head.as_ref().and_then(StreamHead::place);
        self.report_when(role, is_settled, GroupEvent::LogSettled { epoch, end });
    }

    /// Holds writes back, and reports when the successor and a majority have them all.
    fn hand_over(&mut self, role: &Arc<RoleHandles>, epoch: u64, successor: NodeId) {
        role.pause.raise_fence(WriteFence::Switchover);
        if let Some(head) = role.log.stream().marked_head {
            role.log.want(CORE, Wish::SyncedByAll(head.file_position));
        }
        let is_level = move |role: &RoleHandles| role.log.is_level_with(successor, role.log.head().offset);
        self.report_when(role, is_level, GroupEvent::SuccessorCaughtUp { epoch });
    }
}

fn lead(
    role: &RoleHandles,
    held: &AllShards<'_>,
    group: GroupId,
    epoch: u64,
    id: NodeId,
    members: &Members,
    is_unanimous: bool,
) {
    assert!(!role.replacement.is_unloaded(), "a primary has its data");
    role.state.claim_epoch(None);
    change_role(role, held, RoleEvent::GroupLeads);
    let after = role.log.head().place();
    let (start, first) = role.log.begin_epoch(group, epoch);
    let config = &role.configuration.current().config;
    sim_hooks::report_fact(|| GroupFact::EpochBegun { node: id, members: members.clone(), is_unanimous, start, after });
    let quorum = Quorum::new(id, members, first.offset, first.file_position).unanimous_if(is_unanimous);
    role.log.tell(LogEvent::Led { start, quorum: Box::new(quorum) });
    role.log.tell(LogEvent::durability_of(config));
    role.log.want(CORE, Wish::Committed(first.file_position));
    tracing::info!("This node is the primary of its group in epoch {epoch}. Members: {}", members.len());
}

/// Ends the node's own writes and its link. With a `claim`, a new link follows.
fn stop_writing(role: &RoleHandles, held: &AllShards<'_>, event: RoleEvent, claim: Option<MemberClaim>) {
    if role.log.progress().led.is_some() {
        let closes = if role.is_cluster { "" } else { ", and closes its clients" };
        tracing::warn!("This node is no longer the primary of its group{closes}");
    }
    role.log.tell(LogEvent::Resigned);
    role.log.tell(LogEvent::EndDoubted { has_log: role.log.has_backlog() });
    role.state.claim_epoch(claim);
    change_role(role, held, event);
    role.log.tell_stream(StreamEvent::RelayBegun);
    doubt_open_writes(&role.log);
    role.pause.set_lease(None);
    role.pause.lift_fence(WriteFence::Unconfirmed);
    role.pause.lift_fence(WriteFence::Switchover);
}

/// Refuses reads if the copy has uncommitted writes, because they would wait until there is a primary again.
pub(crate) fn doubt_open_writes(log: &Log) {
    if log.head().file_position > log.kept(Promise::Replicated) {
        log.tell(LogEvent::CopyDoubted);
    }
}
