//! One key on its way into the target: its next request, and what a reply means for it.
//!
//! A RESTORE whose reply is lost may have happened. If it is sent again and finds the key, the key's expiry and value
//! are compared with those of the file, to tell our own write from a key that existed.

use super::checks::LONG_AGO;
use super::link::{is_passing, printable};
use super::payload::{PreparedValue, ValueCodec, encode_restore};
use super::room::Footprint;
use super::tally::shown;
use crate::pipeline::Pipeline;
use crate::redirect::SlotRedirect;
use anyhow::{Result, bail};
use simurgh_protocol::HashSlot;
use simurgh_protocol::config::HostPort;
use simurgh_protocol::resp::decode::Value;
use simurgh_storage::rdb::read::RawKey;
use simurgh_storage::rdb::write::Access;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SendMode {
    /// Only asks whether each key may be written, and whether it exists.
    DryRun,
    Keep,
    Replace,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum JobStage {
    Restore,
    /// An earlier RESTORE has got no reply.
    RestoreAgain,
    CompareExpiry,
    CompareValue,
}

pub enum JobOutcome {
    Imported,
    Existed,
    /// After a lost reply, the target has the file's value.
    Confirmed,
    /// After a lost reply, the key exists and cannot be compared.
    Uncertain,
    /// It has a further request.
    Advanced,
    /// The same request must be sent again, for this reason.
    Delayed(String),
}

pub struct KeyJob {
    pub key: Vec<u8>,
    pub slot: HashSlot,
    pub footprint: Footprint,
    /// Where the last reply has sent it.
    pub detour: Option<SlotRedirect>,
    payload: Vec<u8>,
    expire_at_ms: Option<i64>,
    access: Access,
    mode: SendMode,
    stage: JobStage,
}

impl KeyJob {
    pub fn new(key: &RawKey<'_>, value: PreparedValue, mode: SendMode) -> Self {
        Self {
            key: key.key.to_vec(),
            slot: HashSlot::of_key(&key.key),
            footprint: value.footprint,
            detour: None,
            payload: value.payload,
            expire_at_ms: key.expire_at_ms,
            access: key.access,
            mode,
            stage: JobStage::Restore,
        }
    }

    pub fn bytes(&self) -> usize {
        self.key.len() + self.payload.len()
    }

    /// Whether ASKING precedes the request, and has a reply of its own.
    pub fn needs_asking(&self) -> bool {
        self.detour.as_ref().is_some_and(|detour| detour.needs_asking)
    }

    pub fn queue(&self, pipeline: &mut Pipeline) {
        let key = self.key.as_slice();
        let payload = self.payload.as_slice();
        if self.needs_asking() {
            pipeline.push(&[b"ASKING"]);
        }
        match (self.stage, self.mode) {
            (JobStage::CompareExpiry, _) => pipeline.push(&[b"PEXPIRETIME", key]),
            (JobStage::CompareValue, _) => pipeline.push(&[b"DUMP", key]),
            (_, SendMode::DryRun) => pipeline.push(&[b"RESTORE", key, LONG_AGO, payload, b"ABSTTL"]),
            (_, mode) => pipeline.push_with(|out| {
                encode_restore(out, (key, payload), self.expire_at_ms, self.access, mode == SendMode::Replace)
            }),
        }
    }

    pub fn lose_reply(&mut self) {
        self.detour = None;
        if self.stage == JobStage::Restore && self.mode == SendMode::Keep {
            self.stage = JobStage::RestoreAgain;
        }
    }

    /// Fails if the server at `from` refuses the key for good.
    pub fn take_reply(&mut self, reply: Value, from: &HostPort, codec: &ValueCodec) -> Result<JobOutcome> {
        if let Value::Error(text) = &reply
            && !text.starts_with(b"BUSYKEY")
        {
            return self.take_error(text, from);
        }
        Ok(match (self.stage, reply) {
            (JobStage::Restore, Value::Error(_)) => JobOutcome::Existed,
            (JobStage::RestoreAgain, Value::Error(_)) => self.advance(JobStage::CompareExpiry),
            (JobStage::Restore | JobStage::RestoreAgain, _) => JobOutcome::Imported,
            // The key has gone meanwhile.
            (JobStage::CompareExpiry, Value::Integer(-2)) | (JobStage::CompareValue, Value::Null) => {
                self.advance(JobStage::RestoreAgain)
            }
            (JobStage::CompareExpiry, Value::Integer(at_ms)) if at_ms == self.expire_at_ms.unwrap_or(-1) => {
                self.advance(JobStage::CompareValue)
            }
            (JobStage::CompareValue, Value::Bulk(theirs)) if codec.is_same(&self.payload, &theirs) => {
                JobOutcome::Confirmed
            }
            (JobStage::CompareExpiry | JobStage::CompareValue, _) => JobOutcome::Existed,
        })
    }

    fn advance(&mut self, stage: JobStage) -> JobOutcome {
        self.stage = stage;
        JobOutcome::Advanced
    }

    fn take_error(&mut self, text: &[u8], from: &HostPort) -> Result<JobOutcome> {
        self.detour = SlotRedirect::of(text, &from.host);
        if self.detour.is_some() || is_passing(text) {
            return Ok(JobOutcome::Delayed(format!("{from} answers {}", printable(text))));
        }
        if matches!(self.stage, JobStage::CompareExpiry | JobStage::CompareValue) {
            return Ok(JobOutcome::Uncertain);
        }
        bail!("{from} refused the key {}: {}", shown(&self.key), printable(text))
    }
}
