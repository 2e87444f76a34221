//! DEBUG AUDIT for indexes: each must equal a fresh build, and its counts a recount.

use simurgh_node::client::Client;
use simurgh_node::execution::commit::catch_up_indexes;
use simurgh_protocol::{CommandError, HashSlot};
use simurgh_search::{Index, Settings};
use simurgh_storage::Shards;
use simurgh_storage::feed::INDEXED_DATABASE;
use simurgh_store::indexes::{Member, WantedFields, read_document};
use simurgh_store::persistence::Store;

fn fresh_build(store: &Store, member: &Member, shards: &mut dyn Shards) -> Result<Index, CommandError> {
    let definition = &member.definition;
    let (mut index, fields) =
        (Index::new(definition.clone(), &Settings::default()), WantedFields::of_indexes([&**definition].into_iter()));
    for shard in 0..store.layout().shards {
        let (database, mut names) = (shards.shard(shard).database_mut(INDEXED_DATABASE), Vec::new());
        database.for_each_key(|listed| names.extend(definition.covers(listed.key).then(|| listed.key.to_vec())))?;
        for name in &names {
            let document = read_document(database, &store.layout().hasher.key(name), &fields)?;
            let slot = HashSlot::of_key(name).index() as u16;
            document.content.iter().for_each(|content| index.put(name, slot, document.expires_at, content));
        }
    }
    Ok(index)
}

/// Audits the indexes that are built. All shards are held.
pub fn audit(client: &mut Client, shards: &mut dyn Shards) -> Result<(), CommandError> {
    catch_up_indexes(client, shards);
    let store = client.node.store();
    let version = store.indexes().version_in_hold(store.memory());
    for (member, state) in
        version.index_set.members.values().zip(version.states.values()).filter(|(_, state)| state.is_built)
    {
        let name = member.definition.name().escape_ascii();
        let failed = |fault| CommandError::Owned(format!("ERR the index {name} fails its audit: {fault}"));
        state.index.audit().map_err(failed)?;
        if !member.definition.skips_initial_scan()
            && state.index.digest() != fresh_build(store, member, shards)?.digest()
        {
            return Err(failed("it differs from a fresh build"));
        }
    }
    Ok(())
}
