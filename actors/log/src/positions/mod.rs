//! The pure machine that owns the positions of the log, its stage and its mode.
//!
//! ```text
//! position   ... on the disk ...|... in the file ...|... with the writer ...|... in the buffer ...|
//!                             synced              written                appended
//! ```
//!
//! A group adds the *committed* position, which a majority has synced, and the *replicated* one, which a majority has written. They
//! have no order with the others: a majority may do without this node's disk. Rounds confirm reads, and renew the lease.
//!
//! No position ever falls, not even when the stream is cut back or a new copy replaces the data. Only offsets of the
//! stream do that. Without a file the positions move on too, because the next base will hold those records.
//!
//! `promise.rs` says which position a reply waits for, and `event.rs` lists all that can happen.

pub(crate) mod choice;
pub(crate) mod event;
pub(crate) mod promise;
pub(crate) mod stage;
pub(crate) mod status;
#[cfg(all(test, not(madsim)))]
mod tests;

use event::{Actions, Event, LogEvent, WriterEvent};
use promise::FsyncMode;
use simurgh_cluster::group::{EpochStart, LogEnd, MemberAck, Quorum, ReadLease};
use simurgh_protocol::config::GroupDurability;
use stage::{AofEvent, AofStage};
use status::{CopyState, LogStatus};

/// The epoch that this node leads.
#[derive(Debug)]
pub(crate) struct Leadership {
    pub start: EpochStart,
    pub quorum: Box<Quorum>,
    lease: ReadLease,
}

impl Leadership {
    /// `None` before the epoch's first commit.
    pub fn committed(&self) -> Option<LogEnd> {
        Some(LogEnd { epoch: self.start.epoch, offset: self.quorum.committed_offset()? })
    }

    /// `None` before the epoch's first commit.
    pub fn replicated(&self) -> Option<LogEnd> {
        Some(LogEnd { epoch: self.start.epoch, offset: self.quorum.replicated_offset()? })
    }
}

/// The counters of the machine. None of them ever falls.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Reached {
    pub appended: u64,
    pub written: u64,
    pub synced: u64,
    /// The syncs with which the writer has begun new increments. They move no position.
    pub switch_syncs: u64,
    pub committed: u64,
    pub replicated: u64,
    /// The highest round of confirmation that a read needs, that a link has sent, and that a majority has answered.
    pub asked_round: u64,
    pub sent_round: u64,
    pub confirmed_round: u64,
}

/// See the module.
#[derive(Debug, Default)]
pub(crate) struct Positions {
    status: LogStatus,
    reached: Reached,
    /// Why writes are refused.
    refusal: Option<String>,
    leadership: Option<Leadership>,
    /// What the directives choose. The status may have more.
    chosen_durability: GroupDurability,
    chosen_mode: FsyncMode,
    is_boot_marked: bool,
}

impl Positions {
    pub fn status(&self) -> LogStatus {
        self.status
    }

    #[inline]
    pub fn reached(&self) -> &Reached {
        &self.reached
    }

    pub fn refusal(&self) -> Option<&str> {
        self.refusal.as_deref()
    }

    pub fn leadership(&self) -> Option<&Leadership> {
        self.leadership.as_ref()
    }

    /// Until when reads need no round. A primary that is the only member has nobody to ask.
    pub fn lease_end_ns(&self) -> u64 {
        match &self.leadership {
            Some(Leadership { quorum, .. }) if quorum.is_alone() && quorum.committed_offset().is_some() => u64::MAX,
            Some(leadership) => leadership.lease.ends_ns(),
            None => 0,
        }
    }

    /// Takes an event. Panics if the positions lose their order, because a reply could then promise too much.
    #[inline]
    pub fn step(&mut self, event: Event) -> Actions {
        let committed_before = self.reached.committed;
        let actions = match event {
            Event::Writer(event) => self.hear_writer(event),
            Event::Node(event) => self.hear_node(event),
            Event::RoundAsked(round) => {
                self.reached.asked_round = self.reached.asked_round.max(round);
                Actions::WAKE_LINKS | self.count(|_| {})
            }
            Event::FrameBegun { now_ns } => self.renew_lease(now_ns) | self.send_round(),
        };
        let Reached { appended, written, synced, committed, asked_round, sent_round, confirmed_round, .. } =
            self.reached;
        assert!(synced <= written, "only what is written can be synced");
        assert!(written <= appended, "only what is appended can be written");
        assert!(committed >= committed_before, "a commit never falls");
        assert!(committed <= self.reached.replicated, "what is synced is written");
        assert!(sent_round.max(confirmed_round) <= asked_round, "a round begins with the read that needs it");
        actions
    }

