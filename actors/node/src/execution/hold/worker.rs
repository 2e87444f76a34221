//! Takes a client with a long request to a worker thread, together with the shards of that request.

use crate::client::Client;
use crate::client::state::RunsOn;
use crate::long_jobs::{JobKind, Standing};
use simurgh_kernel::core::{self, AbortOnUnwind};
use simurgh_kernel::{blocking, time};
use simurgh_protocol::sometimes;
use simurgh_store::shard::hold::ShardHold;

/// Takes the client and its shards to a worker. The client returns through its inbox.
#[cold]
pub(super) fn run_on_worker(mut client: Box<Client>, held: &mut ShardHold<'_>) {
    sometimes!(LongCommand);
    let node = client.node.clone();
    let needed = client.incoming.peek().map(|next| client.shards_wanted(next));
    let detached = held.detach_part(needed.unwrap_or_default());
    let shards = detached.set();
    let place = node.long_jobs.lane(&client.shared, JobKind::Command).take_place();
    client.batch.standing = Standing::HasHadPlace;
    let work = move || {
        let _guard = AbortOnUnwind::new();
        let node = client.node.clone();
        let mut held = node.locks.attach(detached);
        node.store.shards().context.last_visits.publish(&mut held);
        (client.batch.runs_on, client.batch.ticks) = (RunsOn::Worker, time::ticks());
        client.batch.limited_since = None;
        client.run_held(&mut held);
        client.batch.runs_on = RunsOn::Core;
        node.store.shards().context.last_visits.withdraw(shards);
        (client, held.detach())
    };
    core::spawn(core::abort_on_panic(async move {
        node.locks.note_long(shards);
        let (client, detached) = blocking::compute(work).await;
        drop(place);
        // Releasing runs the queued clients. A script among them needs a thread that outlives it.
        drop(node.locks.attach(detached));
        client.shared.clone().inbox.give_back(client);
    }));
}
