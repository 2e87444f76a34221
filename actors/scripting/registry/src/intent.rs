//! Decides from a script's flags whether its request may write. CLIENT PAUSE and EXEC need this.
//!
//! A script with flags may write unless it has `no-writes`, even under EVAL_RO. Without flags, the command decides.

use crate::Scripting;
use crate::cache::digest_of;
use simurgh_protocol::Args;
use simurgh_protocol::command::{Command, CommandFlags, CommandTraits, ConnectionCommand};
use simurgh_scripting::ScriptFlags;

/// Whether a pause of writes holds a request back.
pub fn may_write(scripting: &Scripting, command: Command, args: &Args<'_>) -> bool {
    match flags(scripting, command, args) {
        Some(flags) if flags.are_given => !flags.no_writes,
        Some(_) | None => command.has(CommandTraits::REPLICATED),
    }
}

/// Whether a request is a write command, or a script whose flags say that it writes.
pub fn declares_writes(scripting: &Scripting, command: Command, args: &Args<'_>) -> bool {
    command.spec().flags.contains(CommandFlags::WRITE)
        || flags(scripting, command, args).is_some_and(|flags| flags.are_given && !flags.no_writes)
}

/// The flags of the script that a request runs, if it runs one that is known.
fn flags(scripting: &Scripting, command: Command, args: &Args<'_>) -> Option<ScriptFlags> {
    use ConnectionCommand::{Eval, EvalRo, Evalsha, EvalshaRo, Fcall, FcallRo};
    let is_one = |all: [ConnectionCommand; 2]| all.iter().any(|one| command == Command::Connection(*one));
    if is_one([Eval, EvalRo]) {
        return ScriptFlags::of(args.at(1)).ok();
    }
    if is_one([Evalsha, EvalshaRo]) {
        return scripting.cache().flags(&digest_of(args.at(1))?);
    }
    if is_one([Fcall, FcallRo]) {
        let (library, index) = scripting.libraries().function(args.at(1))?;
        return library.functions.get(index).map(|function| function.flags);
    }
    None
}