    #[inline]
    fn hear_writer(&mut self, event: WriterEvent) -> Actions {
        match event {
            WriterEvent::Written { appended, written, synced } => self.note_written(appended, written, synced),
            WriterEvent::Refused(_) | WriterEvent::Accepted if self.status.is_orphaned => Actions::empty(),
            WriterEvent::Refused(why) => self.set_refusal(Some(why)),
            WriterEvent::Accepted => self.set_refusal(None),
            WriterEvent::StallEnded => self.set_status(|status| status.is_stalled = false),
            WriterEvent::Switching(is_on) => self.set_status(|status| status.is_switching = is_on),
            WriterEvent::SwitchSynced => {
                self.reached.switch_syncs += 1;
                Actions::empty()
            }
            WriterEvent::Closing => self.set_status(|status| status.is_closing = true),
        }
    }

    fn hear_node(&mut self, event: LogEvent) -> Actions {
        match event {
            LogEvent::File(event) => self.advance_stage(event),
            LogEvent::ModeSet(mode) => self.set_mode(mode),
            LogEvent::DurabilitySet { durability, mode } => self.set_durability(durability, mode),
            LogEvent::BootMarked => {
                self.is_boot_marked = true;
                self.set_durability(self.chosen_durability, self.chosen_mode)
            }
            LogEvent::Orphaned(why) => {
                self.status.is_orphaned = true;
                self.set_refusal(Some(why))
            }
            LogEvent::ProcessorsShort(is_short) => self.set_status(|status| status.is_short_of_processors = is_short),
            LogEvent::GroupEntered => self.set_status(|status| status.is_in_group = true),
            LogEvent::Led { start, quorum } => {
                self.leadership = Some(Leadership { start, quorum, lease: ReadLease::default() });
                // A single member has confirmed rounds without sending them.
                self.send_round() | self.take_new_copy() | Actions::FORGET_LINKS | Actions::PUBLISH_GROUP
            }
            LogEvent::Resigned => {
                self.leadership = None;
                Actions::FORGET_LINKS | Actions::PUBLISH_GROUP
            }
            LogEvent::Sent { epoch, offset, position } => {
                if let Some(leadership) = self.leadership.as_mut().filter(|it| it.start.epoch == epoch) {
                    leadership.quorum.note_sent(offset, position);
                }
                Actions::empty()
            }
            LogEvent::Acked { member, .. } if !self.leads(member.epoch) => Actions::empty(),
            LogEvent::Acked { member, ack, .. } => {
                let ack = MemberAck { round: ack.round.min(self.reached.sent_round), ..ack };
                self.count(|quorum| quorum.note_ack(member.node, ack))
            }
            LogEvent::CommitHeard { committed, replicated, .. } => self.commit(committed, replicated.max(committed), 0),
            LogEvent::Ticked => self.count_own_file(),
            LogEvent::CopyDoubted => self.set_status(|status| status.copy = status.copy.min(CopyState::Doubtful)),
            LogEvent::CopyTrusted => self.set_status(|status| status.copy = CopyState::Current),
            LogEvent::CopyLost => self.set_status(|status| status.copy = CopyState::Unknown),
            LogEvent::CopyReplaced => self.take_new_copy(),
            LogEvent::FullSyncNeeded => self.set_status(|status| status.needs_full_sync = true),
            LogEvent::EndDoubted { has_log } => self.set_status(|status| status.may_be_cut = has_log),
            LogEvent::EndConfirmed => self.set_status(|status| status.may_be_cut = false),
        }
    }

    /// Every request reads the status, so it is published only if it has changed.
    fn set_status(&mut self, change: impl FnOnce(&mut LogStatus)) -> Actions {
        let before = self.status;
        change(&mut self.status);
        if self.status == before { Actions::empty() } else { Actions::PUBLISH_STATUS }
    }

    #[inline]
    fn note_written(&mut self, appended: u64, written: u64, synced: u64) -> Actions {
        if self.status.is_stalled {
            return Actions::WAKE_KEPT;
        }
        let reached = &mut self.reached;
        assert!(written >= reached.written && synced >= reached.synced, "the writer never goes back");
        reached.appended = appended;
        reached.written = written;
        reached.synced = synced;
        let counted = if self.leadership.is_some() { self.count_own_file() } else { Actions::empty() };
        Actions::PUBLISH_FILE | Actions::WAKE_KEPT | counted
    }

    fn advance_stage(&mut self, event: AofEvent) -> Actions {
        // Replies have relied on the lost file, so those that follow wait for a new base.
        self.status.is_stalled |= event == AofEvent::FileLost && self.status.stage == AofStage::On;
        self.status.stage = self.status.stage.after(event);
        Actions::PUBLISH_STATUS | Actions::WAKE_WRITER | Actions::ANNOUNCE_STATE
    }

    /// Where a quorum is the default, every write is synced. The path of `always` does that with the fewest wake-ups.
    fn set_mode(&mut self, mode: FsyncMode) -> Actions {
        self.chosen_mode = mode;
        let syncs_each = self.status.durability == GroupDurability::Quorum && mode != FsyncMode::Off;
        self.status.mode = if syncs_each { FsyncMode::Always } else { mode };
        Actions::PUBLISH_STATUS | Actions::WAKE_WRITER
    }

