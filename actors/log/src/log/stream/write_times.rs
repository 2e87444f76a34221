//! The times of a group's writes. A member may apply a write much later, and `restore --to` on its files must still find it.
//!
//! The primary puts `PING <second>` into the stream before the first write of each second. Every kind of replica accepts that.

use super::StreamState;
use crate::log::Log;

#[derive(Debug, Default)]
pub(super) struct WriteTimes {
    /// On the primary: the last second that the stream has got.
    told: i64,
    /// On a member whose primary tells the time: the last second that it has heard. With 0 the file's last timestamp goes on.
    heard: Option<i64>,
}

impl WriteTimes {
    /// Makes the next write tell its time, for a reader that begins here.
    pub fn tell_again(&mut self) {
        self.told = 0;
    }

    /// A member's link has begun.
    pub fn expect(&mut self, tells_time: bool) {
        self.heard = tells_time.then(|| self.heard.unwrap_or(0));
    }

    /// The primary's next writes were made in this second.
    pub fn hear(&mut self, second: i64) {
        if let Some(heard) = &mut self.heard {
            *heard = second;
        }
    }

    /// When the writes were made that a member applies at `now_ms`.
    pub fn made_ms(&self, now_ms: i64) -> i64 {
        self.heard.map_or(now_ms, |second| second.saturating_mul(1000))
    }
}

impl StreamState {
    /// Precedes each write of a primary.
    pub(super) fn tell_time(&mut self, log: &Log, now_ms: i64) {
        let second = now_ms / 1000;
        // Each core reads the clock for itself, so the previous second may come once more.
        let is_told = (0..=1).contains(&(self.times.told - second));
        if self.verbatim.is_none()
            || is_told
            || self.is_relay
            || !self.subscribers.has_backlog()
            || log.status().refuses
        {
            return;
        }
        self.times = WriteTimes { told: second, heard: None };
        let before = self.before();
        self.push_command(&[b"PING", second.to_string().as_bytes()]);
        self.write_transient(log, before);
    }
}
