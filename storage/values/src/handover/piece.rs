//! The output of one snapshot step, and the limits on its size.

use crate::codec::opcode::write_database;
use simurgh_protocol::resp::encode_command;

/// The output format of a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SnapshotFormat {
    /// An RDB file.
    Rdb,
    /// Commands, as in an append-only file.
    Commands,
}

/// A visit's output: the bytes, and the database selected at their end.
#[derive(Debug, Default)]
pub struct SnapshotPiece {
    /// Bytes of the file, to be taken away when they have been written.
    pub bytes: Vec<u8>,
    database: Option<u32>,
    /// The file stands in the midst of a large collection, and nothing else can be written.
    pub(super) is_open: bool,
}

impl SnapshotPiece {
    /// Whether the file stands in the midst of a large collection, so that nothing else can be written.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.is_open
    }

    pub fn choose(&mut self, format: SnapshotFormat, database: u32) {
        if self.database != Some(database) {
            choose_database(&mut self.bytes, format, database);
            self.database = Some(database);
        }
    }
}

/// How much a visit does at most.
#[derive(Clone, Copy, Debug)]
pub struct StepBudget {
    /// Bytes of entries, and bytes in the piece, from which it ends.
    pub bytes: usize,
    /// Entries that it looks at, about.
    pub entries: usize,
}

/// Appends the choice of a database.
fn choose_database(out: &mut Vec<u8>, format: SnapshotFormat, database: u32) {
    match format {
        SnapshotFormat::Rdb => write_database(out, database),
        SnapshotFormat::Commands => {
            let number = database.to_string();
            let words: [&[u8]; 2] = [b"SELECT", number.as_bytes()];
            encode_command(out, words.into_iter());
        }
    }
}

/// Appends a command.
pub(crate) fn write_command(out: &mut Vec<u8>, words: &[Vec<u8>]) {
    encode_command(out, words.iter().map(Vec::as_slice));
}

/// Appends the command that gives a field its expiry.
pub(crate) fn write_field_expiry(out: &mut Vec<u8>, key: &[u8], field: &[u8], at: i64) {
    let at = at.to_string();
    encode_command(out, [&b"HPEXPIREAT"[..], key, at.as_bytes(), b"FIELDS", b"1", field].into_iter());
}
