//! MONITOR: a client that is shown every command as it runs (<https://redis.io/docs/latest/commands/monitor/>).
//!
//! The line is made once and pushed into the inbox of each monitor; a monitor's own commands go straight behind their replies.
//! A monitor is sent what it did not ask for, so it is cut when more waits than the output limit of normal clients allows or,
//! where that is unlimited, that of subscribers.

use crate::client::Client;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;

/// MONITOR.
pub fn monitor(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    if client.batch.executing.is_some() {
        return Err(CommandError::Text("ERR MONITOR isn't allowed for DENY BLOCKING client"));
    }
    // A second MONITOR is not answered.
    if client.session.is_monitor {
        return Ok(());
    }
    client.session.is_monitor = true;
    client.node.observers.monitors.add(&client.shared);
    client.reply.ok();
    Ok(())
}
