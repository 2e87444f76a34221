//! Import mode (`import-mode`, CLIENT IMPORT-SOURCE): a tool replays another server's changes with a delay. If a key
//! expired or was evicted here in between, the two servers would diverge.
//!
//! So active expiry and eviction stop, and an expiry time in the past is stored. The source client sees expired keys.
//! Other clients do not, and remove one only by writing to it.

use simurgh_node::client::Client;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use std::sync::atomic::Ordering::Relaxed;

/// CLIENT IMPORT-SOURCE (ON | OFF).
pub fn import_source(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let is_off = args.is(2, "OFF");
    if !is_off && !client.live().config.import_mode {
        return Err(CommandError::Text("ERR Server is not in import mode"));
    }
    if !is_off && !args.is(2, "ON") {
        return Err(CommandError::Syntax);
    }
    client.shared.is_import_source.store(!is_off, Relaxed);
    client.choose_expiry();
    client.reply.ok();
    Ok(())
}
