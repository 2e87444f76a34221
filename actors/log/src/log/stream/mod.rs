//! The change stream: the commands that replicas see, in the order in which they ran.
//!
//! Its offset counts exactly its own bytes. The append-only file gets the same changes but has positions of its own, because it
//! also holds `#` lines and lacks PING and messages. Each group in the file ends with the stream's offset.
//!
//! The backlog starts with the first replica. An id can be continued only while there is a backlog: without one, and with
//! `appendonly no`, changes are not even encoded.
//!
//! | file | subject |
//! | --- | --- |
//! | `event`, `status` | what the node tells the stream, and what it reads of it |
//! | `reader` | the one reader of the stream from an offset |
//! | `subscribers`, `file_backlog` | its sources: the backlog in memory, and the append-only file |
//! | `throttle` | slows writers down for a replica that is behind |
//! | `relay` | the stream of a replica, whose bytes come from its primary |
//! | `ancestry` | the earlier ids, for tokens |
//! | `naming` | renamed commands, for replicas that are Redis or Valkey |
//! | `mirror` | the copy in the other process of an upgrade |
//! | `epochs` | in a group: the ids of its epochs |
//! | `fork` | in a group: where a member's stream parts from its primary's, and the way back to there |
//! | `verbatim` | in a group: the append-only file holds the stream itself |
//! | `write_times` | in a group: the primary's time of each write |

pub(crate) mod ancestry;
mod epochs;
pub(crate) mod event;
pub(crate) mod file_backlog;
pub(crate) mod fork;
pub(crate) mod mirror;
mod naming;
pub(crate) mod reader;
mod relay;
pub(crate) mod status;
pub(crate) mod subscribers;
pub(crate) mod throttle;
mod verbatim;
mod write_times;

use super::Log;
use super::buffer::{AofBuffer, StreamBefore};
use crate::positions::promise::FsyncMode;
use ancestry::Ancestry;
use fork::{BytesBeforeCut, Rewind};
use mirror::StreamMirror;
use naming::StreamNaming;
use simurgh_cluster::group::EpochStart;
use simurgh_cluster::replication::StreamInsertions;
use simurgh_kernel::random;
use simurgh_protocol::command::Renames;
use simurgh_protocol::resp::encode_command;
use simurgh_storage::Effects;
use simurgh_storage::aof::mark::StreamMark;
use simurgh_storage::aof::record;
use simurgh_storage::lineage::{Lineage, ReplicationId};
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use subscribers::{BacklogLimits, Subscribers, Subscription};
use verbatim::MessageAllowance;
use write_times::WriteTimes;

/// A random id.
pub fn fresh_id() -> ReplicationId {
    ReplicationId::of([random::entropy_u64(), random::entropy_u64(), random::entropy_u64()])
}

/// Where the data that a start has loaded stands in the stream.
#[derive(Debug)]
pub struct StreamStart {
    pub lineage: Lineage,
    pub mark: StreamMark,
    /// The stream's last bytes, as far as the append-only file had them.
    pub backlog: Vec<u8>,
}

/// Where the stream stands.
#[derive(Clone, Copy, Debug)]
pub struct StreamHead {
    pub lineage: Lineage,
    pub offset: u64,
    /// The offset after the last change or message. WAIT does not wait for the PINGs that follow it.
    pub last_write: u64,
    /// The position of the append-only file that holds every change up to `offset`.
    pub file_position: u64,
    /// The database that the stream has selected.
    pub database: u32,
}

impl StreamHead {
    /// Whether this stream includes the history `id` up to `offset`.
    pub fn has_reached(&self, id: &ReplicationId, offset: u64) -> bool {
        self.offset >= offset && self.lineage.contains(id, offset)
    }

    fn at(lineage: Lineage, offset: u64, database: u32) -> Self {
        Self { lineage, offset, last_write: offset, file_position: 0, database }
    }
}

