//! A yield that lasts until the core has looked at its sockets.
//!
//! Any wake-up ends an ordinary yield. A task that is woken in each turn, as a writer is by the log, thus keeps the run queue filled,
//! and the runtime then looks at its sockets only after dozens of turns.

use super::poll_later;
use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

/// Tells the wake-up that ends a yield from all others.
struct YieldEnd {
    has_come: AtomicBool,
    task: Waker,
}

impl Wake for YieldEnd {
    fn wake(self: Arc<Self>) {
        self.has_come.store(true, Ordering::Release);
        self.task.wake_by_ref();
    }
}

/// Lets the core look at its sockets, even if this task is woken meanwhile. The future must stay in the task that first polls it.
pub async fn yield_to_sockets() {
    let mut awaited: Option<Arc<YieldEnd>> = None;
    poll_fn(|cx| match &awaited {
        Some(end) if end.has_come.load(Ordering::Acquire) => Poll::Ready(()),
        Some(_) => Poll::Pending,
        None => {
            let end = Arc::new(YieldEnd { has_come: AtomicBool::new(false), task: cx.waker().clone() });
            awaited = Some(end.clone());
            poll_later(&mut Context::from_waker(&end.into()))
        }
    })
    .await;
}
