//! What a command leaves to its connection because it takes waiting: SAVE, WAIT, DEBUG RELOAD, SHUTDOWN.

use super::{BLOCKED_INPUT_MAX, Connection, ConnectionEvent};
use simurgh_admin::cluster::migrations::newest_name;
use simurgh_admin::durability::wait_for_aof;
use simurgh_admin::token;
use simurgh_admin::token::reply_token;
use simurgh_cluster::group::order_patience_ms;
use simurgh_kernel::time;
use simurgh_node::client::Client;
use simurgh_node::client::blocking::BlockingCall;
use simurgh_node::client::durability::{Acknowledged, UNBLOCKED};
use simurgh_node::client::wait::{Close, OrderReply, Wait};
use simurgh_node::execution::residence::Residence;
use simurgh_node::execution::route_wait::RouteWait;
use simurgh_node::execution::view;
use simurgh_node::registry::inbox::WaitEnd;
use simurgh_protocol::CommandError;
use simurgh_replication::switch_over;
use simurgh_store::persistence::Reload;
use simurgh_store::shards::census::Census;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, ready};
use std::time::Duration;

impl Connection {
    pub(super) async fn perform(&mut self, wait: Wait) {
        match wait {
            Wait::Sleep(duration) => time::sleep(duration).await,
            Wait::Reload(source) => {
                let reloaded = simurgh_store::persistence::reload::reload(&self.node.store, source).await;
                if let Some(client) = &mut self.client {
                    match reloaded {
                        Ok(()) => client.reply.ok(),
                        Err(error) => {
                            let what = if source == Reload::Log { "AOF files" } else { "RDB dump" };
                            tracing::warn!(%error, "DEBUG: the {what} could not be loaded; the keys stay as they were");
                            client.reply.error(format_args!("ERR Error trying to load the {what}: {error}"));
                        }
                    }
                }
            }
            Wait::Blocking => {
                Box::pin(BlockingCall::perform(self.client.as_mut().expect("a client waits at its connection"))).await;
            }
            Wait::Snapshot => {
                let Some(ended) = self.client.as_mut().and_then(|client| client.pending.snapshot.take()) else {
                    return;
                };
                let saved = matches!(ended.await, Ok(Ok(())));
                if let Some(client) = &mut self.client {
                    if saved { client.reply.ok() } else { client.reply.error("ERR") }
                }
            }
            Wait::Flush => {
                self.node.store.save_flush().await;
                if let Some(client) = &mut self.client {
                    client.pending.wait = client.pending.after_flush.take();
                }
            }
            Wait::Acknowledged(wanted) => self.wait_until_acknowledged(wanted).await,
            Wait::Token => reply_token(self.client.as_mut().expect("a client waits at its connection")),
            Wait::Applied => self.wait_until_applied().await,
            Wait::Aof(wait) => {
                wait_for_aof(wait, self.client.as_mut().expect("a client waits at its connection")).await
            }
            Wait::Census(detail) => {
                let _exact = Box::pin(self.node.store.prepare_figures()).await;
                let census = Census::take(&self.node.store.shards, &self.node.last_visits, detail).await;
                if let Some(client) = &mut self.client {
                    client.pending.census = Some(Box::new(census));
                }
            }
            Wait::Deferred => self.wait_for_read().await,
            Wait::Indexes(wait) => Box::pin(self.node.store.indexes.backlog.wait(wait)).await,
            Wait::View => view::perform(self.client.as_mut().expect("a client waits at its connection")).await,
            Wait::Order => self.wait_for_group().await,
            Wait::Panic => simurgh_kernel::core::panic_as_asked(),
            Wait::Replicate => Box::pin(self.replicate()).await,
            Wait::Switchover => Box::pin(switch_over(&self.node)).await,
            Wait::Residence => {
                Box::pin(Residence::wait(self.client.as_mut().expect("a client waits at its connection"))).await
            }
            Wait::Route(seen) => {
                Box::pin(RouteWait::perform(self.client.as_mut().expect("a client waits at its connection"), seen))
                    .await
            }
            Wait::Shutdown { saves, forced, is_now } => {
                self.shared.note_paused(true);
                let has_no_open_reply = self.client.as_ref().is_some_and(|client| client.awaited_of_group().is_none());
                self.shared.outlasts_role.store(has_no_open_reply, Relaxed);
                let stops = self.node.store.prepare_stop(saves, forced, is_now).await;
                self.shared.outlasts_role.store(false, Relaxed);
                self.shared.note_paused(false);
                if !stops {
                    if let Some(client) = &mut self.client {
                        client.reply.error("ERR Errors trying to SHUTDOWN. Check logs.");
                    }
                    return;
                }
                self.node.store.shutdown.ask();
                // SHUTDOWN is answered by closing the connection, so the stop must not wait for this client.
                self.node.forget_client(&self.shared);
                self.node.store.shutdown.finished().await;
            }
        }
    }

