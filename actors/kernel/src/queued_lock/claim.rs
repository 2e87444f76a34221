//! A task's wait for locks.

use super::queue::Ticket;
use super::{Held, Job, QueuedLocks};
use simurgh_protocol::{ShardSet, sometimes};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

/// Resolves to a hold. It joins the queue when it is first polled, and leaves it when it is dropped.
///
/// Once it is served, its locks wait for the next poll. So its task must not put it aside to await something else, and
/// its thread must not block.
#[must_use = "a claim does nothing until it is awaited"]
pub struct Claim<'a, S: Send, J: Job<S> + ?Sized> {
    owner: &'a QueuedLocks<S, J>,
    wanted: ShardSet,
    ticket: Option<Ticket>,
}

impl<'a, S: Send, J: Job<S> + ?Sized> Claim<'a, S, J> {
    pub(super) fn new(owner: &'a QueuedLocks<S, J>, wanted: ShardSet) -> Self {
        Self { owner, wanted, ticket: None }
    }
}

impl<'a, S: Send, J: Job<S> + ?Sized> Future for Claim<'a, S, J> {
    type Output = Held<'a, S, J>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let owner = self.owner;
        if self.ticket.is_none() {
            self.ticket = owner.take_or_join(self.wanted).err();
        }
        if let Some(ticket) = self.ticket {
            let mut queue = owner.queue();
            ready!(queue.poll(ticket, cx.waker()));
            sometimes!(QueuedTask);
            queue.fetch(ticket).expect("a ticket waits or is served");
            self.ticket = None;
        }
        Poll::Ready(Held::new(owner, self.wanted))
    }
}

impl<S: Send, J: Job<S> + ?Sized> Drop for Claim<'_, S, J> {
    fn drop(&mut self) {
        if let Some(ticket) = self.ticket {
            let reserved = self.owner.with_queue(|queue| queue.cancel(ticket));
            self.owner.pass_on(reserved);
        }
    }
}
