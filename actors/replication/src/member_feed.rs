//! The primary's side of a member's link, once the stream flows.
//!
//! Bytes leave before the primary's own sync, so the disks of all members work side by side. The frames' headers carry the
//! committed offset and the rounds that confirm reads.

use super::LinkError;
use super::replica_link::ReplicaLink;
use simurgh_cluster::group::{LinkFrame, MemberTicket};
use simurgh_cluster::replication::MemberClaim;
use simurgh_kernel::{core, time};
use simurgh_store::stream::StreamHead;
use simurgh_store::stream::log::Pacer;
use std::task::{Context, Poll};
use std::time::Duration;

/// An idle member hears of a commit after about this time. Under load the next frame tells it.
const NOTICE_DELAY: Duration = Duration::from_millis(2);
/// An idle link carries this many frames in `group-timeout-ms`.
const HEARTBEATS: u32 = 10;
/// The frame after one of this size does not wait to gather more.
const FULL_FRAME_BYTES: usize = 32 << 10;

/// What a member has been sent, and has answered.
#[derive(Debug, Default)]
pub(super) struct MemberFeed {
    sent: LinkFrame,
    /// The last round that the member has answered.
    pub answered_round: u64,
    frame: Vec<u8>,
}

impl ReplicaLink<'_> {
    /// Ends the link of a process whose place in the group another has taken, and one from before the group knew tickets.
    pub(super) fn check_ticket(&self) -> Result<(), LinkError> {
        let Some((claim, view)) = self.profile.member.zip(self.node.group.view()) else { return Ok(()) };
        let is_valid = match self.client.member.get() {
            Some(login) => view.node(claim.node).is_none() || login.ticket.is_current(&view),
            None => !(self.is_streaming && MemberTicket::is_required(&view)),
        };
        if is_valid { Ok(()) } else { Err(LinkError::Refused("it must prove again that it is a member".to_owned())) }
    }

    /// Sends bytes of the stream, in a frame if this is a member's link.
    pub(super) async fn write_stream(&mut self, bytes: &[u8]) -> Result<(), LinkError> {
        let Some(claim) = self.profile.member else { return self.write(bytes).await };
        let commitment = &self.node.store.commitment;
        let committed = commitment.committed().filter(|end| end.epoch == claim.epoch);
        self.feed.sent =
            LinkFrame { committed_offset: committed.map_or(0, |end| end.offset), round: commitment.begin_round() };
        let mut frame = std::mem::take(&mut self.feed.frame);
        frame.clear();
        self.feed.sent.encode(bytes, &mut frame);
        self.write(&frame).await?;
        self.feed.frame = frame;
        Ok(())
    }

    pub(super) async fn feed_member(&mut self, claim: MemberClaim) -> Result<(), LinkError> {
        let (node, core, mut bytes) = (self.node, self.client.core(), Vec::new());
        let heartbeat = Duration::from_millis(node.configuration.current().config.group_timeout_ms) / HEARTBEATS;
        let mut head = node.store.stream.marked_head();
        let (mut sent_offset, mut patience, mut pacer) = (0, heartbeat, Pacer::default());
        loop {
            if let Some(head) = head {
                node.store.commitment.note_sent(claim.epoch, head.offset, head.file_position);
                (sent_offset, patience) = (head.offset, NOTICE_DELAY);
            }
            self.write_stream(&bytes).await?;
            if let Some(head) = head {
                node.store.log.sync_soon(core, head.file_position);
                if bytes.len() < FULL_FRAME_BYTES && node.store.log.is_paced() {
                    self.wait(pacer.after(&node.store.log, core, head.file_position)).await?;
                }
            }
            // Lets this core's clients run, so that one frame carries all their changes.
            core::yield_now().await;
            bytes.clear();
            patience =
                if self.feed.sent.committed_offset < sent_offset { (patience * 2).min(heartbeat) } else { heartbeat };
            let due = time::timeout(patience, self.poll_with(|link, cx| link.poll_due(cx, &mut bytes))).await;
            head = due.unwrap_or(Ok(Ok(None)))??;
        }
    }

    /// Ready with the stream's head if there are new bytes, and without if only a round is asked for. One round is under way at a
    /// time, and the next serves all reads that came meanwhile.
    fn poll_due(&self, cx: &mut Context<'_>, bytes: &mut Vec<u8>) -> Poll<Result<Option<StreamHead>, LinkError>> {
        let store = &self.node.store;
        let subscription = self.subscription.as_ref().expect("a sync has subscribed");
        if let Poll::Ready(head) = subscription.poll_read_marked(cx.waker(), bytes)? {
            return Poll::Ready(Ok(Some(head)));
        }
        let round = self.feed.sent.round;
        if self.feed.answered_round >= round && store.commitment.is_asked_beyond(round, cx.waker()) {
            return Poll::Ready(Ok(None));
        }
        Poll::Pending
    }
}
