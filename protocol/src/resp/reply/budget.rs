//! The budget of a reply buffer. Every write asks for room first, so no handler can forget it.
//!
//! A buffer that would grow beyond its end *stops*: it takes no more memory, and its content is no longer a whole reply. The handler
//! runs to its end all the same, so a write is whole. The buffer's owner then closes the connection, or answers with an error.

use super::Reply;
use std::sync::Arc;

/// A buffer tells its [`GrowthWatch`] from this size on.
const WATCHED_BYTES_MIN: usize = 256 << 10;
/// An end up to here is reached within about a second.
const NEAR_BYTES_MAX: usize = 256 << 20;
const CAPACITY_MIN: usize = 64;

/// Hears of the memory of a large reply before that is taken, and again whenever some of the reply has been sent.
pub trait GrowthWatch: std::fmt::Debug + Send + Sync {
    /// The bytes that were noted last.
    fn bytes(&self) -> usize;

    /// Notes the size of the buffer, which is 0 for a small one.
    fn note(self: Arc<Self>, bytes: usize);

    /// A new watch for a second buffer, whose memory comes on top of this one's.
    fn for_part(&self) -> Arc<dyn GrowthWatch>;
}

impl Reply {
    /// Sets the length beyond which the buffer stops.
    #[inline]
    pub fn give_up_at(&mut self, end: usize) {
        self.end = end;
    }

    /// That length.
    #[must_use]
    pub fn end(&self) -> usize {
        self.end
    }

    /// Whether an endless reply would soon stop.
    #[must_use]
    pub fn has_near_end(&self) -> bool {
        self.end <= NEAR_BYTES_MAX
    }

    /// Sets who hears of its growth.
    #[inline]
    pub fn set_watch(&mut self, watch: &Arc<dyn GrowthWatch>) {
        if self.growth.as_ref().is_none_or(|own| !Arc::ptr_eq(own, watch)) {
            self.growth = Some(watch.clone());
        }
    }

    /// Some of the buffer has been sent, or the buffer has been replaced.
    #[inline]
    pub fn note_progress(&self) {
        self.note_capacity(self.out.capacity());
    }

    /// Notes a string that is about to be built for this reply. The note holds until [`Reply::note_progress`].
    #[inline]
    pub fn expect_string(&self, bytes: usize) {
        self.note_capacity(self.out.capacity() + bytes);
    }

    #[inline]
    fn note_capacity(&self, capacity: usize) {
        let capacity = capacity + self.owned_bytes;
        let bytes = if capacity >= WATCHED_BYTES_MIN { capacity } else { 0 };
        if let Some(watch) = self.growth.as_ref().filter(|watch| bytes > 0 || watch.bytes() > 0) {
            watch.clone().note(bytes);
        }
    }

    /// Whether the buffer has stopped. A handler that only reads may then end early.
    #[must_use]
    #[inline]
    pub fn is_stopped(&self) -> bool {
        self.stopped_at.is_some()
    }

    /// Whether it has stopped in the reply that begins at `mark`, or later.
    #[must_use]
    pub fn has_stopped_since(&self, mark: usize) -> bool {
        self.stopped_at.is_some_and(|at| at >= mark)
    }

    /// An empty buffer for a part of this one's next reply.
    #[must_use]
    pub fn for_part(&self) -> Self {
        let (end, growth) = (self.end.saturating_sub(self.len()), self.growth.clone());
        Self { end, growth, borrows_watch: true, ..Self::new(self.protocol) }
    }

    /// Whether so many more bytes can be written. Only a buffer that must grow looks at its end.
    #[inline(always)]
    pub(super) fn has_room(&mut self, bytes: usize) -> bool {
        self.out.capacity().wrapping_sub(self.out.len()) >= bytes || self.grow(bytes)
    }

    #[inline(never)]
    fn grow(&mut self, bytes: usize) -> bool {
        // Writers ask for a little more than they write.
        let (needed, most) = (self.out.len().saturating_add(bytes), self.end.saturating_add(CAPACITY_MIN));
        if needed > most || self.is_stopped() {
            self.stop();
            return false;
        }
        let capacity = (2 * self.out.capacity()).max(CAPACITY_MIN).clamp(needed, most);
        if capacity < WATCHED_BYTES_MIN {
            self.out.reserve_exact(capacity - self.out.len());
            return true;
        }
        // Most parts stay small, and so never pay for a watch of their own.
        if std::mem::take(&mut self.borrows_watch) {
            self.growth = self.growth.as_ref().map(|watch| watch.for_part());
        }
        // A buffer that moves is there twice for a moment.
        self.note_capacity(2 * capacity);
        self.out.reserve_exact(capacity - self.out.len());
        self.note_capacity(capacity);
        true
    }

    /// Notes that a write is left out.
    #[cold]
    pub fn stop(&mut self) {
        if self.stopped_at.is_none() {
            self.stopped_at = Some(self.out.len());
            // Later replies then begin behind the gap, so taking one of them back does not hide it.
            self.out.reserve_exact(1);
            self.out.push(b'_');
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::resp::Protocol;

    #[test]
    fn no_kind_of_reply_grows_the_buffer_beyond_its_end() {
        let writes: [fn(&mut Reply); 11] = [
            |reply| reply.simple("status"),
            |reply| {
                reply.bulk(&[7; 90]);
                reply.simple_bytes(b"status");
            },
            Reply::ok,
            Reply::null,
            |reply| reply.integer(77),
            |reply| reply.bulk(&[7; 300]),
            |reply| reply.double(0.5),
            |reply| reply.boolean(true),
            |reply| reply.map(3),
            |reply| reply.verbatim("txt", b"text"),
            |reply| reply.close_array(0, 5),
        ];
        for (write, protocol) in writes.iter().flat_map(|write| [(write, Protocol::Resp2), (write, Protocol::Resp3)]) {
            let mut reply = Reply::new(protocol);
            reply.give_up_at(1000);
            (0..2000).for_each(|_| write(&mut reply));
            assert!(reply.is_stopped() && reply.capacity() < 1100, "{reply:?}");
        }
    }

    #[test]
    fn errors_behind_a_stop_keep_their_codes_and_make_no_room_for_other_replies() {
        let mut reply = Reply::default();
        reply.give_up_at(1000);
        for _ in 0..100 {
            reply.bulk(&[7; 2000]);
            reply.error("WRONGTYPE and a long text behind it");
        }
        assert!(reply.bytes().ends_with(b"-WRONGTYPE\r\n") && reply.capacity() < 2500, "{reply:?}");
    }

    #[test]
    fn a_stop_ends_only_when_the_reply_with_the_gap_is_taken_back() {
        let mut reply = Reply::default();
        reply.give_up_at(100);
        reply.ok();
        let first = reply.len();
        reply.bulk(&[7; 500]);
        let second = reply.len();
        reply.truncate(second);
        assert!(reply.is_stopped());
        reply.truncate(first);
        reply.ok();
        assert_eq!((reply.is_stopped(), reply.bytes()), (false, &b"+OK\r\n+OK\r\n"[..]));
    }
}
