//! The header, trailer and checksum of a snapshot file.

use simurgh_formats::rdb::value::VERSION_OF_FIELD_EXPIRY;
use simurgh_formats::rdb::write::{RdbOrigin, RdbWriter};
use simurgh_formats::rdb::{VALKEY_VERSIONS, VERSION_WRITTEN};
use simurgh_protocol::resp::encode_command;
use simurgh_values::handover::SnapshotFormat;
use std::sync::Arc;

/// A database's size at the cut, so that a loader can reserve room.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DatabaseSizeHint {
    /// Its number.
    pub database: u32,
    /// Keys.
    pub keys: u64,
    /// Keys that expire.
    pub expires: u64,
    /// Hashes with expiring fields.
    pub hashes_expiring: u64,
}

/// The data written before the keys.
#[derive(Clone, Copy, Debug)]
pub struct SnapshotHeader<'a> {
    /// The writing server and the time.
    pub origin: &'a RdbOrigin<'a>,
    /// Position of the log at the cut.
    pub log_position: Option<u64>,
    /// Whether other servers share the change stream, so that a restart may continue it.
    pub is_replicated: bool,
    /// Whether expiring fields are written as Valkey reads them.
    pub is_for_valkey: bool,
    /// The texts of libraries of functions.
    pub libraries: &'a [Arc<[u8]>],
    /// The commands that define the indexes. Empty without any.
    pub catalog: &'a [u8],
    /// How much there is in each database.
    pub hints: &'a [DatabaseSizeHint],
}

/// A snapshot's file, written front to back.
#[derive(Debug)]
pub struct SnapshotFile {
    writer: Option<RdbWriter>,
}

impl SnapshotFile {
    /// Begins the file.
    ///
    /// The version is what every server from Redis 7.0 on reads, Valkey too, unless a hash has expiring fields: those need one
    /// that Valkey refuses, whose own form of them Redis refuses.
    pub fn begin(out: &mut Vec<u8>, format: SnapshotFormat, front: &SnapshotHeader<'_>) -> Self {
        if format == SnapshotFormat::Commands {
            for source in front.libraries {
                encode_command(out, [&b"FUNCTION"[..], b"LOAD", source].into_iter());
            }
            out.extend_from_slice(front.catalog);
            return Self { writer: None };
        }
        let expires_fields = front.hints.iter().any(|hint| hint.hashes_expiring > 0);
        let newer = if front.is_for_valkey { *VALKEY_VERSIONS.start() } else { VERSION_OF_FIELD_EXPIRY };
        let version = if expires_fields { newer } else { VERSION_WRITTEN };
        let mut writer = RdbWriter::begin_as(out, front.origin, version);
        if let Some(position) = front.log_position {
            writer.aux(out, b"simurgh-log-position", position.to_string().as_bytes());
        }
        if front.is_replicated {
            writer.aux(out, b"simurgh-replicated", b"1");
        }
        writer.catalog(out, front.catalog);
        front.libraries.iter().for_each(|source| writer.library(out, source));
        for hint in front.hints.iter().filter(|hint| hint.keys > 0) {
            writer.database(out, hint.database, hint.keys, hint.expires);
        }
        Self { writer: Some(writer) }
    }

    /// Sums bytes of keys that are about to be written.
    pub fn absorb(&mut self, bytes: &[u8]) {
        if let Some(writer) = &mut self.writer {
            writer.absorb(bytes);
        }
    }

    /// Ends the file; without a sum if that is not wanted (`rdbchecksum no`).
    pub fn end(self, out: &mut Vec<u8>, sums: bool) {
        match self.writer {
            Some(writer) if sums => writer.end(out),
            Some(writer) => writer.end_without_sum(out),
            None => {}
        }
    }
}
