//! Makes a primary's function libraries those that the cluster shares. Its replicas get them by the change stream.

use simurgh_cluster::group::SharedTexts;
use simurgh_script_registry::Scripting;
use simurgh_script_registry::functions::{Collision, LibraryError, LoadRules, register};
use simurgh_store::shard::{ShardMailbox, ShardMessage};

pub(super) async fn follow(scripting: &Scripting, shards: &ShardMailbox, shared: &SharedTexts) {
    let differs = |(name, wanted): &(&Vec<u8>, &Option<Vec<u8>>)| {
        let libraries = scripting.libraries();
        libraries.all().find(|library| library.name.as_bytes() == *name).map(|library| &*library.source)
            != wanted.as_deref()
    };
    let mut due: Vec<_> = shared.iter().filter(differs).collect();
    if due.is_empty() {
        return;
    }
    // A new library may have a function that a deleted one had.
    due.sort_by_key(|(_, wanted)| wanted.is_some());
    let mut held = shards.suspend().await;
    for (name, wanted) in due {
        let (outcome, record): (_, &[&[u8]]) = match wanted {
            Some(source) => (load(scripting, source), &[b"FUNCTION", b"LOAD", b"REPLACE", source]),
            None => (scripting.libraries().delete(name), &[b"FUNCTION", b"DELETE", name]),
        };
        match outcome {
            Ok(()) => held.send(ShardMessage::Record(record)),
            Err(error) => {
                tracing::warn!(
                    "The cluster's library {} is not in force here: '{}'",
                    name.escape_ascii(),
                    error.reply()
                )
            }
        }
    }
}

/// The libraries are not locked while the new one runs, because its engine reads them.
fn load(scripting: &Scripting, source: &[u8]) -> Result<(), LibraryError> {
    let mut library = scripting.libraries().read(scripting, source, Collision::Replace)?;
    library.functions = register(scripting, &library, LoadRules::TRUSTED)?;
    scripting.libraries().add(library, Collision::Replace)
}
