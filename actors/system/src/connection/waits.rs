//! Runs the waits that requests leave to their connection, and watches the socket meanwhile.

use super::{Connection, ConnectionEvent};
use crate::connection::buffers::take_buffers_back;
use simurgh_node::client::Client;
use simurgh_node::client::session::Close;
use simurgh_node::client::wait::{Attendant, GivenUp};
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, ready};

impl Connection {
    pub(super) async fn perform_wait(&mut self) {
        let Some(wait) = self.client().pending.next_wait() else { return };
        self.shared.awaits_server.store(true, Relaxed);
        if wait(self).await.is_none() {
            Box::pin(self.close_after_replies()).await;
        }
    }
}

impl Attendant for Connection {
    fn client(&mut self) -> &mut Client {
        self.client.as_mut().expect("a client waits at its connection")
    }

    fn poll_given_up(&mut self, cx: &mut Context<'_>, given_up: GivenUp) -> Poll<()> {
        self.shared.inbox.wake_at_next(cx.waker());
        if given_up == GivenUp::WhenInputEnds {
            self.client().take_pushes();
        }
        if (given_up >= GivenUp::WhenKilled && self.shared.close_asap.load(Relaxed))
            || (given_up >= GivenUp::WhenOutputFails && self.poll_write(cx) == Poll::Ready(Err(())))
        {
            self.client().session.close = Some(Close::Now);
            return Poll::Ready(());
        }
        if given_up < GivenUp::WhenInputEnds {
            take_buffers_back(self.client());
            return Poll::Pending;
        }
        while !self.at_end {
            let event = ready!(self.poll_read_while_waiting(cx));
            self.at_end = !matches!(event, ConnectionEvent::Read | ConnectionEvent::ReadEnough);
        }
        Poll::Ready(())
    }

    fn poll_become_link(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.becomes_link =
            self.shared.poll_killed(cx.waker()).is_pending() && ready!(self.poll_write(cx)) == Ok(false);
        self.client().session.close = Some(Close::Now);
        Poll::Ready(())
    }
}
