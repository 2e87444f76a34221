//! A record is a name followed by words. Two versions of the server exchange them, so a reader ignores surplus words.

use super::HandoverError;
use simurgh_log::StreamIdentity;
use simurgh_protocol::config::ConfigValues;
use simurgh_storage::lineage::{Lineage, ReplicationId};

/// The words of a record.
pub type HandoverRecord = Vec<Vec<u8>>;

pub(super) fn number(value: impl Into<i128>) -> Vec<u8> {
    value.into().to_string().into_bytes()
}

pub(super) fn record(name: &str, words: impl IntoIterator<Item = Vec<u8>>) -> HandoverRecord {
    std::iter::once(name.into()).chain(words).collect()
}

pub(super) fn identity_record(StreamIdentity { lineage, is_replicated, is_relay }: StreamIdentity) -> HandoverRecord {
    let (before, end) = lineage.before.map_or((Vec::new(), 0), |(id, end)| (id.as_str().into(), end));
    record("identity", [lineage.id.as_str().into(), before, number(end), number(is_replicated), number(is_relay)])
}

pub(super) fn settings_record(settings: &ConfigValues) -> HandoverRecord {
    record("settings", settings.to_words())
}

/// Reads the first record of a hand-over.
pub fn settings_of_record(record: HandoverRecord) -> Result<ConfigValues, HandoverError> {
    RecordReader::new(record).settings()
}

/// Takes the words of a record in order.
pub(super) struct RecordReader {
    pub name: String,
    words: std::vec::IntoIter<Vec<u8>>,
}

impl RecordReader {
    pub fn new(record: HandoverRecord) -> Self {
        let mut words = record.into_iter();
        Self { name: String::from_utf8_lossy(&words.next().unwrap_or_default()).into(), words }
    }

    pub fn malformed(&self) -> HandoverError {
        HandoverError::Malformed(self.name.chars().take(32).collect())
    }

    pub fn word(&mut self) -> Result<Vec<u8>, HandoverError> {
        self.words.next().ok_or_else(|| self.malformed())
    }

    pub fn has_more(&self) -> bool {
        !self.words.as_slice().is_empty()
    }

    pub fn number<N: std::str::FromStr>(&mut self) -> Result<N, HandoverError> {
        String::from_utf8_lossy(&self.word()?).parse().map_err(|_| self.malformed())
    }

    pub fn flag(&mut self) -> Result<bool, HandoverError> {
        Ok(self.number::<u8>()? != 0)
    }

    pub fn identity(&mut self) -> Result<StreamIdentity, HandoverError> {
        let id = ReplicationId::parse(&self.word()?).ok_or_else(|| self.malformed())?;
        let before = ReplicationId::parse(&self.word()?).zip(Some(self.number()?));
        Ok(StreamIdentity { lineage: Lineage { id, before }, is_replicated: self.flag()?, is_relay: self.flag()? })
    }

    pub fn settings(&self) -> Result<ConfigValues, HandoverError> {
        ConfigValues::from_words(self.words.as_slice()).map_err(HandoverError::Settings)
    }
}
