//! The connections that wait for their peer. When the port is full, the one that has waited longest makes room, so
//! idle connections cannot keep a health check out.

use simurgh_kernel::lock::{Lock, LockGuard};
use simurgh_kernel::sync::oneshot;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::task::Poll;

#[derive(Default)]
pub(super) struct IdleConnections(Lock<IdleQueue>);

#[derive(Default)]
struct IdleQueue {
    /// In the order in which the waits began. Dropping a sender ends its wait.
    waits: BTreeMap<u64, oneshot::Sender<()>>,
    next: u64,
}

/// Leaves the queue when dropped.
struct Place<'a>(&'a IdleConnections, u64);

impl Drop for Place<'_> {
    fn drop(&mut self) {
        self.0.queue().waits.remove(&self.1);
    }
}

impl IdleConnections {
    fn queue(&self) -> LockGuard<'_, IdleQueue> {
        self.0.lock()
    }

    fn join(&self, sender: oneshot::Sender<()>) -> Place<'_> {
        let mut queue = self.queue();
        let number = queue.next;
        queue.next += 1;
        queue.waits.insert(number, sender);
        Place(self, number)
    }

    /// Awaits `transfer`. Fails with `QuotaExceeded` if the connection has to make room.
    pub async fn wait<T>(&self, transfer: impl Future<Output = io::Result<T>>) -> io::Result<T> {
        let (sender, mut displaced) = oneshot::channel();
        let _place = self.join(sender);
        let mut transfer = pin!(transfer);
        // The displacement wins over a finished transfer, because the listener waits for this connection's seat.
        poll_fn(|cx| match Pin::new(&mut displaced).poll(cx) {
            Poll::Ready(_) => Poll::Ready(Err(io::ErrorKind::QuotaExceeded.into())),
            Poll::Pending => transfer.as_mut().poll(cx),
        })
        .await
    }

    /// Ends the longest wait. Returns false if no connection waits.
    pub fn displace_oldest(&self) -> bool {
        self.queue().waits.pop_first().is_some()
    }
}
