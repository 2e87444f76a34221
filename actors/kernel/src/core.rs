//! A core: one thread with one single-threaded event loop, which owns the tasks spawned on it. There is no work
//! stealing, so a core's data stays in its processor's caches. In the simulator a core is a group of tasks on the
//! simulated node that started it, and a blocking call of one task stops them all.
//!
//! A panic in a connection ends only that task. A panic in a shard or the log writer may leave half a change, so the
//! node must crash and recover from its files. Such code uses [`abort_on_panic`] or [`AbortOnUnwind`].

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::task::{Context, Poll};

#[cfg(not(madsim))]
mod busy_poll;
mod socket_yield;
mod turns;

#[cfg(not(madsim))]
pub use real::{Core, run, spawn};
#[cfg(madsim)]
pub use simulated::{Core, spawn};
pub use socket_yield::yield_to_sockets;
pub use turns::{Turns, TurnsSoFar, note_work};

/// Lets the core's other tasks run.
pub async fn yield_now() {
    tokio::task::yield_now().await;
}

/// [`yield_now`] for a function that polls: its task runs again after the core has looked at its sockets.
pub fn poll_later<T>(cx: &mut Context<'_>) -> Poll<T> {
    if std::pin::pin!(yield_now()).poll(cx).is_ready() {
        cx.waker().wake_by_ref();
    }
    Poll::Pending
}

/// Lets other threads run that wait for this one's processor. The system would let a thread that always has work finish its time slice
/// first, which is some milliseconds: too long for a request that has come meanwhile.
pub async fn give_way() {
    #[cfg(not(madsim))]
    yield_thread();
    yield_now().await;
}

/// On busy processors each yield costs a whole time slice. So a thread works for a quarter of the time that it has lost before it
/// yields again, or else it would hardly advance.
#[cfg(not(madsim))]
fn yield_thread() {
    thread_local!(static NEXT_NS: std::cell::Cell<u64> = const { std::cell::Cell::new(0) });
    let began_ns = crate::time::monotonic_ns();
    if began_ns >= NEXT_NS.get() {
        std::thread::yield_now();
        let ended_ns = crate::time::monotonic_ns();
        NEXT_NS.set(ended_ns + (ended_ns - began_ns) / 4);
    }
}

/// Lets the core's other tasks run after work that has taken about so long. In the simulator work takes no time by itself: there
/// that time passes here.
#[cfg(not(madsim))]
pub async fn rest_after(_work: std::time::Duration) {
    yield_now().await;
}

/// As in production, but for the time that the work would have taken.
#[cfg(madsim)]
pub async fn rest_after(work: std::time::Duration) {
    crate::time::sleep(work).await;
}

/// How many rounds of a spin loop take about this long. A round takes from 1 to 60 nanoseconds, depending on the processor.
pub fn spins_in(time: std::time::Duration) -> u32 {
    const ROUNDS: u32 = 500;
    // Nothing else runs while a simulated task spins, so one round shows all that more would.
    if cfg!(madsim) {
        return 1;
    }
    let measure = |_| {
        let began_ns = crate::time::monotonic_ns();
        (0..ROUNDS).for_each(|_| std::hint::spin_loop());
        crate::time::monotonic_ns() - began_ns
    };
    let round_ns = (0..3).map(measure).min().unwrap_or(0) / u64::from(ROUNDS);
    u32::try_from(time.as_nanos() / u128::from(round_ns.max(1))).unwrap_or(u32::MAX)
}

/// How many processors this process may use. The first answer stays, because a pinned thread would count one.
pub fn available_cores() -> usize {
    static COUNT: std::sync::OnceLock<usize> = std::sync::OnceLock::new();
    *COUNT.get_or_init(|| std::thread::available_parallelism().map_or(1, usize::from))
}

/// Runs an essential task: if it panics, the process aborts at once (in the simulator, the run fails).
pub async fn abort_on_panic<F: Future>(future: F) -> F::Output {
    // `None` after the task has ended in the simulator, where it may still be woken.
    let mut task = Some(Box::pin(future));
    std::future::poll_fn(move |cx| {
        let Some(running) = &mut task else { return Poll::Pending };
        catch_unwind(AssertUnwindSafe(|| running.as_mut().poll(cx))).unwrap_or_else(|panic| {
            let poll = abort(panic);
            task = None;
            poll
        })
    })
    .await
}

