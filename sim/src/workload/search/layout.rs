//! The keys of the shelves, and the indexes over them.

use crate::judge::search::Format;
use crate::options::TimelineOptions;
use crate::request::{self, Request};

/// The hash tags of the shelves in cluster mode. The director of a cluster moves their slots.
pub const TAGS: [&str; 3] = ["append", "a", "b"];
/// The prefix of the indexed keys.
pub const PREFIX: &str = "doc:";
/// Every weight is below this prime. Single precision tells the distances of any two weights apart.
pub const WEIGHTS: u64 = 100_003;
/// The values of the tag field.
pub const COLOURS: [&str; 3] = ["red", "green", "blue"];
/// The words of the text field. None is a stop word, or has the stem of another.
pub const WORDS: [&str; 4] = ["oak", "oat", "elm", "fir"];

/// The keys of one shelf.
#[derive(Debug, Clone, Copy)]
pub struct ShelfKeys {
    pub number: usize,
    has_tag: bool,
}

impl ShelfKeys {
    /// The shelves of a timeline.
    pub fn all(options: &TimelineOptions) -> Vec<Self> {
        let has_tag = options.has_cluster_mode();
        (0..if has_tag { TAGS.len() } else { 1 }).map(|number| Self { number, has_tag }).collect()
    }

    pub fn key(self, prefix: &str, name: impl std::fmt::Display) -> String {
        let number = self.number;
        if self.has_tag { format!("{prefix}{number}{{{}}}{name}", TAGS[number]) } else { format!("{prefix}0:{name}") }
    }

    /// The string that names the shelf's state. It does not exist in the first.
    pub fn head(self) -> String {
        self.key("shelf:", "head")
    }

    /// The keys that may hold documents. The last two are outside the indexes.
    pub fn places(self) -> Vec<String> {
        (0..8).map(|place| self.key(if place < 6 { PREFIX } else { "out:" }, place)).collect()
    }

    /// The number of the shelf that has this indexed key.
    pub fn number_of(key: &str) -> Option<usize> {
        key.strip_prefix(PREFIX)?.get(..1)?.parse().ok().filter(|number| *number < TAGS.len())
    }
}

/// An index over all shelves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Index {
    pub name: &'static str,
    pub format: Format,
}

/// These exist before any document does.
pub const LASTING: [Index; 2] =
    [Index { name: "hashes", format: Format::Hash }, Index { name: "jsons", format: Format::Json }];
/// These are dropped, altered and created while the documents change.
pub const PASSING: [Index; 2] =
    [Index { name: "new-hashes", format: Format::Hash }, Index { name: "new-jsons", format: Format::Json }];

/// The index of the keys that single commands write.
pub const MEMOS: &str = "FT.CREATE memos PREFIX 1 memo: SCHEMA weight NUMERIC";

impl Index {
    /// The member `vector` is indexed as `flat`, and its copy `twin` as `graph`. After a text field, `weight` would be an option.
    pub fn creation(self) -> Request {
        let (kind, path) = if self.format == Format::Hash { ("HASH", "") } else { ("JSON", "$.") };
        let (name, vector) = (self.name, "TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2");
        request::parse(&format!(
            "FT.CREATE {name} ON {kind} PREFIX 1 {PREFIX} SCHEMA {path}weight AS weight NUMERIC SORTABLE \
             {path}shelf AS shelf TAG {path}colour AS colour TAG {path}text AS text TEXT \
             {path}vector AS flat VECTOR FLAT 6 {vector} {path}twin AS graph VECTOR HNSW 8 {vector} EF_RUNTIME 64"
        ))
    }
}

/// The vector of a document with this weight, as a hash stores it.
pub fn vector_of(weight: u64) -> Vec<u8> {
    [weight as f32, 1.0].iter().flat_map(|part| part.to_le_bytes()).collect()
}
