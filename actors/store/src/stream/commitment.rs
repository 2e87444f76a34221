//! How far a group has committed the change stream, as this node knows it.
//!
//! On the primary, the links to members report here, and the result releases the replies that wait in [`AofLog`]. On a member,
//! the link to the primary does that itself.

use super::log::{AofLog, Promise};
use crate::facts::GroupFact;
use simurgh_cluster::group::{EpochStart, LogEnd, NodeId, Quorum};
use simurgh_cluster::replication::MemberClaim;
use simurgh_kernel::lock::Lock;
use simurgh_kernel::sim_hooks;
use simurgh_kernel::sync::Notify;
use simurgh_protocol::planted;
use std::sync::atomic::Ordering::{Acquire, Release, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64};
use std::task::Waker;

/// What a node that is not the primary may show its clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum CopyState {
    /// It has not followed or led since it started, so it may have no copy at all.
    Unknown,
    /// Its copy may end with writes that will never be committed, or the group has no place for it.
    Doubtful,
    /// Whatever a read sees is committed, or its reply can wait for that.
    Current,
}

#[derive(Debug)]
struct Leadership {
    start: EpochStart,
    quorum: Quorum,
    /// The links that wait for a round to be asked.
    wakers: Vec<Waker>,
}

/// A node's part in the commits of its group.
#[derive(Debug, Default)]
pub struct Commitment {
    is_in_group: AtomicBool,
    copy: AtomicU8,
    needs_full_sync: AtomicBool,
    may_be_cut: AtomicBool,
    leadership: Lock<Option<Leadership>>,
    /// The highest round of confirmation that was asked for.
    asked_round: AtomicU64,
    /// The highest round that a reply waits for. A probe or a lease gives up by itself.
    awaited_round: AtomicU64,
    /// The highest position whose commit somebody waits for, where that is not the rule.
    awaited_position: AtomicU64,
    /// No link has sent a higher round.
    sent_round: AtomicU64,
    /// Wakes the group's actor when an epoch has its first commit, or a link comes up.
    pub(crate) changed: Notify,
}

impl Commitment {
    /// Whether the node is in a group, or looks for one. This never becomes false again.
    #[inline]
    pub fn is_in_group(&self) -> bool {
        self.is_in_group.load(Acquire)
    }

    pub fn enter_group(&self) {
        self.is_in_group.store(true, Release);
    }

    pub fn copy(&self) -> CopyState {
        [CopyState::Unknown, CopyState::Doubtful, CopyState::Current][usize::from(self.copy.load(Acquire))]
    }

    /// A copy that is unknown stays so.
    pub fn doubt_copy(&self) {
        self.copy.fetch_min(CopyState::Doubtful as u8, Release);
    }

    /// The link has all that was committed when it began, and can hold back the replies to reads.
    pub fn trust_copy(&self) {
        self.copy.store(CopyState::Current as u8, Release);
    }

    /// The data in memory is gone, or is not that of the log.
    pub fn lose_copy(&self) {
        self.copy.store(CopyState::Unknown as u8, Release);
    }

    /// Other data replaces the copy, or this node makes its copy the group's. Nothing of it is known to be committed yet.
    pub fn take_new_copy(&self) {
        self.copy.store(CopyState::Doubtful as u8, Release);
        self.needs_full_sync.store(false, Release);
        self.confirm_log_end();
    }

    /// Whether this member could not apply the stream. Its log stays valid for elections until the full sync replaces it.
    pub fn needs_full_sync(&self) -> bool {
        self.needs_full_sync.load(Acquire)
    }

    pub fn require_full_sync(&self) {
        self.needs_full_sync.store(true, Release);
    }

    /// Whether no primary has confirmed the end of this node's log yet. No rewrite begins by itself then, because only what is
    /// still in the increments can be dropped.
    pub fn may_be_cut(&self) -> bool {
        self.may_be_cut.load(Acquire)
    }

    /// The next primary may lack the end of the log, if there is a log.
    pub fn doubt_log_end(&self, has_log: bool) {
        self.may_be_cut.store(has_log, Release);
    }

    pub fn confirm_log_end(&self) {
        self.may_be_cut.store(false, Release);
    }

