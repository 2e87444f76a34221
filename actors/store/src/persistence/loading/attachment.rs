//! Gives empty shards the keys of an engine's checkpoint, and logs the damage that a start survives.

use simurgh_engines::Error;
use simurgh_storage::cold::{Root, Tier, attach};
use simurgh_storage::{Layout, Shard};

pub(super) fn attach_root(shards: &mut Vec<Shard>, layout: &Layout, tier: &Tier, root: &Root) -> Result<(), Error> {
    attach(shards, layout, tier, root)?;
    for number in root.spaces.keys().filter(|number| shards[0].database(**number).lacks_labels()) {
        tracing::warn!(
            "The storage engine's list of labels in database {number} is damaged, so queries by labels fail. To mend that, stop \
             the server and run `simurgh convert --skip-damaged`"
        );
    }
    Ok(())
}
