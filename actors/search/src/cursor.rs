//! Opens cursors, and FT.CURSOR. A cursor is on the node that has answered its FT.AGGREGATE.

use crate::access::Access;
use crate::query::{self, Found, Query};
use crate::settings;
use crate::words::OwnedWords;
use simurgh_node::client::Client;
use simurgh_node::client::deferred::DeferredRead;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_search::{Answer, Request, Settings};
use simurgh_storage::Shards;
use simurgh_store::indexes::{CURSORS_PER_INDEX, Indexes, OpenCursor};
use std::sync::Arc;

const BAD_ID: CommandError = CommandError::Text("Bad cursor ID");
const TOO_MANY: CommandError = CommandError::Text("INDEX_CURSOR_LIMIT of 128 has been reached for an index");
const TOO_LARGE: CommandError =
    CommandError::Text("OOM The open cursors would take more memory than a query may. Read or delete some of them");

/// Replies to a request with cursors, and keeps them.
pub(crate) fn open(
    client: &mut Client,
    query: &Query,
    (request, answer): (Request, Answer),
    position: u64,
) -> Result<(), CommandError> {
    let indexes = query.node.store().indexes();
    let name = request.definition().expect("a request with cursors names an index").name();
    if indexes.cursors.lock().count_of(name) + request.cursors() > CURSORS_PER_INDEX {
        return Err(TOO_MANY);
    }
    let (start, index_set) = (client.reply.len(), indexes.index_set());
    let opened = answer.write(&mut client.reply, &mut || indexes.cursors.lock().new_id());
    // The cursors end with their index.
    let Some(index) = index_set.resolve(name).map(|place| &index_set.members[place]) else { return Ok(()) };
    let complete = |(id, rows)| {
        let words = query.lasting_words(&request).map(Box::from).collect();
        (id, OpenCursor { rows, index: index.clone(), words, settings: query.settings.clone(), position })
    };
    keep(client, opened.into_iter().map(complete).collect(), start)
}

/// Lists these cursors, or takes back the reply that begins at `start` if they do not fit.
fn keep(client: &mut Client, cursors: Vec<(u64, OpenCursor)>, start: usize) -> Result<(), CommandError> {
    let (store, bytes_max) = (client.node.store(), settings::in_force(client.live()).query_bytes_max);
    let bytes: usize = cursors.iter().map(|(_, cursor)| cursor.bytes()).sum();
    if bytes > 0 && store.indexes().cursors.lock().bytes() + bytes > bytes_max {
        store.reaper().free(cursors);
        client.reply.truncate(start);
        return Err(TOO_LARGE);
    }
    cursors.into_iter().for_each(|(id, cursor)| store.indexes().cursors.lock().insert(id, cursor));
    Ok(())
}

/// A cursor while a copy of it reads a page. If that fails or is given up, it goes back as it was, and READ may be repeated.
struct Lent {
    indexes: Arc<Indexes>,
    id: u64,
    cursor: Option<OpenCursor>,
}

impl Drop for Lent {
    fn drop(&mut self) {
        self.cursor.take().into_iter().for_each(|cursor| self.indexes.cursors.lock().insert(self.id, cursor));
    }
}

impl Lent {
    fn reply(mut self, client: &mut Client, found: Found, position: u64) -> Result<(), CommandError> {
        let (_, answer) = found.map_err(|failure| failure.report(client))?;
        let old = self.cursor.as_ref().expect("it is taken only here");
        let (start, position) = (client.reply.len(), position.max(old.position));
        let go_on = |(id, rows)| {
            let (index, words, settings) = (old.index.clone(), old.words.clone(), old.settings.clone());
            (id, OpenCursor { rows, index, words, settings, position })
        };
        let opened = answer.write(&mut client.reply, &mut || self.id);
        keep(client, opened.into_iter().map(go_on).collect(), start)?;
        self.cursor = None;
        Ok(())
    }
}

/// Takes the cursor that the request names, if it exists and its index does. Nobody else finds it meanwhile.
fn take(client: &Client, args: &Args<'_>) -> Result<(u64, Option<OpenCursor>), CommandError> {
    let id = parse_i64(args.at(3)).ok_or(BAD_ID)?.cast_unsigned();
    let indexes = client.node.store().indexes();
    let Some(index) = indexes.cursors.lock().get(id).map(|cursor| cursor.index.clone()) else {
        return Ok((id, None));
    };
    Access::of(client, args).check(&index.definition, false).map_err(|failure| failure.report(client))?;
    let has_index = indexes.index_set().has_index_of(&index);
    Ok((id, indexes.cursors.lock().take(id).filter(|_| has_index)))
}

/// `FT.CURSOR READ index id [COUNT count]`.
pub fn read_cursor(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    if let Some(outcome) = DeferredRead::conclude(client) {
        return outcome;
    }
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
    cursor.rows.set_count(count);
    if cursor.rows.needs_page() {
        let (access, words) = (Access::of(client, args), OwnedWords::new(cursor.words.iter().map(|word| &word[..])));
        let query_bytes_max = settings::in_force(client.live()).query_bytes_max;
        let settings = Settings { query_bytes_max, ..cursor.settings.clone() };
        let query = Query { cursor: Some(cursor.rows.clone()), ..Query::new(client, Some(access), words, settings) };
        let lent = Lent { indexes: client.node.store().indexes().clone(), id, cursor: Some(cursor) };
        let reply = move |client: &mut Client, _: &Query, found, position| lent.reply(client, found, position);
        return query::start(client, query, shards, Box::new(reply));
    }
    if !client.session.rules.is_nested {
        DeferredRead::hold_reply(client, cursor.position);
    }
    if cursor.rows.write_next(id, None, &mut client.reply) {
        client.node.store().indexes().cursors.lock().insert(id, cursor);
    } else {
        client.node.store().reaper().free(cursor);
    }
    Ok(())
}

/// `FT.CURSOR DEL index id`.
pub fn delete_cursor(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let cursor = take(client, args)?.1.ok_or(CommandError::Text("Cursor does not exist"))?;
    client.node.store().reaper().free(cursor);
    client.reply.ok();
    Ok(())
}
