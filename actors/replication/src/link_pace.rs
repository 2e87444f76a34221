//! Tells the [throttle](simurgh_log::WriteThrottle) how far the link to a replica has come, for as long as that replica is alive.

use simurgh_kernel::time;
use simurgh_kernel::time::seconds_since;
use simurgh_log::{Log, StreamEvent};

/// Writers no longer wait for a replica that has neither taken nor applied anything for this long. It reports once a second.
const STALL_SECONDS: u64 = 2;

/// A link's part in `repl-throttle-bytes`.
pub(super) struct LinkPace<'a> {
    log: &'a Log,
    client: u64,
    /// The offset that the throttle knows.
    told: Option<u64>,
    /// When the replica last reported a higher offset. On a slow link that is far more often than the socket has room again.
    applied_ns: u64,
}

impl<'a> LinkPace<'a> {
    pub fn new(log: &'a Log, client: u64) -> Self {
        Self { log, client, told: None, applied_ns: 0 }
    }

    /// The link has taken the stream up to `offset`. With `None`, writers are not to wait for it.
    pub fn tell(&mut self, offset: Option<u64>) {
        if std::mem::replace(&mut self.told, offset) != offset {
            self.log.tell_stream(StreamEvent::Taken { client: self.client, offset });
        }
    }

    pub fn note_applied(&mut self) {
        self.applied_ns = time::monotonic_ns();
    }

    /// The socket has taken nothing of a pending write since `writing_since_ns`.
    pub fn check_stall(&mut self, writing_since_ns: Option<u64>) {
        if writing_since_ns.is_some_and(|since_ns| seconds_since(since_ns.max(self.applied_ns)) >= STALL_SECONDS) {
            self.tell(None);
        }
    }
}

impl Drop for LinkPace<'_> {
    fn drop(&mut self) {
        self.tell(None);
    }
}
