//! Awaits a read that runs with no shard held. Earlier replies are sent meanwhile, and the read is given up if nobody will get its reply.
//!
//! Clients that time out and ask again would otherwise leave ever more queries behind, and a stop or an upgrade would wait for them.

use super::{BLOCKED_INPUT_MAX, Connection};
use simurgh_kernel::time;
use simurgh_node::client::deferred::{Conclusion, DeferredRead, Work};
use simurgh_store::control::pause::WriteFence;
use std::future::poll_fn;
use std::sync::atomic::Ordering::Relaxed;
use std::task::Poll;
use std::time::Duration;

/// A read that lasts longer may hold much memory.
const SMALL_READ: Duration = Duration::from_millis(2);
/// How often a read checks whether it is still wanted.
const LOOK: Duration = Duration::from_millis(50);
/// A read that lasts for more looks ends with its client's input. A shorter one is answered, as a client like `nc` expects.
const UNWATCHED_LOOKS: usize = 20;

/// Why a read is given up.
enum Unwanted {
    /// The client has gone, or the node stops.
    ForGood,
    /// Its request runs again, in the next process if the upgrade succeeds.
    ForUpgrade,
}

impl Connection {
    pub(super) async fn wait_for_read(&mut self) {
        let Some(mut work) = self.client.as_deref().and_then(DeferredRead::take_work) else { return };
        let conclusion = time::timeout(SMALL_READ, &mut work).await.ok();
        // What the read holds is soon given back, and must evict no key.
        let transient = conclusion.is_none().then(|| self.node.store.memory.transient.add_copy());
        let watched = match conclusion {
            Some(conclusion) => Ok(conclusion),
            None => self.watch(&mut work).await,
        };
        let client = self.client.as_mut().expect("a client waits at its connection");
        match watched {
            Ok(conclusion) => DeferredRead::end_work(client, conclusion, transient),
            Err(_) if !DeferredRead::give_up(client) => DeferredRead::end_work(client, work.await, transient),
            Err(Unwanted::ForUpgrade) => {}
            Err(Unwanted::ForGood) => self.close_after_replies().await,
        }
    }

    async fn watch(&mut self, work: &mut Work) -> Result<Conclusion, Unwanted> {
        // The read's own request is still in the input, and may be large.
        let input_max = self.client.as_ref().map_or(0, |client| client.incoming.pending_bytes()) + BLOCKED_INPUT_MAX;
        for look in 0.. {
            let watching = poll_fn(|cx| match work.as_mut().poll(cx) {
                Poll::Ready(conclusion) => Poll::Ready(Ok(conclusion)),
                Poll::Pending if look >= UNWATCHED_LOOKS => {
                    self.poll_end_of_input(cx, input_max).map(|()| Err(Unwanted::ForGood))
                }
                Poll::Pending if self.poll_write(cx) == Poll::Ready(Err(())) => Poll::Ready(Err(Unwanted::ForGood)),
                Poll::Pending => Poll::Pending,
            });
            if let Ok(outcome) = time::timeout(LOOK, watching).await {
                return outcome;
            }
            if self.node.store.pause.has_fence(WriteFence::Upgrade) {
                return Err(Unwanted::ForUpgrade);
            }
            if self.shared.close_asap.load(Relaxed) || self.node.store.shutdown.is_asked() {
                break;
            }
        }
        Err(Unwanted::ForGood)
    }
}
