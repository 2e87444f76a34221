//! Once a second: ends idle cursors, and drops the TEMPORARY indexes that nobody has used.

use crate::access::Failure;
use crate::cluster;
use crate::in_hold::{Doomed, index_of};
use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_storage::feed::INDEXED_DATABASE;
use simurgh_store::indexes::Member;
use simurgh_store::shards::{HeldShards, ShardHold, hold_all};
use std::sync::Arc;
use std::time::Duration;

const TICK: Duration = Duration::from_secs(1);

/// Runs for as long as the node does. It sleeps while there is neither an index nor a cursor.
pub(crate) async fn run(node: Arc<Node>) {
    let indexes = &node.store.indexes;
    loop {
        let changed = indexes.roster_changed.notified();
        if indexes.roster().members.is_empty() && indexes.cursors.lock().count() == 0 {
            changed.await;
        }
        time::sleep(TICK).await;
        let roster = indexes.roster();
        let ended = indexes.cursors.lock().take_ended(&roster.members);
        drop(ended);
        for member in &roster.members {
            if is_due(&node, member) {
                drop_temporary(&node, member).await;
            }
        }
    }
}

/// Only a primary that sees the uses of an index ends it. On other nodes its clock stands still.
fn is_due(node: &Node, member: &Member) -> bool {
    let Some(seconds) = member.definition.temporary_seconds() else { return false };
    let is_cluster = node.store.layout.hasher.is_for_cluster();
    if node.store.replication.is_replica() || (is_cluster && !cluster::catalog::sees_all_uses(node, &member.definition))
    {
        member.life.renew();
    }
    let (store, life) = (&node.store, &member.life);
    life.idle_ns() / 1_000_000_000 >= seconds.max(1)
        && life.is_walked()
        && !life.has_ended()
        && !store.puts_off_changes()
        && !store.shutdown.is_asked()
}

async fn drop_temporary(node: &Arc<Node>, member: &Member) {
    let name = member.definition.name();
    let outcome = if node.store.layout.hasher.is_for_cluster() {
        cluster::catalog::drop_temporary(node, name).await
    } else {
        let mut held = hold_all(&node.store.shards).await;
        if is_due(node, member) { drop_here(node, member, &mut held) } else { Ok(()) }
    };
    if let Err(Failure::Error(error)) = outcome {
        tracing::warn!("The temporary index {} cannot be dropped yet: {error}", name.escape_ascii());
    }
}

fn drop_here(node: &Node, member: &Member, held: &mut ShardHold<'_>) -> Result<(), Failure> {
    let (store, live) = (&node.store, node.configuration.current());
    let change = store.indexes.roster().catalog.apply(&[b"FT.DROPINDEX", member.definition.name()])?;
    let index = index_of(store, member, &mut HeldShards(held))?;
    let doomed = Doomed::of(store, &index, None);
    for at in 0..store.layout.shards {
        node.change_in_background(&live, held, at, |shard, effects| {
            doomed.remove(store, shard, live.storage.events, effects)
        })?;
    }
    let record: Vec<&[u8]> = change.logged.iter().flatten().map(Vec::as_slice).collect();
    store.indexes.change_catalog(change.catalog.clone(), &mut HeldShards(held));
    node.change_in_background(&live, held, 0, |_, effects| {
        effects.change();
        effects.record(INDEXED_DATABASE, &record);
    });
    Ok(())
}
