//! Reads an append-only file in chunks and decides which records are valid. It never skips damage to continue after it.
//!
//! The rules for a file, or the part of one, that begins with our start line:
//!
//! ```text
//!  |== sealed group ==|== sealed group ==|== tail: no good seal behind it ==|
//!      verified           verified            the rules below
//! ```
//!
//! 1. *Sealed*: records are handed out only once the seal behind them fits. Nothing damaged is replayed.
//! 2. *The file simply ends* (cut short, or nothing but zeros from some byte on, within a group that has no seal): the
//!    longest prefix of whole records and transactions counts, up to the first missing sector; the rest is cut. The
//!    write of this group did not finish, so it was never acknowledged; the records that arrived are kept.
//! 3. *A group does not fit its seal, or does not read as records*: none of it counts, for it cannot be known which
//!    bytes are wrong. Whether the rest may be cut depends on what later seals (each believed by its own check) say
//!    was synced when they were written:
//!    * some later seal says that this group was synced: no power loss can have done that. *Damaged middle*: refuse,
//!      with the byte offset and what to do. In `always` mode every group but the last is in this class.
//!    * no later seal says so: the group was being written when the power went. *Torn tail*: cut from its first byte on.
//!      Later groups that did arrive are cut too, because what survives must be a prefix. In `everysec` mode
//!      this is the last second; in `always` mode the last group.
//!
//! Under rule 3, corruption in the last group of an `always` file looks like a torn write, and is cut with a warning.
//! The writer closes that gap by adding a seal of an empty group after a sync when it has nothing else to write.
//!
//! A start line must be synced before the first group is written, or a torn one could not be told from a damaged one.
//!
//! A file without a start line was written by Redis or Valkey and loads by Redis's rules: a truncated or zero-filled
//! tail is cut, any other damage refused. With `aof-load-truncated no` every cut is refused. An open MULTI at the end
//! is cut as a whole, always. Preallocated room (`preallocation.rs`) does not count as a tail. Records that Redis or Valkey
//! appended to our file are a tail without seals (rule 2); once such a tail is longer than any group of ours it is
//! handed out as it is read.

pub use self::options::ReplayOptions;
pub use super::before::PrecedingFile;
use super::mark::{MarkTracker, SealedMark};
use super::preallocation::RoomLine;
use super::record::{self, Parsed};
use super::role::RecordRole;
use super::seal::{self, Annotation, AnnotationLine, Seal, Sealer};
use super::tail::SealSearch;
pub use super::verdict::{AofEnd, DamageReason, ReplayError, TruncatedTail};
use simurgh_protocol::resp::{Args, Range};

mod judge;
mod options;
mod preallocation;

/// A writer should seal at least this often. Larger groups are read too, but handed out before they are verified.
pub const GROUP_BYTES_MAX: usize = 64 * 1024 * 1024;

/// A command to replay. SELECT, MULTI and EXEC are not handed out; they are in these fields.
#[derive(Debug, Clone, Copy)]
pub struct AofRecord<'a> {
    /// The command and its arguments.
    pub arguments: Args<'a>,
    /// The database it runs in.
    pub database: u32,
    /// Whether it stood between MULTI and EXEC.
    pub in_transaction: bool,
    /// Another server has written it: no start line of ours precedes it in its file.
    pub is_foreign: bool,
    /// Another server may have appended it to our file: no seal has followed so far, and its group begins with SELECT.
    pub may_be_appended: bool,
    /// Where it begins in the file.
    pub offset: u64,
}

/// The reader of one file. A clone goes on from where the original stands.
#[derive(Debug, Clone)]
pub struct Replay {
    options: ReplayOptions,
    buffer: Vec<u8>,
    /// File offset of the buffer's first byte.
    buffer_offset: u64,
    /// Bytes fed, as a file offset.
    fed: u64,
    /// How far the buffer is parsed.
    scan: usize,
    /// Length of the buffer from which another look at the record at `scan` pays.
    look_again: usize,
    held: BufferedRecords,
    database: u32,
    /// File offset of the MULTI that is open.
    transaction: Option<u64>,
    seals: Option<Sealed>,
    /// Room that was read last: where it begins, and its last line so far.
    room: Option<(u64, RoomLine)>,
    /// File offset before which everything counts.
    accepted: u64,
    seal_count: u64,
    /// Where groups end, as log position and file offset: the last that a seal said was synced, and those after it.
    marks: Vec<(u64, u64)>,
    /// The last seal says that everything before it was synced.
    is_vouched: bool,
    has_timestamps: bool,
    stream: MarkTracker,
    damage: Option<AofDamage>,
    misplaced: Option<ReplayError>,
    finished: bool,
}

