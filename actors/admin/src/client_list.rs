//! CLIENT LIST and CLIENT INFO. `registry/line.rs` writes the line of each client.

use crate::client_filter::Filter;
use crate::options::choice;
use simurgh_node::client::Client;
use simurgh_node::registry::line::write_line;
use simurgh_node::registry::shared::ClientShared;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// Types of clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClientType {
    Normal,
    Replica,
    Pubsub,
    Master,
}

impl ClientType {
    /// A client's type.
    pub fn of(client: &ClientShared) -> Self {
        match () {
            () if client.is_primary.load(Relaxed) => Self::Master,
            () if client.is_replica.load(Relaxed) => Self::Replica,
            () if client.subscriptions.any() => Self::Pubsub,
            () => Self::Normal,
        }
    }

    /// The type with this name.
    pub fn parse(name: &[u8]) -> Result<Self, CommandError> {
        let types = [
            ("normal", Self::Normal),
            ("slave", Self::Replica),
            ("replica", Self::Replica),
            ("pubsub", Self::Pubsub),
            ("master", Self::Master),
        ];
        choice(name, &types).ok_or_else(|| CommandError::repeats("ERR Unknown client type '", name, "'"))
    }
}

/// CLIENT LIST, of all clients or of those that filters apply to.
pub fn list(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    client.publish();
    let clients = chosen(client, args)?;
    let mut lines = Vec::with_capacity(clients.len() * 400);
    for other in clients {
        let argument_bytes = if other.id == client.shared.id { argument_bytes(args) } else { 0 };
        write_line(&mut lines, &other, argument_bytes, client.batch.now_ms);
    }
    client.reply.verbatim("txt", &lines);
    Ok(())
}

/// CLIENT INFO.
pub fn info(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    client.publish();
    let mut line = Vec::with_capacity(400);
    write_line(&mut line, &client.shared, argument_bytes(args), client.batch.now_ms);
    client.reply.verbatim("txt", &line);
    Ok(())
}

fn argument_bytes(args: &Args<'_>) -> usize {
    args.from(0).map(<[u8]>::len).sum()
}

fn chosen(client: &Client, args: &Args<'_>) -> Result<Vec<Arc<ClientShared>>, CommandError> {
    let clients = client.node.clients();
    let begins_with_ids = args.len() > 3 && args.is(2, "ID");
    let ids: Vec<i64> = args.from(3).map_while(parse_i64).collect();
    if begins_with_ids && ids.len() == args.len() - 3 {
        // One line for each id, in the order given.
        return Ok(ids.iter().filter_map(|id| u64::try_from(*id).ok().and_then(|id| clients.get(id))).collect());
    }
    let filter = Filter::of_list(args, client.node.store().layout().databases)
        .and_then(|filter| filter.among(&client.live().settings.users));
    let is_no_id = begins_with_ids && (ids.is_empty() || filter == Err(CommandError::Syntax));
    let filter = if is_no_id { Err(CommandError::Text("ERR Invalid client ID")) } else { filter }?;
    Ok(filter.select(clients, client.shared.id, client.batch.now_ms))
}
