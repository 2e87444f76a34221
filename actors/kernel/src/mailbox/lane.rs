//! The lock of one actor: its state byte, and the queue of the jobs that wait for it.

#[cfg(feature = "model-check")]
use shuttle::sync::{Mutex, MutexGuard, atomic::AtomicU8};
#[cfg(not(feature = "model-check"))]
use std::sync::{Mutex, MutexGuard, atomic::AtomicU8};

use simurgh_protocol::ShardSet;
use std::collections::VecDeque;
use std::sync::atomic::Ordering;

const IDLE: u8 = 0;
const HELD: u8 = 1;
const QUEUED: u8 = 2;

/// A queued job, with the actors that it wants and holds.
pub(super) struct Parked<J: ?Sized> {
    pub job: Box<J>,
    pub wanted: ShardSet,
    pub held: ShardSet,
    /// Another hold may be using `held`, so the job must stay in its queue.
    pub has_lent: bool,
}

/// The result of acquiring a job's remaining actors.
pub(super) enum Acquired<J: ?Sized> {
    All(Parked<J>),
    Waiting,
    Full(Parked<J>),
}

/// Whether an actor is held, and the jobs that wait for it.
pub(super) struct Lane<J: ?Sized> {
    state: AtomicU8,
    /// Boxed, to leave room in the cache line for the actor's state.
    queue: Box<Mutex<VecDeque<Parked<J>>>>,
}

impl<J: ?Sized> Lane<J> {
    pub fn new() -> Self {
        Self { state: AtomicU8::new(IDLE), queue: Box::new(Mutex::new(VecDeque::new())) }
    }

    pub fn queue(&self) -> MutexGuard<'_, VecDeque<Parked<J>>> {
        self.queue.lock().expect("no job panics under this lock")
    }

    /// Begins to bring the lane's cache line to this processor, for writing.
    #[inline]
    pub fn prefetch(&self) {
        #[cfg(target_arch = "x86_64")]
        // SAFETY: a prefetch has no effect but on the caches. The intrinsic would give this form only for chosen processors.
        unsafe {
            std::arch::asm!("prefetchw [{}]", in(reg) std::ptr::from_ref(self), options(nostack, readonly, preserves_flags));
        }
    }

    #[inline]
    pub fn hold(&self) -> bool {
        self.state.compare_exchange(IDLE, HELD, Ordering::Acquire, Ordering::Relaxed).is_ok()
    }

    /// Tries so many times to take an actor that was busy. A queue ends the tries, because it shows that others have tried in vain.
    #[cold]
    pub fn hold_within(&self, spins: u32) -> bool {
        for _ in 0..spins {
            std::hint::spin_loop();
            match self.state.load(Ordering::Relaxed) {
                IDLE if self.hold() => return true,
                QUEUED => break,
                _ => {}
            }
        }
        false
    }

    /// Queues a job. If the mailbox has become idle, takes it and returns the job instead.
    pub fn park(&self, parked: Parked<J>, capacity: usize) -> Acquired<J> {
        let mut queue = self.queue();
        loop {
            match self.state.compare_exchange(IDLE, HELD, Ordering::Acquire, Ordering::Relaxed) {
                Ok(_) => return Acquired::All(parked),
                Err(_) if queue.len() >= capacity => return Acquired::Full(parked),
                Err(QUEUED) => break,
                Err(_) => {
                    if self.state.compare_exchange(HELD, QUEUED, Ordering::Relaxed, Ordering::Relaxed).is_ok() {
                        break;
                    }
                }
            }
        }
        queue.push_back(parked);
        Acquired::Waiting
    }

    /// Releases the actor. Returns false if a job waits; [`Lane::release_queued`] must follow then.
    #[inline]
    pub fn release_if_unwanted(&self) -> bool {
        self.state.compare_exchange(HELD, IDLE, Ordering::Release, Ordering::Relaxed).is_ok()
    }

    /// Takes the first waiting job, for which the actor stays held.
    pub fn release_queued(&self) -> Option<Parked<J>> {
        let mut queue = self.queue();
        let Some(parked) = queue.pop_front() else {
            // The last waiting job was turned away since the state was read.
            self.state.store(IDLE, Ordering::Release);
            return None;
        };
        if queue.is_empty() {
            self.state.store(HELD, Ordering::Relaxed);
        }
        Some(parked)
    }

    /// Takes the waiting jobs that `pick` picks. The mailbox stays held.
    pub fn pick(&self, mut pick: impl FnMut(&Parked<J>) -> bool) -> Vec<Parked<J>> {
        let mut queue = self.queue();
        let mut picked = Vec::new();
        for parked in std::mem::take(&mut *queue) {
            if pick(&parked) {
                picked.push(parked);
            } else {
                queue.push_back(parked);
            }
        }
        if queue.is_empty() && !picked.is_empty() {
            self.state.store(HELD, Ordering::Relaxed);
        }
        picked
    }
}
