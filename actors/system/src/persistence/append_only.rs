//! Switching the append-only file on and off. Its states are in `log/life.rs`.

use super::Job;
use crate::persistence::Store;
use crate::shards::{HeldShards, hold_all};
use crate::stream::log::{Event, Life, Mode, mode_of};
use simurgh_kernel::core::AbortOnUnwind;
use simurgh_kernel::time;
use std::sync::PoisonError;
use std::sync::atomic::Ordering;
use std::time::Duration;

impl Store {
    /// Loading has ended. Applies `appendonly` and `appendfsync`, which CONFIG SET may have changed meanwhile.
    pub(crate) fn aof_loaded(&self, has_file: bool) {
        let _alone = self.configuration.changing.lock().unwrap_or_else(PoisonError::into_inner);
        let live = self.configuration.current();
        self.log.advance(Event::Loaded { has_file });
        self.log.advance(if live.config.append_only { Event::Enabled } else { Event::Disabled });
        self.log.set_mode(if has_file { mode_of(&live.config) } else { Mode::Off });
    }

    /// Schedules the first rewrite. A rewrite under way has no increment, so it is cancelled. All shards are held.
    pub(crate) fn enable_aof(&self) {
        self.cancel_snapshot(Job::Rewrite);
        self.log.advance(Event::Enabled);
    }

    /// Stops recording; the log writer syncs and closes its file. All shards are held.
    pub(crate) fn disable_aof(&self) {
        self.cancel_snapshot(Job::Rewrite);
        self.log.advance(Event::Disabled);
        self.log.set_mode(Mode::Off);
    }

    /// Waits for the base that the append-only file lacks, and begins it if need be. Returns false if it cannot be written.
    pub(crate) async fn finish_base(&self) -> bool {
        let mut has_tried = false;
        let is_finished = loop {
            match self.log.life() {
                Life::Loading | Life::Off | Life::On => break true,
                Life::Failed if has_tried => break false,
                Life::Opening | Life::Starting => has_tried = true,
                Life::Scheduled | Life::Failed => {
                    self.cancel_snapshot(Job::Save);
                    let mut held = hold_all(&self.shards).await;
                    let _guard = AbortOnUnwind::new();
                    has_tried = self.log.life().lacks_base()
                        && self.begin_snapshot(&mut HeldShards(&mut held), Job::Rewrite).is_some();
                }
            }
            self.persistence.hurries.store(true, Ordering::Relaxed);
            time::sleep(Duration::from_millis(1)).await;
        };
        self.persistence.hurries.store(false, Ordering::Relaxed);
        is_finished
    }
}
