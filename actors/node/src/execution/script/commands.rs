//! The commands that run a script: EVAL, FCALL and their variants (<https://redis.io/docs/latest/commands/eval/>).

use crate::client::Client;
use crate::execution::admit::Admission;
use crate::execution::script::run_script;
use simurgh_protocol::command::{Command, ConnectionCommand};
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_script_registry::cache::digest_of;
use simurgh_script_registry::{Engines, with_engine};
use simurgh_scripting::{Callable, Script, ScriptEngine, ScriptFlags, sha1_hex};
use simurgh_storage::Shards;
use std::sync::Arc;

pub const NO_SCRIPT: CommandError = CommandError::Text("NOSCRIPT No matching script. Please use EVAL.");

/// EVAL script numkeys \[key ...\] \[arg ...\].
pub fn eval(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    evaluate(client, args, shards, false)
}

/// EVAL_RO script numkeys \[key ...\] \[arg ...\].
pub fn eval_ro(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    evaluate(client, args, shards, true)
}

/// EVALSHA sha1 numkeys \[key ...\] \[arg ...\].
pub fn evalsha(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    evaluate_kept(client, args, shards, false)
}

/// EVALSHA_RO sha1 numkeys \[key ...\] \[arg ...\].
pub fn evalsha_ro(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    evaluate_kept(client, args, shards, true)
}

/// FCALL function numkeys \[key ...\] \[arg ...\].
pub fn fcall(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    call(client, args, shards, false)
}

/// FCALL_RO function numkeys \[key ...\] \[arg ...\].
pub fn fcall_ro(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    call(client, args, shards, true)
}

/// How many of the words are keys. EVAL and FCALL have different errors for a count that is no number.
fn key_count(args: &Args<'_>, no_number: CommandError) -> Result<usize, CommandError> {
    let count = parse_i64(args.at(2)).ok_or(no_number)?;
    if count > i64::try_from(args.len() - 3).unwrap_or(i64::MAX) {
        return Err(CommandError::Text("ERR Number of keys can't be greater than number of args"));
    }
    usize::try_from(count).map_err(|_| CommandError::Text("ERR Number of keys can't be negative"))
}

fn evaluate(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards, is_ro: bool) -> Result<(), CommandError> {
    show_monitors(client, args, if is_ro { ConnectionCommand::EvalRo } else { ConnectionCommand::Eval });
    let keys = key_count(args, CommandError::NotAnInteger)?;
    if let Some(found) = client.node.scripting.script_by_source(args.at(1)) {
        found.note_use();
        return run(client, args, shards, (found.callable(), found.script.flags, keys), is_ro);
    }
    let digest = sha1_hex(args.at(1));
    let script = read(client, &digest, args.at(1))?;
    client.node.scripting.cache().keep_for_now(&digest, script.clone());
    let callable = Callable::Script { digest: &digest, script: &script };
    run(client, args, shards, (callable, script.flags, keys), is_ro)
}

fn evaluate_kept(
    client: &mut Client,
    args: &Args<'_>,
    shards: &mut dyn Shards,
    is_ro: bool,
) -> Result<(), CommandError> {
    show_monitors(client, args, if is_ro { ConnectionCommand::EvalshaRo } else { ConnectionCommand::Evalsha });
    let Some(found) = client.node.scripting.script_by_digest(args.at(1)) else {
        // A wrong count of keys is reported after a malformed digest, but before an unknown one.
        digest_of(args.at(1)).ok_or(NO_SCRIPT)?;
        key_count(args, CommandError::NotAnInteger)?;
        return Err(NO_SCRIPT);
    };
    let keys = key_count(args, CommandError::NotAnInteger)?;
    found.note_use();
    run(client, args, shards, (found.callable(), found.script.flags, keys), is_ro)
}

fn call(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards, is_ro: bool) -> Result<(), CommandError> {
    show_monitors(client, args, if is_ro { ConnectionCommand::FcallRo } else { ConnectionCommand::Fcall });
    let found = client.node.scripting.function(args.at(1)).ok_or(CommandError::Text("ERR Function not found"))?;
    let function = found.function();
    let keys = key_count(args, CommandError::Text("ERR Bad number of keys provided"))?;
    let rules = Admission::of(client).admit_script(function.flags, is_ro)?;
    args.with_words(|request| {
        let callable = Callable::Function { library: &found.library, name: &function.name, request };
        run_script(client, shards, callable, request[3..].split_at(keys), rules)
    })
}

/// Monitors are shown a script or a function before the commands that it causes.
fn show_monitors(client: &mut Client, args: &Args<'_>, command: ConnectionCommand) {
    if client.node.observers.monitors.has_any() && !client.script.attempt.is_repeated() {
        client.show_to_monitors(Command::Connection(command), args);
    }
}

/// Parses a script that is not cached yet.
pub fn read(client: &Client, digest: &str, source: &[u8]) -> Result<Arc<Script>, CommandError> {
    let script = Script::new(source).map_err(|error| CommandError::Owned(error.to_string()))?;
    with_engine(&client.node.scripting, Engines::Scripts, |engine| {
        engine.compile(digest, &script).map_err(|fault| {
            let text = [b"ERR Error compiling script (new function): ".as_slice(), &fault].concat();
            CommandError::Repeats(text.into())
        })
    })?;
    Ok(Arc::new(script))
}

fn run(
    client: &mut Client,
    args: &Args<'_>,
    shards: &mut dyn Shards,
    (callable, flags, key_count): (Callable<'_>, ScriptFlags, usize),
    is_ro: bool,
) -> Result<(), CommandError> {
    let rules = Admission::of(client).admit_script(flags, is_ro)?;
    args.with_words(|request| run_script(client, shards, callable, request[3..].split_at(key_count), rules))
}
