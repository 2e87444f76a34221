//! Fibers: synchronous code on its own stack, which can be suspended and resumed on the same thread.
//!
//! A script cannot await inside the interpreter's C frames, but must yield its core. A fiber runs until it ends or
//! calls [`suspend`], and never moves to another thread. Dropping a suspended fiber leaks its frames, because the
//! interpreter would catch an unwind.
#![allow(unsafe_code)]

use std::cell::{Cell, RefCell};
use std::mem::ManuallyDrop;
use std::pin::Pin;
use std::ptr;
use std::thread::ThreadId;

use corosensei::stack::DefaultStack;
use corosensei::{Coroutine, CoroutineResult, Yielder};

/// A fiber's stack must fit the 200 nested C calls of a script. It has a guard page, and unused pages take no memory.
const STACK_BYTES: usize = 8 << 20;
/// How many unused stacks a thread keeps.
const KEPT_MAX: usize = 4;

type AwaitedWork = Pin<Box<dyn Future<Output = ()> + Send>>;

thread_local! {
    /// On its way from [`wait_for`] to the [`Fiber`] that is suspending.
    static AWAITED: Cell<Option<AwaitedWork>> = const { Cell::new(None) };
    static STACKS: RefCell<Vec<DefaultStack>> = const { RefCell::new(Vec::new()) };
    /// The fiber that runs on this thread: null outside of all.
    static CURRENT: Cell<*const Yielder<(), ()>> = const { Cell::new(ptr::null()) };
}

/// A fiber in the middle of its code.
pub struct Fiber<R: Send + 'static> {
    coroutine: ManuallyDrop<Coroutine<(), (), R>>,
    home: ThreadId,
    awaited: Option<AwaitedWork>,
}

// SAFETY: the coroutine is touched by `resume` alone, which checks that it is on the thread it began on; dropping does
// nothing to it. Its result is `Send`.
unsafe impl<R: Send> Send for Fiber<R> {}

/// Restores the caller's own fiber as the current one after a resume, also on a panic.
struct Outer(*const Yielder<(), ()>);

impl Drop for Outer {
    fn drop(&mut self) {
        CURRENT.set(self.0);
    }
}

/// The result of running a fiber.
pub enum Turn<R: Send + 'static> {
    /// The fiber returned this value.
    Ended(R),
    /// The fiber called [`suspend`].
    Suspended(Fiber<R>),
}

/// Runs `body` on a stack of its own until it ends or suspends. Where there is no memory for a stack, it runs on the caller's
/// and [`suspend`] does nothing.
pub fn start<R: Send + 'static>(body: impl FnOnce() -> R + 'static) -> Turn<R> {
    let stack = STACKS.with_borrow_mut(Vec::pop).map_or_else(|| DefaultStack::new(STACK_BYTES), Ok);
    let Ok(stack) = stack else { return Turn::Ended(body()) };
    let coroutine = Coroutine::with_stack(stack, move |yielder, ()| {
        CURRENT.set(yielder);
        body()
    });
    go_on(coroutine)
}

fn go_on<R: Send + 'static>(mut coroutine: Coroutine<(), (), R>) -> Turn<R> {
    let result = {
        let _outer = Outer(CURRENT.get());
        coroutine.resume(())
    };
    match result {
        CoroutineResult::Return(value) => {
            STACKS.with_borrow_mut(|stacks| {
                if stacks.len() < KEPT_MAX {
                    stacks.push(coroutine.into_stack());
                }
            });
            Turn::Ended(value)
        }
        CoroutineResult::Yield(()) => Turn::Suspended(Fiber {
            coroutine: ManuallyDrop::new(coroutine),
            home: std::thread::current().id(),
            awaited: AWAITED.take(),
        }),
    }
}

impl<R: Send + 'static> Fiber<R> {
    /// Runs the future that the fiber has passed to [`wait_for`], if any.
    pub async fn ready(&mut self) {
        if let Some(awaited) = self.awaited.take() {
            awaited.await;
        }
    }

    /// Runs the fiber until it ends or suspends again.
    ///
    /// # Panics
    /// If called on another thread than the one that started the fiber.
    pub fn resume(self) -> Turn<R> {
        assert_eq!(self.home, std::thread::current().id(), "a fiber stays on its thread");
        go_on(ManuallyDrop::into_inner(self.coroutine))
    }
}

/// Suspends the current fiber until it is resumed. Returns false outside a fiber.
pub fn suspend() -> bool {
    let current = CURRENT.get();
    if current.is_null() {
        return false;
    }
    // SAFETY: `CURRENT` is set while the code of that fiber runs and at no other time: its start and the line below set it,
    // `go_on` takes it back. The yielder lives as long as that code.
    unsafe { (*current).suspend(()) };
    CURRENT.set(current);
    true
}

