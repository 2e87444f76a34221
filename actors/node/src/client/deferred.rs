//! Commands that do their work with no shard held, such as a query. Only their own client waits.
//!
//! The handler runs twice. First it hands over a future, and its request stays undone. Once the connection has awaited that, the
//! request is admitted again, and the handler writes the reply. So limits, counters and CLIENT REPLY apply as to any command.

use super::Client;
use super::wait::Wait;
use simurgh_kernel::lock::Lock;
use simurgh_protocol::{CommandError, planted};
use simurgh_store::memory::transient::CopyGuard;
use simurgh_store::stream::log::Promise;
use std::pin::Pin;

/// The rest of a command: it replies or fails.
pub type Conclusion = Box<dyn FnOnce(&mut Client) -> Result<(), CommandError> + Send>;

/// What comes before it.
pub type Work = Pin<Box<dyn Future<Output = Conclusion> + Send>>;

enum Stage {
    Due(Work),
    Done(Conclusion),
    Concluded,
}

/// The work of such a command.
pub struct DeferredRead {
    /// The lock only lets the client be shared between threads.
    stage: Lock<Stage>,
    /// The cycle counter when the command began.
    pub(crate) began_ticks: u64,
    /// Keeps a large result from evicting keys until it is a reply.
    transient: Option<CopyGuard>,
    /// The request cannot begin anew: its work changes something, or it no longer takes the shards that a first run needs.
    must_conclude: bool,
}

impl std::fmt::Debug for DeferredRead {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("DeferredRead")
    }
}

impl DeferredRead {
    /// Whether the running command has a reply of its own to wait for. One in a transaction has not, because EXEC has one reply.
    pub fn is_possible(client: &Client) -> bool {
        !client.rules.is_nested && !client.output.mode.is_silent()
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
        let (stage, began_ticks) = (Lock::new(Stage::Due(work)), client.batch.ticks);
        client.pending.deferred = Some(Box::new(Self { stage, began_ticks, transient: None, must_conclude }));
        client.pending.wait = Some(Wait::Deferred);
    }

    fn take_stage(client: &Client) -> Option<Stage> {
        Some(std::mem::replace(&mut *client.pending.deferred.as_ref()?.stage.lock(), Stage::Concluded))
    }

    /// What the connection awaits for [`Wait::Deferred`].
    pub fn take_work(client: &Client) -> Option<Work> {
        if let Stage::Due(work) = Self::take_stage(client)? { Some(work) } else { None }
    }

    /// Keeps the result of that work for the handler's second run.
    pub fn end_work(client: &mut Client, conclusion: Conclusion, transient: Option<CopyGuard>) {
        if let Some(read) = &mut client.pending.deferred {
            (*read.stage.lock(), read.transient) = (Stage::Done(conclusion), transient);
            read.must_conclude |= client.incoming.narrow_next();
        }
    }

    /// The handler's second run. Returns `None` in its first.
    pub fn conclude(client: &mut Client) -> Option<Result<(), CommandError>> {
        let Stage::Done(conclusion) = Self::take_stage(client)? else { return None };
        Some(conclusion(client))
    }

    /// Holds the reply that begins now as that of a read which has seen this position of the log.
    pub fn hold_reply(client: &mut Client, position: u64) {
        let (Some(promise), start) = (client.promise(), client.reply.len()) else { return };
        planted!(AnswerUnheld, let position = 0);
        client.hold_from(start, position, promise);
        planted!(AnswerUnconfirmed, return);
        if promise == Promise::Quorum {
            client.hold_until_confirmed(start);
        }
    }

    /// The same for a read that began in `epoch`. It fails in a later one: the group may have given up writes that it has seen.
    pub fn hold_reply_of_epoch(client: &mut Client, epoch: u64, position: u64) -> Result<(), CommandError> {
        let store = &client.node.store;
        if store.commitment.is_in_group() && store.replication.epoch() != epoch {
            return Err(CommandError::Text("TRYAGAIN This node has changed its role while the query ran"));
        }
        Self::hold_reply(client, position);
        Ok(())
    }
}
