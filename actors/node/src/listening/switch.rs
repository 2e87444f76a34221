//! When connections are accepted from the sockets of a service manager. Those sockets outlive the server, so a
//! connection that stays in their queue during a stop and a start is served afterwards.

use simurgh_kernel::lock::Lock;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

/// Closed until the data is loaded, and while an [`AcceptPause`] exists.
#[derive(Debug, Default)]
pub struct AcceptSwitch(Lock<SwitchState>);

#[derive(Debug, Default)]
struct SwitchState {
    has_data: bool,
    pauses: usize,
    listeners: Vec<Waker>,
}

/// Keeps new connections in the queues of the service manager's sockets until it is dropped.
#[derive(Debug)]
#[must_use = "connections wait only while this exists"]
pub struct AcceptPause(Arc<AcceptSwitch>);

impl AcceptSwitch {
    fn change(&self, change: impl FnOnce(&mut SwitchState)) {
        let mut state = self.0.lock();
        change(&mut state);
        state.listeners.drain(..).for_each(Waker::wake);
    }

    pub fn open_after_loading(&self) {
        self.change(|state| state.has_data = true);
    }

    pub fn pause(self: &Arc<Self>) -> AcceptPause {
        self.change(|state| state.pauses += 1);
        AcceptPause(self.clone())
    }

    pub fn poll_open(&self, cx: &Context<'_>) -> Poll<()> {
        let mut state = self.0.lock();
        if state.has_data && state.pauses == 0 {
            return Poll::Ready(());
        }
        if !state.listeners.iter().any(|known| known.will_wake(cx.waker())) {
            state.listeners.push(cx.waker().clone());
        }
        Poll::Pending
    }
}

impl Drop for AcceptPause {
    fn drop(&mut self) {
        self.0.change(|state| state.pauses -= 1);
    }
}
