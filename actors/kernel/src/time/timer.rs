//! Sleeping in the simulator. madsim's own sleep sets another timer at every poll and never cancels one. Those timers cost time,
//! and they wake tasks for no reason, which hides lost wake-ups. This sleep sets one timer, and dropping it cancels the wake-up.

use crate::lock::Lock;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use super::Elapsed;
use crate::simulation::threads;

/// The task that a timer wakes.
#[derive(Debug, Default)]
struct Alarm(Lock<Option<Waker>>);

impl Alarm {
    fn replace(&self, waker: Option<Waker>) -> Option<Waker> {
        std::mem::replace(&mut self.0.lock(), waker)
    }
}

impl Wake for Alarm {
    fn wake(self: Arc<Self>) {
        if let Some(waker) = self.replace(None) {
            waker.wake();
        }
    }
}

/// Ready when its time has passed.
#[derive(Debug)]
pub struct Sleep {
    timer: madsim::time::Sleep,
    alarm: Option<Arc<Alarm>>,
}

/// Sleeps for `duration` from now, and for a millisecond at least.
pub fn sleep(duration: Duration) -> Sleep {
    Sleep { timer: madsim::time::sleep(duration), alarm: None }
}

impl Future for Sleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        if self.timer.is_elapsed() {
            return Poll::Ready(());
        }
        let alarm = self.alarm.get_or_insert_default();
        if alarm.replace(Some(cx.waker().clone())).is_some() {
            return Poll::Pending;
        }
        let waker = Waker::from(alarm.clone());
        Pin::new(&mut self.timer).poll(&mut Context::from_waker(&waker))
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        if let Some(alarm) = &self.alarm {
            alarm.replace(None);
        }
    }
}

/// Waits for `future`, at most for `limit`.
pub async fn timeout<F: Future>(limit: Duration, future: F) -> Result<F::Output, Elapsed> {
    let (mut future, mut timer) = (pin!(future), None);
    poll_fn(|cx| match future.as_mut().poll(cx) {
        Poll::Ready(output) => Poll::Ready(Ok(output)),
        Poll::Pending => {
            let timer = Pin::new(timer.get_or_insert_with(|| sleep(limit)));
            if threads::is_in_blocking_call() { Poll::Pending } else { timer.poll(cx).map(|()| Err(Elapsed)) }
        }
    })
    .await
}
