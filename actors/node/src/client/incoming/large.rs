//! Sets a read buffer aside when one argument fills it, so that the keyspace can keep the buffer as that value.

use super::{Incoming, SourceBuffer};
use simurgh_protocol::shared_bytes::RequestBuffer;
use std::sync::Arc;

/// The least capacity of the next read buffer. A connection takes one without any for a client at rest.
const NEXT_CAPACITY: usize = 1024;

impl Incoming {
    /// Offers the bytes of the batch that was just parsed. Unparsed input moves to a new read buffer.
    #[cold]
    pub fn share_buffer(&mut self) -> RequestBuffer {
        let longest = self.requests.iter().flat_map(|request| self.args(request).from(0)).map(<[u8]>::len).max();
        if self.has_secret || !RequestBuffer::is_worth_keeping(longest.unwrap_or(0), self.buffer.len()) {
            return RequestBuffer::default();
        }
        let mut rest = self.buffer.split_off(std::mem::take(&mut self.start));
        rest.reserve(NEXT_CAPACITY);
        let mut large = std::mem::replace(&mut self.buffer, rest);
        large.shrink_to_fit();
        for request in self.requests.iter_mut().filter(|request| request.source == SourceBuffer::Read) {
            // The short path reads only the read buffer.
            (request.source, request.plain) = (SourceBuffer::Large, None);
        }
        RequestBuffer::of(self.large.insert(Arc::new(large)))
    }
}
