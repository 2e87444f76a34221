//! Time slicing between a script and the other tasks of its core.
//!
//! A script, or a transaction with one, runs in a fiber. If it outlasts its first slice, the client and its shards stay
//! in the fiber, and a task on the same core resumes it slice by slice. The client then returns through its
//! connection's inbox. Other connections wait at most one slice, unless they need the script's shards.
//!
//! MIGRATE runs in a fiber too, so that it keeps its shards while it waits for its target.

use crate::client::Client;
use crate::client::state::NodeHandle;
use crate::execution::execute::suspension::take_waiting_hold;
use crate::long_jobs::{JobKind, JobPlace, Standing};
use crate::node::Node;
use crate::registry::shared::ClientShared;
use simurgh_kernel::fiber::{self, Fiber, Turn};
use simurgh_kernel::queued_lock::Detached;
use simurgh_kernel::{core, sim_hooks, time};
use simurgh_protocol::ShardSet;
use simurgh_script_registry::running::LongScript;
use simurgh_store::shard::hold::{ShardHold, ShardJob};
use std::sync::Arc;
use std::time::Duration;

/// About how long a slice takes.
const SLICE: Duration = Duration::from_millis(1);

type Ended = (Box<Client>, Detached);

/// Runs a client with the `needed` shards of a hold, and with its script lock. Returns `None` if the client is suspended and keeps those.
pub(super) fn run_in_turns(mut client: Box<Client>, held: &mut ShardHold<'_>, needed: ShardSet) -> Option<Box<Client>> {
    let (node, shared) = (client.script.handle_of(&client.node), client.shared.clone());
    let detached = held.detach_part(needed | ShardSet::SCRIPT_LOCK);
    let turn = fiber::start(move || {
        let node = client.script.handle_of(&client.node);
        let mut held = node.locks.attach(detached);
        client.script.in_turns = true;
        client.run_held(&mut held);
        client.script.in_turns = false;
        let detached = held.detach();
        drop(held);
        (client, detached)
    });
    match turn {
        Turn::Ended((client, detached)) => {
            held.absorb(detached);
            Some(client)
        }
        Turn::Suspended(fiber) => {
            let place = place_of(&node, &shared);
            core::spawn(go_on(node, shared, fiber, take_waiting_hold(), place));
            None
        }
    }
}

/// The place of a suspended script. A slow one has none, because it may never end. Neither has MIGRATE, which only waits.
fn place_of(node: &Node, client: &ClientShared) -> Option<JobPlace> {
    let script = node.scripting.running.of(client.id)?;
    (!script.is_slow()).then(|| node.long_jobs.lane(client, JobKind::Script).take_place())
}

/// Resumes a script until it ends, then returns the client to its connection.
async fn go_on(
    node: NodeHandle,
    shared: Arc<ClientShared>,
    mut fiber: Fiber<Ended>,
    mut held: ShardSet,
    mut place: Option<JobPlace>,
) {
    let mut noted = ShardSet::EMPTY;
    loop {
        if !noted.covers(held) {
            noted |= held;
            node.locks.note_long(held);
        }
        fiber.ready().await;
        // In the simulator the slice's own time passes during the rest.
        let rests_from_ns = time::monotonic_ns() + if sim_hooks::is_on() { SLICE.as_nanos() as u64 } else { 0 };
        core::rest_after(SLICE).await;
        if let Some(script) = node.scripting.running.of(shared.id) {
            script.excuse_since(rests_from_ns);
            if node.scripting.running.look(&script) {
                place = None;
                turn_away(&node, &script);
            }
            if node.store.shutdown().is_asked() && script.has_written() {
                // Half a script must not be seen or logged, so it stays suspended until the node exits.
                node.store.shutdown().leave_script_suspended();
                turn_away(&node, &script);
                return node.forget_client(&shared);
            }
        }
        match fiber.resume() {
            Turn::Suspended(next) => {
                fiber = next;
                held = take_waiting_hold();
                place = place.or_else(|| place_of(&node, &shared));
            }
            Turn::Ended((mut client, detached)) => {
                client.batch.standing = Standing::HasHadPlace;
                drop(place);
                drop(node.locks.attach(detached));
                return shared.inbox.give_back(client);
            }
        }
    }
}

/// Answers BUSY to the clients that are already queued for a slow script's shards.
fn turn_away(node: &Node, script: &LongScript) {
    let held = script.held();
    let refused = node.locks.turn_away(held, ShardJob::can_be_turned_away);
    for mut client in refused.into_iter().map(Client::from_job) {
        client.refuse_as_busy(held);
        let shared = client.shared.clone();
        shared.inbox.give_back(client);
    }
}
