//! SLOWLOG: a view of COMMANDLOG's list of slow commands.

use super::commandlog::{forget, wanted, write_entries, write_len};
use crate::options::at_most;
use simurgh_node::client::Client;
use simurgh_protocol::command::replies::help as write_help;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use simurgh_store::stats::command_log::CommandLogKind;

/// The default count of SLOWLOG GET.
const ANSWERED: usize = 10;

/// SLOWLOG GET \[count\].
pub fn get(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    at_most(args, 3, "SLOWLOG")?;
    let wanted = args.get(2).map_or(Ok(ANSWERED), wanted)?;
    write_entries(client, CommandLogKind::Slow, wanted);
    Ok(())
}

/// SLOWLOG LEN.
pub fn len(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    write_len(client, CommandLogKind::Slow);
    Ok(())
}

/// SLOWLOG RESET.
pub fn reset(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    forget(client, CommandLogKind::Slow);
    Ok(())
}

/// SLOWLOG HELP.
pub fn help(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let lines = [
        "GET [<count>]",
        "    List the newest <count> slow commands (10 unless given, all for -1).",
        "    Each has its id, its time, its microseconds, its arguments, the client's",
        "    address and the client's name.",
        "LEN",
        "    Count the slow commands that are kept.",
        "RESET",
        "    Forget them.",
    ];
    write_help("SLOWLOG", &lines, &mut client.reply);
    Ok(())
}