#[derive(Debug)]
pub(super) struct StreamState {
    pub head: StreamHead,
    /// The records that wait for the append-only file.
    pub file: AofBuffer,
    ancestry: Ancestry,
    pub subscribers: Subscribers,
    pub mirror: Option<Arc<dyn StreamMirror>>,
    /// There is a backlog or a mirror.
    is_read: bool,
    /// The id may have changed since the manifest was written, so each mark in the append-only file names it.
    marks_id: bool,
    dropped_writes: u64,
    pub naming: Option<Box<StreamNaming>>,
    /// What the append-only file lacks of a primary's stream.
    insertions: StreamInsertions,
    /// A new reader does not know the database yet.
    must_select: bool,
    /// Set if the append-only file gets all of the stream, and so lacks no insertions.
    pub verbatim: Option<MessageAllowance>,
    /// Such a file is known to lack bytes just before this offset.
    gap_end: u64,
    times: WriteTimes,
    /// The bytes come from a primary, so this node adds none of its own.
    pub is_relay: bool,
    /// The id was drawn at a restart, and no other node has seen it.
    is_id_unused: bool,
    /// On a member of a group: the epochs that the primary's stream has beyond this one's end.
    later_epochs: VecDeque<EpochStart>,
    before_cut: Option<BytesBeforeCut>,
    rewind: Option<Box<Rewind>>,
}

impl StreamState {
    pub fn new(limits: BacklogLimits, renames: &Renames) -> Self {
        Self {
            head: StreamHead::at(Lineage::new(fresh_id()), 0, 0),
            file: AofBuffer::default(),
            ancestry: Ancestry::default(),
            subscribers: Subscribers::new(limits),
            insertions: StreamInsertions::default(),
            mirror: None,
            is_read: false,
            marks_id: false,
            dropped_writes: 0,
            naming: StreamNaming::of(renames),
            must_select: true,
            verbatim: None,
            gap_end: 0,
            times: WriteTimes::default(),
            is_relay: false,
            is_id_unused: false,
            later_epochs: VecDeque::new(),
            before_cut: None,
            rewind: None,
        }
    }

    pub fn mark(&self) -> StreamMark {
        let StreamHead { lineage, offset, database, .. } = self.head;
        StreamMark { offset, replicated: self.marks_id.then_some((lineage.id, database)) }
    }

    /// Marks name the id from the first backlog on, except on a replica that differs from its primary.
    pub fn choose_marks(&mut self) {
        let differs = self.is_relay && self.dropped_writes > 0;
        self.marks_id = (self.marks_id || self.subscribers.has_backlog()) && !differs;
    }

    #[inline]
    pub fn push(&mut self, bytes: &[u8]) {
        self.head.offset += bytes.len() as u64;
        if self.is_read {
            self.pass_on(bytes);
        }
    }

    #[inline]
    pub fn has_selected(&self, database: usize) -> bool {
        !self.must_select && self.head.database == database as u32
    }

    /// Makes the next command name its database, for a reader that begins here.
    fn select_again(&mut self) {
        self.must_select = true;
    }

    /// Adds SELECT, after the MULTI that `run` may begin with. Returns the rest of `run`.
    #[cold]
    pub fn select<'a>(&mut self, database: usize, run: &'a [u8]) -> &'a [u8] {
        let (multi, rest) = Effects::split_for_select(run);
        if !multi.is_empty() {
            self.push(multi);
        }
        (self.must_select, self.head.database) = (false, database as u32);
        self.push_command(&[b"SELECT", database.to_string().as_bytes()]);
        rest
    }

    pub fn push_command(&mut self, words: &[&[u8]]) {
        let mut bytes = Vec::new();
        encode_command(&mut bytes, words.iter().copied());
        if self.subscribers.has_backlog() && self.verbatim.is_none() {
            self.insertions.push(self.head.offset, &bytes, self.subscribers.kept_bytes());
        }
        self.push(&bytes);
    }

    /// Adds changes under the names that the replicas need. Returns whether those are the original ones.
    #[cold]
    fn push_named(&mut self, effects: &Effects) -> bool {
        let mut is_verbatim = true;
        for (database, bytes) in effects.runs() {
            let bytes = if self.has_selected(database) { bytes } else { self.select(database, bytes) };
            let naming = self.naming.as_mut().filter(|_| self.subscribers.has_backlog());
            match naming.and_then(|naming| Some((naming.apply(bytes)?, naming))) {
                Some((renamed, naming)) if naming.is_in_use => {
                    self.push(&renamed);
                    // The append-only file cannot supply these bytes.
                    self.insertions.restart_at(self.head.offset);
                    is_verbatim = false;
                }
                Some((_, naming)) => {
                    naming.original_up_to = self.head.offset + bytes.len() as u64;
                    self.push(bytes);
                }
                None => self.push(bytes),
            }
        }
        self.head.last_write = self.head.offset;
        is_verbatim
    }

    /// Hands changes to the append-only file. The stream's lock gives both the same order.
    pub fn write(
        &mut self,
        log: &Log,
        core: usize,
        effects: &Effects,
        now_ms: i64,
        is_verbatim: bool,
        before: Option<&StreamBefore>,
    ) -> u64 {
        if effects.has_records() && log.status().mode != FsyncMode::Off {
            let mark = self.mark();
            self.head.file_position = log.add_records(&mut self.file, core, now_ms, |file| {
                before.into_iter().for_each(|before| file.align(before));
                file.add(effects, mark, is_verbatim);
            });
        } else {
            self.insertions.restart_at(self.head.offset);
            self.note_mark(log);
        }
        self.head.file_position
    }

    /// The stream has moved without a change of data. The writer's next round stores its offset.
    pub fn note_mark(&mut self, log: &Log) {
        if log.status().mode != FsyncMode::Off {
            self.file.skip_to(self.mark());
        }
    }

    /// Follows commands that change no data. The append-only file gets them in a group, and otherwise only the new offset.
    pub fn write_transient(&mut self, log: &Log, before: Option<StreamBefore>) {
        let count = before.map_or(0, |before| self.head.offset - before.mark.offset);
        match before.filter(|_| count <= self.subscribers.kept_bytes() && self.has_room_for(log, count as usize)) {
            Some(before) => self.write_verbatim(log, None, &self.subscribers.last_bytes(count), &before),
            None => {
                self.note_gap();
                self.note_mark(log);
            }
        }
    }

    /// Goes on under another id. Replicas learn it when they reconnect.
    pub fn rename(&mut self, id: ReplicationId) {
        self.branch(Lineage::after(id, self.head.lineage.id, self.head.offset));
        self.subscribers.end_all();
    }

    /// Goes on with the same data under `lineage`. Tokens of the old id stay valid up to here.
    pub fn branch(&mut self, lineage: Lineage) {
        self.ancestry.branch(self.head.lineage.id, self.head.offset);
        self.head.lineage = lineage;
    }
}

