//! SHUTDOWN: stops the node after syncing all acknowledged writes and, if required, saving a snapshot.

use crate::options::switches;
use simurgh_node::client::Client;
use simurgh_node::client::late_reply::LateReply;
use simurgh_node::client::wait::GivenUp;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use simurgh_store::persistence::stop::StopPace;
use std::sync::atomic::Ordering::Relaxed;

const FAILED: CommandError = CommandError::Text("ERR Errors trying to SHUTDOWN. Check logs.");

/// SHUTDOWN \[NOSAVE | SAVE\] \[NOW\] \[FORCE\] \[ABORT\], with Valkey's \[SAFE\] and \[FAILOVER\].
///
/// The log is always written and synced. A snapshot is made by SAVE, or without NOSAVE where save points are configured; if it
/// fails, the server goes on unless FORCE says otherwise. NOW skips the wait for replicas, and ABORT ends it. With SAFE and
/// without FORCE, a primary that serves slots of a cluster goes on. FAILOVER asks for the handover that only NOW skips.
pub fn shutdown(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let names = ["SAVE", "NOSAVE", "ABORT", "NOW", "FORCE", "SAFE", "FAILOVER"];
    let [save, nosave, abort, now, force, safe, failover] = switches(args, 1, names).ok_or(CommandError::Syntax)?;
    if (abort && (save || nosave || now || force || safe || failover)) || (save && nosave) {
        return Err(CommandError::Syntax);
    }
    if failover && client.live().config.cluster.is_none() {
        return Err(CommandError::Text("ERR SHUTDOWN FAILOVER is only supported in cluster mode."));
    }
    if abort {
        if !client.node.store().abort_drain() {
            return Err(CommandError::Text("ERR No shutdown in progress."));
        }
        tracing::info!("The shutdown was aborted");
        client.reply.ok();
        return Ok(());
    }
    if client.session.transaction.is_some() {
        return Err(CommandError::Text("ERR SHUTDOWN is not allowed between MULTI and EXEC"));
    }
    if safe && !force && client.node.is_primary_with_slots() {
        tracing::warn!("SHUTDOWN SAFE is refused, because this node is a primary with slots. Make a failover first");
        return Err(FAILED);
    }
    let saves = save || (!nosave && !client.live().config.save_points.is_empty());
    let pace = if now && !failover { StopPace::Now } else { StopPace::Orderly };
    LateReply::after_commit(client, move |client| stop(client, saves, force, pace))
}

fn stop(client: &mut Client, saves: bool, is_forced: bool, pace: StopPace) -> Result<(), CommandError> {
    let (node, shared) = (client.node.clone(), client.shared.clone());
    shared.note_awaiting(true);
    shared.outlasts_role.store(client.reply.holds.awaited_of_group().is_none(), Relaxed);
    let stopping = async move {
        let stops = node.store().prepare_stop(saves, is_forced, pace).await;
        shared.outlasts_role.store(false, Relaxed);
        shared.note_awaiting(false);
        if !stops {
            return Err(FAILED);
        }
        node.store().shutdown().ask();
        // SHUTDOWN is answered by closing the connection, so the stop must not wait for this client.
        node.forget_client(&shared);
        std::future::pending::<()>().await;
        Ok(())
    };
    LateReply::start(client, GivenUp::Never, stopping, |_, outcome| outcome)
}
