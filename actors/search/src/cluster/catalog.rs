//! The catalog of a cluster. A change goes into the map, and each primary then writes the map's catalog into its own stream.

use super::choice::Choice;
use super::claim::slots_of;
use super::deletion::delete_everywhere;
use super::gathering::{ask_primary, join, primary_of};
use crate::access::{Access, Failure};
use crate::words::OwnedWords;
use simurgh_cluster::group::{CATALOG_CONFLICT, GroupId, MapChange, Order, SharedCatalog, order_patience_ms};
use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_node::client::Client;
use simurgh_node::client::deferred::{Conclusion, DeferredRead};
use simurgh_protocol::{Args, CommandError};
use simurgh_search::{Catalog, Change, Definition};
use simurgh_storage::Shards;
use simurgh_store::control::group::GroupHandle;
use simurgh_store::indexes::{decode_catalog, encode_catalog, fingerprint_of};
use simurgh_store::shard::ShardMessage;
use std::sync::Arc;
use std::time::Duration;

/// How often a change begins again because another has come first.
const ATTEMPTS_MAX: usize = 64;
/// The pause before a primary tries again to follow the map.
const REST: Duration = Duration::from_millis(50);

/// A change waits so long at most until all primaries have it.
const SPREAD: Duration = Duration::from_secs(2);
const LOOK: Duration = Duration::from_millis(2);

const NESTED: CommandError =
    CommandError::Text("ERR In a cluster, a transaction or script cannot change the definitions of indexes");
const CONTENDED: CommandError = CommandError::Text("TRYAGAIN Other clients keep changing the definitions of indexes");

/// The map's catalog, with the id of its cluster.
fn shared(group: &GroupHandle) -> Option<(GroupId, SharedCatalog)> {
    group.view()?.map.as_ref().map(|map| (map.id, map.catalog.clone()))
}

fn patience(node: &Node) -> Duration {
    Duration::from_millis(order_patience_ms(node.configuration().current().config.group_timeout_ms, true))
}

async fn order(node: &Node, change: MapChange) -> Result<(), String> {
    match time::timeout(patience(node), node.group().order(Order::Change(vec![change]))).await {
        Ok(Ok(outcome)) => outcome,
        Ok(Err(_)) => Err("This node has not taken up its part in the cluster yet".to_owned()),
        Err(_) => Err("This node waits for its disk. The change may still happen. See GROUP STATUS".to_owned()),
    }
}

/// The handler of a client's change.
pub(crate) fn change(client: &mut Client, access: Access, words: OwnedWords) -> Result<(), CommandError> {
    if client.session.rules.is_nested {
        return Err(NESTED);
    }
    let (node, choice) = (client.node.clone(), Choice::of(client));
    DeferredRead::start_change(client, async move {
        let outcome = agree(&node, Some(&access), choice, &words.to_vec()).await;
        Box::new(move |client: &mut Client| {
            outcome.map(|change| change.reply(&mut client.reply)).map_err(|failure| failure.report(client))
        }) as Conclusion
    });
    Ok(())
}

/// Whether this node's group has the first slot of an index. Every query of the index asks that group, so it knows the last use.
pub(crate) fn sees_all_uses(node: &Node, definition: &Definition) -> bool {
    node.slots().routes().is_some_and(|routes| {
        let slots = slots_of(definition).intersection(&routes.assignment.map.assigned_slots());
        slots.first().is_some_and(|slot| routes.ownership.owns(slot))
    })
}

pub(crate) async fn drop_temporary(node: &Arc<Node>, name: &[u8]) -> Result<(), Failure> {
    agree(node, None, Choice::default(), &[b"FT.DROPINDEX", name, b"DD"]).await.map(drop)
}

/// Applies a command to the map's catalog, and waits until the primaries have the result.
async fn agree(node: &Arc<Node>, access: Option<&Access>, choice: Choice, words: &[&[u8]]) -> Result<Change, Failure> {
    let refused = |refusal: String| CommandError::Owned(format!("ERR {refusal}"));
    let mut is_current = false;
    for _ in 0..ATTEMPTS_MAX {
        let (_, seen) = shared(node.group()).ok_or(CommandError::ClusterDown)?;
        let change = match decode_catalog(Catalog::default(), &seen.bytes)?.apply(words) {
            Ok(change) if change.logged.is_some() || is_current => change,
            Err(error) if is_current => return Err(error.into()),
            // This node may lack the last change. A note about no catalog does nothing, but is answered behind all earlier ones.
            Ok(_) | Err(_) => {
                order(node, MapChange::NoteFlushed { seen: u64::MAX }).await.map_err(refused)?;
                is_current = true;
                continue;
            }
        };
        access.map_or(Ok(()), |access| access.check_change(&change))?;
        if let Some(definition) = change.index.as_ref().filter(|_| change.deletes_documents) {
            await_catalog(node, &seen.bytes).await;
            delete_everywhere(node, definition, choice).await?;
        }
        let bytes = encode_catalog(&change.catalog);
        if change.logged.is_none() {
            return Ok(change);
        }
        match order(node, MapChange::SetCatalog { bytes: bytes.clone().into(), seen: seen.id }).await {
            Ok(()) => {
                await_catalog(node, &bytes).await;
                return Ok(change);
            }
            Err(refusal) if refusal == CATALOG_CONFLICT => {
                let has_news = || shared(node.group()).is_none_or(|(_, now)| now.id != seen.id);
                let _ = time::timeout(REST, node.group().until(has_news)).await;
            }
            Err(refusal) => return Err(refused(refusal).into()),
        }
    }
    Err(CONTENDED.into())
}

