//! How a handler makes its command wait for keys.

use super::Context;
use simurgh_keyspace::blocking::{BlockRequest, Null};
use simurgh_protocol::command::Origin;

impl Context<'_> {
    /// The command waits for its keys; where it may not, it answers `null` at once, as after its time.
    pub fn block(&mut self, block: BlockRequest, null: Null) {
        if matches!(self.origin, Origin::Client | Origin::Import) {
            self.effects.block = Some(block);
            self.effects.has_unusual_reply = true;
            return;
        }
        match null {
            Null::Array => self.reply.null_array(),
            Null::Bulk => self.reply.null(),
        }
    }
}
