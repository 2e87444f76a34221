//! CLIENT TOKEN and CLIENT AWAIT: a client reads its own writes on another server. A token is `replication-id:offset`.

use super::durability::deadline;
use simurgh_kernel::time;
use simurgh_log::parse_place;
use simurgh_node::Node;
use simurgh_node::client::Client;
use simurgh_node::client::late_reply::LateReply;
use simurgh_node::execution::admit::redirect::redirect;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use simurgh_storage::lineage::ReplicationId;
use simurgh_store::news::Topic;
use std::sync::Arc;

/// The place in the change stream that CLIENT AWAIT waits for.
#[derive(Clone, Copy)]
struct TokenWait {
    id: ReplicationId,
    offset: u64,
    deadline_ns: Option<u64>,
}

/// CLIENT TOKEN.
pub fn token(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    if client.effects.has_records() { LateReply::after_commit(client, reply_token) } else { reply_token(client) }
}

/// The client's writes must be committed.
fn reply_token(client: &mut Client) -> Result<(), CommandError> {
    let (id, offset) = client.node.store().log().token();
    client.reply.bulk(format!("{id}:{offset}").as_bytes());
    Ok(())
}

/// CLIENT AWAIT token timeout.
pub fn await_token(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let place = str::from_utf8(args.at(2)).ok().and_then(parse_place);
    let (id, offset) = place.ok_or(CommandError::Text("ERR this is not a token from CLIENT TOKEN"))?;
    let wanted = TokenWait { id, offset, deadline_ns: deadline(args, 3)? };
    if is_decided(&wanted, &client.node) {
        return reply(&wanted, client);
    }
    LateReply::block_until(client, decided(wanted, client.node.clone()), move |client| reply(&wanted, client))
}

fn is_met(wanted: &TokenWait, node: &Node) -> bool {
    node.store().log().has_token(&wanted.id, wanted.offset)
}

/// A primary receives no writes from other servers, so it has nothing to wait for.
fn is_decided(wanted: &TokenWait, node: &Node) -> bool {
    !node.store().replication().is_replica() || is_met(wanted, node)
}

/// Waits until the outcome is known, the timeout passes, or the node stops.
async fn decided(wanted: TokenWait, node: Arc<Node>) {
    let is_over = || is_decided(&wanted, &node) || node.store().shutdown().is_asked();
    time::until_deadline(wanted.deadline_ns, node.store().news().until(Topic::Applied, is_over)).await;
}

fn reply(wanted: &TokenWait, client: &mut Client) -> Result<(), CommandError> {
    let is_replica = client.node.store().replication().is_replica();
    if is_met(wanted, &client.node) {
        client.reply.ok();
        Ok(())
    } else if is_replica {
        Err(redirect(&client.session).unwrap_or(CommandError::Text("TRYAGAIN This replica has not reached the token.")))
    } else {
        Err(CommandError::Text("ERR the token is not in this primary's history; its writes may be lost"))
    }
}
