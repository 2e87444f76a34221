//! Gets a command the shards of keys that it does not name: those that rules link with its time series.
//!
//! A handler that lacks such a shard fails before its first change, and leaves the shards in `Effects::lacking`.
//!
//! | the command is | then |
//! | --- | --- |
//! | a request | the hold ends, and the request runs again with more shards (`Step::Lacks`) |
//! | in a script | the script gets the shards as for an undeclared key, and repeats the call |
//! | in a transaction | that cannot happen, because [`widens_transaction`] has asked before EXEC began |
//! | of a plug-in | the call fails |
//! | of a primary or of a file | all shards are held anyway |

use crate::client::Client;
use crate::execution::admit::residence::Residence;
use simurgh_protocol::Args;
use simurgh_protocol::command::{Command, CommandTraits, DataCommand};
use simurgh_storage::Shards;
use simurgh_storage::series::may_have_partners;

/// Lets EXEC ask for all shards if one of its commands may meet a rule. Returns whether it has to wait for them.
///
/// A rule that the transaction makes itself links keys that it names. Only RESTORE and `ts-compaction-policy` bring others.
pub(super) fn widens_transaction(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> bool {
    let (Some(transaction), layout) = (&client.session.transaction, client.node.store.layout()) else { return false };
    let (all, held) = (client.node.locks.all(), shards.held());
    if held.covers(all) || !transaction.commands().any(|(command, _)| command.has(CommandTraits::REACHES_PARTNERS)) {
        return false;
    }
    let restores = |command| matches!(command, Command::Data(DataCommand::Restore | DataCommand::RestoreAsking));
    let mut may_meet_rule = transaction.commands().any(|(command, _)| restores(command));
    may_meet_rule |= !client.live().storage.series.rules.is_empty();
    Residence(&client.session).each_key(Command::EXEC, args, &mut |database, key, _, _| {
        let index = layout.shard_of(&key);
        may_meet_rule |= !held.has(index) || may_have_partners(shards.shard(index).database(database), &key);
    });
    if may_meet_rule {
        client.session.transaction.iter_mut().for_each(|transaction| transaction.widen(all));
    }
    may_meet_rule
}