    async fn wait_for_group(&mut self) {
        let Some(client) = &mut self.client else { return };
        let Some(wait) = client.pending.order.take() else { return };
        let config = &client.live().config;
        let patience = Duration::from_millis(order_patience_ms(config.group_timeout_ms, config.cluster.is_some()));
        let outcome = match time::timeout(patience, wait.outcome).await {
            Ok(Ok(outcome)) => outcome.map_err(|refusal| format!("ERR {refusal}")),
            Ok(Err(_)) => Err("LOADING This node has not taken up its part in the group yet".to_owned()),
            Err(_) => Err("ERR This node waits for its disk. The change may still happen. See GROUP STATUS".to_owned()),
        };
        self.shared.outlasts_role.store(false, Relaxed);
        match (outcome, wait.reply) {
            (Ok(()), OrderReply::Ok) => client.reply.ok(),
            (Ok(()), OrderReply::Count(count)) => client.reply.count(count),
            (Ok(()), OrderReply::Text(text)) => client.reply.bulk(&text),
            (Ok(()), OrderReply::Migration(slots)) => {
                let name = self.node.group.view().and_then(|view| newest_name(&view, &slots));
                client.reply.bulk(name.unwrap_or_default().as_bytes());
            }
            (Ok(()), OrderReply::Written(_)) => {}
            (Err(error), OrderReply::Written(bytes)) => {
                client.reply.truncate(client.reply.len().saturating_sub(bytes));
                client.reply.error(format_args!("{error}. The transaction's other commands have run"));
            }
            (Err(error), OrderReply::Ok | OrderReply::Count(_) | OrderReply::Text(_) | OrderReply::Migration(_)) => {
                client.reply.error(error)
            }
        }
        client.recheck_user();
    }

    /// Sends the earlier replies, and ends the requests, so that a link can take the socket.
    async fn replicate(&mut self) {
        let is_open = poll_fn(|cx| match self.shared.poll_killed(cx.waker()) {
            Poll::Ready(()) => Poll::Ready(false),
            Poll::Pending => self.poll_write(cx).map(|written| written == Ok(false)),
        });
        let is_open = is_open.await;
        let Some(client) = &mut self.client else { return };
        client.pending.close = Some(Close::Now);
        self.becomes_link = is_open;
    }

    async fn wait_until_acknowledged(&mut self, wanted: Acknowledged) {
        let (node, shared) = (self.node.clone(), self.shared.clone());
        let reply = |client: &mut Client| {
            wanted.reply(&node, &mut client.reply);
            Ok(())
        };
        self.block_until(wanted.reached(&node, &shared), wanted.is_silent, reply).await;
        // Like any blocked client, this one should look for the primary again.
        if let Some(client) = self.client.as_mut().filter(|_| wanted.is_outdated(&node)) {
            client.pending.close.get_or_insert(Close::AfterReply);
        }
    }

    async fn wait_until_applied(&mut self) {
        let (node, shared) = (self.node.clone(), self.shared.clone());
        if let Some(wanted) = self.client.as_mut().and_then(|client| client.pending.token.take()) {
            self.block_until(token::decided(&wanted, &node, &shared), wanted.is_silent, |client| {
                token::reply(&wanted, client)
            })
            .await;
        }
    }

    /// Such a wait may last for ever, so earlier replies are sent meanwhile. CLIENT UNBLOCK or the end of the connection ends it.
    async fn block_until(
        &mut self,
        over: impl Future<Output = ()>,
        is_silent: bool,
        reply: impl FnOnce(&mut Client) -> Result<(), CommandError>,
    ) {
        let (mut over, mut interruption) = (pin!(over), self.shared.allow_interruption());
        self.shared.note_paused(true);
        let ending = poll_fn(|cx| {
            if over.as_mut().poll(cx).is_ready() {
                interruption.close();
                return Poll::Ready(Some(interruption.try_recv().unwrap_or(WaitEnd::Timeout)));
            }
            match Pin::new(&mut interruption).poll(cx) {
                Poll::Ready(ending) => Poll::Ready(ending.ok()),
                Poll::Pending => self.poll_end_of_input(cx, BLOCKED_INPUT_MAX).map(|()| None),
            }
        })
        .await;
        self.shared.note_paused(false);
        let Some(ending) = ending else { return self.close_after_replies().await };
        let Some(client) = self.client.as_mut().filter(|_| !is_silent) else { return };
        let replied = if matches!(ending, WaitEnd::Error) { Err(CommandError::Text(UNBLOCKED)) } else { reply(client) };
        if let Err(error) = replied {
            self.node.stats.count_error(format!("-{error}").as_bytes());
            error.reply(&mut client.reply);
        }
    }

    /// Sends and receives without executing, until `input_max` bytes wait. Ready when the peer will send nothing more.
    pub(super) fn poll_end_of_input(&mut self, cx: &mut Context<'_>, input_max: usize) -> Poll<()> {
        if self.at_end || matches!(self.poll_write(cx), Poll::Ready(Err(()))) {
            return Poll::Ready(());
        }
        while self.client.as_ref().is_some_and(|client| client.incoming.pending_bytes() < input_max) {
            if !matches!(ready!(self.poll_read(cx)), ConnectionEvent::Read | ConnectionEvent::ReadEnough) {
                return Poll::Ready(());
            }
        }
        Poll::Pending
    }
}
