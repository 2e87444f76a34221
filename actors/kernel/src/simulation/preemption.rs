//! Stops a simulated core in the middle of a task's poll, so that other threads run meanwhile. That happens where a shard is taken
//! or released, for the time that commands take, and where a core hands something over: at the release of a lock, which guards each
//! mailbox, inbox and buffer.
//!
//! Such a poll runs on a stack of its own. A script's fiber is never stopped here, because all simulated threads share the
//! interpreters' thread-locals. It has turns of its own, and its time passes when its shards are released.
#![allow(unsafe_code)]

use std::cell::{Cell, RefCell};
use std::mem::ManuallyDrop;
use std::panic::Location;
use std::ptr;
use std::time::Duration;

use corosensei::stack::DefaultStack;
use corosensei::{Coroutine, CoroutineResult, Yielder};
use simurgh_protocol::sometimes;

use super::threads::Thread;
use crate::{fiber, random};

/// As for a real core.
const STACK_BYTES: usize = 8 << 20;
/// The shortest simulated sleep. Shorter work adds up until it reaches this.
pub(super) const TIME_STEP: Duration = Duration::from_millis(1);
/// Some estimates have no bound, and the judges' patience has one.
const WORK_MAX: Duration = Duration::from_millis(10);

/// How the cores of a timeline are stopped. By default they never are.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Preemption {
    /// A core is stopped at one in so many takes and releases of shards.
    pub at_shards_one_in: u64,
    /// A core is stopped at one in so many releases of its last lock.
    pub at_locks_one_in: u64,
    /// The time of one step of a command's effort.
    pub step_ns: u64,
}

thread_local! {
    static IN_FORCE: Cell<Preemption> = Cell::default();
    static STACKS: RefCell<Vec<DefaultStack>> = const { RefCell::new(Vec::new()) };
    /// The locks that the running thread has. No thread is stopped with one, because all share one real thread.
    static LOCKS: Cell<u32> = const { Cell::new(0) };
    /// Stops the running poll. Null where nothing may be stopped.
    static YIELDER: Cell<*const Yielder<(), Duration>> = const { Cell::new(ptr::null()) };
}

impl Preemption {
    /// Applies to all machines from now on.
    pub fn put_in_force(self) {
        IN_FORCE.set(self);
    }

    pub(super) fn is_on() -> bool {
        IN_FORCE.get() != Self::default()
    }
}

/// A call on its own stack. Dropping it leaks its frames, because a killed process runs no destructors.
pub(super) struct StoppableCall<R: 'static>(ManuallyDrop<Coroutine<(), Duration, R>>);

// SAFETY: only tasks of the simulator own such a call, and they never leave the one real thread of their world.
unsafe impl<R> Send for StoppableCall<R> {}

/// How far a call has come.
pub(super) enum CallProgress<R: 'static> {
    Returned(R),
    /// It goes on after this time.
    Stopped(StoppableCall<R>, Duration),
}

impl<R> StoppableCall<R> {
    pub fn new(call: impl FnOnce() -> R + 'static) -> Self {
        let stack = STACKS.with_borrow_mut(Vec::pop);
        let stack = stack.unwrap_or_else(|| DefaultStack::new(STACK_BYTES).expect("memory for a stack"));
        Self(ManuallyDrop::new(Coroutine::with_stack(stack, move |yielder, ()| {
            YIELDER.set(yielder);
            call()
        })))
    }

    pub fn resume(mut self) -> CallProgress<R> {
        match without_stops(|| self.0.resume(())) {
            CoroutineResult::Yield(lasts) => CallProgress::Stopped(self, lasts),
            CoroutineResult::Return(result) => {
                STACKS.with_borrow_mut(|stacks| stacks.push(ManuallyDrop::into_inner(self.0).into_stack()));
                CallProgress::Returned(result)
            }
        }
    }
}

/// Runs `work` without stopping the caller's poll.
pub fn without_stops<R>(work: impl FnOnce() -> R) -> R {
    struct Restore(*const Yielder<(), Duration>);
    impl Drop for Restore {
        fn drop(&mut self) {
            YIELDER.set(self.0);
        }
    }

    let _restore = Restore(YIELDER.replace(ptr::null()));
    work()
}

