//! The words of a request that outlives its read buffer, or that no client has sent.

use simurgh_protocol::Args;
use simurgh_protocol::resp::Range;

/// Words of less than 4 GiB together, as in any request.
#[derive(Clone, Debug, Default)]
pub struct OwnedWords {
    bytes: Vec<u8>,
    ranges: Vec<Range>,
}

impl OwnedWords {
    /// Copies them.
    pub fn new<'a>(words: impl IntoIterator<Item = &'a [u8]>) -> Self {
        let mut owned = Self::default();
        for word in words {
            owned.ranges.push(Range { start: owned.bytes.len() as u32, length: word.len() as u32 });
            owned.bytes.extend_from_slice(word);
        }
        owned
    }

    /// As a handler gets them.
    #[must_use]
    pub fn args(&self) -> Args<'_> {
        Args::new(&self.bytes, &self.ranges)
    }

    pub(crate) fn to_vec(&self) -> Vec<&[u8]> {
        self.args().from(0).collect()
    }
}
