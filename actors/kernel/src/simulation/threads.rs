//! Simulated threads. Each task belongs to the thread of its core, or of the task that has started it. While one task is in a call
//! that blocks, no task of its thread runs. Afterwards the caller runs first, as if its call had just returned.

use std::cell::{Cell, RefCell};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use super::preemption::{self, CallProgress, Preemption, StoppableCall, TIME_STEP};
use crate::lock::Lock;
use crate::{core, random, time};

type BoxedTask<T> = Pin<Box<dyn Future<Output = T> + Send>>;

thread_local! {
    static CURRENT: RefCell<Option<Thread>> = const { RefCell::new(None) };
    static TURNS: Cell<u64> = const { Cell::new(0) };
    static TURNS_MAX: Cell<u64> = const { Cell::new(u64::MAX) };
}

#[derive(Debug, Default)]
struct ThreadState {
    is_serving: bool,
    /// Only cores are preempted, so the judges on other threads see one moment.
    is_core: bool,
    /// The time that commands have taken, and that has not passed yet.
    work: Duration,
    /// A task is stopped in the middle of its poll.
    is_preempted: bool,
    /// The time of the blocking calls that the running task has just made.
    owed: Duration,
    is_blocked: bool,
    /// The tasks that were woken while the thread was blocked.
    parked: Vec<Waker>,
}

/// A thread; clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Thread(Arc<Lock<ThreadState>>);

impl Thread {
    /// The caller's thread. The main task of a world has none, and gets a new one each time.
    pub fn current() -> Self {
        CURRENT.with_borrow(Clone::clone).unwrap_or_default()
    }

    /// Makes `task` a task of this thread.
    pub fn adopt<T>(&self, task: BoxedTask<T>) -> ThreadTask<T> {
        ThreadTask { stage: Some(TaskStage::Waiting(task)), thread: self.clone(), call: None }
    }

    /// A new thread for a core.
    pub fn of_core() -> Self {
        Self(Arc::new(Lock::new(ThreadState { is_core: true, ..ThreadState::default() })))
    }

    pub(super) fn is_core(&self) -> bool {
        self.0.lock().is_core
    }

    pub(super) fn add_work(&self, lasts: Duration) {
        self.0.lock().work += lasts;
    }

    /// The time of the work so far, once that is enough for a sleep.
    pub(super) fn take_work(&self) -> Option<Duration> {
        let work = &mut self.0.lock().work;
        (*work >= TIME_STEP).then(|| std::mem::take(work))
    }

    /// Blocks the caller until this thread is between two polls, which is where a real thread ends.
    pub fn finish_poll(&self) {
        while self.0.lock().is_preempted && preemption::stop_for(TIME_STEP) {}
    }

    /// Runs `work` on this thread, and also returns for how long it has blocked.
    fn enter<T>(&self, work: impl FnOnce() -> T) -> (T, Duration) {
        let outer = CURRENT.replace(Some(self.clone()));
        let result = work();
        CURRENT.set(outer);
        (result, std::mem::take(&mut self.0.lock().owed))
    }

    /// Returns false if the thread is free.
    fn park(&self, waker: &Waker) -> bool {
        let mut state = self.0.lock();
        if state.is_blocked && !state.parked.iter().any(|parked| parked.will_wake(waker)) {
            state.parked.push(waker.clone());
        }
        state.is_blocked
    }
}

/// A call that blocks its thread until this is dropped.
struct BlockingCall {
    thread: Thread,
    end: Pin<Box<dyn Future<Output = ()> + Send>>,
}

impl BlockingCall {
    fn begin(thread: Thread, lasts: Duration) -> Self {
        thread.0.lock().is_blocked = true;
        Self {
            thread,
            end: if lasts.is_zero() { Box::pin(let_ready_tasks_run()) } else { Box::pin(time::sleep(lasts)) },
        }
    }
}

async fn let_ready_tasks_run() {
    for _ in 0..=random::entropy_u64() % 8 {
        core::yield_now().await;
    }
}

