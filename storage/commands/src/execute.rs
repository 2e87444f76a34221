//! Dispatches a data command to its handler, and does the bookkeeping before and after it.

use crate::context::Context;
use crate::residence::run_resident;
use simurgh_protocol::command::{Command, CommandFlags, CommandTraits, DataCommand};
use simurgh_protocol::{Args, CommandError};

/// Calls the command's handler, nothing else.
#[inline(never)]
fn dispatch(command: DataCommand, cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    simurgh_protocol::dispatch_data!(command, crate, (cx, args))
}

/// Runs a data command: reply and effects are in the context afterwards. Whether it succeeded.
///
/// `raw` are the request's own bytes when they may go to the log as they are.
#[inline(always)]
pub fn execute(command: DataCommand, cx: &mut Context<'_>, args: &Args<'_>, raw: Option<&[u8]>) -> bool {
    let mark = cx.reply.len();
    cx.effects.begin();
    let result =
        if cx.effects.rules.any() { dispatch_by_rules(command, cx, args) } else { dispatch(command, cx, args) };
    let succeeded = result.is_ok();
    if let Err(error) = result {
        reply_error(cx, mark, error);
    }
    if cx.effects.recording {
        cx.effects.finish(cx.database, raw, args.from(0));
    }
    succeeded
}

#[cold]
fn dispatch_by_rules(command: DataCommand, cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    if cx.effects.rules.loads_keys() {
        return run_resident(command, cx, args, dispatch_by_other_rules);
    }
    dispatch_by_other_rules(command, cx, args)
}

fn dispatch_by_other_rules(command: DataCommand, cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let run = if cx.effects.rules.writes_expire() { expiring_on_write } else { dispatch };
    if !cx.effects.rules.stamps_changes() {
        return run(command, cx, args);
    }
    let sets_access = Command::Data(command).has(CommandTraits::SETS_ACCESS);
    cx.effects.change_stamp = (!sets_access).then(|| cx.settings.access.fresh(cx.now_ms));
    let no_touch = std::mem::replace(&mut cx.no_touch, true);
    // Changed keys are stamped on the path that reports them to client-side caches, which other commands skip.
    let was_watching = std::mem::replace(&mut cx.effects.watching, true);
    let touched = cx.effects.touched.len();
    let result = run(command, cx, args);
    if !was_watching {
        cx.effects.touched.truncate(touched);
    }
    (cx.no_touch, cx.effects.watching, cx.effects.change_stamp) = (no_touch, was_watching, None);
    result
}

/// During an import or a pause, and on a replica, a write removes what it meets and has expired, and a read leaves it.
#[cold]
fn expiring_on_write(command: DataCommand, cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let writes = Command::Data(command).spec().flags.contains(CommandFlags::WRITE);
    let keeps = std::mem::replace(&mut cx.effects.keeps_expired, !writes);
    let result = dispatch(command, cx, args);
    cx.effects.keeps_expired = keeps;
    result
}

/// Replaces the reply that begins at `mark` with an error.
#[cold]
fn reply_error(cx: &mut Context<'_>, mark: usize, error: CommandError) {
    cx.reply.truncate(mark);
    error.reply(cx.reply);
}
