//! The lessons that wait to be learned, and who learns them: a task in the background, or during a load the loaders themselves.

use super::lesson::Lesson;
use super::lock;
use std::collections::VecDeque;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::{Mutex, MutexGuard};
use std::task::{Poll, Waker};

/// The most samples that are being taken or wait to be learned.
const SAMPLES_MAX: usize = 8;
/// The same for a large kind, which small ones must not keep from learning. In a load it never waits, because its keys would come plain.
const LARGE_KINDS_SAMPLES_MAX: usize = 64;

#[derive(Default)]
struct Queue {
    lessons: VecDeque<Lesson>,
    learner: Option<Waker>,
}

#[derive(Default)]
pub(super) struct Desk {
    queue: Mutex<Queue>,
    /// The samples that are being taken, and those of `lessons`.
    samples: AtomicUsize,
    has_refused: AtomicBool,
    /// The lessons whose results are not installed yet.
    lessons: AtomicUsize,
    /// While there are loaders, they learn in the place of the learner.
    loaders: AtomicUsize,
    /// A loader holds this while it learns, so that the others wait for the table.
    learning: Mutex<()>,
}

impl Desk {
    /// Returns whether there is room for a sample. It counts until [`Desk::drop_sample`] or [`Desk::end_lesson`].
    pub fn admit_sample(&self, is_large: bool, is_eager: bool) -> bool {
        let is_unlimited = is_eager || (is_large && self.has_loaders());
        let samples_max = if is_large { LARGE_KINDS_SAMPLES_MAX } else { SAMPLES_MAX };
        let has_room = |samples| (samples < samples_max || is_unlimited).then_some(samples + 1);
        let is_admitted = self.samples.try_update(Relaxed, Relaxed, has_room).is_ok();
        if !is_admitted && !self.has_refused.load(Relaxed) {
            self.has_refused.store(true, Relaxed);
        }
        is_admitted
    }

    /// Whether a sample was refused since the last call.
    pub fn take_refusal(&self) -> bool {
        self.has_refused.swap(false, Relaxed)
    }

    pub fn has_loaders(&self) -> bool {
        self.loaders.load(Relaxed) > 0
    }

    pub fn drop_sample(&self) {
        self.samples.fetch_sub(1, Relaxed);
    }

    pub fn add_lesson(&self, lesson: Lesson) {
        let mut queue = lock(&self.queue);
        queue.lessons.push_back(lesson);
        self.lessons.fetch_add(1, Relaxed);
        wake_learner(queue);
    }

    pub fn end_lesson(&self) {
        self.drop_sample();
        self.lessons.fetch_sub(1, Relaxed);
    }

    pub fn poll_lesson(&self, learner: &Waker) -> Poll<Lesson> {
        let mut queue = lock(&self.queue);
        queue.learner = Some(learner.clone());
        if self.has_loaders() {
            return Poll::Pending;
        }
        queue.lessons.pop_front().map_or(Poll::Pending, Poll::Ready)
    }

    /// Calls `learn` for each lesson that waits. If another loader is learning, it waits for that one.
    #[inline]
    pub fn take_lessons(&self, learn: impl Fn(Lesson)) {
        if self.lessons.load(Relaxed) == 0 {
            return;
        }
        let _alone = lock(&self.learning);
        loop {
            let Some(lesson) = lock(&self.queue).lessons.pop_front() else { return };
            learn(lesson);
        }
    }

    pub fn add_loader(&self) {
        self.loaders.fetch_add(1, Relaxed);
    }

    pub fn remove_loader(&self) {
        let queue = lock(&self.queue);
        self.loaders.fetch_sub(1, Relaxed);
        wake_learner(queue);
    }
}

fn wake_learner(mut queue: MutexGuard<'_, Queue>) {
    let learner = queue.learner.take();
    drop(queue);
    if let Some(learner) = learner {
        learner.wake();
    }
}