impl Drop for BlockingCall {
    fn drop(&mut self) {
        self.thread.0.lock().is_blocked = false;
        let parked = std::mem::take(&mut self.thread.0.lock().parked);
        parked.into_iter().for_each(Waker::wake);
    }
}

enum TaskStage<T: 'static> {
    Waiting(BoxedTask<T>),
    /// In the middle of a poll, which has already made blocking calls of this length.
    Preempted(StoppableCall<(BoxedTask<T>, Poll<T>)>, Duration),
}

impl<T> TaskStage<T> {
    fn advance(self, waker: &Waker) -> CallProgress<(BoxedTask<T>, Poll<T>)> {
        match self {
            Self::Waiting(mut task) => {
                let waker = waker.clone();
                let poll = move || {
                    let poll = task.as_mut().poll(&mut Context::from_waker(&waker));
                    (task, poll)
                };
                if Preemption::is_on() { StoppableCall::new(poll).resume() } else { CallProgress::Returned(poll()) }
            }
            Self::Preempted(call, owed) => {
                // The stop may have used up a wake-up that was meant for the task.
                waker.wake_by_ref();
                Thread::current().0.lock().is_preempted = false;
                block(owed);
                call.resume()
            }
        }
    }
}

/// A task that runs only while its thread is free.
pub(crate) struct ThreadTask<T: 'static> {
    /// `None` while it runs.
    stage: Option<TaskStage<T>>,
    thread: Thread,
    call: Option<BlockingCall>,
}

impl<T> Future for ThreadTask<T> {
    type Output = T;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<T> {
        let Self { stage, thread, call } = self.get_mut();
        loop {
            if let Some(under_way) = call {
                ready!(under_way.end.as_mut().poll(cx));
                *call = None;
            }
            if thread.park(cx.waker()) {
                return Poll::Pending;
            }
            count_turn();
            let (progress, owed) = thread.enter(|| stage.take().expect("no poll has panicked").advance(cx.waker()));
            let lasts = match progress {
                CallProgress::Returned((task, poll)) => {
                    *stage = Some(TaskStage::Waiting(task));
                    if poll.is_ready() || owed.is_zero() {
                        return poll;
                    }
                    owed
                }
                CallProgress::Stopped(stopped, lasts) => {
                    *stage = Some(TaskStage::Preempted(stopped, owed));
                    thread.0.lock().is_preempted = true;
                    lasts
                }
            };
            *call = Some(BlockingCall::begin(thread.clone(), lasts));
        }
    }
}

/// The payload of the panic that ends a world whose tasks have used up their turns.
#[derive(Debug)]
pub struct OutOfTurns;

/// Bounds how often all tasks together may run. Unlike a limit of real time, it ends each replay at the same event.
pub fn limit_turns(max: u64) {
    TURNS_MAX.set(max);
}

/// How often tasks have run.
#[must_use]
pub fn turns() -> u64 {
    TURNS.get()
}

fn count_turn() {
    if TURNS.replace(turns() + 1) == TURNS_MAX.get() {
        std::panic::panic_any(OutOfTurns);
    }
}

/// Blocks the caller's thread for this long, from the caller's next wait on.
pub fn block(lasts: Duration) {
    Thread::current().0.lock().owed += lasts;
}

/// Whether the caller waits in a blocking call. No time-out can end such a wait.
pub(crate) fn is_in_blocking_call() -> bool {
    CURRENT.with_borrow(|thread| thread.as_ref().is_some_and(|thread| !thread.0.lock().owed.is_zero()))
}

/// Runs `call` on a new thread, and waits for as long as it blocks that thread.
pub(crate) async fn run_aside<T>(call: impl FnOnce() -> T) -> T {
    let thread = Thread::default();
    let (result, blocked) = thread.enter(|| preemption::without_stops(call));
    let owed = blocked + thread.take_work().unwrap_or_default();
    if !owed.is_zero() {
        time::sleep(owed).await;
    }
    result
}

/// Declares that the caller's thread serves clients.
pub fn mark_serving_thread() {
    Thread::current().0.lock().is_serving = true;
}

/// Whether the caller's thread serves clients.
#[must_use]
pub fn is_serving_thread() -> bool {
    Thread::current().0.lock().is_serving
}
