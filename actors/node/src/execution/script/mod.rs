//! Runs a script or function with its shards held. Its changes are logged between MULTI and EXEC.
//!
//! `admit/scripts.rs` says what a script may touch. The languages, the cache and the libraries are in `actors/scripting`.

pub mod commands;
mod host;
mod reach;
pub(super) mod watchdog;

use crate::client::Client;
use crate::client::rules::Rules;
use crate::client::state::{Lack, ScriptAttempt, ScriptRules};
use crate::execution::script::host::ScriptHost;
use crate::execution::script::reach::{awaits_indexes, may_roam};
use crate::execution::script::watchdog::ScriptWatchdog;
use simurgh_protocol::{CommandError, ShardSet};
use simurgh_script_registry::running::FunctionCall;
use simurgh_script_registry::{Engines, with_engine};
use simurgh_scripting::{Callable, Host, ScriptEngine, ScriptRun};
use simurgh_storage::Shards;
use std::rc::Rc;

/// Runs `callable` with these keys and other arguments for `client`, and writes its reply.
///
/// # Errors
/// If no engine can be created. A script's own error becomes its reply instead.
fn run_script(
    client: &mut Client,
    shards: &mut dyn Shards,
    callable: Callable<'_>,
    (keys, args): (&[&[u8]], &[&[u8]]),
    rules: ScriptRules,
) -> Result<(), CommandError> {
    if client.node.store.indexes().is_behind() && awaits_indexes(client, callable, args) {
        client.script.attempt = ScriptAttempt::Abandoned(Lack::Indexes);
        return Ok(());
    }
    let is_roaming = may_roam(client, shards.held(), callable.reach(), rules);
    // The one engine of the libraries with state serves one call at a time.
    let keeps_state = callable.keeps_state();
    let needs_script_lock = is_roaming || (keeps_state && !shards.held().covers(client.node.locks.all()));
    if needs_script_lock && !shards.try_take(ShardSet::SCRIPT_LOCK) {
        client.script.attempt = ScriptAttempt::Abandoned(Lack::ScriptLock);
        return Ok(());
    }
    if !client.session.rules.is_nested {
        client.batch.read_clock();
    }
    let call = match callable {
        Callable::Script { .. } => None,
        Callable::Function { name, request, .. } => Some(FunctionCall::new(name, request)),
    };
    let watcher = Rc::new(ScriptWatchdog::new(client, call, shards.held()));
    let seed = client.with_context(shards, None, |cx| cx.random.next_u64()) as u32;
    let run = ScriptRun { callable, keys, args, seed, watch: watcher.clone() };
    // The script's result goes to the client's buffer. Its commands use the engine's buffer.
    let mut lent = client.reply.lend();
    let reply = &mut lent.reply;
    let database = client.session.database;
    let outer_rules = std::mem::replace(&mut client.session.rules, Rules::SCRIPT);
    let is_one = !outer_rules.is_nested;
    if is_one {
        client.effects.begin_transaction();
    }
    let which = match run.callable {
        Callable::Script { .. } => Engines::Scripts,
        Callable::Function { .. } if keeps_state => Engines::SharedFunctions,
        Callable::Function { .. } => Engines::Functions,
    };
    let mut restarts = false;
    client.reply.pushes.is_roaming = is_roaming;
    let outcome = with_engine(&watcher.node.scripting, which, |engine| {
        let mut host = ScriptHost::new(client, shards, rules, keys, watcher.clone());
        // A restart would change the library's variables twice.
        host.has_acted = keeps_state;
        let ended = engine.run(&run, &mut host, reply);
        restarts = host.restarts;
        if let Err(fault) = ended
            && !restarts
        {
            let written = reply.len();
            reply.error_bytes(&fault.text);
            host.note_error(&reply.bytes()[written..], fault.of_command);
        }
        Ok(())
    });
    client.reply.take_back(lent);
    if let Some(watch) = client.script.call_watch.as_ref().filter(|watch| watch.bytes() > 0) {
        watch.clone().note(0);
    }
    client.reply.pushes.is_roaming = false;
    client.session.rules = outer_rules;
    client.session.database = database;
    if is_one {
        client.end_transaction();
    }
    if restarts {
        client.script.attempt = ScriptAttempt::Abandoned(Lack::Shards);
        return Ok(());
    }
    outcome
}
