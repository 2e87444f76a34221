//! SENTINEL: each node of a group answers as a Sentinel that watches the group.

use super::group::give_order;
use simurgh_cluster::group::Order;
use simurgh_cluster::group::sentinel::{self, AskedPort, Question};
use simurgh_group::SentinelRoute;
use simurgh_node::client::Client;
use simurgh_node::client::session::Close;
use simurgh_node::client::transaction::Transaction;
use simurgh_node::client::wait::uninterrupted;
use simurgh_protocol::command::{Command, ServerCommand, TableError};
use simurgh_protocol::{Args, CommandError};
use simurgh_replication::switch_over;
use simurgh_storage::Shards;

/// SENTINEL subcommand \[group-name\].
pub fn sentinel(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    // Clients try this command to tell a Sentinel from a server.
    let Some(view) = client.node.group().view() else {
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
    if question.is_for_another_node(&view) && !client.session.rules.is_nested {
        client.session.close = Some(Close::AfterReply);
        return Ok(());
    }
    let view = SentinelRoute::new(&client.live().config, &client.shared.address.local).adapt(view);
    question
        .answer(&view, args.get(2).unwrap_or_default(), AskedPort::Data, &mut client.reply)
        .map_err(CommandError::Text)
}

/// Refuses as a whole the transaction by which a real Sentinel changes the role of a group's node. Its REPLICAOF would
/// fail, and its CLIENT KILL would still close the applications' connections, at every attempt.
pub(super) fn check_transaction(client: &Client, transaction: &Transaction) -> Result<(), CommandError> {
    let changes_role = |(command, _): (Command, _)| matches!(command.spec().name, "replicaof" | "slaveof");
    if client.node.store().log().status().is_in_group
        && transaction.commands().next().is_some_and(changes_role)
        && client.shared.texts().name.starts_with(b"sentinel-")
    {
        return Err(CommandError::Text("EXECABORT A group chooses its own primary. Stop the Sentinels that watch it."));
    }
    Ok(())
}

/// Whether subscribers would take a client's message for the group's own word on its nodes.
pub(super) fn imitates_event(client: &Client, channel: &[u8], text: &[u8]) -> bool {
    sentinel::is_event_channel(channel)
        && client.node.group().view().is_some_and(|view| sentinel::names_group(&view, text))
}

/// Delays the EXEC with which Sentinel promotes this replica, once. Any other REPLICAOF NO ONE leaves the primary alone.
pub(crate) fn begins_switchover(client: &mut Client) -> bool {
    let Some(transaction) = &mut client.session.transaction else { return false };
    let is_sentinel = |name: &[u8]| name.starts_with(b"sentinel-") && name.ends_with(b"-cmd");
    let begins = client.node.store().replication().is_replica()
        && !client.node.store().log().status().is_in_group
        && !(transaction.is_aborted || transaction.has_waited)
        && transaction.commands().next().is_some_and(|(command, args)| {
            matches!(command.spec().name, "replicaof" | "slaveof") && args.is(1, "NO") && args.is(2, "ONE")
        })
        && client.session.watch.is_empty()
        && is_sentinel(&client.shared.texts().name);
    if begins {
        transaction.has_waited = true;
        let node = client.node.clone();
        client.pending.wait_and_repeat(|_| Box::pin(uninterrupted(async move { switch_over(&node).await })));
    }
    begins
}
