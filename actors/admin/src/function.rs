//! FUNCTION: manages the node's libraries
//! (<https://redis.io/docs/latest/develop/programmability/functions-intro/>).
//!
//! A command that changes libraries holds every shard and is logged as it came, but for the version of a payload.

use super::cluster::shared_libraries;
use crate::options::at_most;
use simurgh_node::client::Client;
use simurgh_node::replies::{bulk_array, number_field, text_field};
use simurgh_protocol::command::replies::help as write_help;
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_script_registry::engines::tidy_engines;
use simurgh_script_registry::functions::{Libraries, LoadRules, LoadTimeLimit, register};
use simurgh_script_registry::replay::{collision, policy};
use simurgh_script_registry::running::{NotKilled, ScriptKind};
use simurgh_scripting::{Function, Library};
use simurgh_storage::Shards;
use simurgh_storage::rdb::functions;

pub use simurgh_node::execution::script::commands::{fcall, fcall_ro};

const HELP: [&str; 36] = [
    "LOAD [REPLACE] <FUNCTION CODE>",
    "    Create a new library with the given library name and code.",
    "DELETE <LIBRARY NAME>",
    "    Delete the given library.",
    "LIST [LIBRARYNAME PATTERN] [WITHCODE]",
    "    Return general information on all the libraries:",
    "    * Library name",
    "    * The engine used to run the Library",
    "    * Functions list",
    "    * Library code (if WITHCODE is given)",
    "    It also possible to get only function that matches a pattern using LIBRARYNAME argument.",
    "STATS",
    "    Return information about the current function running:",
    "    * Function name",
    "    * Command used to run the function",
    "    * Duration in MS that the function is running",
    "    If no function is running, return nil",
    "    In addition, returns a list of available engines.",
    "KILL",
    "    Kill the current running function.",
    "FLUSH [ASYNC|SYNC]",
    "    Delete all the libraries.",
    "    When called without the optional mode argument, the behavior is determined by the",
    "    lazyfree-lazy-user-flush configuration directive. Valid modes are:",
    "    * ASYNC: Asynchronously flush the libraries.",
    "    * SYNC: Synchronously flush the libraries.",
    "DUMP",
    "    Return a serialized payload representing the current libraries, can be restored using FUNCTION RESTORE command",
    "RESTORE <PAYLOAD> [FLUSH|APPEND|REPLACE]",
    "    Restore the libraries represented by the given payload, it is possible to give a restore policy to",
    "    control how to handle existing libraries (default APPEND):",
    "    * FLUSH: delete all existing libraries.",
    "    * APPEND: appends the restored libraries to the existing libraries. On collision, abort.",
    "    * REPLACE: appends the restored libraries to the existing libraries, On collision, replace the old",
    "      libraries with the new libraries (notice that even on this option there is a chance of failure",
    "      in case of functions name collision with another library).",
];

/// FUNCTION HELP.
pub fn help(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    write_help("FUNCTION", &HELP, &mut client.reply);
    Ok(())
}

/// Notes a change of the libraries, which is logged as `words`.
fn log_change<'a>(client: &mut Client, words: impl ExactSizeIterator<Item = &'a [u8]> + Clone) {
    let database = client.session.database;
    let effects = &mut client.effects;
    effects.begin();
    effects.change();
    effects.finish(database, None, words);
}

/// A library that the primary has loaded must load here too, however slow this machine is.
fn load_rules(client: &Client) -> LoadRules {
    if client.session.rules.is_relayed {
        return LoadRules::TRUSTED;
    }
    let is_local = client.shared.address.remote.is_local();
    LoadRules {
        patience: LoadTimeLimit::Usual,
        may_declare: client.live().config.enable_module_command.allows(is_local),
    }
}

/// FUNCTION LOAD \[REPLACE\] code.
pub fn load(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let collision = collision(args)?;
    let node = client.node.clone();
    if shared_libraries::is_on(client) {
        return shared_libraries::load(client, args.at(args.len() - 1), collision, load_rules(client));
    }
    let library = node.scripting().libraries().read(node.scripting(), args.at(args.len() - 1), collision);
    let mut library = library.map_err(|error| error.reply())?;
    library.functions = register(node.scripting(), &library, load_rules(client)).map_err(|error| error.reply())?;
    let name = library.name.clone();
    node.scripting().libraries().add(library, collision).map_err(|error| error.reply())?;
    log_change(client, args.from(0));
    client.reply.bulk(name.as_bytes());
    Ok(())
}

/// FUNCTION DELETE library.
pub fn delete(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    if shared_libraries::is_on(client) {
        return shared_libraries::delete(client, args.at(2));
    }
    client.node.scripting().libraries().delete(args.at(2)).map_err(|error| error.reply())?;
    log_change(client, args.from(0));
    client.reply.ok();
    Ok(())
}

