//! MULTI, EXEC, DISCARD, WATCH, UNWATCH (<https://redis.io/docs/latest/develop/using-commands/transactions/>).
//!
//! Queued commands are kept as bytes and ranges, like a batch. EXEC holds every shard that any of them needs, so the
//! transaction is atomic over any keys, and its records are logged between MULTI and EXEC.

use super::group::order_with_reply;
use crate::order_reply::OrderReply;
use simurgh_cluster::group::Order;
use simurgh_node::client::Client;
use simurgh_node::client::rules::Rules;
use simurgh_node::client::transaction::{Transaction, end_watch};
use simurgh_node::execution::admit::Admission;
use simurgh_node::execution::admit::container::check_container;
use simurgh_node::execution::admit::permission::note_refusal;
use simurgh_node::execution::admit::residence::Residence;
use simurgh_protocol::command::{Command, Lookup};
use simurgh_protocol::{Args, CommandError, planted};
use simurgh_storage::Shards;
use simurgh_storage::cold::Need;

/// MULTI.
pub fn multi(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    if client.session.transaction.is_some() {
        return Err(CommandError::Text("ERR MULTI calls can not be nested"));
    }
    client.session.transaction = Some(Transaction::default());
    client.reply.ok();
    Ok(())
}

/// DISCARD.
pub fn discard(client: &mut Client, _args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    if client.session.transaction.take().is_none() {
        return Err(CommandError::Text("ERR DISCARD without MULTI"));
    }
    end_watch(client, shards);
    client.reply.ok();
    Ok(())
}

/// WATCH key [key ...].
pub fn watch(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    if client.session.transaction.is_some() {
        return Err(CommandError::Text("ERR WATCH inside MULTI is not allowed"));
    }
    let database = client.session.database;
    for bytes in args.from(1) {
        if !client.session.watch.keys.insert((database, bytes.to_vec())) {
            continue;
        }
        let key = client.node.store().layout().hasher.key(bytes);
        let index = client.node.store().layout().shard_of(&key);
        // Remove an expired key before watching it, so that its removal does not count as a change.
        let expiry_ms =
            client.with_context(shards, None, |cx| cx.peek_stored(&key).and_then(|entry| entry.expires_at()));
        let first_expiry_ms = &mut client.session.watch.first_expiry_ms;
        *first_expiry_ms = first_expiry_ms.take().into_iter().chain(expiry_ms).min();
        shards.shard(index).watch(database, &key, &client.session.watch.flag);
        client.session.watch.names += bytes.len();
        client.session.watch.shards.insert(index);
    }
    client.shared.note_watched(Some(client.session.watch.flag.clone()));
    client.reply.ok();
    Ok(())
}

/// UNWATCH.
pub fn unwatch(client: &mut Client, _args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    end_watch(client, shards);
    client.reply.ok();
    Ok(())
}

/// Whether a watched key has changed, or has expired since.
fn watch_failed(client: &mut Client, shards: &mut dyn Shards) -> bool {
    let (selected, mut is_unknown) = (client.session.database, false);
    let keys = std::mem::take(&mut client.session.watch.keys);
    for (database, bytes) in &keys {
        client.session.database = *database;
        let key = client.node.store().layout().hasher.key(bytes);
        // A key that cannot be read may have expired.
        is_unknown |= client.with_context(shards, None, |cx| {
            cx.load(&key, Need::Head).map(|()| cx.peek_stored(&key).is_some()).is_err()
        });
    }
    client.session.watch.keys = keys;
    client.session.database = selected;
    planted!(MissedWatch, return is_unknown);
    let has_expired = client.session.watch.first_expiry_ms.is_some_and(|at| at <= client.batch.now_ms);
    // The source of an import sees expired keys as live.
    is_unknown || client.session.watch.flag.is_set() || (has_expired && !client.effects.shows_expired)
}

/// EXEC.
pub fn exec(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    if super::sentinel::begins_switchover(client) {
        return Ok(());
    }
    let has_engine = client.node.store().engine().is_some();
    let loaded = if has_engine { Residence(&client.session).load_transaction(args, shards) } else { Ok(()) };
    let Some(transaction) = client.session.transaction.take() else {
        return Err(CommandError::Text("ERR EXEC without MULTI"));
    };
    client.batch.read_clock();
    let failed = watch_failed(client, shards);
    end_watch(client, shards);
    if transaction.is_aborted {
        return Err(CommandError::Text("EXECABORT Transaction discarded because of previous errors."));
    }
    let is_gone =
        |command| matches!(command, Command::Plugin(it) if client.node.scripting().plugins().table.get(it).is_none());
    if transaction.commands().any(|(command, _)| is_gone(command)) {
        return Err(CommandError::Text(
            "EXECABORT Transaction discarded because a plug-in was deleted or has changed since its command was queued.",
        ));
    }
    super::sentinel::check_transaction(client, &transaction)?;
    if failed {
        client.reply.null_array();
        return Ok(());
    }
    loaded?;
    let mark = client.reply.len();
    client.reply.array(transaction.len());
    let outer_rules = std::mem::replace(&mut client.session.rules, Rules::TRANSACTION);
    client.session.exec_length = Some(transaction.len());
    client.effects.begin_transaction();
    let request = std::mem::take(&mut client.effects.request);
    client.script.growth = Default::default();
    for (index, (command, args)) in transaction.commands().enumerate() {
        client.effects.request = transaction.request_buffer(index);
        match Admission::of(client).admit(command, &args).and_then(|()| check_container(client, command, shards)) {
            Ok(()) => client.execute(command, &args, None, None, shards),
            Err(error) => {
                note_refusal(&client.session, Lookup::Found(command), &args, &error);
                client.refuse(Lookup::Found(command), &error.into());
            }
        }
    }
    client.effects.request = request;
    // The size of the whole reply includes the strings that its commands have attached.
    client.effects.has_unusual_reply = client.reply.attached_bytes() > 0;
    client.end_transaction();
    client.session.exec_length = None;
    client.session.rules = outer_rules;
    match client.session.map_changes.take() {
        Some(gathered) => {
            let written = if client.reply.mode.is_silent() { 0 } else { client.reply.len() - mark };
            order_with_reply(client, Order::Change(gathered.0), OrderReply::Written(written))
        }
        None => Ok(()),
    }
}
