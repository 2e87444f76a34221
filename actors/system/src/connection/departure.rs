//! A connection's part in an upgrade: it gives its socket away between two requests, or sends its last replies and closes.

use super::Connection;
use simurgh_node::client::session::Close;
use simurgh_node::execution::detached::{can_detach, detach};
use simurgh_node::registry::detached::DetachedConnection;
use simurgh_storage::blocking::Waiter;
use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::Poll;

impl Connection {
    /// The node is about to stop, so nothing is removed from its shards.
    pub(super) async fn depart(mut self) -> Option<DetachedConnection> {
        while self.client.as_ref()?.pending.has_wait() {
            self.perform_wait().await;
        }
        let deadline_ns = self.client.as_ref()?.pending.blocked.as_ref().and_then(|wait| wait.deadline_ns);
        let waiter = self.interrupt_blocking_command().await;
        let client = self.client.as_mut()?;
        client.session.refresh();
        if self.shared.close_asap.load(Relaxed) || client.session.close == Some(Close::Now) {
            return None;
        }
        if can_detach(client) && self.stream.can_detach() {
            let (socket, leftovers) = self.stream.detach().await.ok()?;
            let mut session = detach(client, waiter.as_deref(), deadline_ns);
            session.input.extend(leftovers.unread);
            session.output.splice(..0, leftovers.unsent);
            return Some(DetachedConnection {
                socket,
                id: self.shared.id,
                connected_ms: self.shared.connected_ms,
                session,
            });
        }
        client.take_pushes();
        client.session.close_after_reply();
        poll_fn(|cx| match self.shared.poll_killed(cx.waker()) {
            Poll::Ready(()) => Poll::Ready(None),
            Poll::Pending => self.poll_write(cx).map(|_| None),
        })
        .await
    }

    /// Returns the blocking command that has to run again. If it was served meanwhile, waits for its reply instead.
    async fn interrupt_blocking_command(&mut self) -> Option<Arc<Waiter>> {
        while !self.shared.close_asap.load(Relaxed) {
            let client = self.client.as_mut()?;
            let wait = client.pending.blocked.as_ref()?;
            if wait.waiter.end() {
                if wait.is_silent {
                    client.session.close = Some(Close::AfterReply);
                }
                return client.abandon_wait();
            }
            let messages =
                poll_fn(|cx| self.shared.inbox.take(cx.waker(), false).map_or(Poll::Pending, Poll::Ready)).await;
            messages.into_iter().for_each(|message| self.accept(message));
        }
        None
    }
}