/// Records that were read, in order: some were handed out (`next`), some may be (`ready`), some wait for their seal.
#[derive(Debug, Clone, Default)]
struct BufferedRecords {
    records: Vec<HeldRecord>,
    ranges: Vec<Range>,
    next: usize,
    ready: usize,
    count: u64,
}

#[derive(Debug, Clone)]
struct HeldRecord {
    offset: u64,
    ranges: std::ops::Range<usize>,
    database: u32,
    in_transaction: bool,
    is_foreign: bool,
}

/// Where our own part of the file stands.
#[derive(Debug, Clone)]
struct Sealed {
    /// At the last good seal, and its end in the file.
    last: Sealer,
    end: u64,
    /// At `summed` in the file.
    running: Sealer,
    summed: u64,
    /// Whole records and transactions since.
    units: Vec<RecordBoundary>,
    /// The tail grew longer than a group may be: it is handed out as it is read.
    streaming: bool,
    /// Whether the first record since is SELECT.
    begins_with_select: Option<bool>,
    /// An annotation that we did not write, since the last seal.
    unknown_annotation: Option<u64>,
}

/// The end of a record, transaction or annotation outside of one; and how many records are held up to there.
#[derive(Debug, Clone)]
struct RecordBoundary {
    end: u64,
    records: usize,
}

#[derive(Debug, Clone)]
struct AofDamage {
    offset: u64,
    reason: DamageReason,
    /// So far nothing but zeros was seen from `offset` on.
    zeros_only: bool,
    search: Option<SealSearch>,
}

/// Whether a step found something to do.
#[derive(PartialEq, Eq)]
enum ReplayProgress {
    Advanced,
    Starved,
}

impl Replay {
    /// A reader at the front of a file.
    pub fn new(options: ReplayOptions) -> Self {
        let offset = options.offset;
        Self {
            stream: MarkTracker::new(options.backlog_bytes),
            options,
            buffer: Vec::new(),
            buffer_offset: offset,
            fed: offset,
            scan: 0,
            look_again: 0,
            held: BufferedRecords::default(),
            database: 0,
            transaction: None,
            seals: None,
            room: None,
            accepted: offset,
            seal_count: 0,
            marks: Vec::new(),
            is_vouched: false,
            has_timestamps: false,
            damage: None,
            misplaced: None,
            finished: false,
        }
    }

    /// Takes the file's next bytes. Call [`Replay::next_record`] until it has no more before feeding again.
    pub fn feed(&mut self, bytes: &[u8]) {
        self.fed += bytes.len() as u64;
        if let Some(damage) = &mut self.damage {
            damage.zeros_only = damage.zeros_only && bytes.iter().all(|&byte| byte == 0);
            if let Some(search) = &mut damage.search {
                search.feed(bytes);
            }
            return;
        }
        self.forget_done();
        self.buffer.extend_from_slice(bytes);
    }

