//! Large strings that are part of a reply without being copied into its buffer.
//!
//! The buffer holds the bulk string's header and line end, and the attachment belongs between them. Offsets and
//! [`Reply::len`] count the buffer alone, so an offset at a reply's boundary is never that of an attachment.
//!
//! Output that waits for a slow reader leaves the buffer in the same way, as *chunks* before its first byte.

use super::{Reply, write_header};
use crate::shared_bytes::SharedBytes;
use std::collections::VecDeque;

/// The most attachments in one vectored write.
const ATTACHMENTS_PER_WRITE: usize = 8;

/// Bytes that are sent from their own buffer.
#[derive(Debug)]
pub(super) struct Attachment {
    /// The offset in the reply's buffer that they precede.
    at: usize,
    bytes: SharedBytes,
    /// Their buffer is freed with them, because they are the end of a chunk or were built for this reply.
    owns_memory: bool,
}

impl Reply {
    /// Allows attachments. The owner must then use [`Reply::slices`], or [`Reply::attachment_at`] with [`Reply::bytes`].
    pub fn allow_attachments(&mut self) {
        self.takes_attachments = true;
    }

    /// A bulk string, attached if that is allowed and copied otherwise.
    pub fn bulk_shared(&mut self, bytes: SharedBytes) {
        self.attach(bytes, false);
    }

    /// The same for a string that nobody else holds, so that its memory counts as the reply's.
    pub fn bulk_owned(&mut self, bytes: Vec<u8>) {
        self.attach(bytes.into(), true);
    }

    fn attach(&mut self, bytes: SharedBytes, owns_memory: bool) {
        if !self.takes_attachments || bytes.is_empty() {
            return self.bulk(&bytes);
        }
        if !self.has_room(super::SHORT_BYTES) {
            return;
        }
        write_header(&mut self.out, b'$', bytes.len());
        self.attached_bytes += bytes.len();
        self.owned_bytes += if owns_memory { bytes.capacity() } else { 0 };
        self.attachments.push_back(Attachment { at: self.out.len(), bytes, owns_memory });
        self.out.extend_from_slice(b"\r\n");
    }

    /// The attachment of the bulk string whose header ends at `offset`.
    #[must_use]
    #[inline]
    pub fn attachment_at(&self, offset: usize) -> Option<&[u8]> {
        if self.attached_bytes == 0 {
            return None;
        }
        let index = self.attachments.binary_search_by_key(&offset, |it| it.at).ok()?;
        Some(&self.attachments[index].bytes)
    }

    /// The unsent bytes of all attachments.
    #[must_use]
    #[inline]
    pub fn attached_bytes(&self) -> usize {
        self.attached_bytes
    }

    /// The attached bytes of the replies from `offset` on.
    #[must_use]
    pub fn attached_after(&self, offset: usize) -> usize {
        self.attachments.iter().rev().take_while(|it| it.at > offset).map(|it| it.bytes.len()).sum()
    }

    /// The bytes of the replies from `offset` on, attachments included.
    #[must_use]
    pub fn size_from(&self, offset: usize) -> usize {
        self.out.len().saturating_sub(offset) + self.attached_after(offset)
    }

    #[cold]
    pub(super) fn drop_attachments_after(&mut self, offset: usize) {
        self.attached_bytes -= self.attached_after(offset);
        let dropped = self.attachments.drain(self.attachments.partition_point(|it| it.at <= offset)..);
        let freed: usize = dropped.filter(|it| it.owns_memory).map(|it| it.bytes.capacity()).sum();
        if freed > 0 {
            self.owned_bytes -= freed;
            self.note_progress();
        }
    }

    /// The output from offset `sent` to `end`, as far as one vectored write takes it. Unused slices are empty.
    #[must_use]
    pub fn slices(&self, sent: usize, end: usize) -> [&[u8]; 2 * ATTACHMENTS_PER_WRITE + 1] {
        let mut slices = [&[][..]; 2 * ATTACHMENTS_PER_WRITE + 1];
        let mut attachments = self.attachments.iter().take_while(|it| it.at < end);
        let (mut from, mut next) = (sent, 0);
        for Attachment { at, bytes, .. } in attachments.by_ref().take(ATTACHMENTS_PER_WRITE) {
            (slices[next], slices[next + 1]) = (&self.out[from..*at], bytes);
            (from, next) = (*at, next + 2);
        }
        slices[next] = &self.out[from..attachments.next().map_or(end, |it| it.at)];
        slices
    }

