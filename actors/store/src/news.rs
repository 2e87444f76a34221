//! Waits for values that other parts of the node publish. Whoever changes such a value announces that afterwards.

use crate::facts;
use simurgh_kernel::condition;
use simurgh_kernel::sync::Notify;
use simurgh_kernel::sync::futures::Notified;
use simurgh_log::{LogFact, LogObserver};

/// What a wait depends on. Each topic includes [`Topic::State`].
#[derive(Clone, Copy, Debug)]
pub enum Topic {
    /// What changes seldom: the settings, the role, a pause, the stop, the load, the stage of the log, and which snapshots run.
    State,
    /// How far the log is written, synced or committed, and how far a snapshot is behind.
    Log,
    /// The attached replicas, and what they have acknowledged.
    Replicas,
    /// How much of its primary's stream this replica has applied.
    Applied,
    /// Whether a storage engine holds up writes.
    Engine,
}

#[derive(Debug, Default)]
pub struct News([Notify; Topic::Engine as usize + 1]);

impl News {
    pub fn announce(&self, topic: Topic) {
        if matches!(topic, Topic::State) {
            self.0.iter().for_each(Notify::notify_waiters)
        } else {
            self.0[topic as usize].notify_waiters()
        }
    }

    /// Ready after the first announcement that follows this call.
    pub fn next(&self, topic: Topic) -> Notified<'_> {
        self.0[topic as usize].notified()
    }

    /// Waits until a condition holds.
    pub async fn until(&self, topic: Topic, is_met: impl Fn() -> bool) {
        condition::until(&self.0[topic as usize], is_met).await;
    }
}

impl LogObserver for News {
    fn note_state(&self) {
        self.announce(Topic::State);
    }

    fn progress(&self) -> &Notify {
        &self.0[Topic::Log as usize]
    }

    fn report(&self, fact: LogFact) {
        facts::report_of_log(fact);
    }
}
