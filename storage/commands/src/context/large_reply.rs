//! Replies with large strings, which are sent from their own buffers.

use super::Context;
use simurgh_protocol::command::Origin;
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::shared_bytes::{SHARED_BYTES_MIN, SharedBytes};

impl Context<'_> {
    /// Replies with a large string. It is copied unless the reply goes to a client or a script.
    #[cold]
    pub(crate) fn reply_shared(&mut self, bytes: SharedBytes) {
        if !matches!(self.origin, Origin::Client | Origin::Transaction | Origin::Script | Origin::Import) {
            return self.reply.bulk(&bytes);
        }
        self.reply.bulk_shared(bytes);
        self.effects.has_unusual_reply = true;
    }

    /// Replies with a string that was built for this reply.
    pub(crate) fn reply_owned(&mut self, mut bytes: Vec<u8>) {
        if bytes.len() < Knob::SharedString.or(SHARED_BYTES_MIN) {
            return self.reply.bulk(&bytes);
        }
        // Output limits count only the length.
        bytes.shrink_to(2 * bytes.len());
        self.reply_shared(bytes.into());
    }
}
