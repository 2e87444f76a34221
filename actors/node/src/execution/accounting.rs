//! Statistics of finished commands and of errors.
//!
//! A script's own error counts as an error. An error from one of its commands is already counted, so it only marks the
//! script's call as failed.

use crate::client::Client;
use crate::client::state::ScriptErrors;
use crate::observers::monitors::monitor_line;
use crate::registry::push::Push;
use crate::registry::shared::ClientShared;
use simurgh_kernel::time;
use simurgh_protocol::Args;
use simurgh_protocol::command::{Command, CommandFlags, Origin};
use simurgh_store::stats::command_log::CommandLogKind;
use std::sync::Arc;

/// How many bytes a request and its reply have.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sizes {
    pub request: u64,
    pub reply: u64,
}

/// The bytes of a request as an encoder would write it.
pub(super) fn encoded_bytes(args: &Args<'_>) -> usize {
    // `*2` or `$10` with the end of its line.
    let head = |number: usize| number.checked_ilog10().unwrap_or(0) as usize + b"*1\r\n".len();
    head(args.len()) + args.from(0).map(|word| head(word.len()) + word.len() + b"\r\n".len()).sum::<usize>()
}

impl Client {
    /// A command has run: counters, COMMANDLOG, MONITOR, HOTKEYS, CLUSTER SLOT-STATS.
    #[inline(always)]
    pub(crate) fn called(&mut self, command: Command, args: &Args<'_>, sizes: Sizes, nanos: u64, succeeded: bool) {
        // A command that waits is counted and logged when its wait ends.
        let is_answered = !self.is_waiting();
        if is_answered {
            self.count_command(&self.shared, (command, args), sizes, nanos, succeeded);
        }
        let is_hidden = command.spec().flags.intersects(CommandFlags::ADMIN | CommandFlags::SKIP_MONITOR);
        if self.node.observers.monitors.has_any() && !is_hidden {
            self.show_to_monitors(command, args);
        }
        if self.session.identity.is_metered && is_answered {
            self.note_hot_keys(command, args, sizes.reply, nanos);
            self.note_slot_load(command, args, sizes, nanos);
        }
    }

    /// Adds an answered command of `sender` to the counters, COMMANDLOG and the latency monitor.
    #[inline(always)]
    pub(super) fn count_command(
        &self,
        sender: &ClientShared,
        (command, args): (Command, &Args<'_>),
        sizes: Sizes,
        nanos: u64,
        succeeded: bool,
    ) {
        let (stats, config, micros) = (&self.node.stats, &self.live.config, nanos / 1000);
        let log = |entry| stats.command_logs.record(sender.address_and_name(), config, (command, args), entry);
        stats.commands.called(command, nanos, succeeded, config.latency_tracking);
        if config.slowlog_microseconds_least.is_some_and(|least| micros >= least) {
            log((CommandLogKind::Slow, micros));
        }
        let event = if command.spec().flags.contains(CommandFlags::FAST) { "fast-command" } else { "command" };
        stats.note_latency(&self.node.configuration, event, nanos);
        // A command inside EXEC or a script has no request size.
        if sizes.request >= config.large_request_bytes_least && sizes.request > 0 {
            log((CommandLogKind::LargeRequest, sizes.request));
        }
        if sizes.reply >= config.large_reply_bytes_least {
            log((CommandLogKind::LargeReply, sizes.reply));
        }
    }

    /// Sends a command's line to all monitors. A monitor's own commands go straight behind their replies.
    #[cold]
    pub fn show_to_monitors(&mut self, command: Command, args: &Args<'_>) {
        let address =
            if self.origin() == Origin::Script { "lua".into() } else { self.shared.address.remote.to_string() };
        let line: Arc<[u8]> = monitor_line(time::wall_us(), self.session.database, &address, command, args).into();
        for monitor in self.node.observers.monitors.all().iter() {
            if monitor.id != self.shared.id {
                self.node.clients.push(&self.live.config, monitor, Push::Line(line.clone()));
            } else if self.pending.close.is_none() {
                self.reply.buffer().extend_from_slice(&line);
            }
        }
    }

    /// The size of a request without canonical bytes: the encoded size of an inline request, or 0 inside EXEC or a script.
    pub(crate) fn request_bytes(&self, args: &Args<'_>) -> u64 {
        if self.rules.is_nested { 0 } else { encoded_bytes(args) as u64 }
    }

    /// Records an error in a script's reply. `of_command` means that one of the script's commands returned it.
    pub(crate) fn note_script_error(&mut self, line: &[u8], of_command: bool) {
        if of_command {
            self.script.errors.of_commands = self.script.errors.of_commands.saturating_add(1);
        } else {
            self.script.errors.has_own = true;
            self.node.stats.count_error(line);
        }
    }

    /// Counts a script's failures: one for each command error in its reply, and one for all its own errors.
    #[cold]
    fn count_failed_script(&self, command: Command, errors: ScriptErrors) {
        (0..errors.of_commands + u32::from(errors.has_own)).for_each(|_| self.node.stats.commands.failed(command));
    }

    /// Adds a script's errors to the statistics of the command that ran it.
    #[inline]
    pub(crate) fn settle_script_errors(&mut self, command: Command) {
        let errors = std::mem::take(&mut self.script.errors);
        if errors.of_commands > 0 || errors.has_own {
            self.count_failed_script(command, errors);
        }
    }
}
