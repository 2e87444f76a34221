//! The primary's side of a member's link, once the stream flows.
//!
//! Bytes leave before the primary's own sync, so the disks of all members work side by side. The frames' headers carry the
//! committed offset and the rounds that confirm reads.
//!
//! A member that commits do not need is *spare*. It gets fewer and larger frames, which saves both nodes their wake-ups.
//!
//! Where replies wait for no quorum, a frame asks for a sync only if somebody waits for one, and otherwise once a second.

use super::LinkError;
use super::primary_link::TICK;
use super::replica_link::ReplicaLink;
use simurgh_cluster::group::{LinkFrame, LinkTerms, MemberAck};
use simurgh_cluster::replication::MemberClaim;
use simurgh_kernel::{core, time};
use simurgh_log::{LogEvent, LogProgress, Pacer, StreamHead, Wish};
use simurgh_protocol::config::{Config, GroupDurability};
use simurgh_store::news::Topic;
use std::pin::pin;
use std::task::{Context, Poll};
use std::time::Duration;

/// An idle member hears of a commit after about this time. Under load the next frame tells it.
const NOTICE_DELAY: Duration = Duration::from_millis(2);
/// An idle link carries this many frames in `group-timeout-ms`.
const HEARTBEATS: u32 = 10;
const IDLE_REST_MAX: Duration = Duration::from_secs(1);
/// Writes that nobody waits for are committed after about this time.
const COMMIT_DELAY_NS: u64 = 1_000_000_000;
/// The frame after one of this size does not wait to gather more.
const FULL_FRAME_BYTES: usize = 32 << 10;
/// The rest after a frame to a spare member. If a needed member stalls, one commit is late by so much.
const SPARE_REST: Duration = Duration::from_millis(2);

/// How long the timers at both ends of an idle link rest. The next heartbeat comes first, and does their work.
pub(super) fn idle_rest(config: &Config) -> Duration {
    let rest = Duration::from_millis(config.group_timeout_ms) / HEARTBEATS * 5 / 2;
    rest.clamp(TICK, IDLE_REST_MAX)
}

/// What a member has been sent, and has answered.
#[derive(Debug, Default)]
pub(super) struct MemberFeed {
    sent: LinkFrame,
    told_commit: u64,
    /// The last round that the member has answered.
    answered_round: u64,
    /// The stream's offset at the start of the link, until the member has synced it.
    first_offset: Option<u64>,
    frame: Vec<u8>,
    /// The next frame asks for no sync.
    is_unhurried: bool,
    /// The member has been asked to sync up to this position of the file.
    hurried_position: u64,
    sent_position: u64,
    /// When the oldest frame left whose sync has not been asked for.
    unhurried_since_ns: Option<u64>,
}

