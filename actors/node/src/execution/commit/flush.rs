//! FLUSHALL without an append-only file is confirmed only once the empty keyspace is saved.

use crate::client::Client;
use crate::client::late_reply::LateReply;
use crate::client::wait::GivenUp;
use simurgh_protocol::CommandError;
use simurgh_protocol::command::{Command, DataCommand};

const OK: &[u8] = b"+OK\r\n";

pub(super) const FLUSHALL: Command = Command::Data(DataCommand::Flushall);

/// A request FLUSHALL is about to end. Its hold ends with it, so that its reply is the last one and can be taken back.
#[cold]
pub(super) fn end_flush_request(client: &mut Client) {
    let is_confirmed = !client.reply.mode.is_silent() && client.reply.bytes().ends_with(OK);
    if is_confirmed && !client.session.live.config.save_points.is_empty() {
        client.hold.ends_with_flush = true;
        client.reply.due_at = 0;
    }
}

/// Lets the replies of a hold wait until its flush is saved.
#[cold]
pub(super) fn await_saved_flush(client: &mut Client) {
    let store = client.node.store.clone();
    if !client.hold.ends_with_flush || !client.reply.bytes().ends_with(OK) {
        // The OK is within the reply of a transaction, or a script has seen it. Only the end of the connection can take it back.
        return client.pending.wait_or_close(async move { store.save_flush().await.ok() });
    }
    let start = client.reply.len() - OK.len();
    client.reply.truncate(start);
    let saved = async move {
        store.save_flush().await.map_err(|why| {
            CommandError::Owned(format!("MISCONF The keys are deleted, but a restart may bring them back: {why}"))
        })
    };
    // Beginning the wait cannot fail.
    let _ = LateReply::confirm(client, GivenUp::Never, saved);
    if let Some(late) = &mut client.pending.late {
        late.command = Some(FLUSHALL);
    }
}
