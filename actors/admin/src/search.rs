//! FT.CONFIG, which gives the `search-*` directives their older names. The other FT commands are in `simurgh_queries`.

use simurgh_node::client::Client;
use simurgh_protocol::config::SEARCH_ARGUMENTS;
use simurgh_protocol::resp::Protocol;
use simurgh_protocol::{Args, CommandError};
use simurgh_queries::OwnedWords;
pub use simurgh_queries::{change, delete_cursor, drop_documents, fingerprint, part, query, read_cursor, set_catalog};
use simurgh_storage::Shards;

/// `FT.CONFIG GET name`, or `*` for all.
pub fn config_get(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let found: Vec<_> = SEARCH_ARGUMENTS.iter().filter(|(name, _)| args.is(2, name) || args.at(2) == b"*").collect();
    let (live, reply) = (client.node.configuration.current(), &mut client.reply);
    let is_map = reply.protocol() == Protocol::Resp3;
    if is_map {
        reply.map(found.len())
    } else {
        reply.array(found.len())
    }
    for (name, key) in found {
        if !is_map {
            reply.array(2);
        }
        reply.simple(name);
        reply.bulk(&live.settings.text(*key));
    }
    Ok(())
}

/// `FT.CONFIG SET name value`.
pub fn config_set(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    let (_, key) =
        SEARCH_ARGUMENTS.iter().find(|(name, _)| args.is(2, name)).ok_or(CommandError::Text("Invalid option"))?;
    let words = OwnedWords::new([&b"CONFIG"[..], b"SET", key.row().name.as_bytes(), args.at(3)]);
    crate::config::set(client, &words.args(), shards)
}
