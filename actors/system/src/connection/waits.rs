//! What a request leaves to its connection because it takes waiting. [`Connection::attend`] watches the connection meanwhile.

use super::{Connection, ConnectionEvent};
use crate::connection::buffers::take_buffers_back;
use simurgh_kernel::time;
use simurgh_node::client::Client;
use simurgh_node::client::late_reply::LateReply;
use simurgh_node::client::wait::{Close, GivenUp, Wait};
use simurgh_node::execution::residence::Residence;
use simurgh_node::execution::route_wait::RouteWait;
use simurgh_node::execution::view;
use simurgh_node::long_jobs::Standing;
use simurgh_replication::switch_over;
use simurgh_store::shard::census::{Census, CensusDetail};
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, ready};

impl Connection {
    pub(super) async fn perform_wait(&mut self) {
        let Some(wait) = self.client.as_mut().and_then(|client| client.pending.wait.take()) else { return };
        self.shared.awaits_server.store(true, Relaxed);
        // The other kinds are boxed, so that a client in WAIT keeps no room for them.
        let ended = if let Wait::Reply(given_up) = wait {
            self.answer_late(given_up).await
        } else {
            Box::pin(self.perform(wait)).await
        };
        if ended.is_none() {
            Box::pin(self.close_after_replies()).await;
        }
    }

    /// Returns `None` if the wait was given up.
    async fn perform(&mut self, wait: Wait) -> Option<()> {
        let node = self.node.clone();
        match wait {
            Wait::Reply(given_up) => self.answer_late(given_up).await?,
            Wait::Sleep(duration) => time::sleep(duration).await,
            Wait::Flush => {
                node.store.save_flush().await;
                let pending = &mut self.waiting_client().pending;
                pending.wait = pending.after_flush.take();
            }
            Wait::Census(detail) => self.take_census(detail).await,
            Wait::Deferred => self.wait_for_read().await?,
            Wait::Indexes(wait) => Box::pin(node.store.indexes.backlog.wait(wait)).await,
            Wait::View => view::perform(self.waiting_client()).await,
            Wait::Panic => simurgh_kernel::core::panic_as_asked(),
            Wait::Replicate => Box::pin(self.replicate()).await,
            Wait::Switchover => Box::pin(switch_over(&node)).await,
            Wait::Residence => Box::pin(Residence::wait(self.waiting_client())).await,
            Wait::Route(seen) => {
                if !self.attend(pin!(RouteWait::until_changed(&node, seen)), GivenUp::WhenInputEnds).await? {
                    self.waiting_client().session.awaited_in_vain = Some(seen);
                }
            }
            Wait::Place(kind) => {
                let lane = node.long_jobs.lane(&self.shared, kind);
                // The requests of a client that has left run at once. Later they could pop a job that was pushed after it left.
                if self.attend(pin!(lane.until_free()), GivenUp::WhenInputEnds).await.is_none() {
                    self.waiting_client().batch.standing = Standing::Leaving;
                }
            }
        }
        Some(())
    }

    pub(super) fn waiting_client(&mut self) -> &mut Client {
        self.client.as_mut().expect("a client waits at its connection")
    }

    async fn answer_late(&mut self, given_up: GivenUp) -> Option<()> {
        let mut work = LateReply::take_work(self.waiting_client())?;
        let conclusion = self.attend(work.as_mut(), given_up).await?;
        LateReply::conclude(self.waiting_client(), conclusion);
        Some(())
    }

    async fn take_census(&mut self, detail: CensusDetail) {
        let node = self.node.clone();
        let _exact = Box::pin(node.store.prepare_figures()).await;
        let census = Census::take(&node.store.shards, detail).await;
        self.waiting_client().pending.census = Some(Box::new(census));
    }

    /// Sends the earlier replies, and ends the requests, so that a link can take the socket.
    async fn replicate(&mut self) {
        let is_open = poll_fn(|cx| match self.shared.poll_killed(cx.waker()) {
            Poll::Ready(()) => Poll::Ready(false),
            Poll::Pending => self.poll_write(cx).map(|written| written == Ok(false)),
        });
        self.becomes_link = is_open.await;
        self.waiting_client().pending.close = Some(Close::Now);
    }

    /// Awaits `work`, unless the connection ends first in a way that gives it up.
    pub(super) fn attend<T>(
        &mut self,
        mut work: Pin<&mut (dyn Future<Output = T> + Send)>,
        given_up: GivenUp,
    ) -> impl Future<Output = Option<T>> {
        poll_fn(move |cx| match work.as_mut().poll(cx) {
            Poll::Ready(result) => Poll::Ready(Some(result)),
            Poll::Pending => self.poll_given_up(cx, given_up).map(|()| None),
        })
    }

    /// Sends and receives without executing, as far as `given_up` allows.
    fn poll_given_up(&mut self, cx: &mut Context<'_>, given_up: GivenUp) -> Poll<()> {
        self.shared.inbox.wake_at_next(cx.waker());
        if given_up == GivenUp::WhenInputEnds {
            self.waiting_client().take_pushes();
        }
        if (given_up >= GivenUp::WhenKilled && self.shared.close_asap.load(Relaxed))
            || (given_up >= GivenUp::WhenOutputFails && self.poll_write(cx) == Poll::Ready(Err(())))
        {
            self.waiting_client().pending.close = Some(Close::Now);
            return Poll::Ready(());
        }
        if given_up < GivenUp::WhenInputEnds {
            take_buffers_back(self.waiting_client());
            return Poll::Pending;
        }
        while !self.at_end {
            let event = ready!(self.poll_read_while_waiting(cx));
            self.at_end = !matches!(event, ConnectionEvent::Read | ConnectionEvent::ReadEnough);
        }
        Poll::Ready(())
    }
}
