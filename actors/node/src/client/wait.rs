//! What keeps a client from beginning its next request.
//!
//! A request that has to wait leaves a [`Wait`]: a future that its connection runs once the hold has ended. No shard is held
//! meanwhile, so only that client waits. The wait gets the connection as an [`Attendant`], and says how closely to watch it.
//!
//! | the request | begins its wait with | example |
//! | --- | --- | --- |
//! | has done nothing, and runs again | [`Pending::wait_and_repeat`], or a [`DeferredRead`] | cold keys, an election, a query |
//! | has had its effect, and replies later | [`LateReply`] | SAVE, WAIT |
//! | has its reply | [`Pending::wait`] | the empty snapshot of a script's FLUSHALL |
//!
//! A blocking command is no such wait, because other clients run it: see `execution/commit/blocking.rs`.

use crate::client::Client;
use crate::client::deferred::DeferredRead;
use crate::client::late_reply::LateReply;
use crate::client::session::Close;
use crate::readers::ReadTurn;
use simurgh_log::WriterWait;
use simurgh_protocol::command::{Command, CommandFlags};
use simurgh_storage::blocking::{Waiter, WaiterState};
use simurgh_storage::scan::ScanCall;
use simurgh_store::control::pause::{Pause, Paused, clock_ms};
use simurgh_store::persistence::engine::Loads;
use simurgh_store::shard::census::Census;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

/// When a wait ends without its result. Each value includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GivenUp {
    /// The work must not stop halfway.
    Never,
    /// By CLIENT KILL, a limit or a stop.
    WhenKilled,
    /// The earlier replies are sent meanwhile. A client that has only closed its sending side still gets its answer.
    WhenOutputFails,
    /// For a wait that may last long. Pushes are sent too. Its client may have gone, and must not pop a job afterwards.
    WhenInputEnds,
}

/// The connection of a waiting client.
pub trait Attendant: Send {
    fn client(&mut self) -> &mut Client;

    /// Sends and receives without executing, as far as `given_up` allows. Ready when the wait is to be given up.
    fn poll_given_up(&mut self, cx: &mut Context<'_>, given_up: GivenUp) -> Poll<()>;

    /// Sends the replies so far. Ready when the connection ends, and gives its socket to a link to a replica if it can.
    fn poll_become_link(&mut self, cx: &mut Context<'_>) -> Poll<()>;
}

impl dyn Attendant + '_ {
    /// Awaits `work`, unless the connection ends first in a way that gives it up.
    pub fn attend<T>(
        &mut self,
        mut work: Pin<&mut (dyn Future<Output = T> + Send)>,
        given_up: GivenUp,
    ) -> impl Future<Output = Option<T>> {
        poll_fn(move |cx| match work.as_mut().poll(cx) {
            Poll::Ready(result) => Poll::Ready(Some(result)),
            Poll::Pending => self.poll_given_up(cx, given_up).map(|()| None),
        })
    }
}

/// A wait under way. After `None` the connection closes.
pub type Waiting<'a> = Pin<Box<dyn Future<Output = Option<()>> + Send + 'a>>;

/// The body of a wait that needs no client and is never given up.
pub async fn uninterrupted(work: impl Future<Output = ()>) -> Option<()> {
    work.await;
    Some(())
}

/// A wait that has not begun.
pub type Wait = Box<dyn FnOnce(&mut dyn Attendant) -> Waiting<'_> + Send>;

struct QueuedWait {
    begin: Wait,
    repeats_request: bool,
    next: Option<Box<QueuedWait>>,
}

/// The waits of a client, and their results.
#[derive(Default)]
pub struct Pending {
    /// The newest comes first. A commit adds those of earlier writes after the hold's last request has added its own.
    waits: Option<Box<QueuedWait>>,
    /// The pins of the next request's large values, once it has waited for its cold keys.
    pub(crate) fetched: Option<Loads>,
    pub(crate) late: Option<LateReply>,
    /// The figures of the shards that INFO has waited for, until its request ends.
    pub census: Option<Box<Census>>,
    pub(crate) deferred: Option<Box<DeferredRead>>,
    /// The next request has taken a view, and has not replied yet.
    pub(crate) has_view: bool,
    /// The turn that the next request has waited for, on its way to its view.
    pub(crate) turn: Option<ReadTurn>,
    /// A command waits for a key.
    pub blocked: Option<KeyWait>,
    /// The client has written while a replica was too far behind.
    pub throttled: Option<WriterWait>,
    /// SCAN has further steps to take.
    pub(crate) walking: Option<Box<Walking>>,
}

impl Pending {
    /// Adds a wait that the connection runs before the next request.
    pub fn wait(&mut self, begin: impl FnOnce(&mut dyn Attendant) -> Waiting<'_> + Send + 'static) {
        self.waits =
            Some(Box::new(QueuedWait { begin: Box::new(begin), repeats_request: false, next: self.waits.take() }));
    }

