//! Keeps a blocked command ahead of later requests for its key.
//!
//! A push cannot serve `BLMOVE jobs active` while the shard of `active` is busy, so it asks that command's client to retry. Until then
//! the command is *owed* its turn. A request that names `jobs` meanwhile takes the shard of `active` too, and serves the command first.

use crate::client::Client;
use crate::client::incoming::{Incoming, Prepared};
use crate::execution::admit::residence::Residence;
use simurgh_protocol::ShardSet;
use simurgh_protocol::command::{Lookup, check_arity};
use simurgh_storage::WaitCursor;
use simurgh_storage::blocking::Waiter;
use simurgh_store::shard::hold::ShardHold;
use std::sync::Arc;

/// Serves the commands that are owed a turn at the keys of the next request. Fails with the shards that the request has to wait for.
#[cold]
pub(crate) fn serve_before(
    client: &mut Client,
    incoming: &Incoming,
    next: &Prepared,
    held: &mut ShardHold<'_>,
) -> Result<(), ShardSet> {
    while let Some(waiter) = first_owed(client, incoming, next, held) {
        client.batch.slides = false;
        if !held.try_extend(waiter.terms.shards) {
            return Err(waiter.terms.shards);
        }
        client.node.owed_turns.settle(&waiter);
        client.effects.ready.extend(waiter.ready_keys());
        client.commit_request(held, None);
    }
    Ok(())
}

fn first_owed(client: &Client, incoming: &Incoming, next: &Prepared, held: &mut ShardHold<'_>) -> Option<Arc<Waiter>> {
    let (Lookup::Found(command), args) = (next.found, incoming.args(next)) else { return None };
    // During a pause a read must cause no pop.
    if client.session.queues(command)
        || client.node.store.pause().is_active()
        || check_arity(command.spec(), args.len()).is_err()
    {
        return None;
    }
    let mut owed = None;
    Residence(&client.session).each_key(command, &args, &mut |database, key, _, _| {
        let (index, mut cursor) = (client.node.store.layout().shard_of(&key), WaitCursor::default());
        if owed.is_none() && held.has(index) && held.get(index).is_awaited(database, key.bytes) {
            let mut waiters = std::iter::from_fn(|| held.get(index).next_waiter(database, &key, &mut cursor));
            owed = waiters.find(|waiter| waiter.is_asked_back());
        }
    });
    owed
}
