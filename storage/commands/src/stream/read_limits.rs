//! The limits of one reply to XREAD or XREADGROUP: `COUNT` for each stream, `MAXCOUNT` and `MAXSIZE` for all together.

use simurgh_protocol::Reply;

/// The limits as a request names them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReadLimits {
    /// `COUNT`: the most entries of each stream.
    pub count: Option<usize>,
    /// `MAXCOUNT`: the most entries of all streams.
    pub total_count: Option<usize>,
    /// `MAXSIZE`: no entry is added to a reply of this many bytes, except the first.
    pub bytes: Option<usize>,
}

impl ReadLimits {
    /// The most entries that one stream can give.
    pub(crate) fn entries_max(&self) -> usize {
        /// No entry takes fewer bytes of a reply.
        const ENTRY_BYTES_MIN: usize = 16;
        let fitting = self.bytes.map(|bytes| bytes / ENTRY_BYTES_MIN + 1);
        [self.count, self.total_count, fitting].into_iter().flatten().min().unwrap_or(usize::MAX)
    }
}

/// What a reply has used of its limits.
pub(super) struct ReadBudget {
    limits: ReadLimits,
    /// Where the reply begins.
    mark: usize,
    given: usize,
    given_of_stream: usize,
}

impl ReadBudget {
    pub fn new(limits: ReadLimits, reply: &Reply) -> Self {
        Self { limits, mark: reply.len(), given: 0, given_of_stream: 0 }
    }

    /// Turns to the next stream. Returns false if the reply is full.
    pub fn begin_stream(&mut self, reply: &Reply) -> bool {
        self.given_of_stream = 0;
        self.has_room(reply)
    }

    /// The most entries that the stream may still give.
    fn entries_left(&self) -> usize {
        let of_stream = self.limits.count.unwrap_or(usize::MAX) - self.given_of_stream;
        of_stream.min(self.limits.total_count.unwrap_or(usize::MAX) - self.given)
    }

    /// The most entries that the stream may still give, and that `MAXSIZE` can have room for. It bounds the search for entries.
    pub fn entries_that_may_fit(&self) -> usize {
        self.entries_left().min(self.limits.entries_max())
    }

    /// Counts one more entry if the reply has room for it. Returns whether it has.
    pub fn take(&mut self, reply: &Reply) -> bool {
        // A stream whose key is in the reply gives an entry, even if the key has filled the reply.
        let has_room = self.given_of_stream == 0 || self.has_room(reply);
        self.given += usize::from(has_room);
        self.given_of_stream += usize::from(has_room);
        has_room
    }

    /// How many entries the stream has given.
    pub fn given_of_stream(&self) -> usize {
        self.given_of_stream
    }

    fn has_room(&self, reply: &Reply) -> bool {
        self.entries_left() > 0 && !(self.given > 0 && self.is_large(reply))
    }

    fn is_large(&self, reply: &Reply) -> bool {
        self.limits.bytes.is_some_and(|bytes| reply.size_from(self.mark) >= bytes)
    }
}