/// Suspends the current fiber while [`Fiber::ready`] runs `future`. Returns nothing outside a fiber.
pub fn wait_for<T: Send + 'static>(future: impl Future<Output = T> + Send + 'static) -> Option<T> {
    let (sender, mut result) = is_inside().then(crate::sync::oneshot::channel)?;
    AWAITED.set(Some(Box::pin(async move { drop(sender.send(future.await)) })));
    suspend();
    result.try_recv().ok()
}

/// Runs `work` on a worker thread while the current fiber is suspended. Outside a fiber the caller runs it.
pub fn compute<T: Send + 'static>(work: impl FnOnce() -> T + Send) -> T {
    /// Blocks in its drop until the sender is gone.
    struct Join(std::sync::mpsc::Receiver<()>);
    impl Drop for Join {
        fn drop(&mut self) {
            let _ = self.0.recv();
        }
    }

    if !is_inside() {
        return work();
    }
    let work: Box<dyn FnOnce() -> T + Send + '_> = Box::new(work);
    // SAFETY: what `work` borrows outlives it. This function returns only with the result, and a fiber that is never resumed
    // keeps its frames. `Join` keeps a stopping core from ending its thread, and so its thread-locals, before the worker.
    let work: Box<dyn FnOnce() -> T + Send + 'static> = unsafe { std::mem::transmute(work) };
    let result = wait_for(async move {
        let (running, ended) = std::sync::mpsc::channel();
        let _join = Join(ended);
        let on_worker = crate::blocking::compute(move || {
            let _running = running;
            let _guard = crate::core::AbortOnUnwind::new();
            work()
        });
        on_worker.await
    });
    result.unwrap_or_else(|| std::process::abort())
}

/// Whether the caller runs in a fiber.
#[must_use]
pub fn is_inside() -> bool {
    !CURRENT.get().is_null()
}

#[cfg(all(test, not(madsim)))]
mod tests {
    use super::*;
    use std::rc::Rc;

    fn suspended<R: Send + std::fmt::Debug>(turn: Turn<R>) -> Fiber<R> {
        match turn {
            Turn::Suspended(fiber) => fiber,
            Turn::Ended(value) => panic!("it ended with {value:?}"),
        }
    }

    fn ended<R: Send>(turn: Turn<R>) -> R {
        match turn {
            Turn::Ended(value) => value,
            Turn::Suspended(_) => panic!("it has not ended"),
        }
    }

    #[test]
    fn fibers_take_turns_and_nest() {
        let steps = Rc::new(RefCell::new(Vec::new()));
        let begin = |name: u32| {
            let steps = steps.clone();
            start(move || {
                for step in 0..2 {
                    steps.borrow_mut().push(name * 10 + step);
                    assert!(suspend());
                    assert!(is_inside());
                }
                name
            })
        };
        let (one, two) = (suspended(begin(1)), suspended(begin(2)));
        let outer = start({
            let steps = steps.clone();
            move || {
                let one = suspended(one.resume());
                assert!(is_inside(), "the inner one has given the place back");
                suspend();
                steps.borrow_mut().push(99);
                ended(one.resume())
            }
        });
        let two = suspended(two.resume());
        assert_eq!(ended(suspended(outer).resume()), 1);
        assert_eq!(ended(two.resume()), 2);
        assert_eq!(*steps.borrow(), [10, 20, 11, 21, 99]);
        assert!(!suspend() && !is_inside());
    }

    #[test]
    fn a_worker_uses_what_a_suspended_fiber_has() {
        let mut fiber = suspended(start(|| {
            let mut threads = vec![std::thread::current().id()];
            compute(|| threads.push(std::thread::current().id()));
            threads
        }));
        crate::core::run(fiber.ready()).unwrap();
        let threads = ended(fiber.resume());
        assert_ne!(threads[0], threads[1]);
    }

    #[test]
    fn a_dropped_fiber_is_forgotten_and_a_panic_reaches_the_caller() {
        let _ = suspended(start(suspend));
        let caught = std::panic::catch_unwind(|| ended(start(|| -> u32 { panic!("on purpose") })));
        assert!(caught.is_err() && !is_inside());
        assert_eq!(ended(start(|| 5)), 5);
    }

    #[test]
    #[expect(clippy::disallowed_methods, reason = "two threads are what it is about")]
    fn a_fiber_stays_on_its_thread() {
        let fiber = suspended(start(suspend));
        assert!(std::thread::spawn(move || fiber.resume()).join().is_err());
    }
}
