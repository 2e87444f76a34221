//! Visits keys shard by shard. Cold keys are read first, with no shard held.

use crate::words::OwnedWords;
use simurgh_protocol::command::{Command, DataCommand};
use simurgh_storage::cold::Need;
use simurgh_storage::feed::INDEXED_DATABASE;
use simurgh_storage::pages::PageRequest;
use simurgh_storage::{Database, Key, Shard};
use simurgh_store::indexes::{WantedFields, is_whole};
use simurgh_store::persistence::Store;
use simurgh_store::persistence::engine::{
    Loads, StorageEngine, WantedPages, WantedValues, fetch_pages, fetch_pinned, fetch_small, page_terms,
};
use simurgh_store::shards::stint::Stint;

/// Gets a held shard, and the places of some of its keys.
pub(crate) type Visitor<'a, E> = &'a mut (dyn FnMut(&mut Shard, &[usize]) -> Result<(), E> + Send);

fn is_in_memory(database: &Database, key: &Key<'_>) -> bool {
    !database.has_engine() || (database.is_resident(key, Need::Value) && database.get(key).is_none_or(is_whole))
}

/// Passes each key to `visit` once. A key that has left memory again by then is read with its shard held.
pub(crate) async fn visit_keys<E>(
    store: &Store,
    keys: &[Key<'_>],
    fields: &WantedFields,
    visit: Visitor<'_, E>,
) -> Result<(), E> {
    let cold = visit_some(store, keys, (0..keys.len()).collect(), is_in_memory, visit).await?;
    let Some(engine) = store.engine.as_ref().filter(|_| !cold.is_empty()) else { return Ok(()) };
    let _pins = Box::pin(fetch(store, engine, cold.iter().map(|place| keys[*place]).collect(), fields)).await;
    visit_some(store, keys, cold, |_, _| true, visit).await.map(drop)
}

/// Visits the keys at `places` that are ready, and returns the places of the others.
async fn visit_some<E>(
    store: &Store,
    keys: &[Key<'_>],
    mut places: Vec<usize>,
    is_ready: fn(&Database, &Key<'_>) -> bool,
    visit: Visitor<'_, E>,
) -> Result<Vec<usize>, E> {
    let shard_of = |place: &usize| store.layout.shard_of(&keys[*place]);
    places.sort_by_key(shard_of);
    let (mut stint, mut ready, mut left) = (Stint::new(&store.shards), Vec::new(), Vec::new());
    let mut rest = &places[..];
    while let Some(index) = rest.first().map(shard_of) {
        let own = rest.split_off(..rest.partition_point(|place| shard_of(place) == index)).unwrap_or_default();
        let shard = stint.hold(index).await.get(index);
        ready.clear();
        for &place in own {
            if is_ready(shard.database(INDEXED_DATABASE), &keys[place]) { ready.push(place) } else { left.push(place) }
        }
        if !ready.is_empty() {
            visit(shard, &ready)?;
        }
    }
    Ok(left)
}

/// Reads cold keys as HMGET or HGETALL would. The visit reports a failed read.
async fn fetch(store: &Store, engine: &StorageEngine, keys: Vec<Key<'_>>, fields: &WantedFields) -> Loads {
    let (command, names) = match fields {
        WantedFields::All => (DataCommand::Hgetall, &[][..]),
        WantedFields::Named(names) => (DataCommand::Hmget, &names[..]),
    };
    let words = OwnedWords::new([&b""[..], b""].into_iter().chain(names.iter().map(|name| &name[..])));
    let terms = page_terms(&store.configuration.current().config, false);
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
