//! Memory that requests take from a pool, so that many large ones take turns. Loads of cold values and queries each have a pool.

use simurgh_kernel::sync::{Mutex, Notify};
use simurgh_kernel::time;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

#[derive(Debug, Default)]
pub struct MemoryPool {
    reserved: AtomicU64,
    /// Held by the first of those who wait, so that a large reservation is not overtaken for ever.
    line: Mutex<()>,
    released: Notify,
    /// What was reserved when a patient waiter last gave up on its holders, or less.
    stuck: AtomicU64,
}

impl MemoryPool {
    pub fn reserved(&self) -> u64 {
        self.reserved.load(Relaxed)
    }

    /// A reservation of nothing, to be grown.
    pub fn reservation(self: &Arc<Self>) -> Reservation {
        Reservation { pool: self.clone(), amount: 0 }
    }
}

/// A part of a pool, until it is dropped.
#[derive(Debug)]
pub struct Reservation {
    pool: Arc<MemoryPool>,
    amount: u64,
}

impl Reservation {
    pub fn amount(&self) -> u64 {
        self.amount
    }

    /// Grows once `amount` fits into a pool of `size`, or the pool is empty. Only an empty reservation waits, so two never wait for each other.
    pub async fn grow_in_turn(&mut self, amount: u64, size: u64) {
        if self.amount > 0 || amount == 0 {
            return self.grow(amount);
        }
        let pool = self.pool.clone();
        let _first = pool.line.lock().await;
        while pool.reserved() > size.saturating_sub(amount) {
            pool.released.notified().await;
        }
        self.grow(amount);
    }

    /// The same, but what is held for `patience` without any release no longer counts. Its holder may wait for this request.
    pub async fn grow_patiently(&mut self, amount: u64, size: u64, patience: Duration) {
        let pool = self.pool.clone();
        let _first = if self.amount > 0 || amount == 0 { return self.grow(amount) } else { pool.line.lock().await };
        loop {
            let reserved = pool.reserved();
            if reserved.saturating_sub(pool.stuck.fetch_min(reserved, Relaxed)) <= size.saturating_sub(amount) {
                return self.grow(amount);
            }
            if time::timeout(patience, pool.released.notified()).await.is_err() {
                pool.stuck.store(reserved, Relaxed);
            }
        }
    }

    /// Grows at once, also beyond the size of the pool.
    pub fn grow(&mut self, amount: u64) {
        self.pool.reserved.fetch_add(amount, Relaxed);
        self.amount += amount;
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        if self.amount > 0 {
            self.pool.reserved.fetch_sub(self.amount, Relaxed);
            self.pool.released.notify_one();
        }
    }
}
