//! FT.CURSOR. A cursor is on the node that has answered its FT.AGGREGATE.

use crate::access::Access;
use simurgh_node::client::Client;
use simurgh_node::client::deferred::DeferredRead;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use simurgh_store::indexes::OpenCursor;

const BAD_ID: CommandError = CommandError::Text("Bad cursor ID");

/// Takes the cursor that the request names, if it exists and its index does. Nobody else finds it meanwhile.
fn take(client: &Client, args: &Args<'_>) -> Result<(u64, Option<OpenCursor>), CommandError> {
    let id = parse_i64(args.at(3)).ok_or(BAD_ID)?.cast_unsigned();
    let indexes = &client.node.store.indexes;
    let Some(definition) = indexes.cursors.lock().get(id).map(|cursor| cursor.definition.clone()) else {
        return Ok((id, None));
    };
    Access::of(client, args).check(&definition, false).map_err(|failure| failure.report(client))?;
    let has_index = indexes.roster().resolve(definition.name()).is_some();
    Ok((id, indexes.cursors.lock().take(id).filter(|_| has_index)))
}

/// `FT.CURSOR READ index id [COUNT count]`.
pub fn read_cursor(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let count = match args.len() {
        4 => None,
        6 if args.is(4, "COUNT") => {
            let count = parse_i64(args.at(5)).and_then(|count| usize::try_from(count).ok());
            Some(count.ok_or(CommandError::Text("Bad value for COUNT"))?)
        }
        _ => return Err(CommandError::Syntax),
    };
    let (id, cursor) = take(client, args)?;
    let mut cursor =
        cursor.ok_or_else(|| CommandError::Owned(format!("Cursor not found, id: {}", id.cast_signed())))?;
    if !client.session.rules.is_nested {
        DeferredRead::hold_reply(client, cursor.position);
    }
    if cursor.rows.write_next(id, count, &mut client.reply) {
        client.node.store.indexes.cursors.lock().insert(id, cursor);
    } else {
        client.node.store.reaper().free(cursor);
    }
    Ok(())
}

/// `FT.CURSOR DEL index id`.
pub fn delete_cursor(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let cursor = take(client, args)?.1.ok_or(CommandError::Text("Cursor does not exist"))?;
    client.node.store.reaper().free(cursor);
    client.reply.ok();
    Ok(())
}
