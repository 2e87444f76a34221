//! COMMAND and its subcommands, answered from the command table and the declarations of plug-ins.

use simurgh_node::client::Client;
use simurgh_protocol::command::{Catalog, replies};
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_storage::Shards;

/// Calls `with` for the commands that the node has now.
pub(super) fn with_catalog<R>(client: &mut Client, with: impl FnOnce(Catalog<'_>, &mut Reply) -> R) -> R {
    let plugins = client.node.scripting().plugins().table.specs();
    with(Catalog { renames: &client.node.configuration().renames, plugins: &plugins }, &mut client.reply)
}

/// COMMAND.
pub fn all(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    with_catalog(client, replies::all);
    Ok(())
}

/// COMMAND COUNT.
pub fn count(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    with_catalog(client, replies::count);
    Ok(())
}

/// COMMAND INFO \[name ...\].
pub fn info(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    with_catalog(client, |catalog, reply| replies::info(catalog, args, reply));
    Ok(())
}

/// COMMAND DOCS \[name ...\].
pub fn docs(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    with_catalog(client, |catalog, reply| replies::docs(catalog, args, reply));
    Ok(())
}

/// COMMAND LIST \[FILTERBY ...\].
pub fn list(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    with_catalog(client, |catalog, reply| replies::list(catalog, args, reply))
}

/// COMMAND GETKEYS.
pub fn getkeys(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    with_catalog(client, |catalog, reply| replies::getkeys(catalog, args, reply))
}

/// COMMAND GETKEYSANDFLAGS.
pub fn getkeysandflags(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    with_catalog(client, |catalog, reply| replies::getkeysandflags(catalog, args, reply))
}

/// COMMAND HELP.
pub fn help(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    replies::command_help(&mut client.reply);
    Ok(())
}
