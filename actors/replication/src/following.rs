//! Keeps a replica connected to its primary: starts a new link whenever one has ended.

use super::LinkError;
use super::foreign_primary::ForeignPrimary;
use super::lag_probe::measure_lag;
use super::primary_link::{Detour, LinkOrder, PrimaryLink, patience_of};
use super::rewind::load_member;
use super::undo::UndoAttempts;
use crate::role::duty::doubt_open_writes;
use crate::role::news::PrimaryNews;
use crate::role::state::RoleState;
use simurgh_cluster::replication::PeerError;
use simurgh_kernel::interruption::unless;
use simurgh_kernel::time;
use simurgh_kernel::time::seconds_since;
use simurgh_log::LogEvent;
use simurgh_store::persistence::loading::RecoveryError;
use simurgh_store::verdict::Verdict;
use std::time::Duration;

/// The pause before a new attempt doubles from the first to the second, and starts over after progress.
const RETRY: (Duration, Duration) = (Duration::from_millis(1), Duration::from_secs(1));
/// The longest pause of a member, whose primary may merely not have heard of its election yet.
const MEMBER_RETRY_MAX: Duration = Duration::from_millis(50);
/// The longest pause after this replica has refused a full sync, which has cost the primary a snapshot.
const REFUSED_SYNC_RETRY_MAX: Duration = Duration::from_secs(16);

/// Runs until the role's actor drops it.
pub(super) async fn keep_following(order: LinkOrder) {
    Box::pin(unless(measure_lag(&order.node, order.epoch, &order.primary), follow(&order))).await;
}

async fn follow(order: &LinkOrder) {
    let LinkOrder { node, epoch, primary, .. } = order;
    let (epoch, pause_max) = (*epoch, if order.member.is_some() { MEMBER_RETRY_MAX } else { RETRY.1 });
    let (mut pause, mut logged) = (RETRY.0, String::new());
    let mut may_reload = true;
    let mut undo_attempts = UndoAttempts::default();
    ForeignPrimary { node, epoch }.inherit_repair();
    while !node.store().shutdown().is_asked() {
        let offset = node.store().log().head().offset;
        let Err(error) = attempt(order, &mut may_reload, &mut undo_attempts).await else { continue };
        // Each new attempt would cost the primary another snapshot.
        let was_in_full_sync = node.store().replication().peers().is_receiving_snapshot();
        let is_loss = matches!(error, LinkError::Loss(_) | LinkError::Load(RecoveryError::Loss { .. }));
        let refusal = if is_loss { error.to_string() } else { String::new() };
        RoleState::of(node).hear_primary(epoch, PrimaryNews::Lost { refusal });
        if has_been_up(order) {
            logged.clear();
        }
        if order.member.is_some() {
            doubt_open_writes(node.store().log());
        }
        let is_early = order.member.is_some()
            && pause < pause_max
            && matches!(error, LinkError::Peer(_) | LinkError::Subscription(_));
        if error.to_string() != logged && !is_early && !node.store().shutdown().is_asked() {
            logged = error.to_string();
            tracing::warn!("The link to the primary {primary} is down: {logged}. Trying again");
        }
        pause = if was_in_full_sync && order.member.is_none() && matches!(error, LinkError::Refused(_)) {
            (pause * 2).clamp(RETRY.1, REFUSED_SYNC_RETRY_MAX)
        } else if was_in_full_sync
            || matches!(
                error,
                LinkError::Load(_)
                    | LinkError::Loss(_)
                    | LinkError::Refused(_)
                    | LinkError::Peer(PeerError::Malformed(_))
            )
        {
            RETRY.1
        } else if node.store().log().head().offset == offset {
            (pause * 2).min(pause_max)
        } else {
            RETRY.0
        };
        time::sleep(pause).await;
    }
}

/// One link, and the detour that it ends with. `may_reload` becomes false once the files have proved unfit for a cut.
async fn attempt(order: &LinkOrder, may_reload: &mut bool, undo_attempts: &mut UndoAttempts) -> Result<(), LinkError> {
    ForeignPrimary { node: &order.node, epoch: order.epoch }.judge_writes(Verdict::default()).await?;
    let detour = match PrimaryLink::run(order, *may_reload, undo_attempts).await {
        // It may have to replace a primary that it no longer hears.
        Err(_) if order.node.store().is_unloaded() && is_silent(order) => Detour::Load,
        ended => ended?,
    };
    match detour {
        Detour::Rewound(cut) => *may_reload = cut.perform(&order.node, order.epoch).await?,
        Detour::Undo => {}
        Detour::Load => {
            load_member(order.node.store(), RoleState::of(&order.node), order.epoch).await.inspect_err(|error| {
                if matches!(error, LinkError::Load(_)) {
                    order.node.store().log().tell(LogEvent::FullSyncNeeded);
                }
            })?
        }
    }
    Ok(())
}

/// Whether the link that has just ended was up.
fn has_been_up(order: &LinkOrder) -> bool {
    let replication = order.node.store().replication();
    let peers = replication.peers();
    replication.epoch() == order.epoch && peers.upstream.as_ref().is_some_and(|upstream| upstream.attempts.0 == 0)
}

fn is_silent(order: &LinkOrder) -> bool {
    let fed_ns = order.node.store().replication().peers().upstream.as_ref().map(|upstream| upstream.fed_ns);
    fed_ns.is_some_and(|fed_ns| seconds_since(fed_ns) >= patience_of(&order.node, order.member).as_secs())
}
