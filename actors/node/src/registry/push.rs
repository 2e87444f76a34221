//! Pushes: output that is no reply, encoded once for all receivers.
//!
//! A push is encoded for RESP3. A Pub/Sub message differs in RESP2 only by its first byte.

use crate::registry::Clients;
use crate::registry::limits::output_limit;
use crate::registry::shared::ClientShared;
use crate::registry::subscriptions::ChannelName;
use simurgh_log::Embargo;
use simurgh_protocol::config::Config;
use simurgh_protocol::planted;
use simurgh_protocol::resp::Protocol;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// Output that does not answer a request.
#[derive(Clone, Debug)]
pub enum Push {
    /// A line of MONITOR, the same in both protocols.
    Line(Arc<[u8]>),
    /// A message of Pub/Sub, and what it waits for.
    Message(Arc<[u8]>, Option<Arc<Embargo>>),
    /// A key that was read has changed. RESP2 has it as a message for subscribers, where it was redirected.
    Invalidation {
        /// As a push.
        resp3: Arc<[u8]>,
        /// As a message.
        resp2: Option<Arc<[u8]>>,
    },
}

impl Push {
    /// The length in bytes.
    #[must_use]
    #[expect(clippy::len_without_is_empty, reason = "callers need only the number")]
    pub fn len(&self) -> usize {
        match self {
            Self::Line(bytes) | Self::Message(bytes, _) | Self::Invalidation { resp3: bytes, .. } => bytes.len(),
        }
    }

    /// Appends the push in the client's protocol.
    pub fn write(&self, out: &mut Vec<u8>, protocol: Protocol) {
        match (self, protocol) {
            (Self::Line(bytes), _)
            | (Self::Message(bytes, _) | Self::Invalidation { resp3: bytes, .. }, Protocol::Resp3)
            | (Self::Invalidation { resp2: Some(bytes), .. }, Protocol::Resp2) => out.extend_from_slice(bytes),
            (Self::Invalidation { resp2: None, .. }, Protocol::Resp2) => {}
            (Self::Message(bytes, _), Protocol::Resp2) => {
                out.push(b'*');
                out.extend_from_slice(bytes.get(1..).unwrap_or_default());
            }
        }
    }
}

impl Clients {
    /// Queues a push without waiting. A receiver beyond its output limit is disconnected.
    pub fn push(&self, config: &Config, receiver: &ClientShared, push: Push) {
        if receiver.close_asap.load(Relaxed) {
            return;
        }
        planted!(LostPush if receiver.commands.load(Relaxed) % 8 == 7, return);
        self.check_output(config, receiver, receiver.inbox.push(push));
    }

    /// The same for a message of a bundle. Returns true if it is the first one of its publisher in that inbox.
    pub(crate) fn park(
        &self,
        config: &Config,
        receiver: &ClientShared,
        publisher: u64,
        subscription: &ChannelName,
        push: Push,
    ) -> bool {
        if receiver.close_asap.load(Relaxed) {
            return false;
        }
        let is_first = receiver.inbox.park(publisher, subscription, push);
        self.check_output(config, receiver, receiver.inbox.pushed());
        is_first
    }

    #[inline]
    fn check_output(&self, config: &Config, receiver: &ClientShared, pushed_bytes: usize) {
        let waiting = pushed_bytes as u64 + receiver.output.load(Relaxed);
        let is_monitor = receiver.is_monitor.load(Relaxed);
        let hard_bytes = output_limit(config, is_monitor, receiver.subscriptions.any(), true).hard_bytes;
        if hard_bytes > 0 && waiting > hard_bytes {
            self.note_output_cut(receiver);
            receiver.kill();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_an_array_in_resp2() {
        let push = Push::Message(b">1\r\n$1\r\na\r\n"[..].into(), None);
        for (protocol, expected) in [(Protocol::Resp2, "*1\r\n$1\r\na\r\n"), (Protocol::Resp3, ">1\r\n$1\r\na\r\n")] {
            let mut out = Vec::new();
            push.write(&mut out, protocol);
            assert_eq!(out, expected.as_bytes());
        }
        let mut out = Vec::new();
        Push::Line(b"+x\r\n"[..].into()).write(&mut out, Protocol::Resp2);
        assert_eq!(out, b"+x\r\n");
    }
}
