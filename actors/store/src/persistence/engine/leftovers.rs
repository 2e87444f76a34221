//! Sweeps the leftovers of sorted sets, and reads the pages for that with no shard held.

use super::StorageEngine;
use crate::persistence::Store;
use crate::shard::ShardMessage;
use simurgh_kernel::{blocking, time};
use simurgh_storage::cold::LeftoverSweep;
use std::sync::atomic::Ordering::Relaxed;

/// The most steps and time in one round of the timer, which also expires keys.
const STEPS: usize = 256;
const ROUND_NS: u64 = 50_000_000;

/// The timer's state.
#[derive(Default)]
pub struct LeftoverSweeper {
    sweeps: Vec<LeftoverSweep>,
}

impl LeftoverSweeper {
    /// Whether the next round has work.
    pub fn is_sweeping(&self) -> bool {
        !self.sweeps.is_empty()
    }

    /// One round of the timer.
    pub async fn advance(&mut self, store: &Store, engine: &StorageEngine) {
        if self.sweeps.is_empty() && engine.tier.has_leftovers_due.swap(false, Relaxed) {
            store.shards.ask_all(ShardMessage::ListLeftovers(&mut self.sweeps)).await;
        }
        let end_ns = time::monotonic_ns() + ROUND_NS;
        for _ in (0..STEPS).take_while(|_| time::monotonic_ns() < end_ns) {
            // An upgrade pauses the clients before it closes the engine.
            let may_go_on = !store.shutdown.is_asked() && !store.pause.is_active();
            let Some(sweep) = self.sweeps.last_mut().filter(|_| may_go_on) else { return };
            store.shards.ask(&[sweep.shard], ShardMessage::SweepLeftovers(sweep)).await;
            if sweep.is_waiting {
                return;
            }
            if !sweep.is_done && !sweep.wanted.is_empty() {
                read_pages(engine, sweep).await;
            }
            self.sweeps.pop_if(|sweep| sweep.is_done);
        }
    }
}

async fn read_pages(engine: &StorageEngine, sweep: &mut LeftoverSweep) {
    let (tier, view, wanted) = (engine.tier.clone(), engine.tier.view(), std::mem::take(&mut sweep.wanted));
    match blocking::read(move || wanted.iter().map(|page| tier.read_page(&*view, page)).collect()).await {
        Ok(arrived) => sweep.arrived = arrived,
        Err(error) => {
            let error: simurgh_engines::Error = error;
            tracing::warn!(
                "The removed members of '{}' keep their room on the disk for now: {error}",
                sweep.key.escape_ascii()
            );
            sweep.is_done = true;
        }
    }
}
