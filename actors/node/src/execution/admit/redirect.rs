//! `-REDIRECT host:port`: a replica sends a client to its primary, if the client has announced CLIENT CAPA REDIRECT.
//!
//! The rules are Valkey's. Writes are always redirected, and reads unless the client has sent READONLY.

use crate::client::session::Session;
use simurgh_cluster::role::Role;
use simurgh_protocol::command::{Command, CommandFlags};
use simurgh_protocol::{Args, CommandError};
use simurgh_script_registry::intent::declares_writes;
use std::sync::atomic::Ordering::Relaxed;

const NO_PRIMARY: CommandError = CommandError::Text("MASTERDOWN This node knows of no primary in its group.");

/// The error that names the primary, if there is one and the client follows redirects.
#[cold]
pub fn redirect(session: &Session) -> Option<CommandError> {
    let peers = session.node.store.replication().peers();
    let upstream = peers.upstream.as_ref().filter(|_| session.shared.may_redirect.load(Relaxed))?;
    if *peers.role() == Role::Idle {
        return Some(NO_PRIMARY);
    }
    Some(CommandError::Redirect(upstream.address.to_string()))
}

/// Refuses a request that belongs on the primary.
pub(super) fn check_redirect(session: &Session, command: Command, args: &Args<'_>) -> Result<(), CommandError> {
    belongs_on_primary(session, command, args).then(|| redirect(session)).flatten().map_or(Ok(()), Err)
}

/// Whether a redirect must wait, because the target of a FAILOVER may not be the primary yet.
pub(super) fn awaits_failover(session: &Session, command: Command, args: &Args<'_>) -> bool {
    belongs_on_primary(session, command, args) && session.node.store.replication().peers().role().is_failing_over()
}

fn belongs_on_primary(session: &Session, command: Command, args: &Args<'_>) -> bool {
    if !session.shared.may_redirect.load(Relaxed) || !session.node.store.replication().is_replica() {
        return false;
    }
    let is_read = |command: Command| command.spec().flags.contains(CommandFlags::READONLY);
    declares_writes(&session.node.scripting, command, args)
        || session.transaction_run_by(command).is_some_and(|transaction| transaction.writes())
        || (!session.shared.reads_on_replica() && session.commands_run_by(command).any(is_read))
}
