//! The bytes that wait for the append-only file: records, timestamps, and the stream's offset at the end of each group.

use simurgh_kernel::sync::oneshot;
use simurgh_protocol::planted;
use simurgh_protocol::resp::encode_command;
use simurgh_storage::Effects;
use simurgh_storage::aof::manifest::ManifestFile;
use simurgh_storage::aof::mark::StreamMark;
use simurgh_storage::aof::seal::{TIME_UNKNOWN, write_second};
use simurgh_storage::snapshot::SnapshotPlan;
use std::sync::Arc;

/// The increment that takes the records after a cut.
#[derive(Clone, Debug)]
pub struct NextIncrement {
    pub increment: ManifestFile,
    /// The manifest on the disk names it. Otherwise it still has its temporary name.
    pub is_named: bool,
}

/// Yields the increment of a cut once the old file is synced.
pub type IncrementSwitch = oneshot::Receiver<Result<NextIncrement, String>>;

/// A position at which records go on in a new file.
#[derive(Debug)]
pub(crate) struct LogCut {
    /// Bytes of the buffer that belong to the previous file.
    at: usize,
    /// The new file has no base yet, so no manifest may name it.
    pub starts: bool,
    pub answer: oneshot::Sender<Result<NextIncrement, String>>,
    /// The snapshot of the rewrite that made the cut.
    plan: Arc<SnapshotPlan>,
}

impl LogCut {
    /// Whether its rewrite was cancelled and the records after it may stay in the old file.
    pub fn is_needless(&self) -> bool {
        !self.starts && self.plan.is_cancelled()
    }
}

/// Where the stream stood before some bytes were added.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StreamBefore {
    pub mark: StreamMark,
    /// The next change names its database, although that may be selected already.
    pub must_select: bool,
}

/// A group that is ready to be sealed and written.
pub(crate) struct RecordGroup {
    pub group: Vec<u8>,
    /// The position at its end.
    pub position: u64,
    /// The number of commits so far.
    pub appends: u64,
    /// Later records belong to a new file.
    pub cut: Option<LogCut>,
}

#[derive(Debug, Default)]
pub(crate) struct AofBuffer {
    pub bytes: Vec<u8>,
    /// The position at the end of `bytes`.
    pub end: u64,
    pub cut: Option<LogCut>,
    /// The last timestamp.
    pub second: u64,
    /// The database that the last record left selected.
    pub database: Option<usize>,
    /// The number of commits so far.
    pub appends: u64,
    /// Where the change stream stands after the last record.
    mark: StreamMark,
    /// Set while the mark is unwritten: whether the records since the previous one are exactly the stream's bytes.
    unwritten_mark: Option<bool>,
}

impl AofBuffer {
    /// Adds a timestamp for a new second. Without a second, ends the timestamps, or later records would pass for older ones.
    #[inline]
    pub fn stamp(&mut self, second: Option<u64>) {
        if second.unwrap_or(TIME_UNKNOWN) != self.second && !second.is_some_and(|second| self.is_late(second)) {
            let second = second.unwrap_or(TIME_UNKNOWN);
            let before = self.bytes.len();
            write_second(&mut self.bytes, second);
            self.end += (self.bytes.len() - before) as u64;
            self.second = second;
        }
    }

    /// Whether `second` is earlier than the last timestamp only because its command began earlier. If the clock itself
    /// is earlier, it was set back, and a restore must see that. A member that has heard no time yet gives 0.
    #[cold]
    fn is_late(&self, second: u64) -> bool {
        let clock_s = || u64::try_from(simurgh_kernel::time::wall_ms() / 1000).unwrap_or(0);
        second < self.second && (second == TIME_UNKNOWN || clock_s() >= self.second)
    }

    /// Adds records that bring the change stream to `mark`. `is_own` says that the stream got these same records.
    #[inline]
    pub fn add(&mut self, effects: &Effects, mark: StreamMark, is_own: bool) {
        let before = self.bytes.len();
        for (database, mut records) in effects.runs() {
            Self::assert_whole(effects, records);
            if self.database.replace(database) != Some(database) {
                let (multi, rest) = Effects::split_for_select(records);
                self.bytes.extend_from_slice(multi);
                records = rest;
                encode_command(&mut self.bytes, [b"SELECT", database.to_string().as_bytes()].into_iter());
            }
            planted!(SplitTransaction, {
                if let Some(rest) = records.strip_prefix(b"*1\r\n$5\r\nMULTI\r\n") {
                    records = rest.strip_suffix(b"*1\r\n$4\r\nEXEC\r\n").unwrap_or(rest);
                }
            });
            self.bytes.extend_from_slice(records);
        }
        self.note_added((self.bytes.len() - before) as u64, mark, is_own);
    }