    /// Notes that `count` bytes of [`Reply::slices`] were written. Returns how many of them were the buffer's.
    pub fn consume_slices(&mut self, sent: usize, mut count: usize) -> usize {
        while let Some(Attachment { at, bytes, owns_memory }) = self.attachments.front_mut() {
            let attached = count.saturating_sub(*at - sent).min(bytes.len());
            bytes.advance(attached);
            self.attached_bytes -= attached;
            count -= attached;
            if *owns_memory {
                self.owned_bytes -= bytes.capacity();
            }
            if !bytes.is_empty() {
                if *owns_memory {
                    bytes.free_front();
                    self.owned_bytes += bytes.capacity();
                }
                return count;
            }
            self.attachments.pop_front();
        }
        self.attachments = VecDeque::new();
        count
    }

    /// Removes the first `end` bytes from the buffer, which must have more. Those from `sent` on become a chunk, without a copy.
    pub fn seal(&mut self, mut sent: usize, end: usize) {
        let rest = self.out[end..].to_vec();
        let mut chunk = std::mem::replace(&mut self.out, rest);
        chunk.truncate(end);
        chunk.shrink_to_fit();
        let chunk = SharedBytes::from(chunk);
        let mut later = self.attachments.split_off(self.attachments.partition_point(|it| it.at == 0));
        self.attached_bytes += end - sent;
        loop {
            let string = later.pop_front_if(|it| it.at < end);
            let (to, owns_memory) = string.as_ref().map_or((end, true), |it| (it.at, false));
            if sent < to {
                self.owned_bytes += if owns_memory { chunk.capacity() } else { 0 };
                self.attachments.push_back(Attachment { at: 0, bytes: chunk.slice(sent..to), owns_memory });
            }
            let Some(string) = string else { break };
            sent = to;
            self.attachments.push_back(Attachment { at: 0, ..string });
        }
        self.attachments.extend(later.into_iter().map(|it| Attachment { at: it.at - end, ..it }));
        // More memory is no progress: the watch must not take a stalled reader for an active one.
        if self.growth.as_ref().is_some_and(|watch| watch.bytes() > self.out.capacity() + self.owned_bytes) {
            self.note_progress();
        }
    }

    /// Removes the first `sent` bytes from the buffer.
    pub fn drop_sent(&mut self, sent: usize) {
        self.out.drain(..sent);
        self.attachments.iter_mut().for_each(|it| it.at -= sent);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shared_bytes::RequestBuffer;

    fn write(reply: &mut Reply) {
        for text in ["first", "dropped", "own, dropped", "own second", "", "3"] {
            let mark = reply.len();
            if text.starts_with("own") {
                reply.bulk_owned(text.into());
            } else {
                reply.bulk_shared(RequestBuffer::NONE.share_or_copy(text.as_bytes()));
            }
            if text.ends_with("dropped") {
                reply.truncate(mark);
            }
        }
        reply.ok();
    }

    #[test]
    fn writes_and_chunks_of_any_size_send_the_same_bytes_as_copying() {
        let mut copied = Reply::default();
        write(&mut copied);
        for (size, sealed) in (1..40).flat_map(|size| (0..20).map(move |sealed| (size, sealed))) {
            let (mut reply, mut wire, mut sent) = (Reply::default(), Vec::new(), 0);
            reply.allow_attachments();
            write(&mut reply);
            assert_eq!(reply.attached_bytes(), 16);
            assert_eq!(reply.slices(0, 6).concat(), b"$5\r\nfirst\r\n", "later replies are held back");
            while sent < reply.len() {
                let offered = reply.slices(sent, reply.len()).concat();
                let count = size.min(offered.len());
                wire.extend_from_slice(&offered[..count]);
                sent += reply.consume_slices(sent, count);
                if sealed > 0 && sent + sealed <= reply.len() {
                    reply.seal(sent, sent + sealed - 1);
                    sent = 0;
                } else if sent > 7 {
                    reply.drop_sent(std::mem::take(&mut sent));
                }
            }
            assert_eq!((&wire[..], reply.attached_bytes(), reply.owned_bytes), (copied.bytes(), 0, 0));
        }
    }
}
