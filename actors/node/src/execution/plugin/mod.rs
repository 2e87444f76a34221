//! Runs a plug-in's command with the shards of its keys held.
//!
//! Its fuel keeps the guest short, and one in Lua also takes turns. Its changes of values are collected as patches, and are applied and
//! logged only if it succeeds. The commands that it calls take effect at once, as in a script.

mod fuel;
mod host;
mod patch;
mod turns;

use crate::client::Client;
use crate::client::rules::Rules;
use crate::client::state::ScriptRules;
use host::CommandHost;
use simurgh_protocol::command::{Command, CommandFlags, PluginCommand};
use simurgh_protocol::resp::WordBuffer;
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_script_registry::plugins::CorePlugins;
use simurgh_script_registry::{Engines, with_engine};
use simurgh_scripting::{Callable, Language, OUT_OF_FUEL, PLUGIN_BYTES_MAX, ScriptEngine, ScriptRun};
use simurgh_storage::Shards;
use std::cell::Cell;

/// Each use of a value compares its key, and fuel does not pay for the length.
const KEY_BYTES_MAX: usize = 16 << 10;
/// A larger reply buffer is freed after its command.
const KEPT_BYTES_MAX: usize = 64 << 10;

/// Buffers that the commands of a core use in turn.
#[derive(Default)]
struct Scratch {
    reply: Reply,
    record: WordBuffer,
}

thread_local! {
    static SCRATCH: Cell<Option<Box<Scratch>>> = const { Cell::new(None) };
}

/// Runs the command, and writes its reply unless it fails.
pub fn run_plugin(
    client: &mut Client,
    command: PluginCommand,
    args: &Args<'_>,
    shards: &mut dyn Shards,
) -> Result<(), CommandError> {
    if client.node.observers.monitors.has_any() {
        client.show_to_monitors(Command::Plugin(command), args);
    }
    args.with_words(|request| run_on_words(client, command, &request[1..], shards))
}

/// `words` are the keys, and then the other arguments.
fn run_on_words(
    client: &mut Client,
    command: PluginCommand,
    words: &[&[u8]],
    shards: &mut dyn Shards,
) -> Result<(), CommandError> {
    let spec = Command::Plugin(command).spec();
    let (keys, others) = words.split_at(spec.key_range.last.unsigned_abs().into());
    if keys.iter().any(|key| key.len() > KEY_BYTES_MAX)
        || words.iter().map(|word| word.len() + 1).sum::<usize>() > PLUGIN_BYTES_MAX
    {
        return Err(CommandError::Text("ERR a plug-in's command takes keys of 16 KiB and arguments of 16 MiB at most"));
    }

    let mut scratch = SCRATCH.take().unwrap_or_default();
    scratch.reply.set_protocol(client.reply.protocol());
    scratch.reply.give_up_at(PLUGIN_BYTES_MAX);
    let nesting = Nesting::begin(client, spec.flags.contains(CommandFlags::WRITE));
    let plugins = client.node.scripting.plugins();
    let mut host = CommandHost::new(client, shards, spec.name, keys);
    if nesting.outer_rules.is_nested {
        // A kill would split the script or the transaction around the command.
        let _ = host.fuel.turns.note_effect();
    }
    let outcome = run_guest(&mut host, &plugins, command, (keys, others), &mut scratch.reply);
    if outcome.is_ok() {
        host.apply_patches(&mut scratch.record);
        client.reply.append(&scratch.reply);
    }
    nesting.end(client);
    scratch.reply.truncate(0);
    SCRATCH.set(Some(scratch).filter(|scratch| scratch.reply.capacity() <= KEPT_BYTES_MAX));
    outcome
}

/// Runs the guest. A reply that is an error counts as a failure.
fn run_guest(
    host: &mut CommandHost<'_>,
    plugins: &CorePlugins,
    command: PluginCommand,
    (keys, args): (&[&[u8]], &[&[u8]]),
    reply: &mut Reply,
) -> Result<(), CommandError> {
    let unloaded =
        CommandError::Text("ERR the command's plug-in was deleted or has changed since the command was queued");
    let (library, function) = plugins.table.get(command).ok_or(unloaded)?;
    let watch = host.fuel.clone();
    let callable = Callable::Function { library, name: &function.name, request: &[] };
    let run = ScriptRun { callable, keys, args, seed: host.client.random.next_u64() as u32, watch: watch.clone() };
    let ended = match library.language {
        Language::Wasm => plugins.guests.borrow_mut().run(&run, host, reply),
        Language::Lua => {
            let node = host.client.node.clone();
            with_engine(&node.scripting, Engines::Plugins, |engine| Ok(engine.run(&run, host, reply)))?
        }
    };
    let text = match &ended {
        Err(_) if watch.is_spent() => return Err(CommandError::Text(OUT_OF_FUEL)),
        Err(fault) => &fault.text[..],
        Ok(()) => match reply.bytes().strip_prefix(b"-") {
            Some(line) => line,
            None if reply.is_stopped() || reply.len() > PLUGIN_BYTES_MAX => b"ERR the plug-in's reply is too long",
            None if !watch.note_effect() => b"ERR the plug-in's command was killed",
            None => return Ok(()),
        },
    };
    Err(CommandError::Repeats(text.into()))
}

/// The state of a transaction or a script around the command, which the commands that the guest calls must not change.
struct Nesting {
    outer_rules: &'static Rules,
    in_turns: bool,
    rules: ScriptRules,
    has_written: bool,
    has_begun_transaction: bool,
}

impl Nesting {
    fn begin(client: &mut Client, writes: bool) -> Self {
        let script = &mut client.script;
        let nesting = Self {
            outer_rules: std::mem::replace(&mut client.session.rules, Rules::SCRIPT),
            // A guest in WebAssembly has its core's engine to itself, so no long command may suspend it.
            in_turns: std::mem::take(&mut script.in_turns),
            rules: script.rules,
            has_written: script.has_written,
            has_begun_transaction: !client.effects.is_in_transaction(),
        };
        // The command was admitted as a whole, so memory, disk and role refuse none of its parts.
        script.has_written = true;
        script.rules = ScriptRules { reads_only: !writes, ..ScriptRules::default() };
        if nesting.has_begun_transaction {
            client.effects.begin_transaction();
        }
        // Otherwise a command without changes would seem to have those of the one before it.
        client.effects.begin();
        nesting
    }

    fn end(self, client: &mut Client) {
        let script = &mut client.script;
        script.rules = self.rules;
        script.has_written = self.has_written;
        script.in_turns = self.in_turns;
        client.session.rules = self.outer_rules;
        if self.has_begun_transaction {
            client.end_transaction();
        }
    }
}
