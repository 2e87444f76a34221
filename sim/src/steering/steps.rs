//! Counts the *steps* of all nodes during an event: each [moment](super), and each call of a disk. A fault can then strike at any
//! step, however short that step is.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::task::{Poll, Waker};

/// The step that comes only with the event's end.
pub const END: u64 = u64::MAX;

thread_local! {
    /// `None` before the event.
    static COUNT: Cell<Option<u64>> = const { Cell::new(None) };
    static WAITERS: RefCell<Vec<(u64, Waker)>> = const { RefCell::new(Vec::new()) };
}

/// No step counts until [`begin`].
pub fn reset() {
    COUNT.set(None);
}

/// The event begins.
pub fn begin() {
    COUNT.set(Some(0));
}

/// A node takes a step.
pub fn note() {
    let Some(count) = COUNT.get().map(|count| count.saturating_add(1)) else { return };
    COUNT.set(Some(count));
    WAITERS.with_borrow_mut(|waiters| {
        waiters.extract_if(.., |(due, _)| *due <= count).for_each(|(_, waiter)| waiter.wake());
    });
}

/// The event has ended, so nobody waits any longer. Returns its steps.
pub fn end() -> u64 {
    let count = COUNT.replace(Some(END));
    note();
    count.unwrap_or(0)
}

/// Whether the event has ended.
pub fn has_ended() -> bool {
    COUNT.get() == Some(END)
}

/// Waits for the step with this number.
pub async fn until(due: u64) {
    poll_fn(|context| {
        if COUNT.get() >= Some(due) {
            return Poll::Ready(());
        }
        WAITERS.with_borrow_mut(|waiters| waiters.push((due, context.waker().clone())));
        Poll::Pending
    })
    .await;
}
