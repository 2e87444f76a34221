//! The last line of each sealed group, which says where the change stream stood.
//!
//! ```text
//! #OFFSET:<offset>                          a server without replication
//! #OFFSET:<offset>:<database>:<id>          a primary or replica, which can continue from here
//! #OFFSET:<offset>:<database>:<id>:same     the records since the previous mark are exactly the stream's bytes
//! ```
//!
//! The seal's checksum covers the line. Readers that do not know it skip it like any other annotation.

use crate::lineage::ReplicationId;
use simurgh_protocol::number::parse_i64;

const PREFIX: &[u8] = b"#OFFSET:";
const SAME: &[u8] = b":same";

/// A place in the change stream.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StreamMark {
    /// Bytes of the stream so far.
    pub offset: u64,
    /// The stream's id and selected database, if other servers share the stream.
    pub replicated: Option<(ReplicationId, u32)>,
}

impl StreamMark {
    /// Appends the line. `is_same` says that the records since the previous mark are the stream's bytes.
    pub fn write(&self, out: &mut Vec<u8>, is_same: bool) {
        let mut digits = itoa::Buffer::new();
        out.extend_from_slice(PREFIX);
        out.extend_from_slice(digits.format(self.offset).as_bytes());
        if let Some((id, database)) = &self.replicated {
            for field in [digits.format(*database), id.as_str()] {
                out.push(b':');
                out.extend_from_slice(field.as_bytes());
            }
            out.extend_from_slice(if is_same { SAME } else { b"" });
        }
        out.extend_from_slice(b"\r\n");
    }

    /// Reads what [`StreamMark::write`] wrote.
    pub(super) fn parse(line: &[u8]) -> Option<(Self, bool)> {
        let text = line.strip_circumfix(PREFIX, b"\r\n")?;
        let mut fields = text.strip_suffix(SAME).unwrap_or(text).splitn(3, |&byte| byte == b':');
        let offset = parse_i64(fields.next()?)?.try_into().ok()?;
        let replicated = match fields.next() {
            Some(database) => Some((ReplicationId::parse(fields.next()?)?, parse_i64(database)?.try_into().ok()?)),
            None => None,
        };
        Some((Self { offset, replicated }, text.ends_with(SAME)))
    }

    /// The stream's id, if it is replicated.
    #[must_use]
    pub fn id(&self) -> Option<ReplicationId> {
        self.replicated.map(|(id, _)| id)
    }
}

/// Whether the last line of a group is a mark.
#[must_use]
pub fn ends_with_mark(group: &[u8]) -> bool {
    memchr::memrchr(b'#', group).is_some_and(|line| StreamMark::parse(&group[line..]).is_some())
}

/// Whether a line that the end of the file has cut can be a mark.
pub(super) fn is_cut_mark(cut: &[u8]) -> bool {
    cut.starts_with(PREFIX) || PREFIX.starts_with(cut)
}

/// The last mark of a file that a seal covers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SealedMark {
    /// The mark's contents.
    pub mark: StreamMark,
    /// The position of the append-only file after its line.
    pub position: u64,
    /// The file offset after its seal.
    pub seal_end: u64,
    /// The stream's last bytes before it, as far as the file has them verbatim.
    pub backlog: Vec<u8>,
}

/// Follows the marks of a file while it is read.
#[derive(Clone, Debug, Default)]
pub(super) struct MarkTracker {
    /// How many bytes of the stream to recover.
    backlog_bytes: usize,
    sealed: Option<SealedMark>,
    /// The last mark since the seal, and the file offset after it.
    unsealed: Option<(StreamMark, u64)>,
    /// The records since the sealed mark, unless they are too many or not the stream's.
    records: Option<Vec<u8>>,
}

impl MarkTracker {
    pub fn new(backlog_bytes: usize) -> Self {
        Self { backlog_bytes, ..Self::default() }
    }

    #[inline]
    pub fn record(&mut self, bytes: &[u8]) {
        match &mut self.records {
            Some(records) if records.len() + bytes.len() <= self.backlog_bytes => records.extend_from_slice(bytes),
            Some(_) => self.records = None,
            None => {}
        }
    }

    pub fn mark(&mut self, mark: StreamMark, is_same: bool, end: u64) {
        self.records.take_if(|_| !is_same);
        self.unsealed = Some((mark, end));
    }

    /// A valid seal for `position` takes the bytes `line` of the file.
    pub fn seal(&mut self, position: u64, line: std::ops::Range<u64>) {
        let Some((mark, _)) = self.unsealed.take().filter(|(_, end)| *end == line.start) else { return };
        let SealedMark { mark: previous, mut backlog, .. } = self.sealed.take().unwrap_or_default();
        match &self.records {
            Some(records) if previous.id() == mark.id() && previous.offset + records.len() as u64 == mark.offset => {
                if backlog.len() / 2 > self.backlog_bytes {
                    backlog.drain(..backlog.len() - self.backlog_bytes);
                }
                backlog.extend_from_slice(records);
            }
            Some(_) | None => backlog.clear(),
        }
        self.records = mark.replicated.map(|_| Vec::new());
        self.sealed = Some(SealedMark { mark, position, seal_end: line.end, backlog });
    }

    pub fn last(&self) -> Option<&SealedMark> {
        self.sealed.as_ref()
    }

    pub fn finish(self) -> Option<SealedMark> {
        self.sealed
    }
}
