//! An index as a command sees it that holds all shards: with the changes of its own transaction, which others do not see yet.

use crate::access::Failure;
use crate::build;
use simurgh_protocol::{CommandError, HashSlot, SlotSet, sometimes};
use simurgh_search::Index;
use simurgh_storage::feed::INDEXED_DATABASE;
use simurgh_storage::{Class, Discarded, Effects, Shard, Shards};
use simurgh_store::indexes::Member;
use simurgh_store::persistence::Store;
use std::sync::Arc;

/// A database with at most so many keys is indexed on the spot.
const BUILT_AT_ONCE_MAX: usize = 10_000;

const NOT_BUILT: CommandError =
    CommandError::Text("LOADING The index is being built, and this command cannot wait for that. See FT.INFO");

/// The index of a member of the newest roster. The indexes must have caught up with the hold.
pub(crate) fn index_of(store: &Store, member: &Member, shards: &mut dyn Shards) -> Result<Index, Failure> {
    if !member.life.is_walked() {
        let keys_of = |index| shards.shard(index).database(INDEXED_DATABASE).counts_at_most().keys;
        if (0..store.layout.shards).map(keys_of).sum::<usize>() > BUILT_AT_ONCE_MAX {
            return Err(NOT_BUILT.into());
        }
        sometimes!(BuiltInHold);
        build::run_in_hold(store, member, shards)?;
    }
    let version = store.indexes.version_in_hold(&store.memory);
    let place = version.roster.place_of(member).ok_or(NOT_BUILT)?;
    Ok(version.states[place].index.clone())
}

/// The keys of an index that is about to be dropped, by shard.
pub(crate) struct Doomed<'a>(Vec<Vec<&'a [u8]>>);

impl<'a> Doomed<'a> {
    /// With `slots`, only the keys in those.
    pub fn of(store: &Store, index: &'a Index, slots: Option<&SlotSet>) -> Self {
        let mut by_shard = vec![Vec::new(); store.layout.shards];
        for name in
            index.keys_after(None).filter(|name| slots.is_none_or(|slots| slots.contains(HashSlot::of_key(name))))
        {
            by_shard[store.layout.shard_of(&store.layout.hasher.key(name))].push(name);
        }
        Self(by_shard)
    }

    /// Deletes those of one shard.
    pub fn remove(
        &self,
        store: &Arc<Store>,
        shard: &mut Shard,
        events: Class,
        effects: &mut Effects,
    ) -> Result<(), Failure> {
        let mut discarded: Vec<Discarded> = Vec::new();
        let removed = shard.remove_documents(&self.0[shard.index()], events, effects, &mut discarded);
        if !discarded.is_empty() {
            store.discard(discarded);
        }
        Ok(removed?)
    }
}
