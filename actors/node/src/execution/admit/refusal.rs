//! The reply to a request that was not admitted.

use crate::client::Client;
use crate::client::session::{Close, Session};
use simurgh_protocol::command::{Command, Lookup, TableError};
use simurgh_protocol::{CommandError, Reply};

/// Why a request may not run.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    /// The command table rejects the request. The error text quotes its raw bytes.
    #[error(transparent)]
    Table(#[from] TableError),
    /// The command may not run now.
    #[error(transparent)]
    Command(#[from] CommandError),
    /// An HTTP request, perhaps from a tricked browser. The connection is closed.
    #[error("ERR HTTP is not spoken here")]
    Http,
}

/// Whether a former primary refuses the write of a client that was sent to it. Some libraries look for the primary again only when
/// their connection ends.
fn seeks_primary(client: &Client, refusal: &Refusal) -> bool {
    matches!(refusal, Refusal::Command(CommandError::Text(text)) if text.starts_with("READONLY"))
        && client.node.group.was_named_primary(client.shared.connected_ms)
}

fn answer_refusal(session: &mut Session, reply: &mut Reply, found: Lookup, refusal: &Refusal) {
    let is_exec = matches!(found, Lookup::Found(command) if command == Command::EXEC);
    if is_exec {
        let text = refusal.to_string();
        let reason = text.strip_prefix("ERR ").unwrap_or(&text);
        session.transaction = None;
        // Clients follow a redirect only if the error begins with it.
        let is_redirect = matches!(
            refusal,
            Refusal::Command(
                CommandError::Redirect(_)
                    | CommandError::Routing(_)
                    | CommandError::ClusterDown
                    | CommandError::SlotInTransit
            )
        );
        let front = if is_redirect { "" } else { "EXECABORT Transaction discarded because of: " };
        reply.error(format_args!("{front}{reason}"));
        return;
    }
    if let Some(transaction) = &mut session.transaction {
        transaction.abort();
    }
    match refusal {
        Refusal::Table(error) => error.reply(reply),
        Refusal::Command(error) => error.reply(reply),
        Refusal::Http => {
            tracing::warn!(
                client = session.shared.id,
                "closed: a browser may have been tricked into sending HTTP here"
            );
            session.close = Some(Close::Now);
        }
    }
}

impl Client {
    /// Replies with the error, and aborts an open transaction.
    #[cold]
    pub fn refuse(&mut self, found: Lookup, refusal: &Refusal) {
        if let Lookup::Found(command) = found {
            self.node.stats.commands.rejected(command);
        }
        let mark = self.reply.len();
        answer_refusal(&mut self.session, &mut self.reply, found, refusal);
        if seeks_primary(self, refusal) {
            self.session.close_after_reply();
        }
        if self.reply.len() > mark {
            self.node.stats.count_error(&self.reply.bytes()[mark..]);
        }
        self.note_keyless(mark);
    }
}
