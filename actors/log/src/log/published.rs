//! Gives events to the machine that owns the positions, performs its actions, and publishes its state.
//!
//! The machine has no thread. An event is handled in the sender's thread, under a lock that is held only for the step.
//! Requests take no part in that: they read the published words.

use super::Log;
use super::message::LogMessage;
use super::observer::LogFact;
use crate::positions::choice::DurabilityChoice;
use crate::positions::event::{Actions, Event, LogEvent, WriterEvent};
use crate::positions::promise::Promise;
use crate::positions::stage::{AofEvent, AofStage};
use crate::positions::status::LogStatus;
use crate::positions::{Leadership, Positions};
use crossbeam_utils::CachePadded;
use simurgh_cluster::group::{EpochStart, LogEnd, NodeId};
use simurgh_cluster::replication::MemberClaim;
use simurgh_kernel::core::AbortOnUnwind;
use simurgh_kernel::lock::LockGuard;
use simurgh_kernel::sim_hooks;
use std::sync::atomic::Ordering::{Acquire, Release, SeqCst};
use std::sync::atomic::{AtomicU32, AtomicU64};
use std::task::Waker;

/// The machine, and the links that wait until it has a round for them.
#[derive(Default)]
pub(super) struct Owner {
    pub positions: Positions,
    pub links: Vec<Waker>,
}

/// Copies of the machine's state. Only the holder of its lock stores them.
#[derive(Default)]
pub(super) struct Published {
    status: AtomicU32,
    written: CachePadded<AtomicU64>,
    synced: CachePadded<AtomicU64>,
    group: CachePadded<PublishedGroup>,
}

#[derive(Default)]
struct PublishedGroup {
    committed: AtomicU64,
    replicated: AtomicU64,
    lease_end_ns: AtomicU64,
    confirmed_round: AtomicU64,
    sent_round: AtomicU64,
}

impl Published {
    #[inline]
    fn follow(&self, positions: &Positions, actions: Actions) {
        let reached = positions.reached();
        if actions.contains(Actions::PUBLISH_STATUS) {
            self.status.store(positions.status().to_word(), Release);
        }
        if actions.contains(Actions::PUBLISH_FILE) {
            self.synced.store(reached.synced, Release);
            self.written.store(reached.written, Release);
        }
        if actions.contains(Actions::PUBLISH_GROUP) {
            self.group.sent_round.store(reached.sent_round, SeqCst);
            self.group.committed.store(reached.committed, Release);
            self.group.replicated.store(reached.replicated, Release);
            self.group.lease_end_ns.store(positions.lease_end_ns(), SeqCst);
            self.group.confirmed_round.store(reached.confirmed_round, Release);
        }
    }

    #[inline]
    pub fn lease_end_ns(&self) -> u64 {
        self.group.lease_end_ns.load(SeqCst)
    }

    /// No link has sent a higher round.
    pub fn sent_round(&self) -> u64 {
        self.group.sent_round.load(SeqCst)
    }
}

/// What the log works on and waits for, beyond the positions of [`Log::kept`].
#[derive(Clone, Copy, Debug)]
pub struct LogProgress {
    /// The highest position for which a sync was requested.
    pub wanted: u64,
    /// A number that grows whenever a sync of the log writer ends. It tells a slow disk from one that hangs.
    pub syncs: u64,
    /// The epoch that this node leads.
    pub led: Option<EpochStart>,
    /// That epoch has other members.
    pub leads_others: bool,
    /// That epoch and its committed offset, once there is one.
    pub committed: Option<LogEnd>,
    /// The same for the offset that a majority has written.
    pub replicated: Option<LogEnd>,
    /// A read waits for a round that has not been answered.
    pub has_open_round: bool,
    /// Something waits for the syncs of members, where that is not the rule. A wait for this node's own disk does not count.
    pub is_commit_awaited: bool,
}

