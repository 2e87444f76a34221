//! Fetches cold keys that the server removes by itself, by expiry or eviction.

use simurgh_node::Node;
use simurgh_node::execution::eviction::make_room;
use simurgh_storage::cold::{LoadError, NamedKey, Need};
use simurgh_store::persistence::engine::{StorageEngine, fetch_one, fetch_small};
use simurgh_store::shard::ShardMessage;
use simurgh_store::shard::cold::{KeyHome, WantedKey};
use std::sync::Arc;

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
    let (unread, outcome) = fetch_small(&node.store, engine, &wanted, Some(&mut remove)).await;
    outcome?;
    make_room(node, &node.configuration.current());
    for place in unread {
        if !goes_on() {
            return Ok(false);
        }
        fetch_one(&node.store, engine, &wanted[place], &mut remove).await?;
        make_room(node, &node.configuration.current());
    }
    Ok(true)
}
