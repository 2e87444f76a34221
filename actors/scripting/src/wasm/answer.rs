//! A guest's reply. The guest names its parts one by one, and they must make exactly one whole reply.

use super::refusal;
use crate::plugin::PLUGIN_BYTES_MAX;
use simurgh_protocol::Reply;
use simurgh_protocol::resp::Protocol;
use wasmi::Error;

/// A larger buffer is freed after its command.
const KEPT_BYTES_MAX: usize = 64 << 10;

#[derive(Debug, Default)]
pub(super) struct GuestAnswer {
    reply: Reply,
    /// The parts that the reply still needs.
    missing: u64,
}

impl GuestAnswer {
    pub fn begin(&mut self, protocol: Protocol) {
        self.reply.truncate(0);
        self.reply.set_protocol(protocol);
        self.missing = 1;
    }

    /// Adds a part, which announces `children` further ones.
    pub fn add(&mut self, children: u64, write: impl FnOnce(&mut Reply)) -> Result<(), Error> {
        let others =
            self.missing.checked_sub(1).ok_or_else(|| refusal("ERR the plug-in has replied more than once"))?;
        self.missing = others.saturating_add(children);
        write(&mut self.reply);
        if self.reply.len() > PLUGIN_BYTES_MAX { Err(refusal("ERR the plug-in's reply is too long")) } else { Ok(()) }
    }

    /// Appends the reply to `into`, if it is whole.
    pub fn end(&mut self, into: &mut Reply) -> Result<(), Error> {
        let is_whole = self.missing == 0;
        if is_whole {
            into.append(&self.reply);
        }
        if self.reply.capacity() > KEPT_BYTES_MAX {
            self.reply = Reply::default();
        }
        if is_whole { Ok(()) } else { Err(refusal("ERR the plug-in has ended without a whole reply")) }
    }
}
