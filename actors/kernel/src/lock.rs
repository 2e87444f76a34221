//! The lock for data that threads share and hold briefly.
//!
//! It ignores poisoning. A panic in a connection ends only that connection, and a poisoned lock would pass the panic on
//! to all others. Code that must not leave half a change stops the node instead, with
//! [`AbortOnUnwind`](crate::core::AbortOnUnwind).

use std::sync::{LockResult, Mutex, MutexGuard, PoisonError, TryLockError};

/// A mutex that stays usable after its holder has panicked. Across an `await`, use [`crate::sync::Mutex`] instead.
#[derive(Debug, Default)]
pub struct Lock<T>(Mutex<T>);

/// Access to the value of a [`Lock`]. Dropping it releases the lock.
pub type LockGuard<'a, T> = MutexGuard<'a, T>;

impl<T> Lock<T> {
    /// A lock around `value`, which nobody holds.
    pub const fn new(value: T) -> Self {
        Self(Mutex::new(value))
    }

    /// Blocks the thread until it has the lock.
    #[inline]
    pub fn lock(&self) -> LockGuard<'_, T> {
        ignore_poison(self.0.lock())
    }

    /// `None` while another thread has the lock.
    pub fn try_lock(&self) -> Option<LockGuard<'_, T>> {
        match self.0.try_lock() {
            Ok(guard) => Some(guard),
            Err(TryLockError::Poisoned(poisoned)) => Some(poisoned.into_inner()),
            Err(TryLockError::WouldBlock) => None,
        }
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