    /// The link of this member to its primary has caught up.
    pub fn note_link_up(&self) {
        self.changed.notify_one();
    }

    /// Waits for the first commit of an epoch, or for a link that comes up. Only the group's actor waits here.
    pub async fn until_changed(&self) {
        self.changed.notified().await;
    }

    /// Begins to count the acknowledgements of an epoch. All shards are held.
    pub fn lead(&self, start: EpochStart, quorum: Quorum) {
        // A single member has confirmed rounds without sending them.
        self.sent_round.fetch_max(self.asked_round.load(SeqCst), SeqCst);
        self.take_new_copy();
        *self.leadership.lock() = Some(Leadership { start, quorum, wakers: Vec::new() });
    }

    /// Stops counting. No reply that still waits is released by this epoch.
    pub fn resign(&self) {
        *self.leadership.lock() = None;
    }

    /// The epoch that this node leads.
    pub fn led(&self) -> Option<EpochStart> {
        self.leadership.lock().as_ref().map(|leadership| leadership.start)
    }

    /// Whether this node leads an epoch that has other members.
    pub fn leads_others(&self) -> bool {
        self.leadership.lock().as_ref().is_some_and(|leadership| !leadership.quorum.is_alone())
    }

    /// Whether this node is the primary that the member means.
    pub fn leads(&self, claim: MemberClaim) -> bool {
        self.led().is_some_and(|start| (start.group, start.epoch) == (claim.group, claim.epoch))
    }

    /// On the primary: its epoch and the committed offset, once there is one.
    pub fn committed(&self) -> Option<LogEnd> {
        let leadership = self.leadership.lock();
        let Leadership { start, quorum, .. } = leadership.as_ref()?;
        Some(LogEnd { epoch: start.epoch, offset: quorum.committed_offset()? })
    }

    /// Whether a majority and `member` have synced the stream up to `offset`. In a unanimous epoch that member is enough.
    pub fn is_level_with(&self, member: NodeId, offset: u64) -> bool {
        self.leadership.lock().as_ref().is_some_and(|Leadership { quorum, .. }| {
            quorum.synced_by(member) >= Some(offset)
                && (quorum.is_unanimous() || quorum.committed_offset() >= Some(offset))
        })
    }

    /// Changes the count of the epoch that `is_meant`, and releases the replies that this allows.
    fn count(
        &self,
        log: &AofLog,
        core: Option<usize>,
        is_meant: impl Fn(u64) -> bool,
        change: impl FnOnce(&mut Quorum),
    ) {
        let mut leadership = self.leadership.lock();
        let Some(Leadership { start, quorum, .. }) = leadership.as_mut().filter(|it| is_meant(it.start.epoch)) else {
            return;
        };
        let before = quorum.committed_offset();
        change(quorum);
        if let Some(offset) = quorum.committed_offset().filter(|offset| Some(*offset) != before) {
            sim_hooks::report_fact(|| GroupFact::Committed(start.at(offset)));
            if before.is_none() {
                self.changed.notify_one();
            }
        }
        let round = quorum.confirmed_round(self.asked_round.load(SeqCst));
        if round.is_some_and(|round| round > log.kept(Promise::Confirmed)) {
            sim_hooks::report_fact(|| GroupFact::ReadsConfirmed { epoch: start.epoch });
        }
        let position = quorum.committed_position().unwrap_or(0);
        sim_hooks::report_fact(|| GroupFact::FileCommitted { epoch: start.epoch, group: start.group, position });
        let has_moved = log.note_commit(position, round.unwrap_or(0));
        let is_first = before.is_none() && quorum.committed_offset().is_some();
        drop(leadership);
        if has_moved || is_first {
            log.wake_waiting(core);
        }
    }

    /// The log writer has announced its positions.
    pub fn note_own_sync(&self, log: &AofLog, core: Option<usize>) {
        // The position is read first: it also moves while there is no file, but a base that is installed later covers it.
        let position = log.synced();
        planted!(PrimaryCountsBuffer, let position = u64::MAX - 1);
        if log.stage().is_as_promised() {
            self.count(log, core, |_| true, |quorum| quorum.note_own_sync(position));
        }
    }

