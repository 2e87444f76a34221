//! FT.CREATE, FT.DROPINDEX and the other commands that change the catalog. They hold all shards.

use crate::access::{Access, Failure};
use crate::cluster;
use crate::in_hold::state_of;
use crate::words::OwnedWords;
use simurgh_node::client::Client;
use simurgh_node::client::deferred::DeferredRead;
use simurgh_node::execution::commit::catch_up_indexes;
use simurgh_protocol::command::{Command, ConnectionCommand};
use simurgh_protocol::{Args, CommandError, SlotSet};
use simurgh_search::Catalog;
use simurgh_storage::Shards;
use simurgh_storage::feed::INDEXED_DATABASE;
use simurgh_store::indexes::decode_catalog;
use simurgh_store::shard::documents::Doomed;

/// Any command that changes the catalog.
pub fn change(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    if let Some(outcome) = DeferredRead::conclude(client) {
        return outcome;
    }
    let access = Access::of(client, args);
    let creates =
        matches!(access.command, Command::Connection(ConnectionCommand::FtCreate | ConnectionCommand::FtCreateifnx));
    if creates && client.session.database != INDEXED_DATABASE {
        return Err(CommandError::Text("Cannot create index on db != 0"));
    }
    let words = OwnedWords::new(access.words(args));
    if client.live().config.cluster.is_some() && !client.session.rules.is_relayed {
        return cluster::catalog::change(client, access, words);
    }
    as_one_record(client, |client| change_here(client, &access, &words, shards))
        .map_err(|failure| failure.report(client))
}

/// Groups the records of a command. Those that it has made stay if it fails.
pub(crate) fn as_one_record<R>(client: &mut Client, run: impl FnOnce(&mut Client) -> R) -> R {
    client.effects.begin();
    client.effects.suppress();
    let result = run(client);
    client.effects.finish(INDEXED_DATABASE, None, std::iter::empty());
    result
}

fn change_here(
    client: &mut Client,
    access: &Access,
    words: &OwnedWords,
    shards: &mut dyn Shards,
) -> Result<(), Failure> {
    catch_up_indexes(client, shards);
    let change = client.node.store().indexes().index_set().catalog.apply(&words.to_vec())?;
    access.check_change(&change)?;
    if let Some(definition) = change.index.as_ref().filter(|_| change.deletes_documents) {
        delete_documents(client, definition.name(), None, shards)?;
    }
    if let Some(logged) = &change.logged {
        put_in_force(client, change.catalog.clone(), &logged.iter().map(Vec::as_slice).collect::<Vec<_>>(), shards);
    }
    change.reply(&mut client.reply);
    Ok(())
}

/// Deletes the keys of the index with this name. With `slots`, only the keys in those.
pub(crate) fn delete_documents(
    client: &mut Client,
    name: &[u8],
    slots: Option<&SlotSet>,
    shards: &mut dyn Shards,
) -> Result<(), Failure> {
    let (store, events) = (client.node.store().clone(), client.live().storage.events);
    let index_set = store.indexes().index_set();
    let Some(place) = index_set.resolve(name) else { return Ok(()) };
    let index = state_of(&store, &index_set.members[place], shards, &|state| state.served_fields.is_some())?.index;
    let doomed = Doomed::of(store.layout(), &index, slots);
    (0..store.layout().shards)
        .try_for_each(|at| doomed.remove(store.reaper(), shards.shard(at), events, &mut client.effects))?;
    Ok(())
}

fn put_in_force(client: &mut Client, catalog: Catalog, record: &[&[u8]], shards: &mut dyn Shards) {
    catch_up_indexes(client, shards);
    client.node.store().indexes().change_catalog(catalog, shards);
    client.effects.change();
    client.effects.record(INDEXED_DATABASE, record);
}

/// `FT._SETCATALOG commands`: a primary in a cluster has taken over the catalog of the map.
pub fn set_catalog(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    if !client.session.rules.is_relayed {
        return Err(CommandError::Text("ERR only a primary sends this command"));
    }
    let catalog =
        decode_catalog(Catalog::default(), args.at(1)).map_err(|error| Failure::from(error).report(client))?;
    as_one_record(client, |client| put_in_force(client, catalog, &[b"FT._SETCATALOG", args.at(1)], shards));
    client.reply.ok();
    Ok(())
}
