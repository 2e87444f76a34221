//! Simulated threads. Each task belongs to the thread of its core, or of the task that has started it. While one task is in a call
//! that blocks, no task of its thread runs. Afterwards the caller runs first, as if its call had just returned.

use std::cell::RefCell;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use crate::lock::Lock;
use crate::time;

thread_local! {
    static CURRENT: RefCell<Option<Thread>> = const { RefCell::new(None) };
}

#[derive(Debug, Default)]
struct ThreadState {
    is_serving: bool,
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
    pub fn adopt<T>(&self, task: Pin<Box<dyn Future<Output = T> + Send>>) -> ThreadTask<T> {
        ThreadTask { task, thread: self.clone(), call: None }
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
        Self { thread, end: Box::pin(time::sleep(lasts)) }
    }
}

impl Drop for BlockingCall {
    fn drop(&mut self) {
        self.thread.0.lock().is_blocked = false;
        let parked = std::mem::take(&mut self.thread.0.lock().parked);
        parked.into_iter().for_each(Waker::wake);
    }
}

/// A task that runs only while its thread is free.
pub(crate) struct ThreadTask<T> {
    task: Pin<Box<dyn Future<Output = T> + Send>>,
    thread: Thread,
    call: Option<BlockingCall>,
}

impl<T> Future for ThreadTask<T> {
    type Output = T;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<T> {
        let Self { task, thread, call } = self.get_mut();
        loop {
            if let Some(under_way) = call {
                ready!(under_way.end.as_mut().poll(cx));
                *call = None;
            }
            if thread.park(cx.waker()) {
                return Poll::Pending;
            }
            let (poll, owed) = thread.enter(|| task.as_mut().poll(cx));
            if poll.is_ready() || owed.is_zero() {
                return poll;
            }
            *call = Some(BlockingCall::begin(thread.clone(), owed));
        }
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
    let (result, owed) = Thread::default().enter(call);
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
