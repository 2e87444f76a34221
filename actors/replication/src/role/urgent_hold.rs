//! Takes all shards for a decision of the group, which must not wait for a script.

use super::change::close_all_clients;
use super::handles::RoleHandles;
use simurgh_cluster::group::FailoverRules;
use simurgh_kernel::time;
use simurgh_script_registry::running::ScriptKind;
use simurgh_store::control::pause::WriteFence;
use simurgh_store::shard::AllShards;
use std::pin::pin;
use std::time::Duration;

/// Once the group has moved to another epoch, scripts get one `group-timeout-ms`. Then those that have only read are ended. One that
/// has written cannot be, so a deposed primary at least stops taking writes and lets its clients go.
pub(crate) async fn hold_for_group(role: &RoleHandles) -> AllShards<'_> {
    let mut hold = pin!(role.shards.suspend());
    let mut has_closed = false;
    let timeout_ms = role.configuration.current().config.group_timeout_ms;
    // The script that has cost this node its role must not be answered if it ends now.
    let is_overdue = role.scripting.running.is_busy() && !role.log.status().durability.waits_for_members();
    let mut patience_ms = if is_overdue { 0 } else { timeout_ms };
    loop {
        let patience = Duration::from_millis(std::mem::replace(&mut patience_ms, timeout_ms));
        if let Ok(held) = time::timeout(patience, &mut hold).await {
            if !role.replication.is_replica() {
                role.state.note_applying(None);
            }
            return held;
        }
        let led = role.log.progress().led.map(|start| start.epoch);
        let own_epoch = led.or(role.replication.peers().member.map(|claim| claim.epoch));
        let Some(view) = role.group.view().filter(|view| Some(view.epoch) != own_epoch) else { continue };
        if led.is_some() {
            role.state.note_applying(Some(role.replication.epoch()));
        }
        // With `replicated`, any slow member causes a new epoch. That ends no script, unless an election waits for this node.
        let keeps_role = view.primary().is_some_and(|primary| (primary.id == view.own_id) == led.is_some());
        let rules = FailoverRules::of(&role.configuration.current().config);
        if keeps_role && rules.is_replicated && role.scripting.running.longest_ms() < rules.script_ms(false) {
            continue;
        }
        for kind in [ScriptKind::Eval, ScriptKind::Function] {
            if role.scripting.running.kill(kind).is_ok() {
                tracing::warn!("A script that has only read is killed, because the group waits for this node");
            }
        }
        let is_deposed = led.is_some() && view.primary().is_none_or(|primary| primary.id != view.own_id);
        if is_deposed && !std::mem::replace(&mut has_closed, true) {
            tracing::warn!("This node is no longer the primary, and takes part again once its script or command ends");
            // The duty that follows the election lifts the fence.
            role.pause.raise_fence(WriteFence::Switchover);
            close_all_clients(role);
        }
    }
}
