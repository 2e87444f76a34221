//! An index as a command sees it that holds all shards: with the changes of its own transaction, which others do not see yet.

use crate::access::Failure;
use crate::indexer::build;
use simurgh_protocol::{CommandError, sometimes};
use simurgh_search::Index;
use simurgh_storage::Shards;
use simurgh_storage::feed::INDEXED_DATABASE;
use simurgh_store::indexes::Member;
use simurgh_store::persistence::Store;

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
    walked_index_of(store, member)
}

/// The same for an index whose build has passed all keys.
pub(crate) fn walked_index_of(store: &Store, member: &Member) -> Result<Index, Failure> {
    let version = store.indexes.version_in_hold(&store.memory);
    let place = version.roster.place_of(member).ok_or(NOT_BUILT)?;
    Ok(version.states[place].index.clone())
}
