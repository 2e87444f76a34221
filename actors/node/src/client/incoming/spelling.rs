//! Makes a command's name mean the same in any letter case.
//!
//! In a log or a stream, an odd spelling says whose rules a write runs by ([`Author`]). A client's request loses such a
//! spelling before it runs, so that neither its handler nor any record takes it for another server's write.

use super::{Incoming, SourceBuffer};
use simurgh_storage::Author;

impl Incoming {
    /// Whether a new batch needs [`Incoming::settle_spellings`].
    #[inline]
    pub fn has_marked_names(&self) -> bool {
        self.has_marked_names
    }

    /// Writes each marked name of the batch in capitals. Only the source of an import keeps its marks.
    #[cold]
    pub fn settle_spellings(&mut self, is_import_source: bool) {
        self.has_marked_names = false;
        if is_import_source {
            return;
        }
        for prepared in &self.requests[self.next..] {
            let source = match prepared.source {
                SourceBuffer::Read => &mut self.buffer,
                SourceBuffer::Inline => &mut self.inline,
                // A batch is settled before its buffer is set aside.
                SourceBuffer::Large => continue,
            };
            let range = self.ranges[prepared.request.args_from];
            let name = &mut source[range.start as usize..][..range.length as usize];
            if Author::is_marked(name) {
                name.make_ascii_uppercase();
            }
        }
    }
}
