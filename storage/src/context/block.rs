//! How a handler makes its command wait for keys.

use super::Context;
use crate::keyspace::blocking::{Block, Null};

impl Context<'_> {
    /// The command waits for its keys; where it may not, it answers `null` at once, as after its time.
    pub fn block(&mut self, block: Block, null: Null) {
        if self.may_block {
            self.effects.block = Some(block);
            return;
        }
        match null {
            Null::Array => self.reply.null_array(),
            Null::Bulk => self.reply.null(),
        }
    }
}
