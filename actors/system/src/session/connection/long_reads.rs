//! Awaits a read that runs with no shard held, and ends it if its client goes away.
//!
//! Clients that give up and ask again would otherwise leave ever more queries behind.

use super::Connection;
use simurgh_kernel::time;
use simurgh_node::client::deferred::DeferredRead;
use simurgh_node::execution::view;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::task::{Context, Poll};
use std::time::Duration;

/// A read that lasts longer may hold much memory.
const SMALL_READ: Duration = Duration::from_millis(2);
/// A read that lasts longer ends with its client's input. A shorter one is answered, as a client like `nc` expects.
const UNWATCHED_READ: Duration = Duration::from_secs(1);

type EndOfInput = fn(&mut Connection, &mut Context<'_>) -> Poll<()>;

impl Connection {
    pub(super) async fn wait_for_read(&mut self) {
        let Some(mut work) = self.client.as_deref().and_then(DeferredRead::take_work) else { return };
        let conclusion = time::timeout(SMALL_READ, &mut work).await.ok();
        // What the read holds is soon given back, and must evict no key.
        let transient = conclusion.is_none().then(|| self.node.store.memory.transient.add_copy());
        let conclusion = match conclusion {
            Some(conclusion) => conclusion,
            None => self.watch(work.as_mut(), Self::poll_end_of_input).await,
        };
        DeferredRead::end_work(self.client.as_mut().expect("a client waits at its connection"), conclusion, transient);
    }

    pub(super) async fn wait_for_view(&mut self) {
        let mut turn = None;
        if let Some(waiting) = self.client.as_deref().and_then(view::turn) {
            // The view's reply is held back by its place in the output, so nothing is sent before it is there.
            turn = Some(self.watch(pin!(waiting), Self::poll_end_while_silent).await);
        }
        view::perform(self.client.as_mut().expect("a client waits at its connection"), turn).await;
    }

    /// The work is told to end but is not dropped, because some, such as deleting an index's keys, should not end half-way.
    async fn watch<F: Future + ?Sized>(&mut self, mut work: Pin<&mut F>, poll_end: EndOfInput) -> F::Output {
        if let Ok(output) = time::timeout(UNWATCHED_READ, work.as_mut()).await {
            return output;
        }
        let watching = poll_fn(|cx| match work.as_mut().poll(cx) {
            Poll::Ready(output) => Poll::Ready(Some(output)),
            Poll::Pending => poll_end(self, cx).map(|()| None),
        });
        if let Some(output) = watching.await {
            return output;
        }
        self.shared.kill();
        work.await
    }
}
