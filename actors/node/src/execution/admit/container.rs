//! Stops a script or a transaction that would make the kernel kill its container.
//!
//! Such a request is admitted as a whole, and may then add any amount. Its further writes are refused only at the brink, and only
//! if it has added much itself. So the small requests beside it stay whole.

use super::{Admission, Verdict, refuse_if};
use simurgh_protocol::ShardSet;
use simurgh_protocol::command::{Command, CommandFlags};
use simurgh_protocol::config::ContainerMemory;
use simurgh_storage::Shards;

const CONTAINER_FULL: &str =
    "OOM command not allowed when its script or transaction has filled the container's memory.";

impl Admission<'_> {
    /// Whether the container has room for a further command of the request that holds `shards`.
    #[inline]
    pub fn check_container(&self, command: Command, shards: &mut dyn Shards) -> Verdict {
        let Some(container) = self.session.live.settings.container else { return Ok(()) };
        // A storage engine has a check of its own.
        let adds_data =
            command.spec().flags.contains(CommandFlags::DENYOOM) && self.session.node.store.engine.is_none();
        refuse_if(adds_data && self.has_filled(container, shards), CONTAINER_FULL)
    }

    #[inline(never)]
    fn has_filled(&self, container: ContainerMemory, shards: &mut dyn Shards) -> bool {
        let gauge = &self.session.node.store.memory;
        let held = shards.held() - ShardSet::SCRIPT_LOCK;
        let data_bytes: usize = held.iter().map(|index| gauge.unpublished_bytes(shards.view(index))).sum();
        // The commit copies the records into the log's buffer.
        let added_bytes = (data_bytes + 2 * self.effects.memory()) as u64;
        added_bytes > container.trifle_bytes() && gauge.used() as u64 + added_bytes > container.brink_bytes()
    }
}
