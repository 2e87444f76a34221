//! MONITOR: a client that is shown every command as it runs (<https://redis.io/docs/latest/commands/monitor/>).
//!
//! Each line is formatted once and pushed to every monitor's inbox. A monitor's own commands follow their replies. The
//! output limit of normal clients applies, or that of subscribers if the former is unlimited.

use simurgh_node::client::Client;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;

/// MONITOR.
pub fn monitor(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    if client.session.rules.is_nested {
        return Err(CommandError::Text("ERR MONITOR isn't allowed for DENY BLOCKING client"));
    }
    // A second MONITOR is not answered.
    if client.session.is_monitor {
        return Ok(());
    }
    client.session.is_monitor = true;
    client.node.observers().monitors.add(&client.shared);
    client.reply.ok();
    Ok(())
}
