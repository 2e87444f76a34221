//! MODULE: the list names what is built in. Loading a module gets Redis's error for a disabled MODULE command, which clients
//! recognise.

use simurgh_node::client::Client;
use simurgh_node::replies::{number_field, text_field};
use simurgh_protocol::command::replies;
use simurgh_protocol::data_types::MODULES;
use simurgh_protocol::resp::Reply;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;

const HELP: &[&str] = &[
    "LIST",
    "    List the modules whose commands are built in.",
    "LOAD <path> [<arg> ...]",
    "    Load a module. This is refused.",
    "LOADEX <path> [[CONFIG NAME VALUE] [CONFIG NAME VALUE]] [ARGS ...]",
    "    Load a module with settings. This is refused.",
    "UNLOAD <name>",
    "    Unload a module. This is refused.",
];

const REFUSED: CommandError = CommandError::Text(
    "ERR MODULE command not allowed. If the enable-module-command option is set to \"local\", you can run it from a local \
     connection, otherwise you need to set this option in the configuration file, and then restart the server.",
);

const NO_MODULES: CommandError = CommandError::Text(
    "ERR modules in C are not supported. FUNCTION LOAD takes plug-ins in Lua or WebAssembly: see docs/applications/plugins.md",
);

/// MODULE HELP.
pub fn help(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    replies::help("MODULE", HELP, &mut client.reply);
    Ok(())
}

/// MODULE LIST.
pub fn list(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    reply_modules(&mut client.reply);
    Ok(())
}

/// The list of modules in MODULE LIST and HELLO.
pub(super) fn reply_modules(reply: &mut Reply) {
    reply.array(MODULES.len());
    for module in MODULES {
        reply.map(4);
        text_field(reply, "name", module.name);
        number_field(reply, "ver", module.version);
        text_field(reply, "path", "");
        reply.bulk(b"args");
        reply.array(0);
    }
}

/// MODULE LOAD, LOADEX and UNLOAD.
pub fn refused(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let is_enabled = client.live().config.enable_module_command.allows(client.shared.address.remote.is_local());
    Err(if is_enabled { NO_MODULES } else { REFUSED })
}