    /// The next record that counts; none when more bytes are needed (or, after [`Replay::finish`], at the end).
    pub fn next_record(&mut self) -> Result<Option<AofRecord<'_>>, ReplayError> {
        while self.held.next == self.held.ready && self.step() == ReplayProgress::Advanced {}
        if let Some(error) = self.misplaced {
            return Err(error);
        }
        if self.held.next == self.held.ready {
            return Ok(None);
        }
        let held = &self.held.records[self.held.next];
        self.held.next += 1;
        self.held.count += 1;
        let start = (held.offset - self.buffer_offset) as usize;
        let arguments = Args::new(&self.buffer[start..], &self.held.ranges[held.ranges.clone()]);
        let HeldRecord { offset, database, in_transaction, is_foreign, .. } = *held;
        let may_be_appended =
            self.seals.as_ref().is_some_and(|it| offset >= it.end && it.begins_with_select == Some(true));
        Ok(Some(AofRecord { arguments, database, in_transaction, is_foreign, may_be_appended, offset }))
    }

    /// The length covered by valid seals so far, and their number.
    pub fn sealed(&self) -> (u64, u64) {
        let end = self.seals.as_ref().filter(|_| self.seal_count > 0).map_or(0, |sealed| sealed.end);
        (end, self.seal_count)
    }

    /// Where the last seal or start line ends. A server of ours has run on all that comes before.
    pub fn own_end(&self) -> Option<u64> {
        self.seals.as_ref().map(|sealed| sealed.end)
    }

    /// Where the change stream stood at the last seal that says so.
    pub fn last_mark(&self) -> Option<&SealedMark> {
        self.stream.last()
    }

    /// The same, once the file has been read.
    pub fn into_mark(self) -> Option<SealedMark> {
        self.stream.finish()
    }

    /// Parses one record or annotation.
    fn step(&mut self) -> ReplayProgress {
        if self.damage.is_some() || self.misplaced.is_some() || self.finished {
            return ReplayProgress::Starved;
        }
        match self.buffer.get(self.scan) {
            None => ReplayProgress::Starved,
            Some(b'#') => self.step_annotation(),
            Some(_) => self.step_record(),
        }
    }

    fn step_record(&mut self) -> ReplayProgress {
        if self.buffer.len() < self.look_again {
            return ReplayProgress::Starved;
        }
        self.forget_handed_out();
        let ranges_before = self.held.ranges.len();
        let rest = &self.buffer[self.scan..];
        match record::parse(rest, &self.options.limits, &mut self.held.ranges) {
            Parsed::Incomplete { length_min } => {
                // Looking again only after a good part more has come keeps huge records from costing their square.
                let wait = length_min.max(rest.len() + rest.len() / 4);
                self.look_again = self.scan.saturating_add(wait);
                return ReplayProgress::Starved;
            }
            Parsed::Malformed { offset, fault } => {
                self.damage_at(self.scan + offset, DamageReason::Format(fault));
                return ReplayProgress::Advanced;
            }
            Parsed::Complete { length } if self.leave_room() => self.take_record(ranges_before, length),
            Parsed::Complete { .. } => {}
        }
        ReplayProgress::Advanced
    }

    fn take_record(&mut self, ranges_before: usize, length: usize) {
        let offset = self.offset_of(self.scan);
        let arguments = Args::new(&self.buffer[self.scan..], &self.held.ranges[ranges_before..]);
        let role = RecordRole::of(&arguments);
        let wrong = match role {
            // Old versions of Redis nested the MULTI of a script in that of its client. Redis ignores the surplus ones.
            RecordRole::Multi | RecordRole::Exec if self.seals.is_none() => None,
            RecordRole::Multi if self.transaction.is_some() => Some(DamageReason::NestedMulti),
            RecordRole::Exec if self.transaction.is_none() => Some(DamageReason::ExecWithoutMulti),
            RecordRole::Select(None) => Some(DamageReason::Select),
            RecordRole::Multi | RecordRole::Exec | RecordRole::Select(Some(_)) | RecordRole::Command => None,
        };
        if let Some(reason) = wrong {
            return self.damage_at(self.scan, reason);
        }
        self.stream.record(&self.buffer[self.scan..self.scan + length]);
        self.scan += length;
        if let Some(sealed) = &mut self.seals {
            sealed.begins_with_select.get_or_insert(matches!(role, RecordRole::Select(_)));
        }
        match role {
            RecordRole::Multi => self.transaction = self.transaction.or(Some(offset)),
            RecordRole::Exec => self.transaction = None,
            RecordRole::Select(database) => self.database = database.unwrap_or(self.database),
            RecordRole::Command => {
                let ranges = ranges_before..self.held.ranges.len();
                let in_transaction = self.transaction.is_some();
                self.held.records.push(HeldRecord {
                    is_foreign: self.seals.is_none(),
                    offset,
                    ranges,
                    database: self.database,
                    in_transaction,
                });
            }
        }
        self.close_unit();
    }

    /// Everything up to `scan` is whole, unless a transaction is open.
    fn close_unit(&mut self) {
        if self.transaction.is_some() {
            return;
        }
        let end = self.offset_of(self.scan);
        let records = self.held.records.len();
        if let Some(sealed) = &mut self.seals {
            sealed.units.push(RecordBoundary { end, records });
            sealed.streaming |= !self.options.needs_seal && end - sealed.end > self.options.group_bytes_max as u64;
            if sealed.streaming {
                self.accept_units(end);
            }
        } else {
            self.accepted = end;
            self.held.ready = records;
        }
    }

    fn step_annotation(&mut self) -> ReplayProgress {
        let rest = &self.buffer[self.scan..];
        let line = match seal::first_line(rest, self.seals.is_some()) {
            AnnotationLine::Whole(line) => line,
            AnnotationLine::Unfinished => return ReplayProgress::Starved,
            AnnotationLine::Endless { damaged_at } => {
                self.damage_at(self.scan + damaged_at, DamageReason::LongLine);
                return ReplayProgress::Advanced;
            }
        };
        let end = self.scan + line.len();
        let annotation = seal::parse(line);
        self.has_timestamps |= annotation == Annotation::Timestamp;
        if let Annotation::Room(kind) = annotation {
            self.take_room(kind, end);
            return ReplayProgress::Advanced;
        }
        if !self.leave_room() {
            return ReplayProgress::Advanced;
        }
        match annotation {
            Annotation::Start(start) => self.take_start(start, end),
            Annotation::Seal(seal) => self.take_seal(seal, end),
            Annotation::Damaged => self.damage_at(self.scan, DamageReason::DamagedLine),
            Annotation::Mark(mark, is_same) => {
                self.stream.mark(mark, is_same, self.offset_of(end));
                self.scan = end;
                self.close_unit();
            }
            Annotation::Timestamp | Annotation::Unknown | Annotation::Room(_) => {
                let offset = self.offset_of(self.scan);
                if let (Some(sealed), Annotation::Unknown) = (&mut self.seals, annotation) {
                    sealed.unknown_annotation.get_or_insert(offset);
                }
                self.scan = end;
                self.close_unit();
            }
        }
        ReplayProgress::Advanced
    }

    fn take_start(&mut self, start: Sealer, end: usize) {
        if self.transaction.is_some() {
            return self.damage_at(self.scan, DamageReason::SealInTransaction);
        }
        let offset = self.offset_of(self.scan);
        if self.seals.as_ref().is_some_and(|sealed| sealed.end != offset || sealed.last != start) {
            return self.damage_at(self.scan, DamageReason::StartMismatch);
        }
        if self.seals.is_none() && offset == self.options.offset {
            self.misplaced = self.options.before.misplaces(&start);
            if self.misplaced.is_some() {
                return;
            }
        }
        self.scan = end;
        // Only a later seal shows that this line was synced.
        (self.marks, self.is_vouched) = (vec![(start.position(), offset)], false);
        self.begin_group(start, self.offset_of(end));
    }

    fn take_seal(&mut self, seal: Seal, end: usize) {
        let line = self.scan;
        let end_offset = self.offset_of(end);
        let Some(sealed) = &self.seals else { return self.damage_at(line, DamageReason::NoStart) };
        if self.transaction.is_some() {
            return self.damage_at(line, DamageReason::SealInTransaction);
        }
        let summed = (sealed.summed - self.buffer_offset) as usize;
        let group = sealed.tail().saturating_sub(self.buffer_offset) as usize;
        let mut running = sealed.running;
        running.absorb(&self.buffer[summed..line]);
        if (running.position(), running.chain()) != (seal.position, seal.chain) {
            return self.damage_at(group, DamageReason::Sum);
        }
        self.scan = end;
        self.seal_count += 1;
        self.stream.seal(seal.position, self.offset_of(line)..self.offset_of(end));
        // A seal does not vouch for itself, nor for one that only announced: of those at a position, the first counts.
        let covered = self.marks.partition_point(|(position, _)| *position <= seal.synced);
        if let Some(last) = covered.checked_sub(1) {
            let vouched = self.marks[last].0;
            self.marks.drain(..self.marks.partition_point(|(position, _)| *position < vouched));
        }
        self.marks.push((seal.position, end_offset));
        self.is_vouched = seal.synced == seal.position;
        self.begin_group(running, end_offset);
    }

    /// Everything up to `end` counts, and the log stands at `sealer` there.
    fn begin_group(&mut self, sealer: Sealer, end: u64) {
        let mut units = self.seals.take().map(|sealed| sealed.units).unwrap_or_default();
        units.clear();
        self.seals = Some(Sealed {
            last: sealer,
            end,
            running: sealer,
            summed: end,
            units,
            streaming: false,
            begins_with_select: None,
            unknown_annotation: None,
        });
        self.accepted = end;
        self.held.ready = self.held.records.len();
    }

    fn damage_at(&mut self, at: usize, reason: DamageReason) {
        let search = self.seals.as_ref().map(|sealed| {
            let mut search = SealSearch::new(sealed.last.position());
            let from = sealed.tail().saturating_sub(self.buffer_offset) as usize;
            search.feed(&self.buffer[from..]);
            search
        });
        let zeros_only = self.buffer.get(at..).is_some_and(|rest| rest.iter().all(|&byte| byte == 0));
        self.damage = Some(AofDamage { offset: self.offset_of(at), reason, zeros_only, search });
    }

    fn offset_of(&self, at: usize) -> u64 {
        self.buffer_offset + at as u64
    }

    /// Once every record that was read is handed out, their notes are of no use.
    fn forget_handed_out(&mut self) {
        if self.held.next == 0 || self.held.next < self.held.records.len() {
            return;
        }
        self.held.records.clear();
        self.held.ranges.clear();
        (self.held.next, self.held.ready) = (0, 0);
        for unit in self.seals.iter_mut().flat_map(|sealed| &mut sealed.units) {
            unit.records = 0;
        }
    }

    /// Drops the consumed front of the buffer once it is more than half.
    fn forget_done(&mut self) {
        let mut needed = self.offset_of(self.scan);
        if let Some(sealed) = &self.seals {
            needed = needed.min(sealed.summed);
        }
        if let Some(record) = self.held.records.get(self.held.next) {
            needed = needed.min(record.offset);
        }
        let done = (needed - self.buffer_offset) as usize;
        if done > self.buffer.len() / 2 {
            self.buffer.drain(..done);
            self.buffer_offset = needed;
            self.scan -= done;
            self.look_again = self.look_again.saturating_sub(done);
        }
    }
}

#[cfg(test)]
mod tests;
