//! COMMANDLOG: in-memory lists of slow commands, large requests and large replies, newest first. SLOWLOG shows the
//! first list.

use simurgh_node::client::Client;
use simurgh_protocol::command::replies::help as write_help;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use simurgh_store::stats::command_log::{CommandLogKind, write_entry};

/// How many entries a word asks for; -1 is all.
pub(super) fn wanted(word: &[u8]) -> Result<usize, CommandError> {
    match parse_i64(word) {
        Some(-1) => Ok(usize::MAX),
        count => count
            .and_then(|count| usize::try_from(count).ok())
            .ok_or(CommandError::Text("ERR count should be greater than or equal to -1")),
    }
}

/// Answers the newest entries of a kind.
pub(super) fn write_entries(client: &mut Client, kind: CommandLogKind, wanted: usize) {
    let log = client.node.stats().command_logs.lock(kind);
    client.reply.array(wanted.min(log.entries.len()));
    log.entries.iter().take(wanted).for_each(|entry| write_entry(entry, &mut client.reply));
}

/// Answers how many entries a kind has.
pub(super) fn write_len(client: &mut Client, kind: CommandLogKind) {
    let count = client.node.stats().command_logs.lock(kind).entries.len();
    client.reply.count(count);
}

/// Forgets the entries of a kind.
pub(super) fn forget(client: &mut Client, kind: CommandLogKind) {
    client.node.stats().command_logs.lock(kind).entries.clear();
    client.reply.ok();
}

/// COMMANDLOG GET count type.
pub fn get(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let wanted = wanted(args.at(2))?;
    write_entries(client, CommandLogKind::named(args.at(3))?, wanted);
    Ok(())
}

/// COMMANDLOG LEN type.
pub fn len(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    write_len(client, CommandLogKind::named(args.at(2))?);
    Ok(())
}

/// COMMANDLOG RESET type.
pub fn reset(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    forget(client, CommandLogKind::named(args.at(2))?);
    Ok(())
}

/// COMMANDLOG HELP.
pub fn help(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let lines = [
        "GET <count> <type>",
        "    List the newest <count> commands (all for -1) that are kept for <type>: slow,",
        "    large-request or large-reply. Each has its id, its time, its microseconds or the",
        "    bytes of its request or reply, its arguments, the client's address and name.",
        "LEN <type>",
        "    Count them.",
        "RESET <type>",
        "    Forget them.",
    ];
    write_help("COMMANDLOG", &lines, &mut client.reply);
    Ok(())
}
