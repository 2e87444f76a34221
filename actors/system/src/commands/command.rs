//! COMMAND and its subcommands, answered from the command table.

use crate::client::Client;
use simurgh_protocol::command::replies;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;

/// COMMAND.
pub fn all(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    replies::all(&client.node.configuration.renames, &mut client.reply);
    Ok(())
}

/// COMMAND COUNT.
pub fn count(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    replies::count(&client.node.configuration.renames, &mut client.reply);
    Ok(())
}

/// COMMAND INFO \[name ...\].
pub fn info(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    replies::info(&client.node.configuration.renames, args, &mut client.reply);
    Ok(())
}

/// COMMAND DOCS \[name ...\].
pub fn docs(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    replies::docs(&client.node.configuration.renames, args, &mut client.reply);
    Ok(())
}

/// COMMAND LIST \[FILTERBY ...\].
pub fn list(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    replies::list(&client.node.configuration.renames, args, &mut client.reply)
}

/// COMMAND GETKEYS.
pub fn getkeys(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    replies::getkeys(&client.node.configuration.renames, args, &mut client.reply)
}

/// COMMAND GETKEYSANDFLAGS.
pub fn getkeysandflags(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    replies::getkeysandflags(&client.node.configuration.renames, args, &mut client.reply)
}

/// COMMAND HELP.
pub fn help(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    replies::command_help(&mut client.reply);
    Ok(())
}