/// The result of `future`, or `None` if it panics.
pub(crate) async fn catch_panic<F: Future>(future: F) -> Option<F::Output> {
    let mut future = std::pin::pin!(future);
    std::future::poll_fn(|cx| match catch_unwind(AssertUnwindSafe(|| future.as_mut().poll(cx))) {
        Ok(poll) => poll.map(Some),
        #[cfg(madsim)]
        Err(panic) if panic.is::<NodeStopped>() => std::panic::resume_unwind(panic),
        Err(_) => Poll::Ready(None),
    })
    .await
}

/// Aborts the process when dropped by an unwinding panic; costs nothing otherwise. For essential code that runs inside a
/// task which is not essential itself, such as a write of the log on a core. A hold of shards does this by itself.
#[derive(Debug, Default)]
#[must_use = "the guard protects only the scope it lives in"]
pub struct AbortOnUnwind {}

impl AbortOnUnwind {
    /// Protects the rest of the scope.
    #[inline]
    pub fn new() -> Self {
        Self {}
    }
}

impl Drop for AbortOnUnwind {
    #[inline]
    fn drop(&mut self) {
        // The simulator's panic hook fails the run for any panic, so there is nothing to add.
        if !cfg!(madsim) && std::thread::panicking() {
            std::process::abort();
        }
    }
}

/// Aborts the node at once. The next start recovers from the disk.
#[cfg(not(madsim))]
pub fn abort_node() -> ! {
    std::process::abort()
}

/// Ends all tasks of the simulated machine, even if the caller's panic is caught. This panic is not a finding: the
/// timeline judges whether the stop was justified.
#[cfg(madsim)]
pub fn abort_node() -> ! {
    let machine = madsim::plugin::node();
    crate::net::wires::process_ended(machine);
    madsim::runtime::Handle::current().kill(machine);
    std::panic::panic_any(NodeStopped)
}

/// The panic payload of [`abort_node`] in the simulator.
#[cfg(madsim)]
#[derive(Debug)]
pub struct NodeStopped;

/// Panics at a client's request. Only the calling task may be affected.
#[cfg(not(madsim))]
pub fn panic_as_asked() -> ! {
    panic!("a client asked for it")
}

/// Panics at a client's request. The simulator does not count this as a finding.
#[cfg(madsim)]
pub fn panic_as_asked() -> ! {
    std::panic::panic_any(PanicAsked)
}

/// The panic payload of [`panic_as_asked`] in the simulator.
#[cfg(madsim)]
#[derive(Debug)]
pub struct PanicAsked;

/// The panic hook has already logged the cause. Nothing may run after it, not even destructors.
#[cfg(not(madsim))]
#[cold]
fn abort<T>(_panic: Box<dyn std::any::Any + Send>) -> Poll<T> {
    std::process::abort()
}

/// A node that stopped itself is gone already, and a panic that was asked for ends its task, as in production. Any other panic has already failed the run by the simulator's panic
/// hook; the executor carries it to the runner.
#[cfg(madsim)]
#[cold]
fn abort<T>(panic: Box<dyn std::any::Any + Send>) -> Poll<T> {
    if !panic.is::<NodeStopped>() && !panic.is::<PanicAsked>() {
        std::panic::resume_unwind(panic);
    }
    Poll::Pending
}

#[cfg(not(madsim))]
mod real {
    use super::Turns;
    use super::busy_poll::BusyPoll;
    use crate::lock::Lock;
    use crate::os::affinity::unpin_thread;
    use crate::processors::{ThreadClock, ThreadTimes};
    use std::io;
    use std::pin::Pin;
    use std::sync::{Arc, OnceLock};
    use std::thread::JoinHandle;

    use tokio::runtime::{Builder, Handle, Runtime};
    use tokio::sync::watch;

