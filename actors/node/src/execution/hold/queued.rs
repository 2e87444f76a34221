//! Chooses the thread for a client whose wait for shards has ended.
//!
//! The core that has released the last shard runs the client, which needs no wake-up. Each such client may make the next one
//! ready, so a core has an allowance for this, which is renewed once it has looked at its sockets. Beyond the allowance, and on a
//! thread that serves no connections, the client takes its shards to its own core.

use crate::client::Client;
use crate::client::state::MemoryHeadroom;
use crate::execution::eviction::room_after_wait;
use crate::execution::hold::batch::run_with;
use simurgh_kernel::{blocking, core, random, sim_hooks, time};
use simurgh_protocol::command::{CommandFlags, Lookup};
use simurgh_protocol::sometimes;
use simurgh_store::shard::hold::{ShardHold, ShardJob};
use std::cell::Cell;

const ALLOWANCE_NS: u64 = 500_000;

thread_local! {
    /// The time that this core has given to queued clients since its allowance was renewed.
    static SPENT_NS: Cell<u64> = const { Cell::new(0) };
}

/// Simulated cores share their thread-locals, so there the answer is drawn.
fn has_allowance() -> bool {
    if sim_hooks::is_on() {
        return !random::entropy_u64().is_multiple_of(8);
    }
    blocking::is_serving_thread() && SPENT_NS.get() < ALLOWANCE_NS
}

fn spend(nanos: u64) {
    let before = SPENT_NS.replace(SPENT_NS.get() + nanos);
    if before < ALLOWANCE_NS && SPENT_NS.get() >= ALLOWANCE_NS {
        core::spawn(async {
            core::yield_now().await;
            SPENT_NS.set(0);
        });
    }
}

impl ShardJob for Client {
    fn run_queued(self: Box<Self>, held: &mut ShardHold<'_>) {
        self.node.stats.queued_at_shard.add(1);
        if has_allowance() { run_here(self, held) } else { send_home(self, held) }
    }

    fn can_be_turned_away(&self) -> bool {
        let Some(Lookup::Found(command)) = self.incoming.peek().map(|next| next.found) else { return false };
        self.pending.blocked.is_none()
            && self.pending.walking.is_none()
            && !command.spec().flags.contains(CommandFlags::ALLOW_BUSY)
    }
}

fn run_here(mut client: Box<Client>, held: &mut ShardHold<'_>) {
    let began = time::ticks();
    // The wait in the queue is not the next command's time.
    client.batch.ticks = began;
    client.batch.limited_since = Some(began);
    if client.incoming.is_lent() {
        client.incoming.waits = client.incoming.waits.saturating_add(1);
    }
    if client.batch.headroom == MemoryHeadroom::None {
        client.batch.headroom = room_after_wait(&client.node, client.incoming.waits);
    }
    let shared = client.shared.clone();
    let shards = held.set_with_script_lock();
    let needed = client.incoming.peek().map_or(shards, |next| client.shards_wanted(next));
    if let Some(client) = run_with(client, held) {
        client.node.wide_credit.note_hold(needed, shards, time::ticks_to_ns(began, time::ticks()));
        shared.inbox.give_back(client);
    }
    spend(time::ticks_to_ns(began, time::ticks()));
}

#[cold]
fn send_home(client: Box<Client>, held: &mut ShardHold<'_>) {
    sometimes!(SentHome);
    let detached = held.detach();
    let node = client.node.clone();
    node.core(client.shared.core()).spawn(async move {
        if !has_allowance() {
            core::yield_now().await;
        }
        let node = client.node.clone();
        run_here(client, &mut node.locks.attach(detached));
    });
}
