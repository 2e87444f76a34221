//! Borrows several collections at once, from any shards.
//!
//! A context gives access to one shard at a time. So the collections' pointers are taken out of their entries for the
//! command and put back afterwards. No element is copied, except those of a shrunk key, which stays as it is.

use crate::context::Context;
use simurgh_protocol::CommandError;
use simurgh_values::collection::Collection;
use simurgh_values::entry::Expanded;
use simurgh_values::primitives::key_hash::Key;
use std::collections::BTreeMap;

/// Looks at `keys` in order, as a read does; one that holds something else than `is_fitting` accepts is an error.
pub(crate) fn inspect<'k>(
    cx: &mut Context<'_>,
    keys: impl Iterator<Item = &'k [u8]>,
    is_fitting: impl Fn(&Collection) -> bool,
) -> Result<(), CommandError> {
    for bytes in keys {
        if let Some(entry) = cx.read(&cx.key(bytes)) {
            let collection = entry.collection().ok_or(CommandError::WrongType)?;
            if !is_fitting(&collection) {
                return Err(CommandError::WrongType);
            }
        }
    }
    Ok(())
}

/// Calls `with` with the collections under `keys`, in order; a key that is named twice gives the same collection twice. `with` must not
/// look at the keys themselves, under which there is nothing of meaning until it ends. [`inspect`] comes first.
pub(crate) fn with_collections<'k, R>(
    cx: &mut Context<'_>,
    keys: impl Iterator<Item = &'k [u8]> + Clone,
    with: impl FnOnce(&mut Context<'_>, &[Option<&Collection>]) -> R,
) -> R {
    let (mut places, mut taken) = (BTreeMap::new(), Vec::new());
    for bytes in keys.clone() {
        places.entry(bytes).or_insert_with(|| {
            let key: Key<'k> = cx.key(bytes);
            // A replica, and a node whose writes pause, still have their expired keys.
            let clock = cx.expiry_clock();
            let found = cx.database_of(&key).found(&key);
            let found = found.filter(|found| found.stored().expires_at().is_none_or(|at| at > clock))?;
            taken.push(match found.stored().expand() {
                Expanded::Copied(copy) => (None, copy.into_collection()?),
                Expanded::Stored(_) => (Some(key), found.plain()?.borrow_collection()?),
            });
            Some(taken.len() - 1)
        });
    }
    let place = |bytes| places.get(bytes).copied().flatten();
    let collections: Vec<Option<&Collection>> = keys.map(|bytes| place(bytes).map(|at: usize| &taken[at].1)).collect();
    let result = with(cx, &collections);
    for (lender, collection) in taken {
        let Some(key) = lender else { continue };
        let mut entry = cx.database_of(&key).occupied(&key).expect("the shard stayed held");
        entry.put_collection(collection);
    }
    result
}
