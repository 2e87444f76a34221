//! The settings with which unit tests load values.

use crate::rdb::value::LoadOptions;
use simurgh_protocol::config::{ConfigValues, Packing};
use simurgh_values::codec::string::STRING_BYTES_MAX;
use simurgh_values::primitives::key_hash::KeyHasher;

/// The default size limits, and a fixed hasher.
pub(crate) struct Fixture {
    packing: Packing,
    hasher: KeyHasher,
}

impl Fixture {
    pub fn new() -> Self {
        Self { packing: ConfigValues::default().config().packing, hasher: KeyHasher::new(42) }
    }

    pub fn loading(&self) -> LoadOptions<'_> {
        LoadOptions { packing: &self.packing, hasher: &self.hasher, string_bytes_max: STRING_BYTES_MAX }
    }
}
