//! Changes of users, and their effect on what connections have already begun: subscriptions, tracking, MONITOR and waits.
//!
//! The client that makes the change ends those before it replies. Another connection may begin one at the same moment
//! with its old permissions, so each affected connection also checks itself when its batch has ended.

use crate::client::session::Session;
use crate::node::Node;
use crate::registry::inbox::{ConnectionMessage, WaitEnd};
use crate::registry::shared::ClientShared;
use crate::registry::subscriptions::SubscriptionKind::{Channel, Pattern, ShardChannel};
use simurgh_protocol::acl::{AclRequest, AclUser, AclUsers};
use simurgh_protocol::command::{Command, ServerCommand};
use simurgh_protocol::config::ConfigValues;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// Ends what this connection's user may no longer do.
pub fn recheck_user(session: &mut Session) {
    session.refresh();
    let Some(user) = &session.identity.user else { return };
    session.node.end_denied_wait(&session.shared, user);
    if !session.node.may_listen(&session.shared, user) {
        session.node.observers.forget(&session.shared);
        session.close_after_reply();
    }
}

impl Node {
    /// Puts the users in force as `edit` leaves them, unless it fails. The client `author` checks itself afterwards.
    pub fn change_users<R, E>(
        &self,
        author: Option<u64>,
        edit: impl FnOnce(&mut ConfigValues) -> Result<R, E>,
    ) -> Result<R, E> {
        let _alone = self.configuration.changing.lock();
        let before = self.configuration.current();
        let mut settings = before.settings.clone();
        let outcome = edit(&mut settings)?;
        let users = settings.users.clone();
        self.configuration.replace(settings);
        for other in self.clients.all().iter().filter(|other| Some(other.id) != author) {
            self.revoke(other, &before.settings.users, &users);
        }
        Ok(outcome)
    }

    fn revoke(&self, client: &Arc<ClientShared>, before: &AclUsers, now: &AclUsers) {
        let Some(user) = client.user().clone() else { return };
        match now.successor_of(&user) {
            Some(present) if before.get(user.name()).is_some_and(|earlier| Arc::ptr_eq(earlier, present)) => {}
            Some(present) if self.may_listen(client, present) => {
                client.follow_user(present);
                self.end_denied_wait(client, present);
                client.inbox.send(ConnectionMessage::UserChanged);
            }
            _ => self.kill_client(client),
        }
    }

    /// Whether the user may receive everything that is pushed to the client.
    fn may_listen(&self, client: &ClientShared, user: &AclUser) -> bool {
        let allows =
            |kind| client.subscriptions.names(kind).iter().all(|name| user.allows_channel(name, kind == Pattern));
        user.is_unrestricted()
            || ([Channel, Pattern, ShardChannel].into_iter().all(allows)
                && self.observers.tracking.prefixes_of(client).iter().all(|prefix| user.allows_prefix(prefix))
                && (!client.is_replica.load(Relaxed)
                    || [ServerCommand::Psync, ServerCommand::Sync]
                        .into_iter()
                        .any(|sync| user.allows_command(Command::Server(sync))))
                && (!client.is_monitor.load(Relaxed) || user.allows_command(Command::Server(ServerCommand::Monitor))))
    }

    fn end_denied_wait(&self, client: &ClientShared, user: &AclUser) {
        let Some(waiter) = client.waiter.lock().clone() else { return };
        let (database, databases) = (waiter.terms.database, self.store.layout().databases);
        let request = AclRequest { command: Command::Data(waiter.command), args: waiter.args(), database, databases };
        if let Err(denial) = user.check(&request)
            && waiter.end()
        {
            client.inbox.send(ConnectionMessage::Unblocked(WaitEnd::Denied(denial)));
        }
    }
}
