//! A group: nodes with the same data that elect their primary. `docs/operators/groups.md` has the promises, and
//! `docs/decisions/0011-groups.md` the protocol.
//!
//! Raft agrees on a small *map*: the nodes, the primary, and the members whose copies count. Data does not go through Raft.
//! In a *cluster* the map has several groups, and says which slots each owns.
//! Members follow the primary's change stream, and a reply waits until a majority of them has written or synced it.
//!
//! | file | subject |
//! | --- | --- |
//! | `names`, `node_entry` | ids, addresses, and the end of a log; what a node tells about itself |
//! | `map` | what Raft agrees on, and the entries that change it |
//! | `consensus` | Raft, behind one trait |
//! | `message`, `wire` | what nodes tell each other, and its bytes |
//! | `versions`, `formats` | the versions of the protocol, and the frozen types of each |
//! | `relay` | the frames of Pub/Sub between groups |
//! | `condition` | whether a write would commit on a node, and if not, why |
//! | `rules` | how long a group bears with a node, with a quorum and in an asynchronous cluster |
//! | `peers` | what a node has heard of the others |
//! | `planner` | the leader's decisions: elections, members, joining nodes |
//! | `controller` | one node's machine: events in, actions out |
//! | `saved`, `nodes_file` | the file that a node keeps between starts; the one that Redis has kept |
//! | `custody` | which keys a node may give up |
//! | `quorum` | the primary's count of acknowledgements |
//! | `read_lease` | for how long a primary may answer reads without asking its members |
//! | `ticket`, `peer_ticket` | how a member, or a node of another group, proves who it is |
//! | `link` | the frames on the stream's link to a member |
//! | `view`, `status`, `sentinel`, `slot_map` | the group as operators, Sentinel's clients and cluster clients see it |

mod condition;
mod consensus;
mod controller;
mod custody;
mod formats;
mod link;
mod map;
mod message;
mod names;
mod node_entry;
mod nodes_file;
mod peer_ticket;
mod peers;
mod planner;
mod quorum;
mod read_lease;
pub mod relay;
mod rules;
mod saved;
pub mod sentinel;
mod slot_map;
mod status;
#[cfg(test)]
mod tests;
mod ticket;
mod versions;
mod view;
pub mod wire;

pub use condition::{HANDOVER_TIMEOUTS, Hindrance, SafetySettings, stall_ms};
pub use controller::{
    Assignment, DataStatus, Duty, GroupAction, GroupController, GroupEvent, GroupSettings, Order, SlotAssignment,
    order_patience_ms,
};
pub use link::{LinkFrame, LinkReader, LinkTerms};
pub use map::{
    CATALOG_BYTES_MAX, CATALOG_CONFLICT, ClusterMap, GroupRecord, MadeSecret, MapChange, Migration, MigrationState,
    NODES_MAX, SecretKey, SharedCatalog, SharedTexts, UserChanges, copies_needed, majority_of, users_fit,
};
pub use message::{Envelope, LinkReport, NodeLoad};
pub use names::{EpochStart, GroupId, LogEnd, LogPlace, Members, NodeAddress, NodeId, is_valid_name};
pub use node_entry::{Announced, NodeEntry};
pub use nodes_file::{NODES_FILE_BYTES_MAX, NodesFile};
pub use peer_ticket::PeerTicket;
pub use quorum::{Checkpoints, MemberAck, Quorum};
pub use read_lease::{ReadLease, grant_end_ns};
pub use rules::{FailoverRules, GroupShape};
pub use saved::{CONTACT_FILE, GROUP_FOLDER, STATE_FILE, SavedState};
pub use slot_map::{ClientRoute, EndpointType, SlotMap, cluster_id};
pub use ticket::MemberTicket;
pub use versions::{ProtocolVersion, VersionRange};
pub use view::{GroupState, GroupView, LastPlace, NodeHealth, NodeRole, NodeView, OtherNode};
