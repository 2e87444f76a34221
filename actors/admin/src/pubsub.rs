//! The Pub/Sub commands (<https://redis.io/docs/latest/commands/?group=pubsub>).
//!
//! A confirmation is a push, one for each channel, and is sent under CLIENT REPLY OFF too. A message published before
//! an UNSUBSCRIBE arrives before its confirmation.

use crate::options::at_most;
use simurgh_cluster::group::relay;
use simurgh_log::Promise;
use simurgh_node::client::Client;
use simurgh_node::execution::count::slot_load::note_shard_messages;
use simurgh_node::observers::Observers;
use simurgh_node::observers::pubsub::{Published, Publisher};
use simurgh_node::registry::subscriptions::SubscriptionKind;
use simurgh_node::replies::{bulk_array, number_field};
use simurgh_protocol::command::replies::help as write_help;
use simurgh_protocol::config::ConfigKey;
use simurgh_protocol::glob::Glob;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use simurgh_store::control::relay::OutgoingMessage;

/// The first words of the confirmations for subscribing and unsubscribing.
fn words(kind: SubscriptionKind) -> (&'static str, &'static str) {
    match kind {
        SubscriptionKind::Channel => ("subscribe", "unsubscribe"),
        SubscriptionKind::Pattern => ("psubscribe", "punsubscribe"),
        SubscriptionKind::ShardChannel => ("ssubscribe", "sunsubscribe"),
    }
}

fn confirm(client: &mut Client, word: &str, kind: SubscriptionKind, name: Option<&[u8]>) {
    let count = client.shared.subscriptions.told(kind);
    client.reply.out_of_band(|reply| {
        reply.push(3);
        reply.bulk(word.as_bytes());
        match name {
            Some(name) => reply.bulk(name),
            None => reply.null(),
        }
        reply.count(count);
    });
}

fn begin(client: &mut Client, args: &Args<'_>, kind: SubscriptionKind) -> Result<(), CommandError> {
    let node = client.node.clone();
    for name in args.from(1) {
        node.observers().pubsub.subscribe(&node.store().layout().hasher, kind, name, &client.shared);
        client.session.is_subscriber = true;
        confirm(client, words(kind).0, kind, Some(name));
    }
    client.await_missed_script();
    Ok(())
}

fn end(client: &mut Client, args: &Args<'_>, kind: SubscriptionKind) -> Result<(), CommandError> {
    let node = client.node.clone();
    let all = if args.len() > 1 { Vec::new() } else { client.shared.subscriptions.names(kind) };
    let named: Vec<&[u8]> =
        if args.len() > 1 { args.from(1).collect() } else { all.iter().map(|name| &name[..]).collect() };
    for name in &named {
        if node.observers().pubsub.unsubscribe(&node.store().layout().hasher, kind, name, &client.shared) {
            client.reply.take_pushes_first(&client.session, &client.pending);
        }
        confirm(client, words(kind).1, kind, Some(name));
    }
    if named.is_empty() {
        confirm(client, words(kind).1, kind, None);
    }
    client.session.is_subscriber = client.shared.subscriptions.any();
    Ok(())
}

/// Ends every subscription without confirmations, for RESET.
pub(crate) fn reset(client: &mut Client) {
    if client.session.is_subscriber {
        client.node.observers().pubsub.unsubscribe_all(&client.node.store().layout().hasher, &client.shared);
        client.session.is_subscriber = false;
        client.reply.take_pushes_first(&client.session, &client.pending);
    }
}

/// SUBSCRIBE channel \[channel ...\].
pub fn subscribe(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    begin(client, args, SubscriptionKind::Channel)
}

/// UNSUBSCRIBE \[channel ...\].
pub fn unsubscribe(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    end(client, args, SubscriptionKind::Channel)
}

/// PSUBSCRIBE pattern \[pattern ...\].
pub fn psubscribe(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    begin(client, args, SubscriptionKind::Pattern)
}

/// PUNSUBSCRIBE \[pattern ...\].
pub fn punsubscribe(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    end(client, args, SubscriptionKind::Pattern)
}

/// SSUBSCRIBE shardchannel \[shardchannel ...\].
pub fn ssubscribe(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    if client.session.rules.is_nested {
        return Err(CommandError::Text("ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client"));
    }
    begin(client, args, SubscriptionKind::ShardChannel)
}

/// SUNSUBSCRIBE \[shardchannel ...\].
pub fn sunsubscribe(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    end(client, args, SubscriptionKind::ShardChannel)
}

/// PUBLISH channel message: to how many subscriptions it went.
pub fn publish(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    if super::sentinel::imitates_event(client, args.at(1), args.at(2)) {
        client.reply.count(0);
        return Ok(());
    }
    client.commit_message(&[args.at(0), args.at(1), args.at(2)], shards);
    relay(client, args, false)?;
    send(client, args, Observers::publish);
    Ok(())
}

