//! Once a second: ends idle cursors, and drops the TEMPORARY indexes that nobody has used.

use crate::access::Failure;
use crate::cluster;
use crate::in_hold::applied_state_of;
use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_store::indexes::Member;
use simurgh_store::persistence::Store;
use simurgh_store::shard::documents::Doomed;
use simurgh_store::shard::{AllShards, ShardMessage};
use std::sync::Arc;
use std::time::Duration;

const TICK: Duration = Duration::from_secs(1);

/// Runs for as long as the node does. It sleeps while there is neither an index nor a cursor.
pub(crate) async fn run(node: Arc<Node>) {
    let indexes = node.store().indexes();
    loop {
        let changed = indexes.next_index_set_change();
        if indexes.index_set().members.is_empty() && indexes.cursors.lock().count() == 0 {
            changed.await;
        }
        time::sleep(TICK).await;
        let index_set = indexes.index_set();
        let ended = indexes.cursors.lock().take_ended(&index_set);
        drop(ended);
        for member in index_set.members.values() {
            if is_due(&node, member) {
                drop_temporary(&node, member).await;
            }
        }
    }
}

/// Only a primary that sees the uses of an index ends it. On other nodes its clock stands still.
fn is_due(node: &Node, member: &Member) -> bool {
    let Some(seconds) = member.definition.temporary_seconds() else { return false };
    let is_cluster = node.store().layout().hasher.is_for_cluster();
    if node.store().replication().is_replica()
        || (is_cluster && !cluster::catalog::sees_all_uses(node, &member.definition))
    {
        member.life.renew();
    }
    let (store, life) = (node.store(), &member.life);
    life.idle_ns() / 1_000_000_000 >= seconds.max(1)
        && life.is_walked()
        && !life.has_ended()
        && !store.puts_off_changes()
        && !store.shutdown().is_asked()
}

async fn drop_temporary(node: &Arc<Node>, member: &Member) {
    let name = member.definition.name();
    let outcome = if node.store().layout().hasher.is_for_cluster() {
        cluster::catalog::drop_temporary(node, name).await
    } else {
        let mut held = node.store().shards().suspend().await;
        if is_due(node, member) { drop_here(node.store(), member, &mut held) } else { Ok(()) }
    };
    if let Err(Failure::Error(error)) = outcome {
        tracing::warn!("The temporary index {} cannot be dropped yet: {error}", name.escape_ascii());
    }
}

fn drop_here(store: &Store, member: &Member, all: &mut AllShards<'_>) -> Result<(), Failure> {
    let change = store.indexes().index_set().catalog.apply(&[b"FT.DROPINDEX", member.definition.name()])?;
    let index = applied_state_of(store, member)?.index;
    let mut removed = Ok(());
    all.send(ShardMessage::RemoveDocuments(&Doomed::of(store.layout(), &index, None), &mut removed));
    removed?;
    let record: Vec<&[u8]> = change.logged.iter().flatten().map(Vec::as_slice).collect();
    all.send(ShardMessage::SetCatalog(&change.catalog));
    all.send(ShardMessage::Record(&record));
    Ok(())
}
