//! SENTINEL: each node of a group answers as a Sentinel that watches the group.

use super::group::give_order;
use simurgh_cluster::group::Order;
use simurgh_cluster::group::sentinel::{self, AskedPort, Question};
use simurgh_node::client::Client;
use simurgh_protocol::command::{Command, ServerCommand, TableError};
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;

/// SENTINEL subcommand \[group-name\].
pub fn sentinel(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    // Clients try this command to tell a Sentinel from a server.
    let Some(view) = client.node.group.view() else {
        return Err(CommandError::Owned(TableError::unknown_command(args).to_string()));
    };
    if args.is(1, "FAILOVER") && args.len() == 3 {
        let switchover = Command::Server(ServerCommand::GroupSwitchover);
        if client.session.identity.user.as_ref().is_some_and(|user| !user.allows_command(switchover)) {
            return Err(CommandError::Text("NOPERM SENTINEL FAILOVER needs the right to run GROUP SWITCHOVER"));
        }
        sentinel::check_name(&view, args.at(2)).map_err(CommandError::Text)?;
        return give_order(client, Order::Switchover(None), None);
    }
    let question = Question::parse(args.at(1)).filter(|question| args.len() == 2 + usize::from(question.takes_name()));
    let question = question.ok_or_else(|| super::wrong_subcommand(args, "GROUP"))?;
    question
        .answer(&view, args.get(2).unwrap_or_default(), AskedPort::Data, &mut client.reply)
        .map_err(CommandError::Text)
}
