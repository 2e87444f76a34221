//! Commands that do their work with no shard held, such as a query. Only their own client waits.
//!
//! The handler runs twice. First it hands over a future, and its request stays undone. Once the connection has awaited that, the
//! request is admitted again, and the handler writes the reply. So limits, counters and CLIENT REPLY apply as to any command.
//!
//! Earlier replies are sent meanwhile, and a read is given up if nobody will get its reply. Clients that time out and ask again
//! would otherwise leave ever more queries behind, and a stop or an upgrade would wait for them.

use super::Client;
use super::wait::{Attendant, GivenUp};
use simurgh_kernel::interruption::unless;
use simurgh_kernel::time;
use simurgh_protocol::CommandError;
use simurgh_store::control::pause::WriteFence;
use simurgh_store::memory::transient::CopyGuard;
use simurgh_store::news::Topic;
use simurgh_store::persistence::Store;
use std::pin::Pin;
use std::time::Duration;

/// A read that lasts longer may hold much memory.
const SMALL_READ: Duration = Duration::from_millis(2);
/// A stop or an upgrade waits this long for a read.
const BRIEF_READ: Duration = Duration::from_millis(50);
/// A longer read ends with its client's input. A shorter one is answered, as a client like `nc` expects.
const UNWATCHED_READ: Duration = Duration::from_secs(1);

/// The rest of a command: it replies or fails.
pub type Conclusion = Box<dyn FnOnce(&mut Client) -> Result<(), CommandError> + Send>;

/// What comes before it.
type Work = Pin<Box<dyn Future<Output = Conclusion> + Send>>;

/// Why a read is given up.
enum Unwanted {
    /// The client has gone, or the node stops.
    ForGood,
    /// Its request runs again, in the next process if the upgrade succeeds.
    ForUpgrade,
}

/// The state of such a command, until its request ends.
pub struct DeferredRead {
    /// Set between the end of the work and the handler's second run.
    conclusion: Option<Conclusion>,
    /// The cycle counter when the command began.
    pub(crate) began_ticks: u64,
    /// Keeps a large result from evicting keys until it is a reply.
    transient: Option<CopyGuard>,
    /// The request cannot begin anew: its work changes something, or it no longer takes the shards that a first run needs.
    must_conclude: bool,
}

impl DeferredRead {
    /// Whether the running command has a reply of its own to wait for. One in a transaction has not, because EXEC has one reply.
    pub fn is_possible(client: &Client) -> bool {
        !client.session.rules.is_nested && !client.reply.mode.is_silent()
    }

    /// The handler's first run. The command must not be nested in a transaction or script.
    pub fn start(client: &mut Client, work: impl Future<Output = Conclusion> + Send + 'static) {
        Self::begin(client, Box::pin(work), false);
    }

    /// The same for work that is no read, and is never [given up](Self::give_up).
    pub fn start_change(client: &mut Client, work: impl Future<Output = Conclusion> + Send + 'static) {
        Self::begin(client, Box::pin(work), true);
    }

    /// Forgets a read with its result, so that its request would begin anew. Returns false if it cannot.
    pub fn give_up(client: &mut Client) -> bool {
        client.pending.deferred.take_if(|read| !read.must_conclude).is_some()
    }

    fn begin(client: &mut Client, work: Work, must_conclude: bool) {
        let read = Self { conclusion: None, began_ticks: client.batch.ticks, transient: None, must_conclude };
        client.pending.deferred = Some(Box::new(read));
        client.pending.wait_and_repeat(|connection| Box::pin(Self::perform(connection, work)));
    }

    /// Awaits the work, and keeps its result for the handler's second run.
    async fn perform(connection: &mut dyn Attendant, mut work: Work) -> Option<()> {
        let store = connection.client().node.store.clone();
        let small = time::timeout(SMALL_READ, &mut work).await.ok();
        // What the read holds is soon given back, and must evict no key.
        let transient = small.is_none().then(|| store.memory().transient.add_copy());
        let conclusion = match small {
            Some(conclusion) => conclusion,
            None => match watch(connection, &store, &mut work).await {
                Ok(conclusion) => conclusion,
                Err(_) if !Self::give_up(connection.client()) => work.await,
                Err(Unwanted::ForUpgrade) => return Some(()),
                Err(Unwanted::ForGood) => return None,
            },
        };
        let client = connection.client();
        let read = client.pending.deferred.as_mut()?;
        read.conclusion = Some(conclusion);
        read.transient = transient;
        read.must_conclude |= client.incoming.narrow_next();
        Some(())
    }

    /// The handler's second run. Returns `None` in its first.
    pub fn conclude(client: &mut Client) -> Option<Result<(), CommandError>> {
        let conclusion = client.pending.deferred.as_mut()?.conclusion.take()?;
        Some(conclusion(client))
    }

    /// Holds the reply that begins now as that of a read which has seen this position of the log.
    pub fn hold_reply(client: &mut Client, position: u64) {
        let (Some(promise), start) = (client.session.promise(), client.reply.len()) else { return };
        client.reply.holds.add(&client.session, start, position, promise);
        client.reply.holds.add_confirmation(&client.session, start, promise);
    }

    /// The same for a read that began in `epoch`. It fails in a later one: the group may have given up writes that it has seen.
    pub fn hold_reply_of_epoch(client: &mut Client, epoch: u64, position: u64) -> Result<(), CommandError> {
        let store = &client.node.store;
        if store.log().status().is_in_group && store.replication().epoch() != epoch {
            return Err(CommandError::Text("TRYAGAIN This node has changed its role while the query ran"));
        }
        Self::hold_reply(client, position);
        Ok(())
    }
}

async fn watch(connection: &mut dyn Attendant, store: &Store, work: &mut Work) -> Result<Conclusion, Unwanted> {
    let node_ends = async {
        time::sleep(BRIEF_READ).await;
        store
            .news()
            .until(Topic::State, || store.pause().has_fence(WriteFence::Upgrade) || store.shutdown().is_asked())
            .await;
    };
    let attended = async {
        match time::timeout(UNWATCHED_READ, connection.attend(work.as_mut(), GivenUp::WhenOutputFails)).await {
            Ok(outcome) => outcome,
            Err(_) => connection.attend(work.as_mut(), GivenUp::WhenInputEnds).await,
        }
    };
    match unless(node_ends, attended).await {
        Some(outcome) => outcome.ok_or(Unwanted::ForGood),
        None if store.shutdown().is_asked() && !store.pause().has_fence(WriteFence::Upgrade) => Err(Unwanted::ForGood),
        None => Err(Unwanted::ForUpgrade),
    }
}
