//! Group commit: how long the writer waits for more records before it writes a group.
//!
//! Clients send their next request just after their reply. If the next group is taken at once, they miss it, and each sync serves
//! only part of the clients. Waiting a fraction of a sync lets all of them share one. When clients do not return that soon, the
//! writer waits ever more rarely.
//!
//! On a quick disk nothing sleeps: a core keeps serving while records arrive, and writes when they stop.

use crate::log::Log;
use crate::log::backoff::Backoff;
use crate::log::disk_speed::QUICK_NS;
use simurgh_kernel::{core, time};

/// The longest expected gap between two returning clients.
const GAP_NS: u64 = 250_000;
/// The most groups that skip the wait after useless waits.
const LEFT_MAX: u32 = 64;
/// The longest time that a core puts off its write.
const COMING_NS: u64 = 500_000;

/// Yields to this core's other tasks until they append nothing more, for at most `COMING_NS`.
pub(crate) async fn while_more_comes(log: &Log) {
    let until_ns = time::monotonic_ns() + COMING_NS;
    let mut appends = log.appends();
    loop {
        core::yield_now().await;
        let before = std::mem::replace(&mut appends, log.appends());
        if appends == before || time::monotonic_ns() >= until_ns {
            return;
        }
    }
}

/// The timing of the last group, and whether waiting has helped.
#[derive(Debug, Default)]
pub(crate) struct GroupCommit {
    /// The count of appends when the last group was taken.
    taken: u64,
    /// The count when that group was answered, and the count once all its clients have returned.
    answered: u64,
    expected: u64,
    answered_ns: u64,
    took_ns: u64,
    /// The count at the last check, and when it last grew.
    seen: u64,
    came_ns: u64,
    has_waited: bool,
    /// Groups that go without a wait.
    without: Backoff<LEFT_MAX>,
}

impl GroupCommit {
    /// Returns the number of appends in the group that is taken now.
    pub fn take(&mut self, appends: u64) -> u64 {
        appends - std::mem::replace(&mut self.taken, appends)
    }

    /// Notes that a group was written and its replies were released.
    pub fn answer(&mut self, group: u64, appends: u64, took_ns: u64, now_ns: u64) {
        (self.answered, self.expected) = (appends, appends + group);
        (self.answered_ns, self.took_ns) = (now_ns, took_ns);
        (self.seen, self.came_ns, self.has_waited) = (appends, now_ns, false);
        self.without.pass();
    }

    /// Whether the next group should wait a moment more.
    pub fn waits(&mut self, appends: u64, now_ns: u64) -> bool {
        if self.took_ns < QUICK_NS || !self.without.is_over() {
            return false;
        }
        if appends > self.seen {
            (self.seen, self.came_ns) = (appends, now_ns);
        }
        // The first client needs a round trip; the others follow closely.
        let gap_ns = if self.seen == self.answered { self.took_ns / 4 } else { GAP_NS };
        let is_late = now_ns >= self.answered_ns + self.took_ns / 2 || now_ns >= self.came_ns + gap_ns;
        if appends < self.expected && !is_late {
            self.has_waited = true;
            return true;
        }
        if self.has_waited {
            let is_vain = (appends - self.answered) * 2 < self.expected - self.answered;
            if is_vain { self.without.fail() } else { self.without.succeed() }
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SYNC_NS: u64 = 4_000_000;
    const STEP_NS: u64 = 50_000;

    /// How many clients share a sync in the end, if each sends again `back_ns` after its reply.
    fn served(clients: u64, back_ns: u64) -> u64 {
        let (mut group_commit, mut now_ns, mut appends) = (GroupCommit::default(), 0, 1);
        // Arrival times of the clients that are not waiting for the disk.
        let mut coming: Vec<u64> = (1..clients).map(|client| client * 10_000).collect();
        let mut group = 0;
        for _ in 0..200 {
            let mut come = |now_ns: u64, appends: &mut u64| {
                let before = coming.len();
                coming.retain(|at| *at > now_ns);
                *appends += (before - coming.len()) as u64;
            };
            come(now_ns, &mut appends);
            while group_commit.waits(appends, now_ns) {
                now_ns += STEP_NS;
                come(now_ns, &mut appends);
            }
            group = group_commit.take(appends);
            if group == 0 {
                now_ns += STEP_NS;
                continue;
            }
            now_ns += SYNC_NS;
            come(now_ns, &mut appends);
            group_commit.answer(group, appends, SYNC_NS, now_ns);
            coming.extend((0..group).map(|client| now_ns + back_ns + client * 10_000));
        }
        group
    }

    #[test]
    fn clients_that_return_soon_share_one_sync() {
        assert_eq!(served(50, 200_000), 50);
        assert_eq!(served(1, 200_000), 1);
    }

    #[test]
    fn useless_waits_become_rare() {
        let (mut group_commit, mut waits, mut now_ns) = (GroupCommit::default(), 0, 0);
        for _ in 0..1000 {
            let group = group_commit.take(10);
            group_commit.answer(group.max(10), 10, SYNC_NS, now_ns);
            if group_commit.waits(10, now_ns) {
                waits += 1;
                now_ns += SYNC_NS;
                assert!(!group_commit.waits(10, now_ns), "a quarter of a sync is enough");
            }
            now_ns += SYNC_NS;
        }
        assert!((15..30).contains(&waits), "{waits} waits in a thousand groups");
    }

    #[test]
    fn a_quick_disk_and_a_client_after_a_pause_cause_no_wait() {
        let mut group_commit = GroupCommit::default();
        group_commit.answer(10, 10, QUICK_NS / 2, 0);
        assert!(!group_commit.waits(10, 1));
        group_commit.answer(10, 10, SYNC_NS, 0);
        assert!(!group_commit.waits(11, SYNC_NS * 100));
        group_commit.answer(10, 20, SYNC_NS, SYNC_NS * 101);
        assert!(group_commit.waits(20, SYNC_NS * 101), "that was no wait in vain");
    }
}
