//! Keeps the [marks of the machine's boots](boot_marks) in step with `group-durability` and with the controller.

use simurgh_cluster::group::GroupView;
use simurgh_kernel::sync::Notify;
use simurgh_kernel::time;
use simurgh_log::LogEvent;
use simurgh_node::Node;
use simurgh_protocol::config::ConfigValues;
use simurgh_store::persistence::boot_marks;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

const RETRY: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct BootWatch {
    /// The marks that the start has found.
    stale: Vec<String>,
    is_marked: AtomicBool,
    /// The controller no longer needs the stale marks.
    is_sure: AtomicBool,
    changed: Notify,
}

impl BootWatch {
    pub fn new(stale: Vec<String>) -> Self {
        Self { stale, ..Self::default() }
    }

    pub fn has_stale_marks(&self) -> bool {
        !self.stale.is_empty()
    }

    /// The end of an upgrade or a third node may bring `replicated` at any moment, so the mark is set ahead of it.
    fn lacks_mark(&self, settings: &ConfigValues) -> bool {
        settings.asks_for_replication() && !self.is_marked.load(Relaxed)
    }

    /// Takes a view whose state is saved.
    pub fn follow(&self, view: &GroupView, settings: &ConfigValues) {
        let has_become_sure = !view.is_unsure && !self.is_sure.swap(true, Relaxed);
        if has_become_sure || self.lacks_mark(settings) {
            self.changed.notify_one();
        }
    }

    /// Marks this boot if the node needs that. Returns false if the disk has refused.
    pub async fn mark(&self, node: &Node) -> bool {
        if !self.lacks_mark(&node.configuration().current().settings) {
            return true;
        }
        let is_marked = boot_marks::set(node.store().disk().as_ref()).await.is_ok();
        if is_marked {
            self.is_marked.store(true, Relaxed);
            node.store().log().tell(LogEvent::BootMarked);
        }
        is_marked
    }
}

pub(super) async fn keep_marking((node, watch): (Arc<Node>, Arc<BootWatch>)) {
    let mut stale = watch.stale.as_slice();
    loop {
        watch.changed.notified().await;
        if watch.is_sure.load(Relaxed) {
            boot_marks::remove_stale(node.store().disk().as_ref(), std::mem::take(&mut stale)).await;
        }
        if !watch.mark(&node).await {
            time::sleep(RETRY).await;
        }
    }
}
