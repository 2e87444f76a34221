//! Sends keys to one primary by RESTORE, in batches. The primary works on one batch while the next is gathered.

use super::chart::ChartGroup;
use super::figures::size_text;
use super::replies::number_of;
use crate::remote::RemoteServer;
use anyhow::{Result, bail, ensure};
use simurgh_protocol::HashSlot;
use simurgh_protocol::resp::decode::Value;
use simurgh_protocol::resp::encode_command;
use simurgh_storage::rdb::crc64::crc64;
use simurgh_storage::rdb::read::RawKey;
use simurgh_storage::rdb::value::version_of;
use simurgh_storage::rdb::write::Access;
use std::time::Duration;

/// The type, the version and the checksum around a value.
pub const PAYLOAD_FRAME_BYTES: usize = 11;
const BATCH_BYTES: usize = 128 << 10;
const KEY_BYTES_SHOWN: usize = 100;
/// Below the time in which a server must reply.
const WAIT_MAX: Duration = Duration::from_secs(50);

pub struct Receiver {
    pub server: RemoteServer,
    pub group: ChartGroup,
    /// Counts the keys that the primary had already, and has kept. `None` if such a key is an error.
    pub existing: Option<u64>,
    database: Option<u32>,
    batch: Vec<u8>,
    /// For each command of the batch, the front of its key.
    gathered: Vec<Vec<u8>>,
    /// The same for the batch whose replies are due.
    awaited: Vec<Vec<u8>>,
}

impl Receiver {
    pub fn new(server: RemoteServer, group: ChartGroup) -> Self {
        Self {
            server,
            group,
            existing: None,
            database: None,
            batch: Vec::new(),
            gathered: Vec::new(),
            awaited: Vec::new(),
        }
    }

    pub async fn add(&mut self, key: &RawKey<'_>) -> Result<()> {
        if self.database.replace(key.database) != Some(key.database) {
            encode_command(&mut self.batch, [b"SELECT", key.database.to_string().as_bytes()].into_iter());
            self.note(key);
        }
        encode_restore(&mut self.batch, (&key.key, &payload_of(key)), key.expire_at_ms, key.access, false);
        self.note(key);
        if self.batch.len() >= BATCH_BYTES { self.flush().await } else { Ok(()) }
    }

    /// Waits until the primary has all keys, and for a while until its replicas have. Returns whether one lags.
    pub async fn finish(&mut self, patience: Duration) -> Result<bool> {
        self.flush().await?;
        self.check_replies().await?;
        let replicas = self.group.replicas.iter().filter(|replica| replica.health == "online").count();
        let words = ["WAIT".to_owned(), replicas.to_string(), patience.min(WAIT_MAX).as_millis().to_string()];
        Ok(number_of(&self.server.ask(&words).await?).unwrap_or(0) < self.group.replicas.len() as u64)
    }

    /// For each slot, the index of the receiver that owns it.
    pub fn by_slot(receivers: &[Self]) -> Vec<Option<usize>> {
        HashSlot::all().map(|slot| receivers.iter().position(|receiver| receiver.group.slots.contains(slot))).collect()
    }

    fn note(&mut self, key: &RawKey<'_>) {
        self.gathered.push(key.key[..key.key.len().min(KEY_BYTES_SHOWN)].to_vec());
    }

    async fn flush(&mut self) -> Result<()> {
        self.check_replies().await?;
        self.awaited = std::mem::take(&mut self.gathered);
        self.server.send(&std::mem::take(&mut self.batch)).await
    }

    async fn check_replies(&mut self) -> Result<()> {
        let keys = std::mem::take(&mut self.awaited);
        for key in keys {
            let Value::Error(text) = self.server.reply().await? else { continue };
            if let Some(existing) = self.existing.as_mut().filter(|_| text.starts_with(b"BUSYKEY")) {
                *existing += 1;
            } else {
                let (address, text) = (&self.server.url.address, String::from_utf8_lossy(&text));
                bail!("{address} refused the key '{}': {}", key.escape_ascii(), text.trim_end_matches('.'));
            }
        }
        Ok(())
    }
}

/// Appends the RESTORE that gives a key its payload, its absolute expiry, and what is known of its use.
pub fn encode_restore(
    out: &mut Vec<u8>,
    (key, payload): (&[u8], &[u8]),
    expire_at_ms: Option<i64>,
    access: Access,
    replaces: bool,
) {
    // 0 would mean that the key never expires.
    let expiry = expire_at_ms.map_or(0, |at_ms| at_ms.max(1)).to_string();
    let access = match access {
        Access::Unknown => Vec::new(),
        Access::IdleSeconds(seconds) => vec!["IDLETIME".to_owned(), seconds.to_string()],
        Access::Frequency(count) => vec!["FREQ".to_owned(), count.to_string()],
    };
    let mut words: Vec<&[u8]> = vec![b"RESTORE", key, expiry.as_bytes(), payload, b"ABSTTL"];
    words.extend(access.iter().map(String::as_bytes));
    words.extend(replaces.then_some(&b"REPLACE"[..]));
    encode_command(out, words.into_iter());
}

/// Fails if the server's settings forbid an argument of so many bytes.
pub async fn check_request_size(server: &mut RemoteServer, bytes: usize) -> Result<()> {
    for setting in ["proto-max-bulk-len", "client-query-buffer-limit"] {
        let limit = server.setting(setting).await?.and_then(|limit| limit.parse::<usize>().ok());
        let (size, address) = (size_text(bytes as u64), &server.url.address);
        ensure!(limit.is_none_or(|limit| bytes <= limit), "the largest value has {size}. Raise {setting} on {address}");
    }
    Ok(())
}

/// What DUMP would reply. The value stays as it is in the file.
pub fn payload_of(key: &RawKey<'_>) -> Vec<u8> {
    let mut payload = Vec::with_capacity(key.value.len() + PAYLOAD_FRAME_BYTES);
    payload.push(key.kind);
    payload.extend_from_slice(key.value);
    payload.extend(version_of(key.kind).to_le_bytes());
    payload.extend(crc64(0, &payload).to_le_bytes());
    payload
}
