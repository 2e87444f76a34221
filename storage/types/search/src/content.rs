//! A copy of a key's value, which is read with no shard held.

use simurgh_json::Json;

/// What an index or a query reads of a key.
#[derive(Clone, Debug)]
pub enum Content {
    /// Some or all fields of a hash.
    Hash(HashFields),
    /// A whole document.
    Json(Json),
}

/// Fields of a hash, in one buffer.
#[derive(Clone, Debug, Default)]
pub struct HashFields {
    /// For each field a header, the name and the value.
    buffer: Vec<u8>,
}

/// One of [`HashFields`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct HashField<'a> {
    pub name: &'a [u8],
    pub value: &'a [u8],
    pub expires_at: Option<i64>,
}

impl HashFields {
    /// No fields, and room for so many bytes. A field takes 9 more than its name and value, or 17 with an expiry.
    #[must_use]
    pub fn with_capacity(bytes: usize) -> Self {
        Self { buffer: Vec::with_capacity(bytes) }
    }

    /// Adds a field. Its name and its value are each shorter than 4 GiB.
    pub fn push(&mut self, name: &[u8], value: &[u8], expires_at: Option<i64>) {
        self.buffer.extend_from_slice(&(name.len() as u32).to_le_bytes());
        self.buffer.extend_from_slice(&(value.len() as u32).to_le_bytes());
        self.buffer.push(u8::from(expires_at.is_some()));
        if let Some(time) = expires_at {
            self.buffer.extend_from_slice(&time.to_le_bytes());
        }
        self.buffer.extend_from_slice(name);
        self.buffer.extend_from_slice(value);
    }

    /// What it has allocated.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.buffer.capacity()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = HashField<'_>> {
        let mut rest = &self.buffer[..];
        std::iter::from_fn(move || {
            let name_length = u32::from_le_bytes(take(&mut rest)?) as usize;
            let value_length = u32::from_le_bytes(take(&mut rest)?) as usize;
            let expires_at = if take(&mut rest)? == [1] { Some(i64::from_le_bytes(take(&mut rest)?)) } else { None };
            Some(HashField { name: rest.split_off(..name_length)?, value: rest.split_off(..value_length)?, expires_at })
        })
    }

    pub(crate) fn get(&self, name: &[u8]) -> Option<HashField<'_>> {
        self.iter().find(|field| field.name == name)
    }
}

impl HashField<'_> {
    pub fn is_live(&self, now_ms: i64) -> bool {
        self.expires_at.is_none_or(|time| time > now_ms)
    }
}

fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    rest.split_off(..N)?.try_into().ok()
}
