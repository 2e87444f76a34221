//! Lets the timers of an idle node sleep: they then run once a second, and the next request wakes them.

use crate::news::{News, Topic};
use simurgh_kernel::time;
use simurgh_protocol::sometimes;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering::Relaxed};
use std::time::Duration;

/// The pause of a sleeping timer.
const SLEEP: Duration = Duration::from_secs(1);
/// Work that is due within this time keeps the timers awake.
pub const HORIZON_MS: i64 = 3000;
/// The node is idle after so many rounds of the timer without work.
const IDLE_ROUNDS: u8 = 20;

/// Whether a node has had work lately.
#[derive(Debug)]
pub struct Idleness {
    quiet_rounds: AtomicU8,
    news: Arc<News>,
}

impl Idleness {
    pub fn new(news: Arc<News>) -> Self {
        Self { quiet_rounds: AtomicU8::new(0), news }
    }

    /// A request has come, or a timer will soon have work. This writes at most once in a round.
    #[inline]
    pub fn note_work(&self) {
        if self.quiet_rounds.load(Relaxed) > 0 && self.quiet_rounds.swap(0, Relaxed) == IDLE_ROUNDS {
            self.news.announce(Topic::State);
        }
    }

    /// The timer begins a round.
    pub fn note_round(&self) {
        self.quiet_rounds.update(Relaxed, Relaxed, |rounds| IDLE_ROUNDS.min(rounds + 1));
    }

    /// Whether the timers sleep.
    pub fn is_idle(&self) -> bool {
        self.quiet_rounds.load(Relaxed) == IDLE_ROUNDS
    }

    /// Waits until the timers are awake.
    pub async fn until_work(&self) {
        self.news.until(Topic::State, || !self.is_idle()).await;
    }

    /// Waits for `period`, or for a second if the node stays idle and its state does not change.
    pub async fn pause(&self, period: Duration) {
        let news = self.news.next(Topic::State);
        if self.is_idle() && period < SLEEP {
            sometimes!(TimersSlept);
            if time::timeout(SLEEP, news).await.is_err() {
                return;
            }
            self.note_work();
        }
        time::sleep(period).await;
    }
}
