//! With a storage engine: the keys that a batch of a primary's commands will use. They are fetched before the batch holds all
//! shards, so that the replica's readers do not wait for the disk.

use crate::execution::admit::residence::database_after;
use crate::execution::primary::PrimarySession;
use simurgh_protocol::Args;
use simurgh_protocol::command::check_arity;
use simurgh_storage::cold::Need;
use simurgh_storage::pages::PageRequest;
use simurgh_storage::residence::each_needed_key;
use simurgh_store::persistence::engine::{WantedValues, page_terms};
use simurgh_store::shard::pages::WantedPages;

/// The keys of `commands`, which `session` is about to run. Also returns for each key the index of its command.
pub fn keys_of_batch<'a>(
    session: &PrimarySession,
    commands: impl Iterator<Item = Args<'a>>,
) -> (WantedValues<'a>, Vec<usize>) {
    let (node, mut database, mut wanted) =
        (&session.client.node, session.client.session.database, WantedValues::default());
    let (layout, terms) = (node.store.layout(), page_terms(&session.client.session.live.config, true));
    let mut indexes = Vec::new();
    for (index, args) in commands.enumerate() {
        let found = node.configuration.renames.lookup_recorded(args.at(0), args.get(1));
        let Some(command) = found.command() else { continue };
        if check_arity(command.spec(), args.len()).is_err() {
            continue;
        }
        database = database_after(command, &args, database, layout.databases);
        if command.spec().has_keys() {
            each_needed_key(command, &args, (database, layout.databases), |number, word, need| {
                // The primary has run the command, so `maxmemory` refuses no value.
                let need = if need == Need::Value { Need::ValueAtAnySize } else { need };
                let (key, request) = (layout.hasher.key(args.at(word)), PageRequest { command, args, word, terms });
                wanted.add(WantedPages { database: number, key, request, is_due: index == 0 }, need);
                indexes.push(index);
            });
        }
    }
    (wanted, indexes)
}