    /// A thread's stack must fit the 200 nested C calls of a script. Unused pages take no memory.
    const STACK_BYTES: usize = 8 << 20;

    /// A running core. Dropping the handle leaves it running; [`Core::stop`] ends it.
    #[derive(Debug)]
    pub struct Core {
        index: usize,
        handle: Handle,
        stop: watch::Sender<bool>,
        thread: Lock<Option<JoinHandle<()>>>,
        turns: Arc<Turns>,
        busy_poll: Arc<BusyPoll>,
        clock: Arc<OnceLock<ThreadClock>>,
    }

    impl Core {
        /// Starts a core whose thread is called `name-index`.
        pub fn start(name: &str, index: usize) -> io::Result<Self> {
            let (turns, busy_poll) = (Arc::new(Turns::default()), Arc::new(BusyPoll::default()));
            let runtime = counted_loop(&turns, &busy_poll)?;
            let handle = runtime.handle().clone();
            let (poller, polled_turns) = (busy_poll.clone(), turns.clone());
            handle.spawn(async move { poller.run(&polled_turns).await });
            let runtime = EventLoop(Some(runtime));
            let (stop, mut stopped) = watch::channel(false);
            let clock = Arc::new(OnceLock::new());
            let own_clock = clock.clone();
            let thread = std::thread::Builder::new().name(format!("{name}-{index}")).stack_size(STACK_BYTES).spawn(
                move || {
                    unpin_thread();
                    own_clock.get_or_init(ThreadClock::of_this_thread);
                    runtime.block_on(async move {
                        let _ = stopped.wait_for(|stop| *stop).await;
                    });
                },
            )?;
            Ok(Self { index, handle, stop, thread: Lock::new(Some(thread)), turns, busy_poll, clock })
        }

        /// Makes the core poll for this long after its last command, before it sleeps.
        pub fn set_busy_poll(&self, limit: std::time::Duration) {
            self.busy_poll.set(limit);
        }

        /// The core's number.
        pub fn index(&self) -> usize {
            self.index
        }

        /// The statistics of the core's event loop.
        pub fn turns(&self) -> Arc<Turns> {
            self.turns.clone()
        }

        /// How long the core's thread has run, and waited for a processor.
        pub fn times(&self) -> Option<ThreadTimes> {
            self.clock.get()?.read()
        }

        /// Runs `task` on this core, from any thread.
        pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
            spawn_boxed(&self.handle, Box::pin(task));
        }

        /// Ends the core: its tasks are dropped where they wait, and its thread is waited for (unless it is the caller's).
        pub fn stop(&self) {
            self.stop.send_replace(true);
            let thread = self.thread.lock().take();
            if let Some(thread) = thread.filter(|thread| thread.thread().id() != std::thread::current().id()) {
                let _ = thread.join();
            }
        }
    }

    /// Runs `task` on the core of the caller.
    pub fn spawn(task: impl Future<Output = ()> + Send + 'static) {
        spawn_boxed(&Handle::current(), Box::pin(task));
    }

    /// Not generic, because tokio's code for a task would be compiled again for each kind of task.
    fn spawn_boxed(runtime: &Handle, task: Pin<Box<dyn Future<Output = ()> + Send>>) {
        runtime.spawn(task);
    }

    /// Makes the calling thread a core for as long as `main` runs. For `main` alone.
    pub fn run<F: Future>(main: F) -> io::Result<F::Output> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        Ok(EventLoop(Some(runtime)).block_on(main))
    }

    /// A runtime that ends without waiting. A plain one waits for name lookups, which cannot be interrupted, and panics
    /// if a task drops it, as happens when its thread cannot be started.
    struct EventLoop(Option<Runtime>);

    impl EventLoop {
        fn block_on<F: Future>(&self, future: F) -> F::Output {
            self.0.as_ref().expect("only the drop takes the runtime").block_on(future)
        }
    }

    impl Drop for EventLoop {
        fn drop(&mut self) {
            if let Some(runtime) = self.0.take() {
                runtime.shutdown_background();
            }
        }
    }

    fn counted_loop(turns: &Arc<Turns>, busy_poll: &Arc<BusyPoll>) -> io::Result<Runtime> {
        let (begins, ends, busy_poll) = (turns.clone(), turns.clone(), busy_poll.clone());
        let before_sleep = move || {
            if ends.end() {
                busy_poll.after_work();
            }
        };
        let mut builder = Builder::new_current_thread();
        builder.on_thread_start(unpin_thread);
        builder.enable_all().on_thread_unpark(move || begins.begin()).on_thread_park(before_sleep).build()
    }
}

