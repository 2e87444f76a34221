//! The rows of the data types, and of the modules in which Redis has them.

use super::Comparison::{Document, Fields, Numbers, Picked, Replies, Stored};
use super::{DataType, Elements, Module};

/// Declares a constant for each row, and the list of all, so that the list cannot lack a row.
macro_rules! rows {
    ($(#[$about:meta])* $all:ident: [$kind:ty]; $($(#[$doc:meta])* $visibility:vis const $name:ident = $row:expr;)*) => {
        $($(#[$doc])* $visibility const $name: &$kind = &$row;)*

        $(#[$about])*
        pub const $all: &[&$kind] = &[$($name),*];
    };
}

rows! {
    /// All modules, in the order of MODULE LIST.
    MODULES: [Module];

    const BLOOM_MODULE = Module { name: "bf", version: 20802 };
    const JSON_MODULE = Module { name: "ReJSON", version: 80200 };
    const SEARCH_MODULE = Module { name: "search", version: 80200 };
    const SERIES_MODULE = Module { name: "timeseries", version: 80200 };
    const VECTOR_MODULE = Module { name: "vectorset", version: 1 };
}

rows! {
    /// All types.
    ALL: [DataType];

    /// Strings, which also hold bitmaps and HyperLogLogs.
    pub const STRING = DataType {
        name: "string",
        module: None,
        command_groups: &["string", "bitmap", "hyperloglog"],
        command_prefix: None,
        comparison: &[Replies { measure: "STRLEN", read: "GETRANGE 0 65535", elements: Elements::Ordered }, Stored],
        summary_command: None,
    };

    /// Lists.
    pub const LIST = DataType {
        name: "list",
        module: None,
        command_groups: &["list"],
        command_prefix: None,
        comparison: &[Replies { measure: "LLEN", read: "LRANGE 0 999", elements: Elements::Ordered }, Stored],
        summary_command: None,
    };

    /// Sets.
    pub const SET = DataType {
        name: "set",
        module: None,
        command_groups: &["set"],
        command_prefix: None,
        comparison: &[Replies { measure: "SCARD", read: "SMEMBERS", elements: Elements::Unordered(1) }, Stored],
        summary_command: None,
    };

    /// Sorted sets, which also hold places.
    pub const SORTED_SET = DataType {
        name: "zset",
        module: None,
        command_groups: &["sorted-set", "geo"],
        command_prefix: None,
        comparison: &[
            Replies { measure: "ZCARD", read: "ZRANGE 0 999 WITHSCORES", elements: Elements::Scored },
            Stored,
        ],
        summary_command: None,
    };

    /// Hashes.
    pub const HASH = DataType {
        name: "hash",
        module: None,
        command_groups: &["hash"],
        command_prefix: None,
        comparison: &[Replies { measure: "HLEN", read: "HGETALL", elements: Elements::Unordered(2) }, Stored],
        summary_command: None,
    };

    /// Streams.
    pub const STREAM = DataType {
        name: "stream",
        module: None,
        command_groups: &["stream"],
        command_prefix: None,
        comparison: &[
            Replies { measure: "XLEN", read: "XRANGE - + COUNT 1000", elements: Elements::Ordered },
            Replies { measure: "XLEN", read: "XREVRANGE + - COUNT 1000", elements: Elements::Ordered },
            Fields { command: "XINFO STREAM", names: &["last-generated-id"] },
            Fields { command: "XINFO GROUPS", names: &["name", "pending", "last-delivered-id"] },
        ],
        summary_command: None,
    };

    /// Arrays.
    pub const ARRAY = DataType {
        name: "array",
        module: None,
        command_groups: &["array"],
        command_prefix: None,
        comparison: &[
            Replies { measure: "ARCOUNT", read: "ARSCAN 0 18446744073709551614 LIMIT 1000", elements: Elements::Ordered },
            Stored,
        ],
        summary_command: Some("ARINFO"),
    };

    /// Bloom filters.
    pub const BLOOM = DataType {
        name: "MBbloom--",
        module: Some(BLOOM_MODULE),
        command_groups: &["bf"],
        command_prefix: Some("bf"),
        comparison: &[Fields { command: "BF.INFO", names: &["Capacity", "Number of items inserted"] }, Stored],
        summary_command: Some("BF.INFO"),
    };

    /// Cuckoo filters.
    pub const CUCKOO = DataType {
        name: "MBbloomCF",
        module: Some(BLOOM_MODULE),
        command_groups: &["cf"],
        command_prefix: Some("cf"),
        comparison: &[
            Fields { command: "CF.INFO", names: &["Number of buckets", "Number of items inserted"] },
            Stored,
        ],
        summary_command: Some("CF.INFO"),
    };

    /// Count-min sketches.
    pub const COUNT_MIN = DataType {
        name: "CMSk-TYPE",
        module: Some(BLOOM_MODULE),
        command_groups: &["cms"],
        command_prefix: Some("cms"),
        comparison: &[Fields { command: "CMS.INFO", names: &["width", "depth", "count"] }, Stored],
        summary_command: Some("CMS.INFO"),
    };

    /// Top-k sketches.
    pub const TOP_K = DataType {
        name: "TopK-TYPE",
        module: Some(BLOOM_MODULE),
        command_groups: &["topk"],
        command_prefix: Some("topk"),
        comparison: &[
            Fields { command: "TOPK.INFO", names: &["k", "width", "depth"] },
            // Its stored form also has the state of our random numbers.
            Replies { measure: "TOPK.INFO", read: "TOPK.LIST WITHCOUNT", elements: Elements::Unordered(2) },
        ],
        summary_command: Some("TOPK.INFO"),
    };

    /// T-digests.
    pub const TDIGEST = DataType {
        name: "TDIS-TYPE",
        module: Some(BLOOM_MODULE),
        command_groups: &["tdigest"],
        command_prefix: Some("tdigest"),
        comparison: &[
            Fields { command: "TDIGEST.INFO", names: &["Compression", "Observations"] },
            Numbers { reads: &["TDIGEST.MIN", "TDIGEST.MAX", "TDIGEST.TRIMMED_MEAN 0 1"], tolerance: 1e-9 },
            // Each read merges values, so two servers come to different estimates.
            Numbers { reads: &["TDIGEST.MIN", "TDIGEST.MAX", "TDIGEST.TRIMMED_MEAN 0 0.5"], tolerance: 0.02 },
        ],
        summary_command: Some("TDIGEST.INFO"),
    };

    /// The values of all plug-ins. TYPE shows the name that the plug-in has declared.
    pub const PLUGIN = DataType {
        name: "simurgh-p",
        module: None,
        command_groups: &[],
        command_prefix: Some("plugin"),
        comparison: &[Stored],
        summary_command: None,
    };

    /// JSON documents.
    pub const JSON = DataType {
        name: "ReJSON-RL",
        module: Some(JSON_MODULE),
        command_groups: &["json"],
        command_prefix: Some("json"),
        comparison: &[Document],
        summary_command: None,
    };

    /// Dictionaries of suggestions. Indexes are not keys, so their commands take module and release from this row.
    pub const SUGGESTIONS = DataType {
        name: "trietype0",
        module: Some(SEARCH_MODULE),
        command_groups: &["suggestion", "search"],
        command_prefix: Some("ft"),
        comparison: &[Numbers { reads: &["FT.SUGLEN"], tolerance: 0.0 }, Stored],
        summary_command: None,
    };

    /// Time series.
    pub const SERIES = DataType {
        name: "TSDB-TYPE",
        module: Some(SERIES_MODULE),
        command_groups: &["timeseries"],
        command_prefix: Some("ts"),
        comparison: &[
            Numbers { reads: &["TS.RANGE - + COUNT 1000", "TS.REVRANGE - + COUNT 1000"], tolerance: 0.0 },
            Numbers { reads: &["TS.RANGE - + AGGREGATION count 4000000000000000000"], tolerance: 0.0 },
            Numbers { reads: &["TS.RANGE - + AGGREGATION sum 4000000000000000000"], tolerance: 1e-12 },
            Fields { command: "TS.INFO", names: &["retentionTime", "labels", "sourceKey", "rules"] },
        ],
        summary_command: None,
    };

    /// Vector sets.
    pub const VECTOR_SET = DataType {
        name: "vectorset",
        module: Some(VECTOR_MODULE),
        command_groups: &["vectorset"],
        command_prefix: None,
        comparison: &[
            Fields { command: "VINFO", names: &["quant-type", "vector-dim", "size"] },
            Picked { pick: "VRANDMEMBER 1000", reads: &["VEMB RAW", "VGETATTR"] },
            Stored,
        ],
        summary_command: Some("VINFO"),
    };
}