/// Waits until this node and each primary that is up have this catalog, so that the client's next query finds it on any of them.
async fn await_catalog(node: &Node, bytes: &[u8]) {
    let Some(view) = node.group().view() else { return };
    let (wanted, groups) = (fingerprint_of(bytes), view.map.iter().flat_map(|map| map.groups.keys().copied()));
    let is_replaced = || shared(node.group()).is_none_or(|(_, now)| now.bytes != bytes);
    let await_group = async |group| {
        let has_other = async || {
            let reply = ask_primary(node, None, group, ("FT._CATALOG", &[])).await;
            reply.is_ok_and(|fingerprint| fingerprint != wanted.to_string().as_bytes())
        };
        while !is_replaced() && has_other().await {
            time::sleep(LOOK).await;
        }
    };
    let spread = async {
        node.group().until(|| is_replaced() || node.store().indexes().index_set().fingerprint() == wanted).await;
        join(groups.filter(|group| primary_of(&view, *group).is_some()).map(await_group)).await
    };
    let _ = time::timeout(SPREAD, spread).await;
}

/// `FT._CATALOG`: the fingerprint of this node's catalog.
pub fn fingerprint(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    client.reply.bulk(client.node.store().indexes().index_set().fingerprint().to_string().as_bytes());
    Ok(())
}

/// What a primary has followed: the cluster, the catalog's id, and the epoch in which it has led its group.
type Followed = (GroupId, u64, u64);

fn to_follow(node: &Node) -> Option<Followed> {
    let epoch = node.store().log().progress().led.filter(|_| !node.store().replication().is_replica())?.epoch;
    node.group().view()?.map.as_ref().map(|map| (map.id, map.catalog.id, epoch))
}

/// Runs for as long as the node does.
pub(crate) async fn follow_map(node: Arc<Node>) {
    let mut followed = None;
    loop {
        node.group().until(|| to_follow(&node).is_some_and(|due| Some(due) != followed)).await;
        let due = to_follow(&node);
        if follow(&node).await {
            followed = due;
        } else if node.store().puts_off_changes() {
            node.store().until_ready_for_changes().await;
        } else {
            time::sleep(REST).await;
        }
    }
}

/// Makes the map's catalog that of this primary. Returns false if that has to wait.
async fn follow(node: &Node) -> bool {
    let (Some((_, shared)), indexes) = (shared(node.group()), node.store().indexes()) else { return false };
    let own = encode_catalog(&indexes.index_set().catalog);
    if own == shared.bytes {
        return true;
    }
    // The definitions came with this node's data, for example from a file of Redis.
    if shared.id == 0 {
        return order(node, MapChange::SetCatalog { bytes: own.into(), seen: 0 }).await.is_ok();
    }
    let catalog = match decode_catalog(Catalog::default(), &shared.bytes) {
        Ok(catalog) => catalog,
        Err(error) => {
            tracing::warn!("The cluster's definitions of indexes are not in force here: {error}");
            return true;
        }
    };
    let mut held = node.store().shards().suspend().await;
    if to_follow(node).is_none()
        || node.store().log().status().refuses
        || node.store().shutdown().is_asked()
        || node.store().pause().is_active()
    {
        return false;
    }
    held.send(ShardMessage::SetCatalog(&catalog));
    held.send(ShardMessage::Record(&[b"FT._SETCATALOG", &shared.bytes]));
    node.group().wake();
    true
}

/// Tells the map of this group's flushes. The indexes end once all groups have flushed.
pub(crate) async fn report_flushes(node: Arc<Node>) {
    let indexes = node.store().indexes();
    loop {
        let changed = indexes.next_index_set_change();
        // `await_catalog` waits for the map or the index set, whichever changes first.
        node.group().wake();
        let Some(flushes) = indexes.backlog.unreported_flush() else {
            changed.await;
            continue;
        };
        if let Some((_, seen)) = shared(node.group()).filter(|_| to_follow(&node).is_some()) {
            match order(&node, MapChange::NoteFlushed { seen: seen.id }).await {
                Ok(()) if shared(node.group()).is_some_and(|(_, now)| now.bytes.is_empty()) => {
                    await_catalog(&node, &[]).await
                }
                Ok(()) => {}
                Err(refusal) => {
                    tracing::warn!("The cluster keeps its indexes although this group has flushed: {refusal}")
                }
            }
        }
        indexes.backlog.note_reported(flushes);
    }
}
