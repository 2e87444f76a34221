//! A member's side of its link to the primary.
//!
//! It applies what arrives at once, and acknowledges each sync unasked. With `replicated` it also acknowledges each write of its file.
//! Its own clients' replies wait until the primary says that a majority has what they saw.

use super::apply::StreamApplier;
use super::history::{self, check_epoch};
use super::member_feed::idle_rest;
use super::primary_link::{Applied, Detour, PrimaryLink};
use super::rewind::Rewound;
use super::{CORE, LinkError};
use crate::role::news::LinkHealth;
use crate::role::state::RoleState;
use simurgh_cluster::group::{Checkpoints, EpochStart, LinkReader, LinkTerms, LogEnd, MemberAck};
use simurgh_cluster::replication::{CommandSplitter, HandshakeStep, MemberClaim, ReplicaReport};
use simurgh_kernel::interruption::unless;
use simurgh_kernel::time::seconds_since;
use simurgh_kernel::{sim_hooks, time};
use simurgh_log::{LogEvent, Promise, StreamEvent, StreamHead, Wish};
use simurgh_protocol::config::GroupDurability;
use simurgh_protocol::planted;
use simurgh_storage::lineage::ReplicationId;
use simurgh_store::facts::GroupFact;
use simurgh_store::news::Topic;
use std::convert::Infallible;
use std::future::poll_fn;
use std::task::Poll;
use std::time::Duration;

/// The longest wait for the disk or the end of a pause, before the link acknowledges again.
const SHORT_TICK: Duration = Duration::from_millis(5);
/// A member that cannot apply the stream reads so far ahead. A primary takes half as much from clients that wait for their commits.
const STALLED_BYTES_MAX: usize = 16 << 20;
/// A member notes a place in its file after so many bytes, because it may have to serve the others from there.
const INDEX_BYTES: u64 = 1 << 20;
/// A new link counts as up once the member lacks no more than this. A rollout then goes on, and commits need this member.
const CAUGHT_UP_BYTES: u64 = 1 << 20;

/// What a member has applied, synced and told.
#[derive(Default)]
struct MemberProgress {
    unsynced: Checkpoints,
    uncommitted: Checkpoints,
    unreplicated: Checkpoints,
    synced_offset: u64,
    /// What the primary waits for in the file, without a sync.
    unwritten: Checkpoints,
    written_offset: u64,
    /// The position of the file whose sync is awaited, and since when.
    awaited: Option<(u64, u64)>,
    /// The log has been asked to wake the link at these positions of a sync and of a write.
    wakes_at: [u64; 2],
    /// Reads are served once this offset is committed. Earlier changes have no positions that replies could wait for.
    readable_from: Option<u64>,
    told: Option<MemberAck>,
    indexed_offset: u64,
    has_caught_up: bool,
}