    /// Replay checks the same from the other side: it refuses a seal inside a record or a transaction.
    #[inline]
    pub fn assert_whole(effects: &Effects, records: &[u8]) {
        assert!(!effects.is_halfway(), "only whole transactions are appended");
        assert!(records.starts_with(b"*") && records.ends_with(b"\r\n"), "only whole records are appended");
    }

    /// Counts the records in the last `added` bytes. The other arguments are those of [`AofBuffer::add`].
    #[inline]
    pub fn note_added(&mut self, added: u64, mark: StreamMark, is_own: bool) {
        self.end += added;
        // File and stream can differ only by the first SELECT, so equal lengths mean equal bytes.
        self.set_mark(mark, is_own && self.mark.offset + added == mark.offset);
    }

    /// Makes the file select what the stream has selected, so that the next records can be the stream's own bytes. A mark sets the
    /// SELECT apart from them.
    pub fn align(&mut self, before: &StreamBefore) {
        let Some((_, database)) = before.mark.replicated else { return };
        let is_aligned = self.database == Some(database as usize)
            && self.mark.offset == before.mark.offset
            && self.unwritten_mark != Some(false);
        if !is_aligned {
            self.write_mark();
            let length = self.bytes.len();
            encode_command(&mut self.bytes, [b"SELECT", database.to_string().as_bytes()].into_iter());
            self.end += (self.bytes.len() - length) as u64;
            self.set_mark(before.mark, false);
            self.write_mark();
        }
        self.database = (!before.must_select).then_some(database as usize);
    }

    /// Adds the bytes that bring the change stream to `mark`.
    pub fn add_verbatim(&mut self, bytes: &[u8], before: &StreamBefore, mark: StreamMark) {
        self.align(before);
        self.bytes.extend_from_slice(bytes);
        self.end += bytes.len() as u64;
        self.database = mark.replicated.map(|(_, database)| database as usize);
        self.set_mark(mark, before.mark.offset + bytes.len() as u64 == mark.offset);
    }

    /// The stream has reached `mark` by bytes that the file does not get, or by none.
    pub fn skip_to(&mut self, mark: StreamMark) {
        self.set_mark(mark, mark == self.mark);
    }

    #[inline]
    fn set_mark(&mut self, mark: StreamMark, is_same: bool) {
        self.unwritten_mark = Some(is_same && self.unwritten_mark != Some(false));
        self.mark = mark;
    }

    /// A position whose group holds the last mark.
    pub fn position_after_mark(&self) -> u64 {
        self.end + u64::from(self.unwritten_mark.is_some())
    }

    fn write_mark(&mut self) {
        if let Some(is_same) = self.unwritten_mark.take() {
            let before = self.bytes.len();
            self.mark.write(&mut self.bytes, is_same);
            self.end += (self.bytes.len() - before) as u64;
        }
    }

    pub fn begin_cut(&mut self, starts: bool, plan: Arc<SnapshotPlan>) -> IncrementSwitch {
        let (answer, switched) = oneshot::channel();
        self.write_mark();
        self.cut = Some(LogCut { at: self.bytes.len(), starts, answer, plan });
        // The new file needs a timestamp of its own. If it cannot begin, the old one still needs its timestamps ended.
        self.second = self.second.min(TIME_UNKNOWN + 1);
        // A reader of the new file begins without a selected database.
        self.database = None;
        switched
    }

    /// Takes the bytes for the current file, and leaves `spare` in their place.
    pub fn take(&mut self, spare: Vec<u8>) -> RecordGroup {
        self.write_mark();
        let (mut group, cut) = (std::mem::replace(&mut self.bytes, spare), self.cut.take());
        if let Some(cut) = &cut {
            self.bytes.extend_from_slice(&group[cut.at..]);
            group.truncate(cut.at);
        }
        RecordGroup { group, position: self.end - self.bytes.len() as u64, appends: self.appends, cut }
    }
}

#[cfg(all(test, not(madsim)))]
mod tests {
    use super::*;

    #[test]
    fn a_timestamp_goes_back_only_with_the_clock() {
        let now_s = simurgh_kernel::time::wall_ms().unsigned_abs() / 1000;
        let ahead_s = now_s + 7200;
        let mut buffer = AofBuffer::default();
        for second in [now_s, now_s - 5, TIME_UNKNOWN, ahead_s, TIME_UNKNOWN, now_s] {
            buffer.stamp(Some(second));
        }
        assert_eq!(buffer.bytes, format!("#TS:{now_s}\r\n#TS:{ahead_s}\r\n#TS:{now_s}\r\n").as_bytes());
    }
}