    /// Switching the file on or off is left to the file's own events.
    fn set_durability(&mut self, chosen: GroupDurability, mode: FsyncMode) -> Actions {
        self.chosen_durability = chosen;
        let must_sync = chosen == GroupDurability::Replicated && !self.is_boot_marked;
        self.status.durability = if must_sync { GroupDurability::Quorum } else { chosen };
        self.status.has_promised_quorum |= self.status.durability == GroupDurability::Quorum;
        self.status.has_promised_replication |= self.status.durability == GroupDurability::Replicated;
        // The frames that follow grant no lease.
        if let Some(leadership) = self.leadership.as_mut().filter(|_| chosen != GroupDurability::Replicated) {
            leadership.lease = ReadLease::default();
        }
        let is_off = self.status.mode == FsyncMode::Off || mode == FsyncMode::Off;
        Actions::PUBLISH_GROUP | if is_off { Actions::PUBLISH_STATUS } else { self.set_mode(mode) }
    }

    fn set_refusal(&mut self, refusal: Option<String>) -> Actions {
        self.status.refuses = refusal.is_some();
        self.refusal = refusal;
        let forgets = if self.status.refuses { Actions::empty() } else { Actions::FORGET_UNWRITTEN };
        Actions::PUBLISH_STATUS | Actions::ANNOUNCE_STATE | Actions::WAKE_ALL | forgets
    }

    fn take_new_copy(&mut self) -> Actions {
        self.set_status(|status| {
            status.copy = CopyState::Doubtful;
            status.needs_full_sync = false;
            status.may_be_cut = false;
        })
    }

    fn leads(&self, epoch: u64) -> bool {
        self.leadership.as_ref().is_some_and(|leadership| leadership.start.epoch == epoch)
    }

    fn send_round(&mut self) -> Actions {
        let before = std::mem::replace(&mut self.reached.sent_round, self.reached.asked_round);
        if before == self.reached.sent_round { Actions::empty() } else { Actions::PUBLISH_GROUP }
    }

    /// Begins a round if the lease needs one. All links send it, because this one may lead to a node that does not count.
    fn renew_lease(&mut self, now_ns: u64) -> Actions {
        let round = self.reached.sent_round + 1;
        let leadership = self.leadership.as_mut().filter(|_| self.status.durability == GroupDurability::Replicated);
        if !leadership.is_some_and(|leadership| leadership.lease.asks_for(round, now_ns)) {
            return Actions::empty();
        }
        self.reached.asked_round = self.reached.asked_round.max(round);
        Actions::WAKE_LINKS
    }

    /// The positions also move while there is no file. They count once a base covers them.
    #[inline(never)]
    fn count_own_file(&mut self) -> Actions {
        let Reached { written, synced, .. } = self.reached;
        if !self.status.stage.is_as_promised() {
            return Actions::empty();
        }
        let written = if self.status.durability == GroupDurability::Replicated { written } else { synced };
        self.count(|quorum| quorum.note_own_file(synced, written))
    }

    /// Changes the count of the epoch that this node leads, and commits what that allows.
    fn count(&mut self, change: impl FnOnce(&mut Quorum)) -> Actions {
        let Some(Leadership { quorum, lease, .. }) = &mut self.leadership else { return Actions::empty() };
        let before = quorum.committed_offset();
        change(quorum);
        assert!(quorum.committed_offset() >= before, "the committed offset of an epoch never falls");
        let is_first = before.is_none() && quorum.committed_offset().is_some();
        let first = if is_first { Actions::WAKE_GROUP | Actions::WAKE_KEPT } else { Actions::empty() };
        let committed = quorum.committed_position().unwrap_or(0);
        let replicated = quorum.replicated_position().unwrap_or(0);
        let round = quorum.confirmed_round(self.reached.asked_round).unwrap_or(0);
        let leased = if lease.note_confirmed(round) || is_first { Actions::PUBLISH_GROUP } else { Actions::empty() };
        self.commit(committed, replicated, round) | first | leased | Actions::REPORT_COUNT
    }

    /// A new epoch or a new link counts from nothing, so it may well report less than is committed already.
    fn commit(&mut self, committed: u64, replicated: u64, round: u64) -> Actions {
        let reached = &mut self.reached;
        if committed <= reached.committed && replicated <= reached.replicated && round <= reached.confirmed_round {
            return Actions::empty();
        }
        reached.committed = reached.committed.max(committed);
        reached.replicated = reached.replicated.max(replicated);
        reached.confirmed_round = reached.confirmed_round.max(round);
        Actions::PUBLISH_GROUP | Actions::WAKE_KEPT
    }
}