impl LogProgress {
    /// Whether this node is the primary that the member means.
    pub fn leads(&self, claim: MemberClaim) -> bool {
        self.led.is_some_and(|start| (start.group, start.epoch) == (claim.group, claim.epoch))
    }
}

/// What the simulator's judges need to know of the time before an event.
struct Judged {
    replicated: Option<LogEnd>,
    committed: Option<LogEnd>,
    confirmed_round: u64,
}

impl Judged {
    fn of(positions: &Positions) -> Self {
        let committed = positions.leadership().and_then(Leadership::committed);
        let replicated = positions.leadership().and_then(Leadership::replicated);
        Self { replicated, committed, confirmed_round: positions.reached().confirmed_round }
    }

    /// What a count of the quorum has made true since.
    fn facts(&self, positions: &Positions) -> Vec<LogFact> {
        let Some(Leadership { start, quorum, .. }) = positions.leadership() else { return Vec::new() };
        let now = Self::of(positions);
        let mut facts = Vec::new();
        if let Some(end) = now.committed.filter(|end| Some(*end) != self.committed) {
            facts.push(LogFact::Committed(start.at(end.offset)));
        }
        if let Some(end) = now.replicated.filter(|end| Some(*end) != self.replicated && Some(*end) != now.committed) {
            facts.push(LogFact::Replicated(start.at(end.offset)));
        }
        if now.confirmed_round > self.confirmed_round {
            facts.push(LogFact::ReadsConfirmed(start.epoch));
        }
        facts.push(LogFact::FileCommitted(*start, quorum.committed_position().unwrap_or(0)));
        facts
    }
}

impl Log {
    /// Tells the log what has happened. All that follows from it is done when this returns.
    pub fn tell(&self, event: LogEvent) {
        let core = if let LogEvent::Acked { core, .. } | LogEvent::CommitHeard { core, .. } = event {
            Some(core)
        } else {
            None
        };
        self.step(self.owner.lock(), Event::Node(event), core);
    }

    /// The same for the writer, which may run on a `core`.
    pub(crate) fn tell_of_writer(&self, event: WriterEvent, core: Option<usize>) {
        self.step(self.owner.lock(), Event::Writer(event), core);
    }

    /// The same for an event of the file. Returns the stage that it has found.
    pub(crate) fn advance(&self, event: AofEvent) -> AofStage {
        let owner = self.owner.lock();
        let before = owner.positions.status().stage;
        self.step(owner, Event::Node(LogEvent::File(event)), None);
        before
    }

    /// `core` is the caller's, if it runs on one.
    pub(super) fn step(&self, mut owner: LockGuard<'_, Owner>, event: Event, core: Option<usize>) {
        // A failed assertion must stop the node, also in a task that a panic would only close.
        let _guard = AbortOnUnwind::new();
        let judged = sim_hooks::is_on().then(|| Judged::of(&owner.positions));
        let actions = owner.positions.step(event);
        self.published.follow(&owner.positions, actions);
        let is_judged = actions.contains(Actions::REPORT_COUNT);
        if let Some(facts) = judged.filter(|_| is_judged).map(|judged| judged.facts(&owner.positions)) {
            // The judges must get the facts in the order of the lock.
            sim_hooks::without_stops(|| {
                self.perform_seldom(owner, actions);
                for fact in facts {
                    self.observer.report(fact);
                }
            });
        } else if actions.intersects(!Self::OFTEN) {
            self.perform_seldom(owner, actions);
        } else {
            drop(owner);
        }
        if actions.contains(Actions::WAKE_KEPT) {
            self.wake_waiting(core);
        }
    }

    /// All that a group of records or an acknowledgement usually causes.
    const OFTEN: Actions =
        Actions::PUBLISH_FILE.union(Actions::PUBLISH_GROUP).union(Actions::REPORT_COUNT).union(Actions::WAKE_KEPT);

