//! Fetches cold keys that the server removes by itself, by expiry or eviction.

use simurgh_node::Node;
use simurgh_node::execution::eviction::make_room;
use simurgh_storage::cold::{LoadError, NamedKey, Need};
use simurgh_store::persistence::engine::{StorageEngine, fetch_one, fetch_small};
use simurgh_store::shard::ShardMessage;
use simurgh_store::shard::cold::{FailedRead, KeyHome, WantedKey};
use std::sync::Arc;

/// A warning names so much of a key.
const NAMED_BYTES_MAX: usize = 128;

/// Fetches the keys of a space, and sends their shards `remove`. Large values come one by one, as long as `goes_on` holds.
/// Returns whether all keys had their turn.
pub(super) async fn fetch_for_removal(
    node: &Arc<Node>,
    engine: &StorageEngine,
    space: u64,
    names: &[NamedKey],
    mut remove: ShardMessage<'_, '_>,
    goes_on: impl Fn() -> bool,
) -> Result<bool, LoadError> {
    let wanted: Vec<WantedKey<'_>> =
        names.iter().map(|name| WantedKey { home: KeyHome::Space(space), key: name.key(), need: Need::Head }).collect();
    let (unread, failures) = fetch_small(node.store(), engine, &wanted, Some(&mut remove)).await;
    pass_damage(failures)?;
    make_room(node, &node.configuration().current());
    for place in unread {
        if !goes_on() {
            return Ok(false);
        }
        pass_damage(fetch_one(node.store(), engine, &wanted[place], &mut remove).await)?;
        make_room(node, &node.configuration().current());
    }
    Ok(true)
}

/// Names the damaged keys, and fails only for a read that may succeed later. Otherwise one damaged key would keep all that follow it.
fn pass_damage(failures: Vec<FailedRead>) -> Result<(), LoadError> {
    for FailedRead { key, error } in failures {
        if !error.is_damage() {
            return Err(error);
        }
        let key = key[..key.len().min(NAMED_BYTES_MAX)].escape_ascii();
        tracing::warn!("The key '{key}' cannot be expired or evicted, so delete it: {error}");
    }
    Ok(())
}
