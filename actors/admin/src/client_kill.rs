//! CLIENT KILL: closes the connections that all filters apply to.
//!
//! A killed client is notified through its inbox, loses its pending output, and is unlisted at once. A client that
//! kills itself gets its reply first.

use crate::client_filter::Filter;
use simurgh_node::client::Client;
use simurgh_node::client::reply_mode::ReplyMode;
use simurgh_node::client::session::Close;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;

/// CLIENT KILL address, or CLIENT KILL option value \[option value ...\].
pub fn kill(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let filter = if args.len() == 3 {
        Filter::at_address(args.at(2))
    } else {
        Filter::of_kill(args, client.node.store().layout().databases)?.among(&client.live().settings.users)?
    };
    client.publish();
    let (mut killed, mut kills_itself) = (0, false);
    for other in filter.select(client.node.clients(), client.shared.id, client.batch.now_ms) {
        killed += 1;
        if other.id == client.shared.id {
            kills_itself = true;
        } else {
            client.node.kill_client(&other);
        }
    }
    if args.len() > 3 {
        client.reply.count(killed);
    } else if killed == 0 {
        return Err(CommandError::Text("ERR No such client"));
    } else {
        client.reply.ok();
    }
    if kills_itself {
        client.session.close = Some(Close::AfterReply);
        // Inside EXEC, later commands get no reply.
        client.reply.step_mode(ReplyMode::off);
    }
    Ok(())
}
