//! The part of admission that asks the user's permissions.

use crate::client::incoming::{Incoming, Prepared};
use crate::client::session::Session;
use simurgh_protocol::acl::{AclRequest, AclUser, Denial, DenialReason, ReadableKeys};
use simurgh_protocol::command::{Command, Lookup, Origin};
use simurgh_protocol::{Args, CommandError, ShardSet};
use std::fmt::Display;

const DENIED: &str = "NOPERM ";
const DENIED_IN_SCRIPT: &str = "ERR ACL failure in script: ";

impl Session {
    /// The keys of `database` that a command such as SCAN may show to this client. `None` stands for all keys.
    #[inline(never)]
    pub fn readable_keys(&self, listing: Command, database: usize) -> Option<ReadableKeys> {
        self.identity.user.as_ref().filter(|_| self.identity.is_restricted)?.readable_keys(listing, database)
    }
}

/// The next plain requests within `held`, as far as the user's quick test allows them.
#[inline(never)]
pub(super) fn plainly_permitted<'a>(session: &Session, incoming: &'a Incoming, held: ShardSet) -> &'a [Prepared] {
    let (Some(user), waiting) = (session.identity.user.as_deref(), incoming.waiting()) else { return &[] };
    // The run checks the shards itself. Checking them here only avoids testing requests again in every later hold.
    let holds_batch = session.node.store.layout().shards == 1;
    let words = incoming.plain_words();
    let is_permitted = |next: &&Prepared| {
        let command = next.plain.filter(|_| holds_batch || next.placement.is_within(&held)).map(Command::Data);
        command.is_some_and(|command| user.plainly_allows(command, || words.at(next.request.args_from.wrapping_add(1))))
    };
    &waiting[..waiting.iter().take_while(is_permitted).count()]
}

/// Refuses what the user may not do.
#[inline]
pub(super) fn check_permission(session: &Session, command: Command, args: &Args<'_>) -> Result<(), CommandError> {
    match &session.identity.user {
        Some(user) if !user.plainly_allows(command, || args.at(1)) => check_in_full(session, user, command, args),
        Some(user) => {
            debug_assert!(check_in_full(session, user, command, args).is_ok(), "the user's quick test allows too much");
            Ok(())
        }
        None => Ok(()),
    }
}

#[inline(never)]
fn check_in_full(session: &Session, user: &AclUser, command: Command, args: &Args<'_>) -> Result<(), CommandError> {
    let request = session.acl_request(command, args);
    user.check(&request).map_err(|denial| denial_error(session, denial, &request))?;
    // Redis reports this one when SORT runs, and the rest of a transaction goes on.
    if session.queues(command) { Ok(()) } else { user.check_sort(&request) }
}

/// Admission has refused a command with `error`. Records that if the user's permissions or limits were the reason.
#[cold]
pub fn note_refusal(session: &Session, found: Lookup, args: &Args<'_>, error: &dyn Display) {
    let (Lookup::Found(command), Some(user)) = (found, &session.identity.user) else { return };
    let (request, error) = (session.acl_request(command, args), error.to_string());
    user.limits.count_refusal(&error);
    if (error.starts_with(DENIED) || error.starts_with(DENIED_IN_SCRIPT))
        && let Err(denial) = user.check(&request)
    {
        record_denial(session, denial, &request);
    }
}

pub(crate) fn record_denial(session: &Session, denial: Denial, request: &AclRequest<'_>) {
    let stats = &session.node.stats;
    match denial.reason {
        DenialReason::Database => stats.acl_access_denied_db.add(1),
        DenialReason::Command => stats.acl_access_denied_cmd.add(1),
        DenialReason::Key => stats.acl_access_denied_key.add(1),
        DenialReason::Channel => stats.acl_access_denied_channel.add(1),
    }
    session.record_refusal(denial.reason.name(), denial.object(request), session.user_name());
}

#[cold]
pub(crate) fn denial_error(session: &Session, denial: Denial, request: &AclRequest<'_>) -> CommandError {
    if session.origin() == Origin::Transaction {
        return CommandError::Owned(denial.at_exec());
    }
    let code = if session.origin() == Origin::Script { DENIED_IN_SCRIPT } else { DENIED };
    CommandError::repeats(code, &denial.brief(session.user_name(), request), "")
}
