//! The admission rule of a group that is being upgraded: its primary writes nothing that an older node cannot apply.
//!
//! Such a node would stop following at that write. Without a majority of followers, no later write would commit.

use crate::client::Client;
use simurgh_protocol::command::{Categories, Command, CommandFlags, Origin};
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::rdb::missing::module_of;
use std::sync::atomic::Ordering::Relaxed;

const UPGRADE_FIRST: CommandError = CommandError::Text(
    "ERR some nodes may run an older release that lacks this type. Finish the upgrade of all nodes first. See GROUP STATUS",
);

const NEW_CATEGORIES: Categories = Categories::JSON.union(Categories::TIMESERIES).union(Categories::SEARCH);
/// The types of modules that 0.3.0 loads.
const OLD_MODULE_TYPES: [&str; 6] = ["MBbloom--", "MBbloomCF", "CMSk-TYPE", "TopK-TYPE", "TDIS-TYPE", "simurgh-p"];

fn writes_new_type(command: Command, args: &Args<'_>) -> bool {
    let spec = command.spec();
    if !spec.flags.contains(CommandFlags::WRITE) {
        return false;
    }
    if matches!(spec.name, "restore" | "restore-asking") {
        return module_of(args.at(3)).is_some_and(|module| !OLD_MODULE_TYPES.contains(&module.to_string().as_str()));
    }
    spec.categories.intersects(NEW_CATEGORIES) || spec.docs.group == "vectorset"
}

impl Client {
    /// Refuses a write of a new type on a primary whose group may have older nodes.
    #[cold]
    pub(super) fn check_old_peers(&self, command: Command, args: &Args<'_>) -> Result<(), CommandError> {
        let replication = &self.node.store.replication;
        let is_refused = replication.has_old_peers.load(Relaxed)
            && writes_new_type(command, args)
            && !replication.is_replica()
            && self.origin() != Origin::Replay;
        if is_refused { Err(UPGRADE_FIRST) } else { Ok(()) }
    }
}
