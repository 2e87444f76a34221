//! Streams: append-only entries of fields and values, and the consumer groups that read them.
//!
//! | file | holds |
//! | --- | --- |
//! | `id`, `node`, `entries` | ids, the packed nodes, the entries as a whole |
//! | `group`, `groups`, `group_index`, `pending_list`, `lag` | consumer groups, their pending entries and their lag |
//! | `stored` | a node in memory, which may be shrunk |
//! | `paged` | the nodes as pages of a storage engine |
//! | `released` | pending entries without a consumer (XNACK) |
//! | `producers` | the records by which `XADD IDMP` finds duplicates |

pub mod encode;
pub mod entries;
pub mod group;
mod group_handover;
pub(crate) mod group_index;
pub(crate) mod groups;
mod handover;
pub mod id;
pub(crate) mod lag;
pub mod node;
mod paged;
mod pending_list;
mod producer_handover;
pub(crate) mod producers;
mod radix;
mod released;
mod stored;

pub use entries::{Entries, EntryRange, NodeLimits};
pub use group::{ConsumerGroup, StreamConsumer};
pub use groups::Groups;
pub use id::{NewId, StreamId};
pub use node::StreamEntry;
pub use paged::{Nodes, id_of};
pub use pending_list::{ConsumerId, PendingEntry, PendingList, PendingRange};
pub use producers::{Producer, ProducerLimits, Producers};
pub use released::Released;
pub use stored::{NodeView, OpenNode};

use crate::paged::PageTree;

/// A value that is a stream.
#[derive(Clone, Debug, Default)]
pub struct Stream {
    /// The entries.
    pub entries: Entries,
    /// The consumer groups.
    pub groups: Groups,
    /// The producers, once the stream has had one or has limits of its own for them.
    pub producers: Option<Box<Producers>>,
}

impl Stream {
    /// Number of entries.
    #[must_use]
    pub fn len(&self) -> usize {
        usize::try_from(self.entries.len()).unwrap_or(usize::MAX)
    }

    /// Whether there is none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Approximate allocated bytes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        size_of::<Self>()
            + self.entries.bytes()
            + self.groups.bytes()
            + self.producers.as_deref().map_or(0, Producers::bytes)
    }

    /// Whether it has producers or released entries, which only the form of Redis 8.8 holds.
    #[must_use]
    pub fn needs_newest_form(&self) -> bool {
        self.producers.is_some() || self.groups.released() > 0
    }

    /// The name of the representation.
    #[must_use]
    pub fn encoding_name(&self) -> &'static str {
        "stream"
    }

    /// Calls `with` for each entry: its id, then names and values in turn.
    pub fn for_each(&self, with: &mut dyn FnMut(&[&[u8]])) {
        let mut of_entry = |entry: StreamEntry<'_>| {
            let texts: Vec<Vec<u8>> =
                std::iter::once(entry.id.to_text()).chain(entry.items().map(|item| item.to_vec())).collect();
            let parts: Vec<&[u8]> = texts.iter().map(Vec::as_slice).collect();
            with(&parts);
        };
        match self.entries.pages() {
            Some(tree) => tree.for_each_leaf(|key, leaf| {
                node::NodeEntries::new(paged::id_of(key), leaf.node()).for_each(&mut of_entry)
            }),
            None => self.entries.iter().for_each(of_entry),
        }
    }

    /// How many allocations there are, about.
    #[must_use]
    pub fn free_effort(&self) -> usize {
        let nodes = self.entries.pages().map_or(self.entries.nodes.len(), PageTree::free_effort);
        nodes + self.groups.pending() / 4 + self.producers.as_deref().map_or(0, Producers::records)
    }
}