impl Log {
    /// Whether changes must be recorded: for replicas, or to find a replica's local writes. This becomes true only while all
    /// shards are held.
    #[inline]
    pub(super) fn wants_records(&self) -> bool {
        self.wants_records.load(Ordering::Acquire)
    }

    /// Follows each change of the backlog or of where the bytes come from.
    fn note_source(&self, state: &mut StreamState) {
        state.choose_marks();
        state.insertions.restart_at(state.head.offset);
        self.has_backlog.store(state.subscribers.has_backlog(), Ordering::Release);
        state.is_read = state.subscribers.has_backlog() || state.mirror.is_some();
        self.wants_records.store(state.is_read || state.is_relay, Ordering::Release);
    }

    /// Whether the stream keeps bytes for replicas.
    #[inline]
    pub fn has_backlog(&self) -> bool {
        self.has_backlog.load(Ordering::Acquire)
    }

    /// Starts a backlog under a new id, unless there is one.
    fn ensure_backlog(&self, state: &mut StreamState) {
        if !state.subscribers.has_backlog() {
            // Changes may have gone uncounted under the old id, or a copy of the data folder may use it too.
            state.branch(Lineage::new(fresh_id()));
            self.start_backlog(state);
        }
    }

    fn start_backlog(&self, state: &mut StreamState) {
        state.subscribers.start_backlog(state.head.offset);
        self.note_source(state);
    }

    /// Sets where the loaded data stands.
    fn resume(&self, StreamStart { lineage, mark, backlog }: StreamStart) {
        let mut state = self.state();
        state.head = StreamHead::at(lineage, mark.offset, mark.replicated.map_or(0, |(_, database)| database));
        if let Some((id, end)) = lineage.before {
            state.ancestry.add(id, end.saturating_sub(1));
        }
        if mark.replicated.is_some() {
            state.is_id_unused = true;
            state.head.offset -= backlog.len() as u64;
            self.start_backlog(&mut state);
            state.push(&backlog);
            self.note_source(&mut state);
        }
    }

    #[inline(never)]
    pub(super) fn append_locked(&self, core: usize, effects: &Effects, now_ms: i64) -> u64 {
        let mut state = self.state();
        if effects.has_records() {
            state.tell_time(self, now_ms);
        }
        let before = state.before();
        let mut is_verbatim = !state.is_relay;
        if is_verbatim && state.naming.is_some() {
            is_verbatim = state.push_named(effects);
        } else if is_verbatim {
            for (database, bytes) in effects.runs() {
                let bytes = if state.has_selected(database) { bytes } else { state.select(database, bytes) };
                state.push(bytes);
            }
            state.head.last_write = state.head.offset;
        } else if let Some(mirror) = &state.mirror {
            mirror.local_changes(effects);
        }
        state.write(self, core, effects, now_ms, is_verbatim, before.as_ref())
    }

