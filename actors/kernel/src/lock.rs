//! The lock for data that threads share and hold briefly.
//!
//! It ignores poisoning. A panic in a connection ends only that connection, and a poisoned lock would pass the panic on
//! to all others. Code that must not leave half a change stops the node instead, with
//! [`AbortOnUnwind`](crate::core::AbortOnUnwind).

use crate::sim_hooks::CriticalSection;
use std::ops::{Deref, DerefMut};
use std::sync::{LockResult, Mutex, MutexGuard, PoisonError, TryLockError};

/// A mutex that stays usable after its holder has panicked. Across an `await`, use [`crate::sync::Mutex`] instead.
#[derive(Debug, Default)]
pub struct Lock<T>(Mutex<T>);

/// Access to the value of a [`Lock`]. Dropping it releases the lock.
#[derive(Debug)]
pub struct LockGuard<'a, T> {
    guard: MutexGuard<'a, T>,
    /// Dropped after the guard, so that the simulator may stop the thread when it has handed the value over.
    #[cfg_attr(madsim, expect(dead_code, reason = "only its drop counts"))]
    section: CriticalSection,
}

#[cfg(not(madsim))]
impl<'a, T> LockGuard<'a, T> {
    /// Lets `wait` release the lock for a while, as a condition variable does.
    pub(crate) fn wait<R>(self, wait: impl FnOnce(MutexGuard<'a, T>) -> (MutexGuard<'a, T>, R)) -> (Self, R) {
        let (guard, outcome) = wait(self.guard);
        (Self { guard, section: self.section }, outcome)
    }
}

impl<T> Deref for LockGuard<'_, T> {
    type Target = T;

    #[inline]
    fn deref(&self) -> &T {
        &self.guard
    }
}

impl<T> DerefMut for LockGuard<'_, T> {
    #[inline]
    fn deref_mut(&mut self) -> &mut T {
        &mut self.guard
    }
}

impl<T> Lock<T> {
    /// A lock around `value`, which nobody holds.
    pub const fn new(value: T) -> Self {
        Self(Mutex::new(value))
    }

    /// Blocks the thread until it has the lock.
    #[inline]
    #[cfg_attr(madsim, track_caller)]
    pub fn lock(&self) -> LockGuard<'_, T> {
        LockGuard { section: CriticalSection::enter(), guard: ignore_poison(self.0.lock()) }
    }

    /// `None` while another thread has the lock.
    #[cfg_attr(madsim, track_caller)]
    pub fn try_lock(&self) -> Option<LockGuard<'_, T>> {
        let guard = match self.0.try_lock() {
            Ok(guard) => guard,
            Err(TryLockError::Poisoned(poisoned)) => poisoned.into_inner(),
            Err(TryLockError::WouldBlock) => return None,
        };
        Some(LockGuard { guard, section: CriticalSection::enter() })
    }
}

/// The guard that a mutex or a condition variable has returned, even after a holder's panic.
#[inline]
pub(crate) fn ignore_poison<Guard>(result: LockResult<Guard>) -> Guard {
    result.unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::Lock;

    #[test]
    fn a_lock_stays_usable_after_its_holder_has_panicked() {
        let lock = Lock::new(1);
        let outcome = std::panic::catch_unwind(|| {
            let mut value = lock.lock();
            *value = 2;
            panic!("the holder fails");
        });
        assert!(outcome.is_err());
        assert_eq!(*lock.lock(), 2);
    }
}
