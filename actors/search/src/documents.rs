//! Copies keys shard by shard. Cold keys are read first, with no shard held.

use crate::words::OwnedWords;
use simurgh_protocol::command::{Command, DataCommand};
use simurgh_storage::Key;
use simurgh_storage::cold::Need;
use simurgh_storage::feed::INDEXED_DATABASE;
use simurgh_storage::pages::PageRequest;
use simurgh_store::indexes::WantedFields;
use simurgh_store::persistence::Store;
use simurgh_store::persistence::engine::{
    Loads, StorageEngine, WantedValues, fetch_pages, fetch_pinned, fetch_small, page_terms,
};
use simurgh_store::shard::ShardMessage;
use simurgh_store::shard::cold::PlacesByShard;
use simurgh_store::shard::documents::{DocumentRead, DocumentReader, ReadFailure};
use simurgh_store::shard::pages::WantedPages;

/// Gives `reader` each key once. A key that has left memory again after its fetch is read by its shard.
pub(crate) async fn read_keys<'a>(
    store: &Store,
    keys: &'a [Key<'a>],
    fields: &'a WantedFields,
    reader: DocumentReader<'a>,
) -> Result<(), ReadFailure> {
    let places = PlacesByShard::new(store.layout(), keys.iter().copied());
    let mut read = DocumentRead { keys, fields, places, skips_cold_keys: true, reader, failure: None };
    store.shards().ask(&read.places.shards(), ShardMessage::ReadDocuments(&mut read)).await;
    let cold: Vec<_> = read.places.left().map(|place| keys[place]).collect();
    if let Some(engine) = store.engine().filter(|_| !cold.is_empty() && read.failure.is_none()) {
        let _pins = Box::pin(fetch(store, engine, cold, fields)).await;
        read.skips_cold_keys = false;
        store.shards().ask(&read.places.shards(), ShardMessage::ReadDocuments(&mut read)).await;
    }
    read.failure.map_or(Ok(()), Err)
}

/// Reads cold keys as HMGET or HGETALL would. The visit reports a failed read.
async fn fetch(store: &Store, engine: &StorageEngine, keys: Vec<Key<'_>>, fields: &WantedFields) -> Loads {
    let (command, names) = match fields {
        WantedFields::All => (DataCommand::Hgetall, &[][..]),
        WantedFields::Named(names) => (DataCommand::Hmget, &names[..]),
    };
    let words = OwnedWords::new([&b""[..], b""].into_iter().chain(names.iter().map(|name| &name[..])));
    let terms = page_terms(&store.configuration().current().config, false);
    let (mut wanted, mut loads) = (WantedValues::default(), Loads::new(engine));
    for key in keys {
        let request = PageRequest { command: Command::Data(command), args: words.args(), word: 1, terms };
        wanted.add(WantedPages { database: INDEXED_DATABASE, key, request, is_due: true }, Need::Value);
    }
    let (unread, _) = fetch_small(store, engine, &wanted.keys, None).await;
    for place in unread {
        fetch_pinned(store, engine, &wanted.keys[place], &mut loads).await;
    }
    fetch_pages(store, engine, &wanted.pages, &mut loads).await;
    loads
}
