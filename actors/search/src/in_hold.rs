//! An index as a command sees it that holds all shards: with the changes of its own transaction, which others do not see yet.

use crate::access::Failure;
use crate::indexer::build;
use simurgh_protocol::{CommandError, sometimes};
use simurgh_storage::Shards;
use simurgh_store::indexes::{BRIEF_BUILD_KEYS_MAX, IndexState, Member, keys_to_walk};
use simurgh_store::persistence::Store;

const NOT_BUILT: CommandError =
    CommandError::Text("LOADING The index is being built, and this command cannot wait for that. See FT.INFO");

/// The index of a member of the newest index set, if it is built or `will_do`. The indexes must have caught up with the hold.
pub(crate) fn state_of(
    store: &Store,
    member: &Member,
    shards: &mut dyn Shards,
    will_do: &dyn Fn(&IndexState) -> bool,
) -> Result<IndexState, Failure> {
    let state = applied_state_of(store, member)?;
    if state.is_built || will_do(&state) {
        return Ok(state);
    }
    if keys_to_walk(shards) > BRIEF_BUILD_KEYS_MAX {
        return Err(NOT_BUILT.into());
    }
    drop(state);
    sometimes!(BuiltInHold);
    build::run_in_hold(store, member, shards)?;
    applied_state_of(store, member)
}

/// The same, however far its build is.
pub(crate) fn applied_state_of(store: &Store, member: &Member) -> Result<IndexState, Failure> {
    let version = store.indexes().version_in_hold(store.memory());
    let place = version.index_set.place_of(member).ok_or(NOT_BUILT)?;
    Ok(IndexState::clone(&version.states[place]))
}
