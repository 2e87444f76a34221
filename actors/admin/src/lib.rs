//! The commands that run in a connection or on the node, one file for each subject. Data commands are in `simurgh_storage`.
//!
//! A handler is `fn(client, args, shards) -> Result<(), CommandError>`; `shards` are those that the command's row asks for.
#![forbid(unsafe_code)]
#![allow(missing_docs, reason = "items are public only for the layers above")]

pub mod acl;
pub mod client;
mod client_filter;
mod client_kill;
mod client_list;
mod client_tracking;
pub mod cluster;
pub mod command;
pub mod commandlog;
pub mod config;
pub mod connection;
pub mod debug;
pub mod durability;
pub mod function;
pub mod group;
pub mod hotkeys;
pub mod import;
pub mod info;
pub mod latency;
pub mod lolwut;
pub mod memory;
pub mod migrate;
pub mod module;
pub mod monitor;
mod options;
mod order_reply;
pub mod persistence;
pub mod pubsub;
pub mod role;
pub mod script;
pub mod search;
pub mod sentinel;
pub mod series;
pub mod shutdown;
pub mod slowlog;
pub mod sync;
pub mod time;
pub mod token;
pub mod transaction;

use simurgh_node::client::Client;
// The rows of EVAL and its variants name their handlers `scripting::…`.
use simurgh_node::execution::script::commands as scripting;
use simurgh_protocol::command::Command;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;

/// The error for an unknown subcommand or a wrong argument count.
pub(crate) fn wrong_subcommand(args: &Args<'_>, container: &str) -> CommandError {
    let before = "ERR unknown subcommand or wrong number of arguments for '";
    CommandError::repeats(before, args.at(1), &format!("'. Try {container} HELP."))
}

/// Calls the handler that the command's row names.
pub fn dispatch(
    client: &mut Client,
    command: Command,
    args: &Args<'_>,
    shards: &mut dyn Shards,
) -> Result<(), CommandError> {
    match command {
        Command::Connection(command) => {
            simurgh_protocol::dispatch_connection!(command, crate, (client, args, shards))
        }
        Command::Server(command) => {
            simurgh_protocol::dispatch_server!(command, crate, (client, args, shards))
        }
        Command::Plugin(command) => simurgh_node::execution::plugin::run_plugin(client, command, args, shards),
        Command::Data(_) => unreachable!("storage runs data commands"),
    }
}
