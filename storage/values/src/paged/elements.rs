//! Writes the elements of a leaf for a snapshot: as in an RDB file, or as the commands that add them.

use super::{Leaf, TreeKind, hashed};
use crate::codec::string::Sink;
use crate::elements::{write_member, write_row, write_valkey_row};
use crate::handover::{ElementFormat, write_command, write_field_expiry};
use crate::hash::paged::row_of;
use crate::sorted_set::paged::members_in;
use crate::stream::encode::write_node;
use crate::stream::id_of;
use crate::stream::node::NodeEntries;
use simurgh_protocol::data_types::SERIES;
use simurgh_protocol::number::format_f64;

const HAS_NO_ELEMENTS: &str = "a string is written by its offsets, and a series by its chunks";

/// The types that can be in pages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ElementType {
    String,
    List,
    Hash,
    Set,
    SortedSet,
    Stream,
    Series,
}

impl ElementType {
    /// The type of a value in pages that TYPE gives this name.
    #[must_use]
    pub fn of_paged(name: &str) -> Option<Self> {
        Self::named(name).or((name == SERIES.name).then_some(Self::Series))
    }

    /// The same for the types that are no extensions.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        match name {
            "string" => Some(Self::String),
            "list" => Some(Self::List),
            "hash" => Some(Self::Hash),
            "set" => Some(Self::Set),
            "zset" => Some(Self::SortedSet),
            "stream" => Some(Self::Stream),
            _ => None,
        }
    }

    /// How many elements of this type a leaf has.
    #[must_use]
    pub fn count_in(self, leaf: &Leaf) -> usize {
        if self == Self::SortedSet { members_in(leaf).count() } else { leaf.summary().count }
    }

    #[must_use]
    pub fn tree_kind(self) -> TreeKind {
        match self {
            Self::List => TreeKind::Sequence,
            Self::String | Self::Hash | Self::Set => TreeKind::Map,
            Self::SortedSet => TreeKind::Ranking,
            Self::Series => TreeKind::Chunks,
            Self::Stream => TreeKind::Nodes,
        }
    }
}

/// Writes a leaf that has this lowest key. Returns false if the later leaves have no further element.
pub fn write_elements(out: &mut Sink<'_>, of: ElementType, (key, leaf): (&[u8], &Leaf), form: &ElementFormat) -> bool {
    match &form.key {
        Some(name) => write_commands(out, of, name, (key, leaf)),
        None => write_as_in_file(out, of, (key, leaf), form),
    }
    of != ElementType::SortedSet || members_in(leaf).next().is_some()
}

fn write_as_in_file(out: &mut Sink<'_>, of: ElementType, (key, leaf): (&[u8], &Leaf), form: &ElementFormat) {
    let records = || leaf.records().iter();
    match of {
        ElementType::String | ElementType::Series => unreachable!("{HAS_NO_ELEMENTS}"),
        ElementType::List => records().for_each(|record| out.string(record.value)),
        ElementType::Hash if form.is_for_valkey && form.soonest.is_some() => {
            records().for_each(|record| write_valkey_row(out, row_of(record)));
        }
        ElementType::Hash => records().for_each(|record| write_row(out, row_of(record), form.soonest)),
        ElementType::Set => records().for_each(|record| out.string(hashed::name_in(&record))),
        ElementType::SortedSet => members_in(leaf).for_each(|(member, score)| write_member(out, member, score)),
        ElementType::Stream => write_node(out, id_of(key), leaf.node()),
    }
}

fn write_commands(out: &mut Vec<u8>, of: ElementType, name: &[u8], (key, leaf): (&[u8], &Leaf)) {
    let mut write = |command: &[u8], rest: Vec<Vec<u8>>| {
        if !rest.is_empty() {
            write_command(out, &[vec![command.to_vec(), name.to_vec()], rest].concat());
        }
    };
    let records = || leaf.records().iter();
    match of {
        ElementType::String | ElementType::Series => unreachable!("{HAS_NO_ELEMENTS}"),
        ElementType::List => write(b"RPUSH", records().map(|record| record.value.to_vec()).collect()),
        ElementType::Set => write(b"SADD", records().map(|record| hashed::name_in(&record).to_vec()).collect()),
        ElementType::SortedSet => {
            let words = members_in(leaf).flat_map(|(member, score)| [format_f64(score).into_bytes(), member.to_vec()]);
            write(b"ZADD", words.collect());
        }
        ElementType::Hash => {
            write(b"HSET", records().flat_map(|it| [hashed::name_in(&it).to_vec(), it.value.to_vec()]).collect());
            for (field, at) in records().filter_map(|record| Some((hashed::name_in(&record), record.expires_at?))) {
                write_field_expiry(out, name, field, at);
            }
        }
        ElementType::Stream => {
            for entry in NodeEntries::new(id_of(key), leaf.node()) {
                write(
                    b"XADD",
                    std::iter::once(entry.id.to_text()).chain(entry.items().map(|item| item.to_vec())).collect(),
                );
            }
        }
    }
}
