//! Importing data (`import-mode`, CLIENT IMPORT-SOURCE): another server's changes come here by a tool, which is behind by some time. What it
//! changes must not have expired meanwhile, nor been evicted, or this server ends up with something else.
//!
//! While it goes on, nothing expires by itself and nothing is evicted; an expiry in the past is set. The source sees what has expired;
//! others do not, and remove it only where they write.

use crate::client::Client;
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
