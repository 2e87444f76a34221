//! An actor's mailbox, and the bridge from it to ractor.

use super::ChildTask;
use crate::lock::Lock;
use crate::{core, time};
use ractor::{ActorProcessingErr, ActorRef};
use std::mem::{Discriminant, discriminant};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// Private state that handles one message at a time.
pub trait Actor: Send + 'static {
    /// All that can happen to it.
    type Message: Send + 'static;

    /// Handles a message. The next one waits until this has returned.
    fn handle(&mut self, message: Self::Message) -> impl Future<Output = ()> + Send;
}

pub(super) enum Letter<M> {
    Message(M),
    /// A test asks for a panic.
    Panic,
}

struct Address<M> {
    actor: Option<ActorRef<Letter<M>>>,
    /// What was sent before the actor started.
    early: Vec<M>,
    /// The kinds that [`Mailbox::send_once`] has sent, and that the actor has not taken yet.
    waiting: Vec<Discriminant<M>>,
}

/// The way to an actor. It has no limit, so a message that clients can cause at any rate must go by [`Mailbox::send_once`].
pub struct Mailbox<M> {
    address: Arc<Lock<Address<M>>>,
    pub(super) backlog: Arc<AtomicU64>,
}

impl<M> Default for Mailbox<M> {
    fn default() -> Self {
        let address = Address { actor: None, early: Vec::new(), waiting: Vec::new() };
        Self { address: Arc::new(Lock::new(address)), backlog: Arc::default() }
    }
}

impl<M> Clone for Mailbox<M> {
    fn clone(&self) -> Self {
        Self { address: self.address.clone(), backlog: self.backlog.clone() }
    }
}

impl<M> std::fmt::Debug for Mailbox<M> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "Mailbox({:?})", self.backlog)
    }
}

impl<M: Send + 'static> Mailbox<M> {
    /// A message waits for an actor that has not started, and is dropped once the node has stopped.
    pub fn send(&self, message: M) {
        self.backlog.fetch_add(1, Relaxed);
        let mut address = self.address.lock();
        let Some(actor) = address.actor.clone() else { return address.early.push(message) };
        // The woken thread would find the lock taken.
        drop(address);
        let _ = actor.cast(Letter::Message(message));
    }

    /// Sends a message unless one of its kind is still waiting.
    pub fn send_once(&self, message: M) {
        let mut address = self.address.lock();
        if !address.waiting.contains(&discriminant(&message)) {
            address.waiting.push(discriminant(&message));
            drop(address);
            self.send(message);
        }
    }

    /// [`Mailbox::send_once`] after a pause, unless the result is dropped first.
    pub fn send_after(&self, pause: Duration, message: M) -> ChildTask {
        let mailbox = self.clone();
        ChildTask::spawn(async move {
            time::sleep(pause).await;
            mailbox.send_once(message);
        })
    }

    /// Whether the actor has started.
    pub fn is_open(&self) -> bool {
        self.address.lock().actor.is_some()
    }
}

/// An [`Actor`] as ractor sees it.
pub(super) struct Bridge<A: Actor>(pub Mailbox<A::Message>);

impl<A: Actor> ractor::Actor for Bridge<A> {
    type Msg = Letter<A::Message>;
    type State = A;
    type Arguments = A;

    async fn pre_start(&self, myself: ActorRef<Self::Msg>, actor: A) -> Result<A, ActorProcessingErr> {
        let mut address = self.0.address.lock();
        address.early.drain(..).for_each(|message| drop(myself.cast(Letter::Message(message))));
        address.actor = Some(myself);
        Ok(actor)
    }

    async fn handle(&self, _: ActorRef<Self::Msg>, letter: Self::Msg, actor: &mut A) -> Result<(), ActorProcessingErr> {
        let Letter::Message(message) = letter else { core::panic_as_asked() };
        self.0.backlog.fetch_sub(1, Relaxed);
        self.0.address.lock().waiting.retain(|kind| *kind != discriminant(&message));
        actor.handle(message).await;
        Ok(())
    }
}
