//! One client's part in client-side caching: the keys that it reads, and the invalidations that it gets.

use crate::client::pushes::Pushes;
use crate::client::session::Session;
use crate::registry::tracking_mode::TrackingFlags;
use simurgh_protocol::Args;
use simurgh_protocol::command::{Command, CommandFlags, CommandTraits, KeyFlags, Lookup, keys};

/// The state of client-side caching that only this client uses.
#[derive(Debug, Default)]
pub struct CachingState {
    /// The keys that the client reads are tracked.
    pub tracks_reads: bool,
    /// CLIENT CACHING applies to the next command.
    pub is_opted: bool,
}

impl Session {
    /// Whether the client's mode requires that the keys of this command are tracked.
    pub(crate) fn tracks(&self, command: Command) -> bool {
        let (mode, caching) = (self.shared.tracking.get(), &self.caching);
        let is_left_out =
            if caching.is_opted { mode.has(TrackingFlags::OPTOUT) } else { mode.has(TrackingFlags::OPTIN) };
        // A script's reads are tracked by its commands, not by its declared keys.
        let reads = command.spec().flags.contains(CommandFlags::READONLY) && !command.has(CommandTraits::RUNS_SCRIPT);
        caching.tracks_reads && reads && !is_left_out
    }

    /// Tracks the keys that a command read, if the client's mode requires it. A full table may push an invalidation.
    #[cold]
    pub(crate) fn remember_keys(&self, pushes: &mut Pushes, command: Command, args: &Args<'_>) {
        if !self.tracks(command) {
            return;
        }
        let Ok(keys) = keys(command.spec(), args) else { return };
        for key in keys.iter().filter(|key| !key.flags.contains(KeyFlags::NOT_KEY)) {
            self.node.observers.track_read(args.at(key.index), self.shared.id);
        }
        if let Some(last) = keys.last()
            && self.node.observers.shrink_table(&self.live.config, args.at(last.index), self.shared.id)
        {
            pushes.expect();
        }
    }

    /// Clears CLIENT CACHING after the request or transaction that it applied to.
    #[inline]
    pub(crate) fn forget_caching(&mut self, found: Lookup) {
        if !self.caching.is_opted || self.transaction.is_some() {
            return;
        }
        let is_client_command = matches!(found, Lookup::Found(command) if command.spec().name.starts_with("client|"));
        self.caching.is_opted = is_client_command;
    }
}