impl ReplicaLink<'_> {
    /// Ends the link of a process whose place in the group another has taken.
    pub(super) fn check_ticket(&self) -> Result<(), LinkError> {
        let Some((claim, view)) = self.profile.member.zip(self.node.group().view()) else { return Ok(()) };
        let has_ticket = self.client.member.get().is_some_and(|login| login.ticket.is_current(&view));
        let is_valid = has_ticket || view.node(claim.node).is_none();
        if is_valid { Ok(()) } else { Err(LinkError::Refused("it must prove again that it is a member".to_owned())) }
    }

    /// Sends bytes of the stream, in a frame if this is a member's link.
    pub(super) async fn write_stream(&mut self, bytes: &[u8]) -> Result<(), LinkError> {
        let Some(claim) = self.profile.member else { return self.write(bytes).await };
        let log = self.node.store().log();
        let LogProgress { committed, replicated, .. } = log.progress();
        let [committed, replicated] =
            [committed, replicated].map(|end| end.filter(|end| end.epoch == claim.epoch).map_or(0, |end| end.offset));
        // A frame has room for one offset, and a commit is the rarer news.
        let is_news = std::mem::replace(&mut self.feed.told_commit, committed) < committed;
        let offset = if is_news { committed } else { replicated };
        let tells_time = self.node.store().log().stream().verbatim_from.is_some();
        // The round comes first. If it renews the lease, the terms then say so.
        let round = log.begin_round();
        let is_replicated = log.status().durability == GroupDurability::Replicated;
        let terms = LinkTerms {
            is_unhurried: self.feed.is_unhurried,
            tells_time,
            is_replicated,
            is_offset_unsynced: offset > committed,
        };
        self.feed.sent = LinkFrame { visible_offset: offset, round, terms };
        let mut frame = std::mem::take(&mut self.feed.frame);
        frame.clear();
        self.feed.sent.encode(bytes, &mut frame);
        self.write(&frame).await?;
        self.feed.frame = frame;
        Ok(())
    }

    pub(super) fn note_member_ack(&mut self, claim: MemberClaim, ack: MemberAck) {
        let store = self.node.store();
        let core = self.client.core();
        self.feed.answered_round = ack.round;
        store.log().tell(LogEvent::Acked { member: claim, ack, core });
        // The member serves reads once what it has at first is committed. An earlier wish could drop this very member.
        if let Some(first) = self.feed.first_offset.take_if(|first| *first <= ack.synced) {
            store.log().want(core, Wish::OffsetCommitted(first));
        }
        store.news().announce(Topic::Log);
    }

    pub(super) async fn feed_member(&mut self, claim: MemberClaim) -> Result<(), LinkError> {
        let (node, core, mut bytes) = (self.node, self.client.core(), Vec::new());
        let heartbeat = Duration::from_millis(node.configuration().current().config.group_timeout_ms) / HEARTBEATS;
        let rest = idle_rest(&node.configuration().current().config);
        let mut head = node.store().log().stream().marked_head;
        let (mut sent, mut hurried_offset, mut patience, mut pacer) = (head, 0, heartbeat, Pacer::default());
        let mut awaited_offset = 0;
        self.feed.first_offset = head.map(|head| head.offset);
        node.store().log().want(core, Wish::MarkSynced(head.map_or(0, |head| head.file_position)));
        loop {
            if let Some(head) = head {
                node.store().log().tell(LogEvent::Sent {
                    epoch: claim.epoch,
                    offset: head.offset,
                    position: head.file_position,
                });
                sent = Some(head);
            }
            self.write_stream(&bytes).await?;
            let is_awaited = !self.feed.is_unhurried || self.feed.sent.terms.is_replicated;
            if let Some(head) = sent.filter(|sent| is_awaited && sent.offset > awaited_offset) {
                (awaited_offset, patience) = (head.offset, NOTICE_DELAY);
            }
            if let Some(head) = sent.filter(|sent| !self.feed.is_unhurried && sent.offset > hurried_offset) {
                hurried_offset = head.offset;
                node.store().log().want(core, Wish::MarkSynced(head.file_position));
                if bytes.len() < FULL_FRAME_BYTES && node.store().log().status().is_paced() {
                    self.wait(pacer.after(node.store().log(), core, head.file_position)).await?;
                }
            }
            if bytes.len() < FULL_FRAME_BYTES && self.is_spare(claim) {
                self.rest_while_spare(claim).await?;
            }
            // Lets this core's clients run, so that one frame carries all their changes.
            core::yield_now().await;
            bytes.clear();
            patience =
                if self.feed.sent.visible_offset < awaited_offset { (patience * 2).min(heartbeat) } else { heartbeat };
            let due = time::timeout(patience, self.poll_with(|link, cx| link.poll_due(cx, &mut bytes))).await;
            if due.is_err() && patience == heartbeat {
                self.tick_now(rest)?;
            }
            head = due.unwrap_or(Ok(Ok(None)))??;
        }
    }

    /// Whether replies wait for a majority, and other members make it.
    fn is_spare(&self, claim: MemberClaim) -> bool {
        let store = self.node.store();
        store.log().status().durability.waits_for_members()
            && store.log().is_spare(claim.node)
            && !store.acks().are_awaited()
    }

    /// The answer to the last frame may make the member a needed one, and commits then wait for this link.
    async fn rest_while_spare(&mut self, claim: MemberClaim) -> Result<(), LinkError> {
        let mut rest = pin!(time::sleep(SPARE_REST));
        self.poll_with(|link, cx| if link.is_spare(claim) { rest.as_mut().poll(cx) } else { Poll::Ready(()) }).await
    }

    /// Ready with the stream's head if there are new bytes, and without if only a round or a sync is asked for. One round is under way at a
    /// time, and the next serves all reads that came meanwhile.
    fn poll_due(&mut self, cx: &mut Context<'_>, bytes: &mut Vec<u8>) -> Poll<Result<Option<StreamHead>, LinkError>> {
        let store = self.node.store();
        let reader = self.reader.as_ref().expect("a sync has its reader");
        let (round, syncs_on_demand) =
            (self.feed.sent.round, store.log().status().durability != GroupDurability::Quorum);
        // This is read before the stream, so the frame has all that is wanted.
        let asked = store.log().poll_asked(cx.waker());
        let is_round_due = asked.round > round && self.feed.answered_round >= round;
        let head = match reader.poll_read(cx.waker(), bytes)? {
            Poll::Ready(end) => Some(end.marked_head),
            Poll::Pending => None,
        };
        // A long write takes several frames, and only the last of them reaches its position.
        let is_reached = |head: &StreamHead| reader.offset().is_ok_and(|offset| offset >= head.offset);
        let sent_before = self.feed.sent_position;
        let position_of = |head: StreamHead| if is_reached(&head) { head.file_position } else { sent_before };
        let is_sync_due = syncs_on_demand && self.feed.take_due_sync(asked.position, head.map(position_of));
        self.feed.is_unhurried = syncs_on_demand && !is_sync_due;
        if head.is_some() || is_round_due || is_sync_due { Poll::Ready(Ok(head)) } else { Poll::Pending }
    }
}

impl MemberFeed {
    /// Whether the next frame must ask for a sync. It has new bytes up to `position`, if there is one.
    fn take_due_sync(&mut self, wanted: u64, position: Option<u64>) -> bool {
        let now_ns = time::monotonic_ns();
        if let Some(position) = position {
            self.sent_position = position;
            self.unhurried_since_ns.get_or_insert(now_ns);
        }
        let is_wanted = wanted > self.hurried_position;
        let is_due =
            self.unhurried_since_ns.take_if(|since_ns| is_wanted || now_ns - *since_ns >= COMMIT_DELAY_NS).is_some();
        if is_due {
            self.hurried_position = self.sent_position;
        }
        is_due
    }
}
