//! Borrows several sets at once, from any shards (see `storage/commands/src/sources.rs`).

use crate::context::Context;
use crate::pass::Pass;
use crate::sources;
use simurgh_keyspace::cold::LoadError;
use simurgh_protocol::CommandError;
use simurgh_values::collection::{Collection, CollectionKind};
use simurgh_values::set::Set;

/// Calls `with` with the sets under `keys`, in order; a key that is named twice gives the same set twice. `with` must not look at the
/// keys themselves, under which there is nothing of meaning until it ends. It gets a pass if a set lacks pages.
pub(super) fn with_sets<'k, R>(
    cx: &mut Context<'_>,
    keys: impl Iterator<Item = &'k [u8]> + Clone,
    with: impl FnOnce(&mut Context<'_>, &[Option<&Set>], Option<&Pass<'_>>) -> Result<R, LoadError>,
) -> Result<R, CommandError> {
    // All are looked at before the first is taken, so that a key of another type leaves everything in its place.
    sources::inspect(cx, keys.clone(), |found| matches!(found, Collection::Set(_)))?;
    let pass = Pass::over(cx, keys.clone());
    let result = sources::with_collections(cx, keys, |cx, collections| {
        let sets: Vec<Option<&Set>> = collections.iter().map(|found| found.and_then(Set::of)).collect();
        with(cx, &sets, pass.as_ref())
    });
    result.map_err(|error| cx.fail_to_load(error))
}