/// SPUBLISH shardchannel message.
pub fn spublish(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    client.commit_message(&[args.at(0), args.at(1), args.at(2)], shards);
    relay(client, args, true)?;
    let receivers = send(client, args, Observers::shard_publish);
    note_shard_messages(&mut client.session, args, receivers);
    Ok(())
}

/// In a cluster, passes a message on to the nodes that the change stream does not bring it to.
fn relay(client: &mut Client, args: &Args<'_>, is_sharded: bool) -> Result<(), CommandError> {
    let is_in_cluster = client.live().config.cluster.is_some() && !client.session.rules.is_relayed;
    let Some(routes) = is_in_cluster.then(|| client.node.slots().routes()).flatten() else { return Ok(()) };
    let (map, replication) = (&routes.assignment.map, client.node.store().replication());
    let (is_for_others, is_for_own, epoch) =
        (!is_sharded && map.groups.len() > 1, replication.is_replica(), replication.epoch());
    if !is_for_others && !is_for_own {
        return Ok(());
    }
    if args.at(1).len() + args.at(2).len() > relay::RELAYED_BYTES_MAX {
        return Err(CommandError::Text("ERR a message in a cluster must fit into 1 GiB"));
    }
    let waits = client.session.promise().is_some_and(Promise::needs_members) && !is_for_own;
    let embargo = client.publisher().embargo.filter(|_| waits).map(|embargo| (embargo, epoch));
    let frame = relay::encode(map.id, is_sharded, args.at(1), args.at(2));
    let (bytes, bytes_max) = (frame.len(), client.live().settings.number(ConfigKey::ClusterLinkSendbufLimit));
    client.node.group().messages.push(OutgoingMessage { frame, is_for_others, is_for_own, embargo }, bytes, bytes_max);
    Ok(())
}

type Send = fn(&Observers, &simurgh_protocol::config::Config, &[u8], &[u8], &Publisher) -> Published;

/// Replies with the number of receivers, and returns it.
fn send(client: &mut Client, args: &Args<'_>, send: Send) -> usize {
    let sender = client.message_publisher();
    let published = send(client.node.observers(), &client.live().config, args.at(1), args.at(2), &sender);
    if published.to_sender {
        client.reply.pushes.expect();
    }
    client.reply.count(published.receivers);
    published.receivers
}

fn list(client: &mut Client, args: &Args<'_>, kind: SubscriptionKind) -> Result<(), CommandError> {
    at_most(args, 3, "PUBSUB")?;
    let pattern = args.get(2).map(Glob::new);
    let names = client.node.observers().pubsub.names(kind, pattern.as_ref());
    bulk_array(&mut client.reply, names);
    Ok(())
}

fn numbers(client: &mut Client, args: &Args<'_>, kind: SubscriptionKind) -> Result<(), CommandError> {
    client.reply.array((args.len() - 2) * 2);
    for name in args.from(2) {
        let count = client.node.observers().pubsub.subscribers(&client.node.store().layout().hasher, kind, name);
        number_field(&mut client.reply, name, count);
    }
    Ok(())
}

/// PUBSUB CHANNELS \[pattern\].
pub fn channels(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    list(client, args, SubscriptionKind::Channel)
}

/// PUBSUB SHARDCHANNELS \[pattern\].
pub fn shardchannels(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    list(client, args, SubscriptionKind::ShardChannel)
}

/// PUBSUB NUMSUB \[channel ...\].
pub fn numsub(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    numbers(client, args, SubscriptionKind::Channel)
}

/// PUBSUB SHARDNUMSUB \[shardchannel ...\].
pub fn shardnumsub(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    numbers(client, args, SubscriptionKind::ShardChannel)
}

/// PUBSUB NUMPAT: different patterns, however many listen to each.
pub fn numpat(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    client.reply.count(client.node.observers().pubsub.count(SubscriptionKind::Pattern));
    Ok(())
}

/// PUBSUB HELP.
pub fn help(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let lines = [
        "CHANNELS [<pattern>]",
        "    List the channels that have subscribers, or those that match <pattern>.",
        "NUMPAT",
        "    Count the patterns that have subscribers.",
        "NUMSUB [<channel> ...]",
        "    Count the subscribers of channels, those of patterns aside.",
        "SHARDCHANNELS [<pattern>]",
        "    List the shard channels that have subscribers, or those that match <pattern>.",
        "SHARDNUMSUB [<shardchannel> ...]",
        "    Count the subscribers of shard channels.",
    ];
    write_help("PUBSUB", &lines, &mut client.reply);
    Ok(())
}
