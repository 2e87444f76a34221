//! The connections that wait for their peer. When the port is full, the one that has waited longest makes room, so
//! idle connections cannot keep a health check out.

use simurgh_kernel::interruption::unless;
use simurgh_kernel::lock::Lock;
use simurgh_kernel::sync::oneshot;
use std::collections::BTreeMap;
use std::io;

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
        self.0.0.lock().waits.remove(&self.1);
    }
}

impl IdleConnections {
    fn join(&self, sender: oneshot::Sender<()>) -> Place<'_> {
        let mut queue = self.0.lock();
        let number = queue.next;
        queue.next += 1;
        queue.waits.insert(number, sender);
        Place(self, number)
    }

    /// Awaits `transfer`. Fails with `QuotaExceeded` if the connection has to make room.
    pub async fn wait<T>(&self, transfer: impl Future<Output = io::Result<T>>) -> io::Result<T> {
        let (sender, displaced) = oneshot::channel();
        let _place = self.join(sender);
        // The displacement wins over a finished transfer, because the listener waits for this connection's seat.
        unless(displaced, transfer).await.unwrap_or_else(|| Err(io::ErrorKind::QuotaExceeded.into()))
    }

    /// Ends the longest wait. Returns false if no connection waits.
    pub fn displace_oldest(&self) -> bool {
        self.0.lock().waits.pop_first().is_some()
    }
}
