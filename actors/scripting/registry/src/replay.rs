//! FUNCTION commands in an append-only file, and the options that they share with live requests.

use crate::Scripting;
use crate::functions::{Collision, Libraries, LibraryError, LoadRules, Policy};
use simurgh_protocol::command::{Command, ConnectionCommand, check_arity};
use simurgh_protocol::{Args, CommandError};

/// Replays a logged change of the libraries. Returns `None` for other commands.
pub fn replay_function(
    scripting: &Scripting,
    command: Command,
    args: &Args<'_>,
    libraries: &mut Libraries,
) -> Option<Result<(), CommandError>> {
    use ConnectionCommand::{FunctionDelete, FunctionFlush, FunctionLoad, FunctionRestore};
    let is = |other: ConnectionCommand| command == Command::Connection(other);
    if ![FunctionDelete, FunctionFlush, FunctionLoad, FunctionRestore].into_iter().any(is) {
        return None;
    }
    if check_arity(command.spec(), args.len()).is_err() {
        return Some(Err(CommandError::Syntax));
    }
    let done: Result<(), LibraryError> = if is(FunctionFlush) {
        libraries.flush();
        Ok(())
    } else if is(FunctionDelete) {
        libraries.delete(args.at(2))
    } else if is(FunctionLoad) {
        match collision(args) {
            Ok(collision) => libraries.load(scripting, args.at(args.len() - 1), collision, LoadRules::TRUSTED),
            Err(error) => return Some(Err(error)),
        }
    } else {
        match policy(args) {
            Ok(policy) => {
                libraries.restored(scripting, args.at(2), policy, LoadRules::TRUSTED).map(|all| *libraries = all)
            }
            Err(error) => return Some(Err(error)),
        }
    };
    Some(done.map_err(|error| error.reply()))
}

pub fn collision(args: &Args<'_>) -> Result<Collision, CommandError> {
    let mut collision = Collision::Refuse;
    for index in 2..args.len() - 1 {
        if !args.is(index, "REPLACE") {
            return Err(CommandError::repeats("ERR Unknown option given: ", args.at(index), ""));
        }
        collision = Collision::Replace;
    }
    Ok(collision)
}

pub fn policy(args: &Args<'_>) -> Result<Policy, CommandError> {
    let policies = [("FLUSH", Policy::Flush), ("APPEND", Policy::Append), ("REPLACE", Policy::Replace)];
    if args.len() < 4 {
        return Ok(Policy::Append);
    }
    let found = policies.into_iter().find(|(name, _)| args.is(3, name));
    found
        .map(|(_, policy)| policy)
        .ok_or(CommandError::Text("ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE."))
}
