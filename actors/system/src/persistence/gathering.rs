//! Who shares a sync: how long the log waits, before it writes a group, for those who are about to add to it.
//!
//! Clients that wait for the disk send their next requests when they are answered, a moment after the next group could have been taken. Taken
//! at once, it has only those who came during the last sync, and so parts of all clients take turns with the disk, each sync serving one. A wait
//! of a fraction of a sync lets all of them share it. Where nobody comes back so soon, less and less is waited.
//!
//! Where the disk is quick there is no time to be idle in: a core goes on while more comes in, and writes when nothing does.

use crate::stream::backoff::Backoff;
use crate::stream::log::{Log, QUICK_NS};
use simurgh_kernel::{core, time};

/// Who comes back comes so soon after the one before.
const GAP_NS: u64 = 250_000;
/// At most so many groups go without a wait after waits in vain.
const LEFT_MAX: u32 = 64;
/// For how long a core goes on at most.
const COMING_NS: u64 = 500_000;

/// Lets this core do everything that there is to do until nothing is added to the log any more, or for a moment.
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

/// What is known of the last group, and whether waiting has paid.
#[derive(Debug, Default)]
pub(crate) struct Gathering {
    /// How often something had been added to the log when the last group was taken.
    taken: u64,
    /// The same when the last group was answered, and once everybody in it has come back.
    answered: u64,
    expected: u64,
    answered_ns: u64,
    took_ns: u64,
    /// What had been added at the last look, and when the last of it came.
    seen: u64,
    came_ns: u64,
    has_waited: bool,
    /// Groups that go without a wait.
    without: Backoff<LEFT_MAX>,
}

impl Gathering {
    /// A group is taken when something has been added `appends` times; how often that was for this group.
    pub fn take(&mut self, appends: u64) -> u64 {
        appends - std::mem::replace(&mut self.taken, appends)
    }

    /// A group has been written and those who waited for it are answered.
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
        // The first takes as long as a reply and a request; the others follow closely.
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

    /// Clients that send again `back_ns` after they are answered: how many a sync serves at last.
    fn served(clients: u64, back_ns: u64) -> u64 {
        let (mut gathering, mut now_ns, mut appends) = (Gathering::default(), 0, 1);
        // When those come who do not wait for the disk.
        let mut coming: Vec<u64> = (1..clients).map(|client| client * 10_000).collect();
        let mut group = 0;
        for _ in 0..200 {
            let mut come = |now_ns: u64, appends: &mut u64| {
                let before = coming.len();
                coming.retain(|at| *at > now_ns);
                *appends += (before - coming.len()) as u64;
            };
            come(now_ns, &mut appends);
            while gathering.waits(appends, now_ns) {
                now_ns += STEP_NS;
                come(now_ns, &mut appends);
            }
            group = gathering.take(appends);
            if group == 0 {
                now_ns += STEP_NS;
                continue;
            }
            now_ns += SYNC_NS;
            come(now_ns, &mut appends);
            gathering.answer(group, appends, SYNC_NS, now_ns);
            coming.extend((0..group).map(|client| now_ns + back_ns + client * 10_000));
        }
        group
    }

    #[test]
    fn all_who_come_back_soon_share_one_sync() {
        assert_eq!(served(50, 200_000), 50);
        assert_eq!(served(1, 200_000), 1);
    }

    #[test]
    fn who_does_not_come_back_is_waited_for_ever_more_rarely() {
        let (mut gathering, mut waits, mut now_ns) = (Gathering::default(), 0, 0);
        for _ in 0..1000 {
            let group = gathering.take(10);
            gathering.answer(group.max(10), 10, SYNC_NS, now_ns);
            if gathering.waits(10, now_ns) {
                waits += 1;
                now_ns += SYNC_NS;
                assert!(!gathering.waits(10, now_ns), "a quarter of a sync is enough");
            }
            now_ns += SYNC_NS;
        }
        assert!((15..30).contains(&waits), "{waits} waits in a thousand groups");
    }

    #[test]
    fn a_quick_disk_and_a_client_after_a_pause_wait_for_nobody() {
        let mut gathering = Gathering::default();
        gathering.answer(10, 10, QUICK_NS / 2, 0);
        assert!(!gathering.waits(10, 1));
        gathering.answer(10, 10, SYNC_NS, 0);
        assert!(!gathering.waits(11, SYNC_NS * 100));
        gathering.answer(10, 20, SYNC_NS, SYNC_NS * 101);
        assert!(gathering.waits(20, SYNC_NS * 101), "that was no wait in vain");
    }
}
