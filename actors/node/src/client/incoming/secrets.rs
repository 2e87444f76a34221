//! Wipes a batch that may have held a password. Other batches cost one test of a flag.

use super::{Incoming, LentIncoming, SourceBuffer};
use simurgh_protocol::secret::{wipe, wipe_spare};

impl Incoming {
    /// Call it before the bytes of the parsed requests are given up.
    #[inline(always)]
    pub(super) fn wipe_secrets(&mut self) {
        if self.has_secret {
            self.wipe_batch();
        }
    }

    #[cold]
    fn wipe_batch(&mut self) {
        self.has_secret = false;
        // A long pipeline keeps its earlier batches in the buffer.
        let first = self.requests.first().filter(|first| first.source == SourceBuffer::Read);
        wipe(&mut self.buffer[first.map_or(0, |first| first.request.start)..self.start]);
        // The batch was there before it moved to the front.
        wipe_spare(&mut self.buffer);
        wipe(&mut self.inline);
    }
}

impl Drop for LentIncoming {
    #[inline]
    fn drop(&mut self) {
        if let Some(incoming) = &mut self.0 {
            incoming.wipe_secrets();
        }
    }
}
