//! Spreads a replica's work: while the link applies one batch, another core parses the next ones, and looks up their commands and keys.
//!
//! Only the link changes data, so readers see a prefix of the primary's order. It never waits for the other core. If a batch is not
//! ready, the link parses it itself.

use simurgh_cluster::replication::{BatchOutline, CommandSplitter, StreamCommands};
use simurgh_kernel::core;
use simurgh_kernel::sync::mpsc;
use simurgh_node::Node;
use simurgh_node::execution::primary::run::CommandLookup;
use simurgh_protocol::command::{Categories, Lookup};
use simurgh_storage::rdb::missing::MissingKey;
use std::sync::Arc;

/// How many batches may wait. They are parsed in vain if the link stops applying.
const BATCHES_AHEAD: usize = 8;
/// A longer input is mostly one huge command, which takes no time to parse.
const INPUT_BYTES_MAX: usize = 4 << 20;

/// What a batch needs beside its arguments.
pub(super) struct BatchLookups {
    pub commands: Vec<CommandLookup>,
    /// The first key of a type that this server lacks.
    pub missing_key: Option<MissingKey>,
    /// Those of all its commands.
    pub categories: Categories,
}

impl BatchLookups {
    pub fn of(node: &Node, commands: StreamCommands<'_>) -> Self {
        let mut missing_key = None;
        let mut categories = Categories::empty();
        let commands = commands.iter().map(|(args, _)| {
            let lookup = CommandLookup::new(node, &args);
            if missing_key.is_none() {
                missing_key = MissingKey::of_command(&args);
            }
            if let Lookup::Found(command) = lookup.found {
                categories |= command.spec().categories;
            }
            lookup
        });
        Self { commands: commands.collect(), missing_key, categories }
    }
}

/// A batch from the other core.
pub(super) struct ParsedBatch {
    /// Its place in the input.
    start: usize,
    pub outline: BatchOutline,
    pub lookups: BatchLookups,
}

/// The link's end of a task that parses one input. Dropping it ends that task.
pub(super) struct ParseAhead(mpsc::Receiver<ParsedBatch>);

impl ParseAhead {
    /// Begins behind a batch that ends at `start` and has `batch_bytes`, if enough input follows to pay for waking a core.
    ///
    /// With a storage engine a batch may end early, so nobody knows where the next one begins.
    pub fn begin(node: &Arc<Node>, input: &Arc<Vec<u8>>, start: usize, batch_bytes: usize) -> Option<Self> {
        let is_worth_it = input.len() - start >= 2 * batch_bytes && input.len() <= INPUT_BYTES_MAX;
        if !is_worth_it || node.store().engine().is_some() || node.store().puts_off_changes() {
            return None;
        }
        // The link runs on the first core.
        let other_core = node.cores().get()?.get(1..)?.last()?;
        let (sender, receiver) = mpsc::channel(BATCHES_AHEAD);
        other_core.spawn(parse(node.clone(), input.clone(), start, sender));
        Some(Self(receiver))
    }

    /// The batch that begins at `start`, if it is ready.
    pub fn take(&mut self, start: usize) -> Option<ParsedBatch> {
        std::iter::from_fn(|| self.0.try_recv().ok()).find(|batch| batch.start == start)
    }
}

/// Ends at bytes that are incomplete or malformed. The link finds that out by itself.
async fn parse(node: Arc<Node>, input: Arc<Vec<u8>>, mut start: usize, batches: mpsc::Sender<ParsedBatch>) {
    let mut splitter = CommandSplitter::default();
    while let Ok(room) = batches.reserve().await
        && let Ok(Some(commands)) = splitter.split(&input[start..])
    {
        room.send(ParsedBatch { start, outline: commands.outline(), lookups: BatchLookups::of(&node, commands) });
        start += commands.bytes.len();
        core::yield_now().await;
    }
}