impl PrimaryLink<'_> {
    /// Accepts only the stream of the claimed epoch. Another server may have taken the primary's address.
    pub(super) async fn synchronize_member(
        &mut self,
        step: HandshakeStep,
        claim: MemberClaim,
        applier: &(dyn Fn() -> Result<StreamApplier, LinkError> + Sync),
    ) -> Result<Option<Detour>, LinkError> {
        let checked = |id: &str| {
            let is_meant = EpochStart::parse(id).is_some_and(|it| (it.group, it.epoch) == (claim.group, claim.epoch));
            ReplicationId::parse(id.as_bytes()).filter(|_| is_meant).ok_or_else(not_the_primary)
        };
        match step {
            HandshakeStep::FullSync { id, offset } => {
                tracing::info!("Full resync from the group's primary at offset {offset}");
                self.receive_snapshot(checked(&id)?, offset).await.map(|()| None)
            }
            HandshakeStep::Continue(Some(id)) => {
                let (id, store) = (checked(&id)?, self.node.store());
                if let Some(undo) = self.undo.take() {
                    *self.undo_attempts = Box::pin(undo.perform(self, id, applier()?)).await?;
                    return Ok(Some(Detour::Undo));
                }
                if let Some(fork) = self.fork {
                    return Ok(Some(Detour::Rewound(Box::new(Rewound::read(self, fork).await?))));
                }
                if store.is_unloaded() {
                    return Ok(Some(Detour::Load));
                }
                history::continue_in_group(store, self.epoch, claim.group, id, &self.ancestry).await?;
                Ok(None)
            }
            HandshakeStep::Continue(None) | HandshakeStep::LegacySync | HandshakeStep::Next => Err(not_the_primary()),
        }
    }

    pub(super) async fn follow_as_member(&mut self, mut applier: StreamApplier) -> Result<Infallible, LinkError> {
        let store = self.node.store();
        let (mut splitter, mut reader, mut progress) =
            (CommandSplitter::default(), LinkReader::default(), MemberProgress::default());
        reader.strip(&mut self.input, 0);
        let (mut knows_terms, mut granted_round) = (false, 0);
        let rest = idle_rest(&self.node.configuration().current().config);
        loop {
            if reader.has_begun && !std::mem::replace(&mut knows_terms, true) {
                store.log().tell_stream(StreamEvent::TimesExpected(reader.newest.terms.tells_time));
            }
            let applied = self.apply_as_member(&mut splitter, &mut applier).await?;
            let head = store.log().stream().marked_head.ok_or_else(|| self.give_up_copy())?;
            if reader.has_been_replicated && granted_round < reader.newest.round {
                granted_round = reader.newest.round;
                store.log().note_grant();
            }
            // A round is answered only by a node that has promised no later epoch since it received the round.
            check_epoch(self.node.store(), self.epoch)?;
            // A member with another mode could lose an unsynced write without knowing it.
            let is_awaited = reader.newest.terms.is_replicated;
            let tells_writes = is_awaited && store.log().status().durability == GroupDurability::Replicated;
            if reader.take_wish_for_sync(applied == Applied::All)
                | applier.take_question()
                | (is_awaited && !tells_writes)
            {
                store.log().want(CORE, Wish::MarkSynced(head.file_position));
            }
            let has_file = self.note_head(&mut progress, &head);
            let unwritten = if tells_writes { self.note_written(&mut progress, &head) } else { None };
            self.note_commit(&mut progress, &reader, &head);
            progress.has_caught_up |=
                reader.has_begun && reader.newest.visible_offset.saturating_sub(head.offset) <= CAUGHT_UP_BYTES;
            self.note_health(&progress, has_file && applied != Applied::UntilStall);
            match self.acknowledge(&mut progress, head.offset, reader.newest.round).await {
                // The socket may still hold the last writes of a primary that has died. Reading ends the link after those.
                Err(LinkError::Io(_)) if applied != Applied::UntilStall => {}
                sent => sent?,
            }
            if applied == Applied::UntilStall {
                self.read_during_stall(&mut reader).await;
            }
            if applied != Applied::All {
                continue;
            }
            let from = self.input.len();
            let awaited =
                [(Promise::Synced, progress.awaited.map(|(position, _)| position)), (Promise::InForce, unwritten)];
            let kept = poll_fn(|cx| {
                for ((promise, position), wakes_at) in awaited.into_iter().zip(&mut progress.wakes_at) {
                    let Some(position) = position else { continue };
                    if std::mem::replace(wakes_at, position) != position {
                        store.log().wake_when_kept(CORE, promise, position, cx.waker());
                    }
                    if store.log().kept(promise) >= position {
                        return Poll::Ready(());
                    }
                }
                Poll::Pending
            });
            let has_more_to_tell = async {
                if has_file {
                    kept.await;
                } else {
                    store.news().until(Topic::State, || store.log().status().stage.is_as_promised()).await;
                }
            };
            unless(has_more_to_tell, self.receive(rest)).await.transpose()?;
            reader.strip(&mut self.input, from);
        }
    }

    /// The primary's rounds lie behind the bytes that wait for the disk or the end of a pause, and its reads need the answers.
    async fn read_during_stall(&mut self, reader: &mut LinkReader) {
        let (store, from) = (self.node.store(), self.input.len());
        let read = async {
            // The end of the link is met again once the rest is applied.
            if from >= STALLED_BYTES_MAX || self.receive(SHORT_TICK).await.is_err() {
                time::sleep(SHORT_TICK).await;
            }
        };
        unless(store.until_ready_for_changes(), read).await;
        reader.strip(&mut self.input, from);
        self.note_heard();
    }

    /// The time that this takes does not count as silence of the primary.
    async fn apply_as_member(
        &mut self,
        splitter: &mut CommandSplitter,
        applier: &mut StreamApplier,
    ) -> Result<Applied, LinkError> {
        let role = RoleState::of(self.node);
        role.note_applying(Some(self.epoch));
        let applied = self.apply_input(splitter, applier).await;
        if matches!(applied, Ok(Applied::UntilReportIsDue)) {
            self.note_heard();
        }
        role.note_applying(None);
        applied
    }

    fn give_up_copy(&self) -> LinkError {
        self.node.store().log().tell_stream(StreamEvent::HistoryForgotten);
        LinkError::Refused("this node could not load all of the primary's data, so its copy does not count".to_owned())
    }

    /// Notes what was applied, and the syncs that have ended. Returns whether a restart would find them.
    fn note_head(&self, progress: &mut MemberProgress, head: &StreamHead) -> bool {
        let log = self.node.store().log();
        if head.offset - progress.indexed_offset >= INDEX_BYTES {
            progress.indexed_offset = head.offset;
            self.node.store().files().index_end(self.node.store().log());
        }
        progress.unsynced.push(head.offset, head.file_position);
        progress.uncommitted.push(head.offset, head.file_position);
        progress.unreplicated.push(head.offset, head.file_position);
        // The position is read first: it also moves while there is no file, but a base that is installed later covers it.
        let synced = log.kept(Promise::Synced);
        let has_file = log.status().stage.is_as_promised();
        if has_file {
            progress.synced_offset = progress.unsynced.offset_within(synced).unwrap_or(progress.synced_offset);
            progress.unsynced.forget_before(progress.synced_offset);
        }
        if has_file {
            progress.readable_from.get_or_insert(head.offset);
        }
        let earlier = progress.awaited.filter(|(position, _)| *position > synced);
        progress.awaited = earlier.or(progress.unsynced.position_after(synced).map(|it| (it, time::monotonic_ns())));
        // The time until a sync is asked for is no stall.
        if let Some((_, since_ns)) = progress.awaited.as_mut().filter(|(position, _)| *position > log.progress().wanted)
        {
            *since_ns = time::monotonic_ns();
        }
        has_file
    }

    /// Notes what the file has of all that was applied. Returns the next position that it lacks.
    fn note_written(&self, progress: &mut MemberProgress, head: &StreamHead) -> Option<u64> {
        let log = self.node.store().log();
        progress.unwritten.push(head.offset, head.file_position);
        let written = log.kept(Promise::InForce);
        planted!(UnwrittenAck, let written = head.file_position);
        if log.status().stage.is_as_promised() {
            progress.written_offset = progress.unwritten.offset_within(written).unwrap_or(progress.written_offset);
            progress.unwritten.forget_before(progress.written_offset);
        }
        progress.unwritten.position_after(written)
    }

    /// Releases the replies of this node's clients up to the committed and the replicated offset.
    fn note_commit(&self, progress: &mut MemberProgress, reader: &LinkReader, head: &StreamHead) {
        let store = self.node.store();
        let take = |checkpoints: &mut Checkpoints, offset| {
            let position = checkpoints.position_within(offset).filter(|_| offset > 0);
            checkpoints.forget_before(offset);
            position.unwrap_or(0)
        };
        let offset = reader.newest.visible_offset;
        let committed = take(&mut progress.uncommitted, reader.synced_offset);
        let mut replicated = take(&mut progress.unreplicated, offset);
        // An asynchronous primary shows its own clients everything, and commits only once a second.
        let LinkTerms { is_unhurried, is_replicated, .. } = reader.newest.terms;
        if is_unhurried && !is_replicated && store.log().status().durability == GroupDurability::Replicated {
            replicated = head.file_position;
        }
        if committed > store.log().kept(Promise::Quorum) || replicated > store.log().kept(Promise::Replicated) {
            store.log().tell(LogEvent::CommitHeard { committed, replicated, core: CORE });
            let epoch = self.member.map_or(0, |claim| claim.epoch);
            sim_hooks::report_fact(|| GroupFact::Shown(LogEnd { epoch, offset: offset.min(head.offset) }));
        }
        if reader.synced_offset > 0 && progress.readable_from.is_some_and(|from| from <= reader.synced_offset) {
            store.log().tell(LogEvent::CopyTrusted);
        }
    }

    /// Tells the group whether this member can acknowledge.
    fn note_health(&self, progress: &MemberProgress, can_acknowledge: bool) {
        let since_ns = progress.awaited.map_or_else(time::monotonic_ns, |(_, since_ns)| since_ns);
        let in_step = LinkHealth::InStep { since_ns, has_caught_up: progress.has_caught_up };
        if self.tell_applied(if can_acknowledge { in_step } else { LinkHealth::Unready }) {
            self.node.store().log().wakes_group.notify_one();
        }
    }

    async fn acknowledge(&mut self, progress: &mut MemberProgress, applied: u64, round: u64) -> Result<(), LinkError> {
        let ack = MemberAck { synced: progress.synced_offset, written: progress.written_offset, round };
        let news = Some(ack);
        if std::mem::replace(&mut progress.told, news) == news && seconds_since(self.sent_ns) < 1 {
            return Ok(());
        }
        let applied = if self.node.store().awaits_base() { 0 } else { applied };
        let written = (ack.written > ack.synced).then_some(ack.written);
        let report = ReplicaReport { applied: Some(applied), synced: Some(ack.synced), round: Some(round), written };
        if let Some(MemberClaim { node, epoch, .. }) = self.member {
            sim_hooks::report_fact(|| GroupFact::Acknowledged { node, epoch });
        }
        self.send(&report.encode()).await
    }
}

fn not_the_primary() -> LinkError {
    LinkError::Refused("it does not lead the epoch that this node follows".to_owned())
}
