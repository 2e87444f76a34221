//! The admission rule of a group that is being upgraded: its primary writes nothing that an older node cannot apply.
//!
//! Such a node would stop following at that write. Without a majority of followers, no later write would commit.

use crate::client::session::Session;
use simurgh_protocol::command::{Command, CommandFlags, Origin};
use simurgh_protocol::data_types::{DataType, Release};
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::rdb::missing::module_of;

const UPGRADE_FIRST: CommandError = CommandError::Text(
    "ERR some nodes may run an older release that lacks this type. Finish the upgrade of all nodes first. See GROUP STATUS",
);

fn is_new(row: &DataType) -> bool {
    row.since > Release::OLDEST_PEER
}

fn writes_new_type(command: Command, args: &Args<'_>) -> bool {
    let spec = command.spec();
    if !spec.flags.contains(CommandFlags::WRITE) {
        return false;
    }
    if matches!(spec.name, "restore" | "restore-asking") {
        return module_of(args.at(3))
            .is_some_and(|module| DataType::named(module.to_string().as_bytes()).is_none_or(is_new));
    }
    DataType::of_command(spec).is_some_and(is_new)
}

/// Refuses a write of a new type on a primary whose group may have older nodes.
#[cold]
pub(super) fn check_old_peers(session: &Session, command: Command, args: &Args<'_>) -> Result<(), CommandError> {
    let replication = &session.node.store.replication;
    let is_refused = replication.has_old_peers()
        && writes_new_type(command, args)
        && !replication.is_replica()
        && session.origin() != Origin::Replay;
    if is_refused { Err(UPGRADE_FIRST) } else { Ok(()) }
}
