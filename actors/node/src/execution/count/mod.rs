//! Statistics of finished commands and of errors.

pub(super) mod hot_keys;
pub mod slot_load;

use crate::client::Client;
use crate::client::session::Session;
use crate::execution::admit::user_limits::meter;
use crate::execution::count::hot_keys::note_hot_keys;
use crate::execution::count::slot_load::note_slot_load;
use crate::execution::handler::Outcome;
use crate::execution::request_size::encoded_bytes;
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

/// Adds an answered command of `sender` to the counters, COMMANDLOG and the latency monitor.
#[inline(always)]
pub(super) fn count_command(
    session: &Session,
    sender: &ClientShared,
    (command, args): (Command, &Args<'_>),
    sizes: Sizes,
    nanos: u64,
    succeeded: bool,
) {
    let (stats, config, micros) = (&session.node.stats, &session.live.config, nanos / 1000);
    let log = |entry| stats.command_logs.record(sender.address_and_name(), config, (command, args), entry);
    stats.commands.called(command, nanos, succeeded, config.latency_tracking);
    if config.slowlog_microseconds_least.is_some_and(|least| micros >= least) {
        log((CommandLogKind::Slow, micros));
    }
    let event = if command.spec().flags.contains(CommandFlags::FAST) { "fast-command" } else { "command" };
    stats.note_latency(&session.node.configuration, event, nanos);
    if sizes.request >= config.large_request_bytes_least && sizes.request > 0 {
        log((CommandLogKind::LargeRequest, sizes.request));
    }
    if sizes.reply >= config.large_reply_bytes_least {
        log((CommandLogKind::LargeReply, sizes.reply));
    }
}

impl Client {
    /// A command has run, whose request has the bytes `raw` if it was received in the encoder's form. Its figures go to the counters,
    /// COMMANDLOG, MONITOR, HOTKEYS and CLUSTER SLOT-STATS.
    #[inline(always)]
    pub(super) fn called(
        &mut self,
        (command, args, raw): (Command, &Args<'_>, Option<&[u8]>),
        reply_bytes: usize,
        nanos: u64,
        succeeded: bool,
    ) {
        // A command inside EXEC or a script has no request size.
        let request =
            raw.map_or_else(|| if self.session.rules.is_nested { 0 } else { encoded_bytes(args) }, <[u8]>::len);
        let sizes = Sizes { request: request as u64, reply: reply_bytes as u64 };
        // A command that waits is counted and logged when its wait ends.
        let is_answered = !self.is_waiting();
        if is_answered {
            count_command(&self.session, &self.shared, (command, args), sizes, nanos, succeeded);
        }
        let is_hidden = command.spec().flags.intersects(CommandFlags::ADMIN | CommandFlags::SKIP_MONITOR);
        if self.node.observers.monitors.has_any() && !is_hidden {
            self.show_to_monitors(command, args);
        }
        if self.session.identity.is_metered && is_answered {
            note_hot_keys(self, command, args, sizes.reply, nanos);
            note_slot_load(&mut self.session, command, args, sizes, nanos, &self.effects);
        }
    }

    /// Meters and counts a walk or the search of a view, which has taken `nanos` over several steps.
    pub(super) fn count_long_read(
        &mut self,
        request: (Command, &Args<'_>, Option<&[u8]>),
        outcome: Outcome,
        nanos: u64,
    ) {
        let (command, args, _) = request;
        let mark = outcome.reply_start;
        let succeeded = meter(&self.session, &mut self.reply, command, args, mark, outcome.succeeded);
        if !succeeded {
            self.node.stats.count_error(&self.reply.bytes()[mark.min(self.reply.len())..]);
        }
        self.batch.ticks = time::ticks();
        self.called(request, self.reply.len().saturating_sub(mark), nanos, succeeded);
    }

    /// Sends a command's line to all monitors. A monitor's own commands go straight behind their replies.
    #[cold]
    pub fn show_to_monitors(&mut self, command: Command, args: &Args<'_>) {
        let address =
            if self.origin() == Origin::Script { "lua".into() } else { self.shared.address.remote.to_string() };
        let line: Arc<[u8]> = monitor_line(time::wall_us(), self.session.database, &address, command, args).into();
        for monitor in self.node.observers.monitors.all().iter() {
            if monitor.id != self.shared.id {
                self.node.clients.push(&self.session.live.config, monitor, Push::Line(line.clone()));
            } else if self.session.close.is_none() {
                self.reply.buffer().extend_from_slice(&line);
            }
        }
    }
}
