//! While the disk refuses records, a request is answered at once unless its reply could show one of them.
//!
//! All requests take the general path then (`SpecialCases::DISK_FAILING`). The reply of a request that is spared counts as one that
//! shows no key.

use crate::client::session::Session;
use simurgh_log::UnwrittenQuestion;
use simurgh_protocol::command::{Command, CommandFlags, CommandTraits, Origin, ShardNeed};
use simurgh_protocol::{Args, CommandError};

/// Whether the reply of a command is independent of the unwritten records. The commands that it runs are asked by themselves.
#[cold]
pub(crate) fn is_spared(session: &Session, command: Command, args: &Args<'_>) -> bool {
    let Some(promise) = session.promise() else { return true };
    let log = session.node.store.log();
    let spec = command.spec();
    match command {
        // A plug-in reads values without commands.
        Command::Plugin(_) => false,
        Command::Data(_) => log.ask_unwritten(promise, UnwrittenQuestion::SparesCommand(command, *args)),
        Command::Connection(_) | Command::Server(_) if command.has(CommandTraits::RUNS_SCRIPT) => {
            log.ask_unwritten(promise, UnwrittenQuestion::SparesDefinitions)
        }
        Command::Connection(_) | Command::Server(_) if command.has(CommandTraits::REVEALS_FUNCTIONS) => {
            log.ask_unwritten(promise, UnwrittenQuestion::SparesDefinitions)
        }
        Command::EXEC => log.ask_unwritten(promise, UnwrittenQuestion::SparesDefinitions),
        // An operator needs these most when the disk is full.
        Command::Connection(_) | Command::Server(_) => {
            spec.shards == ShardNeed::None
                || spec.flags.contains(CommandFlags::ADMIN)
                || command.has(CommandTraits::REPORTS_FIGURES)
                || log.ask_unwritten(promise, UnwrittenQuestion::SparesCommand(command, *args))
        }
    }
}

/// Refuses a read that any unwritten change could affect, such as DBSIZE. Its client could not tell why it waits.
#[cold]
pub(super) fn check_read(session: &Session, command: Command, args: &Args<'_>) -> Result<(), CommandError> {
    let log = session.node.store.log();
    let flags = command.spec().flags;
    // Within a transaction or script, a refusal would leave the other commands half done.
    let is_lone_read = session.origin() == Origin::Client
        && session.transaction.is_none()
        && flags.contains(CommandFlags::READONLY)
        && !flags.contains(CommandFlags::ADMIN);
    if is_lone_read
        && session
            .promise()
            .is_some_and(|promise| log.ask_unwritten(promise, UnwrittenQuestion::BarsRead(command, *args)))
        && !is_spared(session, command, args)
        && let Some(why) = log.refusal()
    {
        return Err(CommandError::Owned(format!(
            "MISCONF Errors writing to the AOF file: {why}. This read could show a write that is not in the file yet"
        )));
    }
    Ok(())
}