    /// A link of `epoch` sends the stream up to `offset`, which the file has at `position`.
    pub fn note_sent(&self, epoch: u64, offset: u64, position: u64) {
        if let Some(leadership) = self.leadership.lock().as_mut().filter(|it| it.start.epoch == epoch) {
            leadership.quorum.note_sent(offset, position);
        }
    }

    pub fn note_ack(&self, log: &AofLog, core: usize, claim: MemberClaim, offset: u64, round: u64) {
        let round = round.min(self.sent_round.load(SeqCst));
        self.count(log, Some(core), |epoch| epoch == claim.epoch, |quorum| quorum.note_ack(claim.node, offset, round));
    }

    /// The round that confirms a read which has just run.
    pub fn await_round(&self, log: &AofLog) -> u64 {
        let round = self.ask_round(log);
        self.awaited_round.fetch_max(round, SeqCst);
        round
    }

    /// The round whose answers prove that no later epoch had begun by now.
    pub fn ask_round(&self, log: &AofLog) -> u64 {
        let round = self.sent_round.load(SeqCst) + 1;
        planted!(RoundReused, let round = round - 1);
        if self.asked_round.fetch_max(round, SeqCst) < round {
            self.wake_links();
            self.count(log, None, |_| true, |_| {});
        }
        round
    }

    fn wake_links(&self) {
        let wakers = self.leadership.lock().as_mut().map(|leadership| std::mem::take(&mut leadership.wakers));
        wakers.into_iter().flatten().for_each(Waker::wake);
    }

    /// Asks all members to sync up to `position` of this node's file, without waiting for their own `appendfsync`.
    pub fn hurry(&self, log: &AofLog, core: usize, position: u64) {
        log.sync_soon(core, position);
        self.wake_links();
    }

    /// The same for somebody who cannot go on without the commit. An asynchronous group then drops the members that are silent.
    pub fn want_committed(&self, log: &AofLog, core: usize, position: u64) {
        log.sync_soon(core, position);
        if !log.waits_for_quorum() && self.awaited_position.fetch_max(position, SeqCst) < position {
            self.wake_links();
        }
    }

    /// The same for an offset of the stream. The file may have grown by marks since that offset, and no member acknowledges those.
    pub fn want_offset_committed(&self, log: &AofLog, core: usize, offset: u64) {
        let position = self.leadership.lock().as_ref().map_or(0, |it| it.quorum.position_within(offset));
        self.want_committed(log, core, position);
    }

    /// Whether anything waits for the members of an asynchronous group. Dropping one would not shorten a wait for this node's disk.
    pub fn is_awaited(&self, log: &AofLog) -> bool {
        let copied = self.leadership.lock().as_ref().map_or(0, |leadership| leadership.quorum.copied_position());
        self.awaited_position.load(SeqCst) > copied.max(log.kept(Promise::Quorum)) || self.has_open_round(log)
    }

    /// Whether a read waits for a round above `round`. If not, `waker` is woken when one does, or when a commit is wanted.
    pub fn is_asked_beyond(&self, round: u64, waker: &Waker) -> bool {
        if let Some(Leadership { wakers, .. }) = &mut *self.leadership.lock()
            && !wakers.iter().any(|known| known.will_wake(waker))
        {
            wakers.push(waker.clone());
        }
        self.asked_round.load(SeqCst) > round
    }

    /// On the primary: whether no read waits for a round, and no change up to `last_write` for its commit.
    pub fn is_idle(&self, log: &AofLog, last_write: u64) -> bool {
        let is_settled = |Leadership { start, quorum, .. }: &Leadership| {
            last_write <= quorum.committed_offset().unwrap_or(start.offset)
        };
        self.leadership.lock().as_ref().is_none_or(|it| is_settled(it) && !self.has_open_round(log))
    }

    /// Whether a read waits for a round that has not been answered.
    pub fn has_open_round(&self, log: &AofLog) -> bool {
        self.awaited_round.load(SeqCst) > log.kept(Promise::Confirmed)
    }

    /// The round for a frame that is sent now.
    pub fn begin_round(&self) -> u64 {
        let round = self.asked_round.load(SeqCst);
        self.sent_round.fetch_max(round, SeqCst);
        round
    }
}
