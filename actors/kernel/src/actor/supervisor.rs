//! The root of a node's supervision tree. Each actor and each endless task runs under it, with a policy for a panic.

use super::mailbox::{Actor, Bridge, Letter, Mailbox};
use crate::sync::{Notify, SetOnce, oneshot};
use crate::{core, time};
use ractor::{ActorId, ActorProcessingErr, ActorRef, SupervisionEvent};
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, OnceLock};
use std::task::Poll;
use std::time::Duration;

/// A task that panics at each start must not take a processor, or fill the log.
const RESTART_PAUSE: Duration = Duration::from_millis(250);

type Task = Pin<Box<dyn Future<Output = ()> + Send>>;

/// What follows a panic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Policy {
    /// The task begins anew.
    Restart,
    /// The task serves one connection, which is closed. A new connection gets a new task.
    Close,
    /// Its state may hold half a change, so the node stops, and its next start recovers from the disk.
    StopNode,
}

/// A kind of actor or task.
#[derive(Clone, Copy, Debug)]
pub struct Service {
    /// Its name in INFO, the metrics and the log.
    pub name: &'static str,
    /// The name of the service that starts it.
    pub parent: &'static str,
    /// What follows its panic.
    pub policy: Policy,
}

/// The state of a service.
#[derive(Clone, Copy, Debug)]
pub struct ServiceFigures {
    /// Which service.
    pub service: Service,
    /// Its actors or tasks.
    pub running: u64,
    /// Messages that wait for it.
    pub backlog: u64,
    /// Panics that the node has outlived.
    pub restarts: u64,
}

#[derive(Debug, Default)]
struct Child {
    has_run: AtomicBool,
    running: AtomicU64,
    restarts: AtomicU64,
    actor: OnceLock<(ActorId, Arc<AtomicU64>)>,
    asked_panics: AtomicU64,
    asked: Notify,
}

/// Counts a task as running.
struct Life<'a>(&'a Child);

impl Drop for Life<'_> {
    fn drop(&mut self) {
        self.0.running.fetch_sub(1, Relaxed);
    }
}

impl Child {
    /// Runs `task`, and calls `fail` whenever a test asks for a panic.
    async fn live(&self, mut task: Task, fail: &(dyn Fn() + Sync)) {
        let mut asked = pin!(self.asked.notified());
        let seen = self.asked_panics.load(Relaxed);
        self.running.fetch_add(1, Relaxed);
        self.has_run.store(true, Relaxed);
        let _life = Life(self);
        // A task keeps its waker, so later polls need not take the lock of `asked`.
        let _ = poll_fn(|cx| Poll::Ready(asked.as_mut().poll(cx))).await;
        poll_fn(|cx| {
            if self.asked_panics.load(Relaxed) != seen {
                fail();
            }
            task.as_mut().poll(cx)
        })
        .await;
    }
}

/// The supervisor of one node.
#[derive(Debug)]
pub struct Supervisor {
    children: Vec<(Service, Child)>,
    root: SetOnce<ActorRef<TaskPanicked>>,
}

impl Supervisor {
    /// A supervisor for these services.
    pub fn new(services: &[Service]) -> Arc<Self> {
        let children = services.iter().map(|service| (*service, Child::default())).collect();
        Arc::new(Self { children, root: SetOnce::new() })
    }

    fn child(&self, service: Service) -> &Child {
        &self.children.iter().find(|(known, _)| known.name == service.name).expect("each service is listed").1
    }

    /// The supervisor's own task. An orderly stop drops it with its core, which ends all actors.
    pub async fn run(self: Arc<Self>) {
        if let Ok((root, task)) = ractor::Actor::spawn(None, Root(self.clone()), ()).await {
            let _ = self.root.set(root);
            let _ = task.await;
        }
        stop_node("the supervisor of the background tasks has ended");
    }

    /// The task that runs the actor which `start` makes. Spawn it on the actor's core.
    pub fn actor<A: Actor>(
        self: &Arc<Self>,
        service: Service,
        mailbox: &Mailbox<A::Message>,
        start: impl Future<Output = A> + Send + 'static,
    ) -> Task {
        assert_eq!(service.policy, Policy::StopNode, "an actor's state ends with its panic");
        let (supervisor, mailbox) = (self.clone(), mailbox.clone());
        Box::pin(core::abort_on_panic(async move {
            let root = supervisor.root.wait().await.get_cell();
            let backlog = mailbox.backlog.clone();
            // This fails only once the supervisor has ended.
            let Ok((actor, _)) = ractor::Actor::spawn_linked(None, Bridge(mailbox), start.await, root).await else {
                return;
            };
            let child = supervisor.child(service);
            child.actor.get_or_init(|| (actor.get_id(), backlog));
            child.live(Box::pin(std::future::pending()), &|| drop(actor.cast(Letter::Panic))).await;
        }))
    }