    /// The same for a request that has done nothing yet, and is admitted again afterwards.
    pub fn wait_and_repeat(&mut self, begin: impl FnOnce(&mut dyn Attendant) -> Waiting<'_> + Send + 'static) {
        self.waits =
            Some(Box::new(QueuedWait { begin: Box::new(begin), repeats_request: true, next: self.waits.take() }));
    }

    /// Adds an [`uninterrupted`] wait. Earlier replies leave afterwards.
    pub fn wait_for(&mut self, work: impl Future<Output = ()> + Send + 'static) {
        self.wait_or_close(uninterrupted(work));
    }

    /// The same, but if `work` yields `None`, the connection closes without those replies.
    pub fn wait_or_close(&mut self, work: impl Future<Output = Option<()>> + Send + 'static) {
        // A view stays in front, because it keeps a turn and an old version of its value.
        let view = if self.has_view { self.next_wait() } else { None };
        self.wait(|connection| {
            Box::pin(async move {
                let outcome = work.await;
                if outcome.is_none() {
                    connection.client().session.close = Some(Close::Now);
                }
                outcome
            })
        });
        view.into_iter().for_each(|view| self.wait(view));
    }

    #[inline]
    pub fn has_wait(&self) -> bool {
        self.waits.is_some()
    }

    /// Whether the running request has begun [`Pending::wait_and_repeat`].
    #[inline]
    pub(crate) fn repeats_request(&self) -> bool {
        self.waits.as_ref().is_some_and(|wait| wait.repeats_request)
    }

    /// Takes the wait that is due.
    pub fn next_wait(&mut self) -> Option<Wait> {
        let wait = self.waits.take()?;
        self.waits = wait.next;
        Some(wait.begin)
    }

    /// Whether the last request has run and waits for its reply, so that the next one has not begun.
    #[inline]
    pub fn is_answer_due(&self) -> bool {
        self.blocked.is_some() || self.late.is_some()
    }

    /// Whether a walk must yield the core before its next step.
    #[inline]
    pub(crate) fn is_walk_paused(&self) -> bool {
        self.walking.as_ref().is_some_and(|walking| walking.is_paused)
    }
}

/// The state of a blocking command.
#[derive(Debug)]
pub struct KeyWait {
    pub waiter: Arc<Waiter>,
    /// When the wait times out, by the monotonic clock: setting the wall clock back must not lengthen it.
    pub deadline_ns: Option<u64>,
    /// CLIENT REPLY suppresses the reply.
    pub is_silent: bool,
    /// The client must retry the command itself.
    pub retries: bool,
}

impl KeyWait {
    /// When the command times out or runs again, whichever comes first.
    pub fn alarm_ns(&self) -> Option<u64> {
        self.deadline_ns.into_iter().chain(self.waiter.retry_ns()).min()
    }

    /// Whether a pause holds back the next try of the command.
    #[cold]
    pub fn is_held_back(&self, pause: &Pause) -> bool {
        let writes = Command::Data(self.waiter.command).spec().flags.contains(CommandFlags::WRITE);
        pause.at(clock_ms).is_some_and(|paused| paused == Paused::All || writes)
    }

    /// Whether another client may have run the command already, and its reply will enter this client's cache.
    pub(crate) fn has_tracked_reply_due(&self) -> bool {
        self.waiter.terms.is_tracked && self.waiter.state() != WaiterState::Waiting
    }
}

/// A SCAN in progress.
#[derive(Debug)]
pub struct Walking {
    pub walk: ScanCall,
    /// Time of its steps so far.
    pub nanos: u64,
    /// The highest log position of the visited shards, which the reply waits for.
    pub seen_position: u64,
    /// The client has used its turn and must yield.
    pub is_paused: bool,
}