fn can_stop() -> bool {
    !YIELDER.get().is_null() && !fiber::is_inside() && !std::thread::panicking()
}

/// Stops the caller's thread if that is possible, and returns whether it was.
pub(super) fn stop_for(lasts: Duration) -> bool {
    if !can_stop() {
        return false;
    }
    let yielder = YIELDER.get();
    // SAFETY: `YIELDER` is set only while its call runs: the call's start and the line below set it, and `resume` takes it back.
    unsafe { (*yielder).suspend(lasts) };
    YIELDER.set(yielder);
    true
}

/// Other threads may run here.
pub fn may_be_preempted() {
    if !can_stop() || !Thread::current().is_core() {
        return;
    }
    let_work_pass();
    stop_by_chance(IN_FORCE.get().at_shards_one_in);
}

fn stop_by_chance(one_in: u64) {
    if one_in > 0 && random::entropy_u64().is_multiple_of(one_in) {
        sometimes!(Preempted);
        stop_for(if random::entropy_u64().is_multiple_of(2) { TIME_STEP } else { Duration::ZERO });
    }
}

/// The time for which a thread has a lock. Other threads may run at its end.
#[derive(Debug)]
pub(crate) struct CriticalSection(&'static Location<'static>);

impl CriticalSection {
    #[track_caller]
    pub fn enter() -> Self {
        LOCKS.set(LOCKS.get() + 1);
        Self(Location::caller())
    }

    /// The simulated clocks, disks and wires have locks too, but stand for calls that no thread can interrupt.
    fn is_of_server(&self) -> bool {
        match self.0.file().strip_prefix("actors/kernel/src/") {
            Some(file) => ["actor/mailbox.rs", "append_lock.rs", "channel.rs"].contains(&file),
            None => self.0.file().starts_with("actors/"),
        }
    }
}

impl Drop for CriticalSection {
    fn drop(&mut self) {
        LOCKS.set(LOCKS.get() - 1);
        let one_in = IN_FORCE.get().at_locks_one_in;
        if one_in > 0 && LOCKS.get() == 0 && can_stop() && self.is_of_server() && Thread::current().is_core() {
            stop_by_chance(one_in);
        }
    }
}

/// Takes the time of a command with so many steps of effort.
pub fn take_time(steps: impl FnOnce() -> usize) {
    let step_ns = IN_FORCE.get().step_ns;
    if step_ns > 0 {
        let lasts = Duration::from_nanos(step_ns.saturating_mul((steps() as u64).saturating_add(1)));
        Thread::current().add_work(lasts.min(WORK_MAX));
        let_work_pass();
    }
}

fn let_work_pass() {
    if can_stop()
        && let Some(work) = Thread::current().take_work()
    {
        sometimes!(CommandTookTime);
        stop_for(work.min(WORK_MAX));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::{self, Core};
    use crate::net::faults::Faults;
    use crate::{simulation, time};

    #[test]
    fn a_command_delays_its_own_core_and_no_other() {
        simulation::run(1, Faults::default(), || async {
            Preemption { step_ns: 1_000_000, ..Preemption::default() }.put_in_force();
            let (sender, mut events) = tokio::sync::mpsc::unbounded_channel();
            let note = move |event: &'static str| sender.send((event, time::monotonic_ns() / 1_000_000)).unwrap();
            let (note_command, note_neighbour) = (note.clone(), note.clone());
            Core::start("busy", 0).unwrap().spawn(async move {
                core::spawn(async move { note_neighbour("neighbour") });
                take_time(|| 4);
                note_command("command");
            });
            Core::start("free", 1).unwrap().spawn(async move {
                time::sleep(2 * TIME_STEP).await;
                note("other core");
            });
            for expected in [("other core", 2), ("command", 5), ("neighbour", 5)] {
                assert_eq!(events.recv().await, Some(expected));
            }
        });
    }
}
