//! Memory that requests take from a pool, so that many large ones take turns. Loads of cold values and queries each have a pool.

use simurgh_kernel::sync::{Mutex, Notify};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

#[derive(Debug, Default)]
pub struct MemoryPool {
    reserved: AtomicU64,
    /// Held by the first of those who wait, so that a large reservation is not overtaken for ever.
    line: Mutex<()>,
    released: Notify,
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
