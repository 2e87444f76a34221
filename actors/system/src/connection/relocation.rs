//! Moves a connection to another core or backend, between two batches. The client notices nothing.

use super::Connection;
use simurgh_kernel::core;
use simurgh_node::Registered;
use simurgh_node::execution::commit::blocking::leave_shards;
use simurgh_protocol::sometimes;
use std::pin::Pin;

impl Connection {
    /// The core to move to now, if any. The wish waits for a client that is away. Any other wait drops it, because its timers belong
    /// to this core.
    pub(super) fn take_destination(&mut self) -> Option<usize> {
        let client = self.client.as_ref()?;
        let core = self.destination.take()?;
        let is_ending = self.is_killed || self.at_end || client.session.close.is_some();
        let is_waiting = client.is_waiting() || self.ended_wait.is_some() || self.pause.is_some();
        (!is_ending && !is_waiting && self.sample.is_none()).then_some(core)
    }

    pub(super) fn move_to(mut self, core: usize, registered: Registered) {
        sometimes!(MovedConnection);
        let node = self.node.clone();
        node.stats().moved_connections.add((core != self.shared.core()).into());
        node.clients().move_to(&self.shared, core);
        self.backend.restart();
        (self.rest, self.timeout) = (None, None);
        // Requests may have arrived, and the new task must leave its own waker wherever this one has.
        self.has_more = true;
        self.client.iter_mut().for_each(|client| client.reply.holds.forget_wakers());
        node.core(core).spawn(self.arrive(registered));
    }

    /// Boxed, because the future may contain the next move.
    fn arrive(mut self, registered: Registered) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        Box::pin(async move {
            match self.stream.move_here(self.backend.wants_ring).await {
                Ok(stream) => {
                    self.stream = stream;
                    core::spawn(Box::new(self).serve_here(registered));
                }
                Err(error) => {
                    tracing::warn!(%error, "a connection is closed, because its new thread cannot take it");
                    leave_shards(&registered.node, self.client.take().expect("the client moves with its connection"))
                        .await;
                }
            }
        })
    }
}
