//! Holds a primary's writes back while it may have been replaced. They would be lost, and cost it a cut of its log.
//!
//! No promise of a quorum rests on this, because it depends on the clock.

use simurgh_cluster::group::GroupController;
use simurgh_kernel::time;
use simurgh_log::{Log, Promise};
use simurgh_store::control::pause::{Pause, WriteFence};

#[derive(Default)]
pub(super) struct Lease {
    /// The round that would confirm the role, and since when writes wait for it.
    awaited: Option<(u64, u64)>,
}

impl Lease {
    /// Runs at each step of the group's actor, which is also what tells the others that this node is alive.
    pub fn renew(&mut self, log: &Log, pause: &Pause, controller: &GroupController) {
        let rules = controller.rules();
        let leads = log.progress().led.is_some();
        pause.check_lease();
        pause.set_lease(leads.then(|| time::monotonic_in((rules.failover_ms * 3 / 4).cast_signed())));
        if leads && pause.has_fence(WriteFence::Unconfirmed) {
            let now_ns = time::monotonic_ns();
            let ask = || (log.ask_round(), now_ns);
            let (round, since_ns) = *self.awaited.get_or_insert_with(ask);
            let waited_ms = (now_ns - since_ns) / 1_000_000;
            if log.kept(Promise::Confirmed) < round && waited_ms < controller.confirmation_patience_ms() {
                return;
            }
        }
        self.awaited = None;
        if pause.has_fence(WriteFence::Unconfirmed) {
            pause.lift_fence(WriteFence::Unconfirmed);
        }
    }
}
