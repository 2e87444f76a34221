//! A primary's timers: PINGs for replicas, and the lifetime of the backlog.

use super::handles::RoleHandles;
use simurgh_kernel::time;
use simurgh_kernel::time::seconds_since;
use simurgh_log::StreamEvent;
use std::time::Duration;

const TICK: Duration = Duration::from_millis(250);

#[derive(Debug, Default)]
pub(super) struct Heartbeat {
    /// `None` while there is no replica.
    pinged_ns: Option<u64>,
}

impl Heartbeat {
    /// Does what is due. Returns when to call again, unless the stream has no backlog.
    pub fn beat(&mut self, role: &RoleHandles) -> Option<Duration> {
        if !role.log.has_backlog() {
            self.pinged_ns = None;
            return None;
        }
        role.pause.check_lease();
        role.files.index_end(&role.log);
        let (live, peers) = (role.configuration.current(), role.replication.peers());
        let config = &live.config.replication;
        if peers.replicas.is_empty() {
            self.pinged_ns = None;
            // The id of a group's epoch must stay.
            let seconds = if role.log.status().is_in_group { 0 } else { config.backlog_seconds };
            if seconds > 0 && seconds_since(peers.alone_since_ns) >= seconds {
                role.log.tell_stream(StreamEvent::BacklogUnused);
                if !role.log.has_backlog() {
                    tracing::info!("Replication backlog freed after {seconds} seconds without replicas");
                }
            }
        } else if seconds_since(*self.pinged_ns.get_or_insert_with(time::monotonic_ns)) >= config.ping_seconds
            && !role.pause.is_fenced()
        {
            self.pinged_ns = Some(time::monotonic_ns());
            role.log.append_transient(None, &[b"PING"]);
        }
        Some(TICK)
    }
}
