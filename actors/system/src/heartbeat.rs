//! A task that shows whether its core still runs tasks.

use simurgh_kernel::core::Core;
use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_store::services;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// Returns the monotonic time of the last beat. It is dropped with the core.
pub(crate) fn start(node: &Node, core: &Core, interval: Duration) -> Weak<AtomicU64> {
    let beat_ns = Arc::new(AtomicU64::new(time::monotonic_ns()));
    let watched = Arc::downgrade(&beat_ns);
    core.spawn(node.store().supervisor().restarting(services::HEARTBEAT, beat_ns, move |beat_ns| async move {
        loop {
            time::sleep(interval).await;
            beat_ns.store(time::monotonic_ns(), Relaxed);
        }
    }));
    watched
}
