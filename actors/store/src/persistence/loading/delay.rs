//! Slows loading down, so that tests can meet a node that loads.

use crate::news::Topic;
use crate::persistence::Store;
use simurgh_kernel::time;
use std::time::Duration;

/// `key-load-delay`, which may change while a node loads.
#[derive(Default)]
pub(super) struct LoadDelay {
    /// The generation of the configuration that it was read from.
    generation: Option<u64>,
    /// Microseconds for each key, or, below 0, keys for each microsecond.
    value: i64,
    /// Keys since the last pause, for a negative value.
    keys: u64,
}

impl LoadDelay {
    /// Sleeps for `key-load-delay`, or until that setting changes.
    pub async fn linger(&mut self, store: &Store) {
        let mut waited = Duration::ZERO;
        loop {
            let generation = store.configuration.generation();
            if self.generation != Some(generation) {
                let value = store.configuration.current().config.key_load_delay;
                *self = Self { generation: Some(generation), value, keys: 0 };
            }
            let pause_us = match self.value {
                0 => return,
                delay @ 1.. => delay.unsigned_abs(),
                _ if !waited.is_zero() => return,
                delay => {
                    self.keys += 1;
                    if self.keys < delay.unsigned_abs() {
                        return;
                    }
                    self.keys = 0;
                    1
                }
            };
            let pause = Duration::from_micros(pause_us).saturating_sub(waited);
            if pause.is_zero() || store.shutdown.is_asked() {
                return;
            }
            let began_ns = time::monotonic_ns();
            let is_changed = || store.configuration.generation() != generation || store.shutdown.is_asked();
            if time::timeout(pause, store.news.until(Topic::State, is_changed)).await.is_err() {
                return;
            }
            waited += Duration::from_nanos(time::monotonic_ns() - began_ns);
        }
    }
}
