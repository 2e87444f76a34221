//! FT.CONFIG, which gives the `search-*` directives their older names. The other FT commands are in `simurgh_queries`.

use simurgh_node::client::Client;
use simurgh_protocol::config::{ConfigKey, SEARCH_ARGUMENTS};
use simurgh_protocol::resp::Protocol;
use simurgh_protocol::{Args, CommandError};
use simurgh_queries::OwnedWords;
pub use simurgh_queries::{change, delete_cursor, drop_documents, fingerprint, part, query, read_cursor, set_catalog};
use simurgh_storage::Shards;

/// The greatest limit of results. FT.CONFIG sets it with -1, and calls it `unlimited`.
const UNLIMITED: &[u8] = b"2147483648";

fn limits_results(key: ConfigKey) -> bool {
    matches!(key, ConfigKey::SearchMaxSearchResults | ConfigKey::SearchMaxAggregateResults)
}

/// `FT.CONFIG GET name`, or `*` for all.
pub fn config_get(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    write_settings(client, args.at(2), false);
    Ok(())
}

/// `FT.CONFIG HELP [name]`.
pub fn config_help(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    write_settings(client, if args.len() > 2 { args.at(2) } else { b"*" }, true);
    Ok(())
}

fn write_settings(client: &mut Client, wanted: &[u8], is_described: bool) {
    let is_wanted = |name: &str| wanted == b"*" || wanted.eq_ignore_ascii_case(name.as_bytes());
    let found: Vec<_> = SEARCH_ARGUMENTS.iter().filter(|(name, _)| is_wanted(name)).collect();
    let (live, reply) = (client.node.configuration().current(), &mut client.reply);
    let is_map = reply.protocol() == Protocol::Resp3;
    if is_map {
        reply.map(found.len())
    } else {
        reply.array(found.len())
    }
    for (name, key) in found {
        if !is_map {
            reply.array(if is_described { 5 } else { 2 });
        }
        reply.simple(name);
        if is_described {
            if is_map {
                reply.map(2);
            }
            reply.simple("Description");
            reply.bulk(key.row().summary.trim().as_bytes());
            reply.simple("Value");
        }
        let value = live.settings.text(*key);
        reply.bulk(if limits_results(*key) && value == UNLIMITED { b"unlimited" } else { &value });
    }
}

/// `FT.CONFIG SET name value`.
pub fn config_set(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    let (_, key) =
        SEARCH_ARGUMENTS.iter().find(|(name, _)| args.is(2, name)).ok_or(CommandError::Text("Invalid option"))?;
    let value = if limits_results(*key) && args.at(3) == b"-1" { UNLIMITED } else { args.at(3) };
    let words = OwnedWords::new([&b"CONFIG"[..], b"SET", key.row().name.as_bytes(), value]);
    crate::config::set(client, &words.args(), shards)
}
