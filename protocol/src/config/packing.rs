//! The size limits of packed collections: Redis's `*-max-listpack-*` and related settings.

use super::ConfigValues;
use super::table::ConfigKey;

/// Whether data lies shrunk in memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shrinking {
    /// New data stays plain.
    Off,
    /// Data shrinks where that saves memory.
    On,
    /// For tests: a few keys are enough to learn from, and all shrink, even if that saves nothing.
    Eager,
}

/// The limits, by type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Packing {
    /// `string-compression`.
    pub shrinking: Shrinking,
    /// `hash-max-listpack-entries`.
    pub hash_entries: u64,
    /// `hash-max-listpack-value`, in bytes.
    pub hash_value: u64,
    /// `list-max-listpack-size`: elements of a node, or from -1 to -5 its bytes.
    pub list_size: i32,
    /// From how many bytes on an element of a list is a node of its own, where DEBUG QUICKLIST-PACKED-THRESHOLD has said so.
    pub list_plain: Option<u64>,
    /// `list-compress-depth`.
    pub list_compress_depth: usize,
    /// `set-max-intset-entries`.
    pub set_integers: u64,
    /// `set-max-listpack-entries`.
    pub set_entries: u64,
    /// `set-max-listpack-value`, in bytes.
    pub set_value: u64,
    /// `zset-max-listpack-entries`.
    pub sorted_set_entries: u64,
    /// `zset-max-listpack-value`, in bytes.
    pub sorted_set_value: u64,
    /// `stream-node-max-bytes`.
    pub stream_node_bytes: u64,
    /// `stream-node-max-entries`.
    pub stream_node_entries: u64,
    /// `stream-idmp-duration`.
    pub stream_producer_seconds: u64,
    /// `stream-idmp-maxsize`.
    pub stream_producer_records: u64,
    /// `hll-sparse-max-bytes`.
    pub hyperloglog_sparse_bytes: u64,
    /// `array-slice-size`.
    pub array_slice_size: u32,
    /// `array-sparse-kmax`.
    pub array_sparse_most: u32,
    /// `array-sparse-kmin`.
    pub array_sparse_least: u32,
    /// `ts-duplicate-policy`, for a stored series that has none.
    pub series_policy: &'static str,
}

impl ConfigValues {
    /// The limits as the settings have them.
    pub(super) fn packing(&self) -> Packing {
        Packing {
            shrinking: match self.choice(ConfigKey::StringCompression) {
                "no" => Shrinking::Off,
                "eager" => Shrinking::Eager,
                _ => Shrinking::On,
            },
            hash_entries: self.number(ConfigKey::HashMaxListpackEntries),
            hash_value: self.number(ConfigKey::HashMaxListpackValue),
            list_size: self.number(ConfigKey::ListMaxListpackSize),
            list_plain: None,
            list_compress_depth: self.number(ConfigKey::ListCompressDepth),
            set_integers: self.number(ConfigKey::SetMaxIntsetEntries),
            set_entries: self.number(ConfigKey::SetMaxListpackEntries),
            set_value: self.number(ConfigKey::SetMaxListpackValue),
            sorted_set_entries: self.number(ConfigKey::ZsetMaxListpackEntries),
            sorted_set_value: self.number(ConfigKey::ZsetMaxListpackValue),
            stream_node_bytes: self.number(ConfigKey::StreamNodeMaxBytes),
            stream_node_entries: self.number(ConfigKey::StreamNodeMaxEntries),
            stream_producer_seconds: self.number(ConfigKey::StreamIdmpDuration),
            stream_producer_records: self.number(ConfigKey::StreamIdmpMaxsize),
            hyperloglog_sparse_bytes: self.number(ConfigKey::HllSparseMaxBytes),
            series_policy: self.choice(ConfigKey::TsDuplicatePolicy),
            array_slice_size: self.number(ConfigKey::ArraySliceSize),
            array_sparse_most: self.number(ConfigKey::ArraySparseKmax),
            array_sparse_least: self.number(ConfigKey::ArraySparseKmin),
        }
    }

    /// Why `CONFIG SET` refuses the value that `key` has now, although it is within its bounds.
    pub(super) fn packing_refusal(&self, key: ConfigKey) -> Option<&'static str> {
        let limits_cross = || {
            let most: u32 = self.number(ConfigKey::ArraySparseKmax);
            most > 0 && most <= self.number(ConfigKey::ArraySparseKmin)
        };
        if key == ConfigKey::ArraySliceSize && !self.number::<u32>(key).is_power_of_two() {
            Some("array-slice-size must be a power of two")
        } else if key == ConfigKey::ArraySparseKmax && limits_cross() {
            Some("array-sparse-kmax must be greater than array-sparse-kmin when non-zero")
        } else if key == ConfigKey::ArraySparseKmin && limits_cross() {
            Some("array-sparse-kmin must be less than array-sparse-kmax")
        } else {
            None
        }
    }
}
