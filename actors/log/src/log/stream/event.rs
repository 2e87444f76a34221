//! All that can happen to the change stream besides an append, a new epoch, a new reader and a new mirror.

use super::StreamStart;
use super::ancestry::Ancestry;
use super::fork::Rewind;
use super::mirror::StreamTail;
use super::subscribers::BacklogLimits;
use crate::log::Log;
use simurgh_cluster::group::GroupId;
use simurgh_storage::aof::seal::TIME_UNKNOWN;
use simurgh_storage::lineage::ReplicationId;
use std::sync::atomic::Ordering::Relaxed;

/// What the rest of the node tells the stream. *Held* means that the sender holds all shards.
pub enum StreamEvent<'a> {
    /// A start has loaded data that stands here.
    Resumed(Box<StreamStart>),
    /// The file that is appended to has timestamps: the next record gets a new one, or the mark that they end.
    TimestampsFound,
    /// Whether the time is written before the first record of each second.
    TimestampsSet(bool),
    LimitsSet(BacklogLimits),
    /// The current offset should be written to the append-only file again.
    MarkNeeded,
    /// The stream takes an id that continues no other, so that every replica needs a full sync when it next connects.
    HistoryForgotten,

    /// A replica that is Redis or Valkey attaches, and needs the new names of renamed commands.
    NewNamesNeeded,
    /// The link of this client has taken the stream up to `offset`. With `None`, writers no longer wait for it.
    Taken {
        client: u64,
        offset: Option<u64>,
    },
    /// No replica has come for long. A primary frees its backlog, unless somebody reads it.
    BacklogUnused,

    /// The node stops adding its own changes. Held.
    RelayBegun,
    /// The node adds its own changes again, under a new id. Held.
    RelayEnded,
    /// The primary continues the stream under this id. Held.
    ContinuedAs(ReplicationId),
    /// A primary's snapshot has replaced the data. Held.
    Replaced {
        id: ReplicationId,
        offset: u64,
        database: u32,
    },
    /// Another node knows these earlier ids for the current one.
    AncestryLearned(&'a Ancestry),
    /// The stream had these ids before a restart.
    AncestryRecalled(Ancestry),
    /// So many commands of the primary have failed here. Held.
    WritesDropped(u64),

    /// The node has entered a group, so its file holds the stream itself.
    GroupEntered,
    /// A member continues its stream, and its primary has these ids. Held.
    EpochsExpected {
        group: GroupId,
        ids: Vec<ReplicationId>,
    },
    /// A member's link has begun. Says whether its primary tells the time.
    TimesExpected(bool),
    /// The primary's next writes were made in this second.
    TimeHeard(i64),
    /// The next bytes of the primary follow a fork. Held until they do.
    RewindPlanned(Box<Rewind>),
    /// The stream has just been cut, and these bytes end at its head.
    KeptBeforeCut(Vec<u8>),

    /// An upgrade begins to record changes, which the offset may not have counted so far. Held.
    RecordingBegun,
    /// Follows `Resumed` after the hand-over of an upgrade. Held.
    RoleContinued {
        tail: &'a StreamTail,
        is_replica: bool,
    },
    /// The data was loaded anew, so a mirror's copy is void. Held.
    Reloaded,
}

impl Log {
    /// Tells the stream what has happened.
    pub fn tell_stream(&self, event: StreamEvent<'_>) {
        match event {
            StreamEvent::Resumed(start) => self.resume(*start),
            StreamEvent::TimestampsFound => self.state().file.second = TIME_UNKNOWN + 1,
            StreamEvent::TimestampsSet(is_on) => self.has_timestamps.store(is_on, Relaxed),
            StreamEvent::LimitsSet(limits) => self.state().subscribers.set_limits(limits),
            StreamEvent::MarkNeeded => self.state().note_mark(self),
            StreamEvent::HistoryForgotten => self.forget_history(),
            StreamEvent::NewNamesNeeded => self.use_new_names(),
            StreamEvent::Taken { client, offset } => self.pace_for(client, offset),
            StreamEvent::BacklogUnused => self.free_backlog(),
            StreamEvent::RelayBegun => self.begin_relay(),
            StreamEvent::RelayEnded => self.end_relay(),
            StreamEvent::ContinuedAs(id) => self.continue_as(id),
            StreamEvent::Replaced { id, offset, database } => self.restart_at(id, offset, database),
            StreamEvent::AncestryLearned(ancestry) => self.state().ancestry.merge(ancestry),
            StreamEvent::AncestryRecalled(earlier) => self.recall_ancestry(earlier),
            StreamEvent::WritesDropped(count) => self.note_dropped_writes(count),
            StreamEvent::GroupEntered => self.log_verbatim(),
            StreamEvent::EpochsExpected { group, ids } => self.expect_epochs(group, ids),
            StreamEvent::TimesExpected(tells_time) => self.state().times.expect(tells_time),
            StreamEvent::TimeHeard(second) => self.state().times.hear(second),
            StreamEvent::RewindPlanned(rewind) => self.state().rewind = Some(rewind),
            StreamEvent::KeptBeforeCut(bytes) => self.keep_before_cut(bytes),
            StreamEvent::RecordingBegun => self.state().count_unrecorded(self),
            StreamEvent::RoleContinued { tail, is_replica } => self.continue_role(tail, is_replica),
            StreamEvent::Reloaded => self.void_mirror(),
        }
    }
}