    /// Releases the lock, and performs the other actions.
    #[inline(never)]
    fn perform_seldom(&self, mut owner: LockGuard<'_, Owner>, actions: Actions) {
        let takes_links = actions.intersects(Actions::WAKE_LINKS | Actions::FORGET_LINKS);
        let links = if takes_links { std::mem::take(&mut owner.links) } else { Vec::new() };
        drop(owner);
        if actions.contains(Actions::WAKE_LINKS) {
            links.into_iter().for_each(Waker::wake);
        }
        if actions.contains(Actions::FORGET_UNWRITTEN) {
            self.forget_unwritten();
        }
        if actions.contains(Actions::WAKE_WRITER) {
            self.writer.send_once(LogMessage::ModeChanged);
        }
        if actions.contains(Actions::WAKE_GROUP) {
            self.wakes_group.notify_one();
        }
        if actions.contains(Actions::ANNOUNCE_STATE) {
            self.observer.note_state();
        }
        if actions.contains(Actions::WAKE_ALL) {
            self.wake_all();
        }
    }

    /// The state of the log. This reads one word.
    #[inline(always)]
    pub fn status(&self) -> LogStatus {
        LogStatus::of_word(self.published.status.load(Acquire))
    }

    /// What a reply waits for, with the client's choice if it has made one. `None` if it need not wait.
    #[inline]
    pub fn promise(&self, chosen: Option<DurabilityChoice>) -> Option<Promise> {
        match chosen {
            None => Promise::by_default(self.published.status.load(Acquire)),
            Some(chosen) => self.chosen_promise(chosen),
        }
    }

    #[inline(never)]
    fn chosen_promise(&self, chosen: DurabilityChoice) -> Option<Promise> {
        Promise::with_choice(self.status(), chosen)
    }

    /// How far a promise is kept. It never goes back.
    #[inline]
    pub fn kept(&self, promise: Promise) -> u64 {
        match promise {
            Promise::InForce => self.published.written.load(Acquire),
            Promise::Synced => self.published.synced.load(Acquire),
            Promise::Replicated => self.published.group.replicated.load(Acquire),
            Promise::Quorum => self.published.group.committed.load(Acquire),
            Promise::Confirmed => self.published.group.confirmed_round.load(Acquire),
        }
    }

    /// Why writes are refused.
    pub fn refusal(&self) -> Option<String> {
        if !self.status().refuses {
            return None;
        }
        self.owner.lock().positions.refusal().map(str::to_owned)
    }

    /// This never waits for the stream's lock, which an append of a large value holds for long.
    pub fn progress(&self) -> LogProgress {
        let positions = &self.owner.lock().positions;
        let reached = positions.reached();
        let leadership = positions.leadership();
        let has_open_round = self.wishes.awaited_round.load(SeqCst) > reached.confirmed_round;
        let awaited = self.wishes.awaited_position.load(SeqCst);
        let is_copied = || leadership.is_some_and(|leadership| awaited <= leadership.quorum.copied_position());
        LogProgress {
            wanted: self.wanted(),
            syncs: reached.synced + reached.switch_syncs,
            led: leadership.map(|leadership| leadership.start),
            leads_others: leadership.is_some_and(|leadership| !leadership.quorum.is_alone()),
            committed: leadership.and_then(Leadership::committed),
            replicated: leadership.and_then(Leadership::replicated),
            has_open_round,
            is_commit_awaited: has_open_round || (awaited > reached.committed && !is_copied()),
        }
    }

    /// Whether commits have done without `member` of late.
    pub fn is_spare(&self, member: NodeId) -> bool {
        self.owner.lock().positions.leadership().is_some_and(|leadership| leadership.quorum.is_spare(member))
    }

    /// Whether a majority and `member` have synced the stream up to `offset`. In a unanimous epoch that member is enough.
    pub fn is_level_with(&self, member: NodeId, offset: u64) -> bool {
        self.owner.lock().positions.leadership().is_some_and(|Leadership { quorum, .. }| {
            quorum.synced_by(member) >= Some(offset)
                && (quorum.is_unanimous() || quorum.committed_offset() >= Some(offset))
        })
    }
}
