//! Follows the container's limit of memory, which may change while the node runs.

use super::core_count;
use simurgh_kernel::{process, time};
use simurgh_log::{BacklogLimits, StreamEvent};
use simurgh_node::Node;
use simurgh_protocol::config::{Config, ContainerMemory};

/// A look reads several files, and a limit seldom changes.
const LOOK_SECONDS: u64 = 10;

/// The memory of this process's container, if that has a limit.
#[must_use]
pub fn container_memory(config: &Config) -> Option<ContainerMemory> {
    process::container_memory_limit().map(|limit| ContainerMemory::new(limit, core_count(config)))
}

#[derive(Debug)]
pub(super) struct ContainerWatch {
    /// The monotonic second of the next look.
    due_second: u64,
}

impl Default for ContainerWatch {
    /// The start has just read the limit.
    fn default() -> Self {
        Self { due_second: time::monotonic_ns() / 1_000_000_000 + LOOK_SECONDS }
    }
}

impl ContainerWatch {
    /// Puts a changed limit in force, if a look is due in this second.
    pub fn look(&mut self, node: &Node, second: u64) {
        if second < self.due_second {
            return;
        }
        self.due_second = second + LOOK_SECONDS;
        let live = node.configuration().current();
        let container =
            process::container_memory_limit().map(|limit| ContainerMemory::new(limit, node.process().cores));
        let limit_of = |container: Option<ContainerMemory>| container.map(|container| container.limit_bytes);
        if limit_of(container) == limit_of(live.settings.container) {
            return;
        }
        let _alone = node.configuration().changing.lock();
        let mut settings = node.configuration().current().settings.clone();
        settings.container = container;
        let bytes = settings.config().max_memory_bytes;
        tracing::info!("the container's limit of memory has changed, so the maxmemory in force is {bytes}");
        node.configuration().replace(settings);
        node.store()
            .log()
            .tell_stream(StreamEvent::LimitsSet(BacklogLimits::of(&node.configuration().current().config)));
    }
}
