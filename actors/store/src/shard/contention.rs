//! Notices when a client competes with other cores for shards. While it does, its batches hold few shards at a time.
//!
//! Each client judges by its own collisions, so the cores share nothing for this.

/// Batches after a collision until a client holds all its shards at once again. That may stop another core for some microseconds.
const CAUTIOUS_BATCHES: u8 = 200;

/// How recently a client has found a shard busy.
#[derive(Clone, Copy, Debug, Default)]
pub struct Contention {
    cautious_batches: u8,
}

impl Contention {
    pub fn note_collision(&mut self) {
        self.cautious_batches = CAUTIOUS_BATCHES;
    }

    /// Counts a batch. Returns whether it should try to hold all its shards at once.
    #[inline]
    pub fn begin_batch(&mut self) -> bool {
        let is_calm = self.cautious_batches == 0;
        self.cautious_batches = self.cautious_batches.saturating_sub(1);
        is_calm
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_collision_makes_the_next_batches_cautious() {
        let mut contention = Contention::default();
        assert!(contention.begin_batch());
        contention.note_collision();
        assert_eq!((0..1000).filter(|_| !contention.begin_batch()).count(), usize::from(CAUTIOUS_BATCHES));
    }
}
