//! Replies with large strings, which are sent from their own buffers.

use super::Context;
use simurgh_protocol::command::Origin;
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::shared_bytes::{SHARED_BYTES_MIN, SharedBytes};

impl Context<'_> {
    /// Replies with a large string. It is copied unless the reply goes to a client or a script.
    #[cold]
    pub(crate) fn reply_shared(&mut self, bytes: SharedBytes) {
        if !self.takes_attachments() {
            return self.reply.bulk(&bytes);
        }
        self.reply.bulk_shared(bytes);
        self.effects.has_unusual_reply = true;
    }

    /// Replies with a string that was built for this reply.
    pub(crate) fn reply_owned(&mut self, mut bytes: Vec<u8>) {
        if bytes.len() < Knob::SharedString.or(SHARED_BYTES_MIN) || !self.takes_attachments() {
            self.reply.bulk(&bytes);
            drop(bytes);
        } else {
            // Output limits count only the length.
            bytes.shrink_to(2 * bytes.len());
            self.reply.bulk_owned(bytes);
            self.effects.has_unusual_reply = true;
        }
        self.reply.note_progress();
    }

    fn takes_attachments(&self) -> bool {
        matches!(self.origin, Origin::Client | Origin::Transaction | Origin::Script | Origin::Import)
    }
}
