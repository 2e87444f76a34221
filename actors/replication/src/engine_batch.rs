//! A batch of a primary's commands on a node with a storage engine.
//!
//! A few short commands can load or make any amount of data, and nothing leaves memory while a batch holds the shards. So such a
//! batch ends early, and the next one begins with the rest.

use simurgh_cluster::replication::StreamCommands;
use simurgh_node::Node;
use simurgh_node::execution::eviction::make_room;
use simurgh_node::execution::primary::PrimarySession;
use simurgh_node::execution::primary::keys::keys_of_batch;
use simurgh_protocol::knobs::Knob;
use simurgh_store::configuration::ActiveSettings;
use simurgh_store::persistence::engine::{Loads, StorageEngine, fetch_pages, fetch_pinned, fetch_small};
use std::sync::Arc;

/// A batch ends early once the large values that it has loaded take this much memory.
const LOADED_BYTES_MAX: u64 = 1 << 20;
/// A batch also ends early once it has fetched this many keys one by one.
const SINGLE_FETCHES_MAX: usize = 16;

pub(super) struct EngineBatch<'a> {
    engine: &'a StorageEngine,
    live: Arc<ActiveSettings>,
    commands: StreamCommands<'a>,
    /// How many commands have their keys fetched. `usize::MAX` stands for all.
    ready_commands: usize,
    done_commands: usize,
    _loads: Loads,
}

impl<'a> EngineBatch<'a> {
    /// Waits for an overdue checkpoint, and fetches the keys of the first commands. Returns `None` if the engine takes no more changes.
    pub async fn prepare(
        node: &Arc<Node>,
        engine: &'a StorageEngine,
        session: &mut PrimarySession,
        commands: StreamCommands<'a>,
    ) -> Option<Self> {
        let live = node.configuration().current();
        let (wanted, command_of_key) = keys_of_batch(session, commands.iter().map(|(args, _)| args));
        if engine.is_behind(&live.config) {
            engine.catch_up(node.store()).await;
            if engine.is_failing() {
                return None;
            }
        }
        make_room(node, &live);
        let (unread, _) = fetch_small(node.store(), engine, &wanted.keys, None).await;
        let (mut loads, mut ready_commands) = (Loads::new(engine), usize::MAX);
        for (count, place) in (1..).zip(unread) {
            let command = command_of_key[place];
            if command >= ready_commands {
                break;
            }
            fetch_pinned(node.store(), engine, &wanted.keys[place], &mut loads).await;
            let is_enough =
                loads.reserved_bytes() >= Knob::CheckpointBytes.or(LOADED_BYTES_MAX) || count >= SINGLE_FETCHES_MAX;
            if is_enough && ready_commands == usize::MAX {
                // A transaction runs whole, so all of its keys are fetched.
                let last = (command..).find(|index| !commands.is_in_transaction_after(*index));
                ready_commands = last.expect("a batch ends outside a transaction") + 1;
            }
        }
        fetch_pages(node.store(), engine, &wanted.pages, &mut loads).await;
        Some(Self { engine, live, commands, ready_commands, done_commands: 0, _loads: loads })
    }

    /// Notes that the next command has run. Returns whether the batch ends behind it, which is never inside a transaction.
    pub fn ends_after_next(&mut self) -> bool {
        let is_in_transaction = self.commands.is_in_transaction_after(self.done_commands);
        self.done_commands += 1;
        !is_in_transaction && (self.done_commands >= self.ready_commands || self.engine.is_behind(&self.live.config))
    }
}