#[cfg(madsim)]
mod simulated {
    use super::Turns;
    use crate::lock::Lock;
    use crate::simulation::threads::Thread;
    use std::io;
    use std::sync::Arc;

    use madsim::task::AbortHandle;

    /// A group of tasks on the simulated node that started it.
    #[derive(Debug)]
    pub struct Core {
        index: usize,
        thread: Thread,
        tasks: Lock<Vec<AbortHandle>>,
    }

    impl Core {
        /// Starts an empty group.
        pub fn start(_name: &str, index: usize) -> io::Result<Self> {
            Ok(Self { index, thread: Thread::of_core(), tasks: Lock::default() })
        }

        /// The core's number.
        pub fn index(&self) -> usize {
            self.index
        }

        /// A simulated core never sleeps, so this changes nothing.
        pub fn set_busy_poll(&self, _limit: std::time::Duration) {}

        /// Always zero, because a simulated core has no event loop.
        pub fn turns(&self) -> Arc<Turns> {
            Arc::default()
        }

        /// Nothing, because a simulated core uses no processor.
        pub fn times(&self) -> Option<crate::processors::ThreadTimes> {
            None
        }

        /// Runs `task` in this group. The caller is on the same node.
        pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
            let task = self.thread.adopt(Box::pin(super::abort_on_panic(task)));
            let handle = madsim::task::spawn(task).abort_handle();
            let mut tasks = self.tasks.lock();
            if tasks.len() == tasks.capacity() {
                tasks.retain(|task| !task.is_finished());
            }
            tasks.push(handle);
        }

        /// Ends the group's tasks where they wait.
        pub fn stop(&self) {
            self.thread.finish_poll();
            let tasks = std::mem::take(&mut *self.tasks.lock());
            for task in tasks {
                task.abort();
            }
        }
    }

    /// Runs `task` on the thread of the caller.
    pub fn spawn(task: impl Future<Output = ()> + Send + 'static) {
        madsim::task::spawn(Thread::current().adopt(Box::pin(super::abort_on_panic(task))));
    }
}

#[cfg(all(test, not(madsim)))]
mod tests {
    use super::*;

    #[test]
    fn tasks_run_on_their_core_until_it_stops() {
        let core = Core::start("test", 7).unwrap();
        let (answer, received) = std::sync::mpsc::channel();
        let (dropped, dropped_received) = std::sync::mpsc::channel::<()>();
        core.spawn(async move {
            let first = std::thread::current().name().map(str::to_owned);
            spawn(async move {
                yield_now().await;
                let second = std::thread::current().name().map(str::to_owned);
                answer.send((first, second)).unwrap();
                let _held = dropped;
                std::future::pending::<()>().await;
            });
        });
        let expected = Some("test-7".to_owned());
        assert_eq!(received.recv().unwrap(), (expected.clone(), expected));
        core.stop();
        assert!(dropped_received.recv().is_err(), "the waiting task was dropped with its core");
    }

    #[test]
    fn a_core_may_stop_itself() {
        let core = std::sync::Arc::new(Core::start("test", 0).unwrap());
        let (done, received) = std::sync::mpsc::channel();
        let itself = core.clone();
        core.spawn(async move {
            itself.stop();
            done.send(()).unwrap();
        });
        received.recv().unwrap();
    }

    #[test]
    fn guarded_code_without_a_panic_is_unchanged() {
        let _guard = AbortOnUnwind::new();
        assert_eq!(run(abort_on_panic(async { 41 + 1 })).unwrap(), 42);
    }
}