    /// Adds a command for replicas only: a message from a client in `database`, or without one, PING or GETACK.
    pub fn append_transient(&self, database: Option<usize>, words: &[&[u8]]) {
        let mut state = self.state();
        if state.is_relay || !state.subscribers.has_backlog() {
            return;
        }
        // DEBUG REPLICATE can send what no load would take.
        let before = state.before().filter(|_| record::changes_nothing(words[0]));
        if let Some(database) = database.filter(|&database| !state.has_selected(database)) {
            state.select(database, &[]);
        }
        let naming = state.naming.as_ref().filter(|naming| naming.is_in_use);
        match naming.and_then(|naming| naming.new_name(words[0])).map(Vec::from) {
            Some(name) => state.push_command(&[&[&name[..]], &words[1..]].concat()),
            None => state.push_command(words),
        }
        if database.is_some() {
            state.head.last_write = state.head.offset;
        }
        if self.status().mode == FsyncMode::Off {
            let end = state.head.offset;
            state.insertions.restart_at(end);
        }
        state.write_transient(self, before);
    }

    /// The bytes after `offset`, if history `id` is this stream's up to there and the backlog has them. With `follows_ancestry`,
    /// `id` may be any earlier id, and not only the last one.
    fn subscribe(&self, id: &ReplicationId, offset: u64, follows_ancestry: bool) -> Option<Subscription<'_>> {
        let mut state = self.state();
        let is_in_lineage = state.head.lineage.contains(id, offset);
        let is_shared = is_in_lineage || (follows_ancestry && state.ancestry.contains(id, offset));
        let cursor = is_shared.then(|| state.subscribers.add(offset))??;
        state.is_id_unused = false;
        Some(Subscription { log: self, number: cursor, head: state.head })
    }

    /// The insertions within `offsets` of this primary's current history `id`, if the append-only file got all changes there.
    fn insertions(&self, id: &ReplicationId, offsets: std::ops::Range<u64>) -> Option<StreamInsertions> {
        let state = self.state();
        let is_own = !state.is_relay && state.subscribers.has_backlog() && state.head.lineage.id == *id;
        (is_own && offsets.end <= state.head.offset).then(|| state.insertions.within(offsets))?
    }

    /// The bytes that follow a snapshot which is cut now, at an offset above 0 unless `allows_zero`. All shards are held.
    fn subscribe_at_cut(&self, allows_zero: bool) -> Subscription<'_> {
        let mut state = self.state();
        self.ensure_backlog(&mut state);
        if state.head.offset == 0 && !allows_zero && !state.is_relay {
            state.push_command(&[b"PING"]);
        }
        state.select_again();
        state.times.tell_again();
        state.is_id_unused = false;
        state.note_mark(self);
        let head = state.head;
        let number = state.subscribers.add(head.offset).expect("a backlog has its own end");
        Subscription { log: self, number, head }
    }

    /// A primary's snapshot has replaced the data. All shards are held.
    fn restart_at(&self, id: ReplicationId, offset: u64, database: u32) {
        self.void_mirror();
        let mut state = self.state();
        state.head = StreamHead::at(Lineage::new(id), offset, database);
        state.note_gap();
        (state.ancestry, state.dropped_writes, state.before_cut) = (Ancestry::default(), 0, None);
        if let Some(naming) = &mut state.naming {
            naming.original_up_to = 0;
        }
        self.start_backlog(&mut state);
    }

    /// Takes an id that continues no other, so that every replica needs a full sync when it next connects.
    fn forget_history(&self) {
        let mut state = self.state();
        (state.head.lineage, state.ancestry) = (Lineage::new(fresh_id()), Ancestry::default());
        state.later_epochs.clear();
        state.before_cut = None;
    }

    /// Takes the id that a first base stores in its manifest, unless replicas share the current one. All shards are held.
    pub(super) fn begin_file(&self) {
        let mut state = self.state();
        if !state.subscribers.has_backlog() {
            state.branch(Lineage::new(fresh_id()));
        }
    }

    /// Frees the backlog of a primary that has no subscribers.
    fn free_backlog(&self) {
        let mut state = self.state();
        if !state.is_relay && state.subscribers.free_backlog() {
            self.note_source(&mut state);
            state.branch(Lineage::new(fresh_id()));
        }
    }
}