/// FUNCTION FLUSH \[ASYNC | SYNC\]: removes the libraries. The engines of other cores drop their copies within a second.
pub fn flush(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    at_most(args, 3, "FUNCTION")?;
    if args.len() == 3 && !args.is(2, "ASYNC") && !args.is(2, "SYNC") {
        return Err(CommandError::Text("ERR FUNCTION FLUSH only supports SYNC|ASYNC option"));
    }
    if shared_libraries::is_on(client) {
        return shared_libraries::replace(client, &Libraries::default());
    }
    client.node.scripting().libraries().flush();
    log_change(client, args.from(0));
    tidy_engines(client.node.scripting());
    client.reply.ok();
    Ok(())
}

/// FUNCTION DUMP.
pub fn dump(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let libraries = client.node.scripting().libraries().clone();
    let payload = simurgh_storage::rdb::functions::dump(libraries.all().map(|library| &*library.source));
    client.reply.bulk(&payload);
    Ok(())
}

/// FUNCTION RESTORE payload \[FLUSH | APPEND | REPLACE\].
pub fn restore(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    at_most(args, 4, "FUNCTION")?;
    let policy = policy(args)?;
    let node = client.node.clone();
    let libraries = node.scripting().libraries().clone();
    let restored = libraries.restored(node.scripting(), args.at(2), policy, load_rules(client));
    if shared_libraries::is_on(client) {
        return shared_libraries::replace(client, &restored.map_err(|error| error.reply())?);
    }
    *node.scripting().libraries() = restored.map_err(|error| error.reply())?;
    // The payload may have a version that a replica refuses, as Redis does with Valkey's.
    let sources = functions::restore(args.at(2)).map_err(|error| CommandError::Owned(error.to_string()))?;
    let payload = functions::dump(sources.iter().map(|source| &**source));
    log_change(client, args.from(0).enumerate().map(|(index, word)| if index == 2 { &payload[..] } else { word }));
    client.reply.ok();
    Ok(())
}

/// FUNCTION LIST \[LIBRARYNAME pattern\] \[WITHCODE\].
pub fn list(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let (mut pattern, mut with_code) = (None, false);
    let mut index = 2;
    while index < args.len() {
        if !with_code && args.is(index, "WITHCODE") {
            with_code = true;
        } else if pattern.is_none() && args.is(index, "LIBRARYNAME") {
            index += 1;
            pattern = Some(args.get(index).ok_or(CommandError::Text("ERR library name argument was not given"))?);
        } else {
            return Err(CommandError::repeats("ERR Unknown argument ", args.at(index), ""));
        }
        index += 1;
    }
    let libraries = client.node.scripting().libraries().clone();
    let is_wanted = |library: &&std::sync::Arc<Library>| {
        pattern.is_none_or(|pattern| simurgh_protocol::glob::matches_ignoring_case(pattern, library.name.as_bytes()))
    };
    client.reply.array(libraries.all().filter(is_wanted).count());
    for library in libraries.all().filter(is_wanted) {
        write_library(library, with_code, &mut client.reply);
    }
    Ok(())
}

fn write_library(library: &Library, with_code: bool, reply: &mut Reply) {
    reply.map(3 + usize::from(with_code));
    text_field(reply, "library_name", library.name.as_bytes());
    text_field(reply, "engine", library.language.name());
    reply.bulk(b"functions");
    reply.array(library.functions.len());
    library.functions.iter().for_each(|function| write_function(function, reply));
    if with_code {
        text_field(reply, "library_code", &library.source);
    }
}

fn write_function(function: &Function, reply: &mut Reply) {
    reply.map(3);
    text_field(reply, "name", function.name.as_bytes());
    reply.bulk(b"description");
    match &function.description {
        Some(text) => reply.bulk(text),
        None => reply.null(),
    }
    reply.bulk(b"flags");
    reply.set(function.flags.names().count());
    function.flags.names().for_each(|name| reply.simple(name));
}

/// FUNCTION STATS.
pub fn stats(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let figures = client.node.scripting().figures();
    let call = client.node.scripting().running.function_call()?;
    let reply = &mut client.reply;
    reply.map(2);
    reply.bulk(b"running_script");
    match call {
        None => reply.null(),
        Some((call, duration_ms)) => {
            reply.map(3);
            text_field(reply, "name", call.name.as_bytes());
            reply.bulk(b"command");
            bulk_array(reply, &call.words);
            number_field(reply, "duration_ms", duration_ms);
        }
    }
    reply.bulk(b"engines");
    reply.map(1);
    reply.bulk(b"LUA");
    reply.map(2);
    number_field(reply, "libraries_count", figures.library_count);
    number_field(reply, "functions_count", figures.function_count);
    Ok(())
}

/// FUNCTION KILL.
pub fn kill(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    client.node.scripting().running.kill(ScriptKind::Function).map_err(NotKilled::error)?;
    client.reply.ok();
    Ok(())
}
