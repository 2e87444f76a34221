//! Import mode (`import-mode`, CLIENT IMPORT-SOURCE): a tool replays another server's changes with a delay. If a key
//! expired or was evicted here in between, the two servers would diverge.
//!
//! So active expiry and eviction stop, and an expiry time in the past is stored. The source client sees expired keys.
//! Other clients do not, and remove one only by writing to it.

use crate::options::on_or_off;
use simurgh_node::client::Client;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use std::sync::atomic::Ordering::Relaxed;

/// CLIENT IMPORT-SOURCE (ON | OFF).
pub fn import_source(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    if !args.is(2, "OFF") && !client.live().config.import_mode {
        return Err(CommandError::Text("ERR Server is not in import mode"));
    }
    client.shared.is_import_source.store(on_or_off(args.at(2))?, Relaxed);
    client.choose_expiry();
    client.reply.ok();
    Ok(())
}