    /// Puts a task that cannot begin anew under supervision. Spawn the result.
    pub fn task(self: &Arc<Self>, service: Service, task: impl Future<Output = ()> + Send + 'static) -> Task {
        assert_ne!(service.policy, Policy::Restart, "{} needs a way to begin anew", service.name);
        self.supervise(service, Box::new(std::iter::once(Box::pin(task) as Task)))
    }

    /// The same for a task that calls `run` again after a panic.
    pub fn restarting<A: Clone + Send + 'static, F: Future<Output = ()> + Send + 'static>(
        self: &Arc<Self>,
        service: Service,
        argument: A,
        run: impl Fn(A) -> F + Send + 'static,
    ) -> Task {
        assert_eq!(service.policy, Policy::Restart, "{} must not begin anew", service.name);
        self.supervise(service, Box::new(std::iter::repeat_with(move || Box::pin(run(argument.clone())) as Task)))
    }

    fn supervise(self: &Arc<Self>, service: Service, lives: Box<dyn Iterator<Item = Task> + Send>) -> Task {
        let supervisor = self.clone();
        Box::pin(async move {
            for life in lives {
                if core::catch_panic(supervisor.child(service).live(life, &|| core::panic_as_asked())).await.is_some() {
                    return;
                }
                if service.policy == Policy::StopNode {
                    // No message, because nothing may run on half a change meanwhile.
                    stop_node(&format!("the task {} has failed", service.name));
                }
                let _ = supervisor.root.wait().await.cast(TaskPanicked(service));
                time::sleep(RESTART_PAUSE).await;
            }
        })
    }

    /// The state of each service that runs or has run.
    pub fn figures(&self) -> impl Iterator<Item = ServiceFigures> {
        self.children.iter().filter(|(_, child)| child.has_run.load(Relaxed)).map(|(service, child)| ServiceFigures {
            service: *service,
            running: child.running.load(Relaxed),
            backlog: child.actor.get().map_or(0, |(_, backlog)| backlog.load(Relaxed)),
            restarts: child.restarts.load(Relaxed),
        })
    }

    /// For tests: makes the running actors or tasks of a service panic.
    pub fn ask_for_panic(&self, service: Service) {
        self.child(service).asked_panics.fetch_add(1, Relaxed);
        self.child(service).asked.notify_waiters();
    }

    /// For tests: ends the supervisor, which must stop the node.
    pub fn stop(&self) {
        self.root.get().inspect(|root| root.stop(None));
    }
}

fn stop_node(cause: &str) -> ! {
    tracing::error!(
        "internal error, please report it: {cause}. The server stops because it can no longer save writes; \
         start it again to load what is on the disk"
    );
    core::abort_node()
}

/// The supervisor's actor. ractor tells it of an actor's end, and a task sends this message.
struct Root(Arc<Supervisor>);

struct TaskPanicked(Service);

impl ractor::Actor for Root {
    type Msg = TaskPanicked;
    type State = ();
    type Arguments = ();

    async fn pre_start(&self, _: ActorRef<TaskPanicked>, (): ()) -> Result<(), ActorProcessingErr> {
        Ok(())
    }

    async fn handle(
        &self,
        _: ActorRef<TaskPanicked>,
        TaskPanicked(service): TaskPanicked,
        (): &mut (),
    ) -> Result<(), ActorProcessingErr> {
        let sequel = if service.policy == Policy::Restart { "is started again" } else { "its connection is closed" };
        tracing::error!("internal error, please report it: the task {} has failed, and {sequel}", service.name);
        self.0.child(service).restarts.fetch_add(1, Relaxed);
        Ok(())
    }

    /// No actor ends by itself. One that ends without a failure has gone with its core, in a stop.
    async fn handle_supervisor_evt(
        &self,
        _: ActorRef<TaskPanicked>,
        event: SupervisionEvent,
        (): &mut (),
    ) -> Result<(), ActorProcessingErr> {
        let SupervisionEvent::ActorFailed(actor, error) = event else { return Ok(()) };
        let failed =
            self.0.children.iter().find(|(_, child)| child.actor.get().is_some_and(|(id, _)| *id == actor.get_id()));
        stop_node(&format!(
            "the actor {} has failed: {error}",
            failed.map_or("that was starting", |(service, _)| service.name)
        ))
    }
}

/// A task that ends where it waits, once its parent drops this value.
#[derive(Debug, Default)]
#[must_use = "the task ends when this is dropped"]
pub struct ChildTask {
    _alive: Option<oneshot::Sender<()>>,
}

impl ChildTask {
    /// Runs `task` on the core of the caller.
    pub fn spawn(task: impl Future<Output = ()> + Send + 'static) -> Self {
        let (alive, mut dropped) = oneshot::channel();
        let mut task: Task = Box::pin(task);
        core::spawn(poll_fn(move |cx| match Pin::new(&mut dropped).poll(cx) {
            Poll::Ready(_) => Poll::Ready(()),
            Poll::Pending => task.as_mut().poll(cx),
        }));
        Self { _alive: Some(alive) }
    }
}
