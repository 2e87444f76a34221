//! Runs a command that visits a large collection on a worker thread, so that its core serves the clients of other shards meanwhile.
//!
//! ```text
//! Here ──the next request is long──> Due ──its own shards are held──> Away ──the request ends──> Done ──the hold ends──> Here
//! ```
//!
//! The hold that finds the request ends before it, because it may have other shards too. Within a transaction or a script a long
//! command stays on its core.

use crate::client::Client;
use crate::client::incoming::{Incoming, Prepared};
use crate::client::state::Venue;
use crate::shards::{HeldShards, ShardHold};
use simurgh_kernel::core::{self, AbortOnUnwind};
use simurgh_kernel::rehearsal::{Point, reached};
use simurgh_kernel::{blocking, time};
use simurgh_protocol::command::{Command, DataCommand, Lookup};
use simurgh_storage::Layout;
use simurgh_storage::effort::Effort;

/// How to tell whether a command is long. With one shard nobody could be served meanwhile, so none is.
#[inline]
fn effort_of(command: DataCommand, layout: &Layout) -> Option<Effort> {
    if layout.shards > 1 { Effort::of(command) } else { None }
}

impl Client {
    /// Whether the next request has to wait for a worker. If so, the caller must end the hold.
    #[inline]
    pub(super) fn needs_worker(&mut self, incoming: &Incoming, next: &Prepared, held: &mut ShardHold<'_>) -> bool {
        let Lookup::Found(Command::Data(command)) = next.found else { return false };
        let Some(effort) = effort_of(command, &self.node.store.layout) else { return false };
        if self.batch.venue != Venue::Here || self.session.transaction.is_some() || !self.session.authenticated {
            return false;
        }
        let (args, first_hash) = (incoming.args(next), next.placement.first_hash());
        let is_long = self.with_context(&mut HeldShards(held), first_hash, |cx| effort.is_long(command, cx, &args));
        if is_long {
            self.batch.venue = Venue::Due;
        }
        is_long
    }
}

/// Takes the client and its shards to a worker. The client returns through its inbox.
#[cold]
pub(super) fn run_on_worker(mut client: Box<Client>, held: &mut ShardHold<'_>) {
    reached(Point::LongCommand);
    let node = client.node.clone();
    let detached = held.detach();
    let shards = detached.set();
    let work = move || {
        let _guard = AbortOnUnwind::new();
        let node = client.node.clone();
        let mut held = node.store.shards.attach(detached);
        node.last_visits.publish(&mut held);
        (client.batch.venue, client.batch.ticks) = (Venue::Away, time::ticks());
        client.batch.wide_since = None;
        client.run_held(&mut held);
        client.batch.venue = Venue::Here;
        node.last_visits.withdraw(shards);
        (client, held.detach())
    };
    core::spawn(core::abort_on_panic(async move {
        node.store.shards.note_long(shards);
        let (client, detached) = blocking::compute(work).await;
        // Releasing runs the queued clients. A script among them needs a thread that outlives it.
        drop(node.store.shards.attach(detached));
        client.shared.clone().inbox.give_back(client);
    }));
}
