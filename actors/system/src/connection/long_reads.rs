//! Awaits a read that runs with no shard held. Earlier replies are sent meanwhile, and the read is given up if nobody will get its reply.
//!
//! Clients that time out and ask again would otherwise leave ever more queries behind, and a stop or an upgrade would wait for them.

use super::Connection;
use simurgh_kernel::time;
use simurgh_node::client::deferred::{Conclusion, DeferredRead, Work};
use simurgh_node::client::wait::GivenUp;
use simurgh_store::control::pause::WriteFence;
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
    /// Returns `None` if the connection is to close.
    pub(super) async fn wait_for_read(&mut self) -> Option<()> {
        let Some(mut work) = DeferredRead::take_work(self.waiting_client()) else { return Some(()) };
        let conclusion = time::timeout(SMALL_READ, &mut work).await.ok();
        // What the read holds is soon given back, and must evict no key.
        let transient = conclusion.is_none().then(|| self.node.store.memory.transient.add_copy());
        let watched = match conclusion {
            Some(conclusion) => Ok(conclusion),
            None => self.watch(&mut work).await,
        };
        let client = self.waiting_client();
        match watched {
            Ok(conclusion) => DeferredRead::end_work(client, conclusion, transient),
            Err(_) if !DeferredRead::give_up(client) => DeferredRead::end_work(client, work.await, transient),
            Err(Unwanted::ForUpgrade) => {}
            Err(Unwanted::ForGood) => return None,
        }
        Some(())
    }

    async fn watch(&mut self, work: &mut Work) -> Result<Conclusion, Unwanted> {
        for look in 0.. {
            let given_up = if look < UNWATCHED_LOOKS { GivenUp::WhenOutputFails } else { GivenUp::WhenInputEnds };
            if let Ok(outcome) = time::timeout(LOOK, self.attend(work.as_mut(), given_up)).await {
                return outcome.ok_or(Unwanted::ForGood);
            }
            if self.node.store.pause.has_fence(WriteFence::Upgrade) {
                return Err(Unwanted::ForUpgrade);
            }
            if self.node.store.shutdown.is_asked() {
                break;
            }
        }
        Err(Unwanted::ForGood)
    }
}
