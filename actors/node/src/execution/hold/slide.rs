//! Lets a run of plain commands move from shard to shard within one hold, so that it is hardly ever in another core's way.
//!
//! The next shard is taken before the last one is released. The hold is therefore never empty, and whatever begins with all shards
//! held, such as a pause or recording, cannot begin during it. A shard stays held if records wait for the commit.

use crate::client::incoming::Prepared;
use crate::execution::hold::wide_hold::hold_width;
use crate::node::Node;
use simurgh_protocol::{ShardSet, sometimes};
use simurgh_storage::{Context, ShardStep};
use simurgh_store::shard::placement::Placement;

/// The lock of a shard is prefetched this many requests before it is taken.
const REQUESTS_AHEAD: usize = 3;

/// The state of a run that slides.
pub(super) struct Slide {
    /// How many more shards it may keep.
    spare_shards: usize,
    /// The latest change in the shards that it has released. Its replies wait for that.
    pub seen_position: u64,
}

impl Slide {
    #[inline]
    pub fn new(node: &Node) -> Self {
        Self { spare_shards: hold_width(node), seen_position: 0 }
    }

    /// Moves on from the shard of `done` to that of the first request in `rest`, and updates `held`. Returns nothing if the run must end.
    #[inline(never)]
    pub fn step(
        &mut self,
        cx: &mut Context<'_>,
        node: &Node,
        held: &mut ShardSet,
        done: &Prepared,
        rest: &[Prepared],
    ) -> Option<()> {
        let (Placement::Key(done), Prepared { placement: Placement::Key(next), plain: Some(_), .. }) =
            (&done.placement, rest.first()?)
        else {
            return None;
        };
        if let Some(Prepared { placement: Placement::Key(later), .. }) = rest.get(REQUESTS_AHEAD) {
            node.locks.prefetch(later.shard());
        }
        let released = (!cx.effects.has_records()).then(|| done.shard());
        if released.is_none() {
            self.spare_shards = self.spare_shards.checked_sub(1)?;
        }
        let step = cx.shards.step_to(next.shard(), released);
        // A client may have begun to cache a key of the new shard since the hold began.
        cx.effects.watching = node.observers.tracking.is_active();
        let ShardStep::Taken(position) = step else { return None };
        sometimes!(SlidHold);
        held.insert(next.shard());
        if let Some(released) = released {
            held.remove(released);
        }
        self.seen_position = self.seen_position.max(position);
        (!node.owed_turns.any()).then_some(())
    }
}
